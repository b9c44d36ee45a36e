package onebroker

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member is the only one of its group, and shares its topic with nine others. Every second one uses the
// classic protocol, and every hundredth subscribes with a regex.
type member struct {
	number   int
	id       string
	epoch    int32
	assigned bool
}

func (m *member) group() string   { return fmt.Sprintf("group-%06d", m.number) }
func (m *member) topic() string   { return topicName(m.number / 10) }
func (m *member) isClassic() bool { return m.number%2 == 1 }

func (c *cluster) join(m *member) {
	if m.isClassic() {
		c.joinClassic(m)
		return
	}
	m.id = "member"
	req := m.heartbeat()
	req.RebalanceTimeoutMillis = sessionMs
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if m.number%100 == 0 {
		req.SubscribedTopicRegex = new(m.topic() + ".*")
	} else {
		req.SubscribedTopicNames = []string{m.topic()}
	}
	c.sendHeartbeat(m, req)
}

func (c *cluster) joinClassic(m *member) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.topic()}}
	join := &kmsg.JoinGroupRequest{
		Version:                9,
		Group:                  m.group(),
		SessionTimeoutMillis:   sessionMs,
		RebalanceTimeoutMillis: sessionMs,
		ProtocolType:           "consumer",
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
	join.MemberID = ask[*kmsg.JoinGroupResponse](c, join).MemberID
	joined := ask[*kmsg.JoinGroupResponse](c, join)
	c.succeeded(joined.ErrorCode)
	m.id, m.epoch, m.assigned = joined.MemberID, joined.Generation, true
	sync := &kmsg.SyncGroupRequest{Version: 4, Group: m.group(), Generation: m.epoch, MemberID: m.id}
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: new(kmsg.ConsumerMemberAssignment).AppendTo(nil)}}
	c.succeeded(ask[*kmsg.SyncGroupResponse](c, sync).ErrorCode)
}

func (m *member) heartbeat() *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: m.group(), MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1}
}

func (c *cluster) sendHeartbeat(m *member, req *kmsg.ConsumerGroupHeartbeatRequest) {
	resp := ask[*kmsg.ConsumerGroupHeartbeatResponse](c, req)
	c.succeeded(resp.ErrorCode)
	m.epoch = resp.MemberEpoch
	if resp.Assignment != nil {
		m.assigned = len(resp.Assignment.Topics) == 1
	}
}

func (c *cluster) beat(m *member) {
	if m.isClassic() {
		req := &kmsg.HeartbeatRequest{Version: 4, Group: m.group(), Generation: m.epoch, MemberID: m.id}
		c.succeeded(ask[*kmsg.HeartbeatResponse](c, req).ErrorCode)
	} else {
		c.sendHeartbeat(m, m.heartbeat())
	}
	if !m.assigned {
		c.t.Fatalf("%s lacks its topic", m.group())
	}
}

func (c *cluster) commit(m *member) {
	topic := kmsg.OffsetCommitRequestTopic{Topic: m.topic()}
	for number := range int32(partitionsPerTopic) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: number, LeaderEpoch: -1})
	}
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: m.group(), Generation: m.epoch, MemberID: m.id, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	for _, p := range ask[*kmsg.OffsetCommitResponse](c, req).Topics[0].Partitions {
		c.succeeded(p.ErrorCode)
	}
}

func (c *cluster) leave(m *member) {
	if m.isClassic() {
		req := &kmsg.LeaveGroupRequest{Version: 4, Group: m.group(), Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
		c.succeeded(ask[*kmsg.LeaveGroupResponse](c, req).ErrorCode)
		return
	}
	m.epoch = -1
	c.sendHeartbeat(m, m.heartbeat())
}

func (c *cluster) expectGroups(want int) {
	resp := ask[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{Version: 5})
	c.succeeded(resp.ErrorCode)
	if len(resp.Groups) != want {
		c.t.Errorf("%d groups are listed, want %d", len(resp.Groups), want)
	}
}

func (c *cluster) succeeded(code int16) {
	if code != 0 {
		c.t.Helper()
		c.t.Fatal(kerr.ErrorForCode(code))
	}
}
