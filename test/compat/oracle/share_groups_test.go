package oracle

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const groupResource = kmsg.ConfigResourceTypeGroupConfig

// shareGroups asks about share groups (KIP-932). Both brokers create a group's state in their own
// time, so only the exchanges before and after that are recorded.
func (s *suite) shareGroups() {
	s.make("shr", 2)
	s.make("shr2", 1)
	s.findShareCoordinator()
	s.shareConfigs()
	s.shareHeartbeatsRefused()
	s.shareMembers()
	s.groupsOfAnotherType()
	each(78, s.shareSessions)
	each(78, s.shareDeliveries)
	each(78, s.shareAcknowledgementsRefused)
	s.shareAcquireModes()
	s.shareRenewals()
	s.shareDeliveryLimit()
	s.sharePortions()
	s.shareNothingAcknowledged()
	s.shareOffsets()
	s.fullShareGroup()
}

// newShareGroup configures a group that reads from the start and assigns without a pause. more are
// names and values in turn.
func (s *suite) newShareGroup(group string, more ...string) {
	s.t.Helper()
	changes := []change{{"share.assignment.interval.ms", set, "0"}, {"share.auto.offset.reset", set, "earliest"}}
	for pair := range slices.Chunk(more, 2) {
		changes = append(changes, change{pair[0], set, pair[1]})
	}
	resp := s.quiet(at(1, alter(groupResource, s.topic(group), changes...))).(*kmsg.IncrementalAlterConfigsResponse)
	if code := resp.Resources[0].ErrorCode; code != 0 {
		s.t.Fatalf("configs of group %s: error %d", group, code)
	}
	s.settle(groupResource, s.topic(group), "share.auto.offset.reset", "earliest")
}

func (s *suite) shareBeat(group, member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: s.topic(group), MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: forTopics(topics, s.topic),
	}
}

// awaitShares sends heartbeats, from an epoch on, until the member has partitions of all its topics.
func (s *suite) awaitShares(group, member string, epoch int32, topics ...string) int32 {
	s.t.Helper()
	s.until("the assignment of "+member+" in "+group, func() bool {
		resp := s.quiet(s.shareBeat(group, member, epoch, topics...)).(*kmsg.ShareGroupHeartbeatResponse)
		epoch = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) == len(topics)
	})
	return epoch
}

func (s *suite) describeShares(groups ...string) *kmsg.ShareGroupDescribeRequest {
	return &kmsg.ShareGroupDescribeRequest{GroupIDs: forTopics(groups, s.topic)}
}

func (s *suite) findShareCoordinator() {
	ask := func(keys ...string) *kmsg.FindCoordinatorRequest {
		return &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKey: keys[0], CoordinatorKeys: keys}
	}
	const topicID = "3q0BAgMEQAWABgcICQoLDA"
	key := s.topic("g") + ":" + topicID + ":0"
	s.until("share coordinator", func() bool {
		return s.quiet(at(6, ask(key))).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode == 0
	})
	for v := int16(1); v < 6; v++ {
		s.bad(v, "of a share partition, too early a version", ask(key))
	}
	s.good(6, "of a share partition", ask(key))
	s.good(6, "of a share partition whose group has a colon", ask("a:b:"+topicID+":1"))
	s.bad(6, "of malformed share partitions", ask("g", "g:"+topicID, "g:id:0", "g:"+topicID+":x", ":"+topicID+":0"))
}

func (s *suite) shareConfigs() {
	g := s.topic("shconf")
	var names []string
	for _, c := range []struct {
		name, valid string
		invalid     []string
	}{
		{"share.assignment.interval.ms", "500", []string{"-2", "15001"}},
		{"share.heartbeat.interval.ms", "6000", []string{"4999", "15001"}},
		{"share.session.timeout.ms", "50000", []string{"44999", "60001"}},
		{"share.record.lock.duration.ms", "15000", []string{"14999", "60001", "x"}},
		{"share.delivery.count.limit", "3", []string{"1", "11"}},
		{"share.partition.max.record.locks", "100", []string{"99", "4001"}},
		{"share.isolation.level", "read_committed", []string{"serializable"}},
		{"share.renew.acknowledge.enable", "false", []string{"maybe"}},
		{"share.auto.offset.reset", "by_duration:PT1H", []string{"none", "by_duration", "by_duration:1h", "by_duration:-PT1H"}},
	} {
		names = append(names, c.name)
		for _, value := range c.invalid {
			s.bad(1, c.name+"="+value, alter(groupResource, g, change{c.name, set, value}))
		}
		s.good(1, c.name+"="+c.valid, alter(groupResource, g, change{c.name, set, c.valid}))
		s.settle(groupResource, g, c.name, c.valid)
	}
	for _, group := range []string{"shconf", "shconf-none"} {
		req := describe(groupResource, s.topic(group), names...)
		req.IncludeSynonyms = true
		s.good(4, "of the share group "+group, req)
	}
}

func (s *suite) shareHeartbeatsRefused() {
	wrong := func(what string, change func(*kmsg.ShareGroupHeartbeatRequest)) {
		req := s.shareBeat("shnone", "m", 0, "shr")
		change(req)
		s.bad(1, what, req)
	}
	wrong("no group id", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = "" })
	wrong("a blank group id", func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = " " })
	wrong("no member id", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = "" })
	wrong("a long member id", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = fmt.Sprintf("%037d", 0) })
	wrong("an empty rack", func(r *kmsg.ShareGroupHeartbeatRequest) { r.RackID = new("") })
	wrong("no subscription", func(r *kmsg.ShareGroupHeartbeatRequest) { r.SubscribedTopicNames = nil })
	wrong("an empty subscription", func(r *kmsg.ShareGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{} })
	wrong("an epoch that means nothing", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -2 })
	wrong("an epoch in an unknown group", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = 1 })
	wrong("leaving an unknown group", func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -1 })
	s.good(1, "no group", s.describeShares())
	s.bad(1, "an unknown group", s.describeShares("shnone"))
	s.bad(1, "no group id", &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{""}})
}

// shareMembers takes a group from its first member to its deletion.
func (s *suite) shareMembers() {
	const g = "shmem"
	beat := func(what string, req *kmsg.ShareGroupHeartbeatRequest) int32 {
		return s.good(1, what, req).(*kmsg.ShareGroupHeartbeatResponse).MemberEpoch
	}
	s.newShareGroup(g)
	first := s.awaitShares(g, "member-1", beat("the first member", s.shareBeat(g, "member-1", 0, "shr")), "shr")
	beat("nothing new", s.shareBeat(g, "member-1", first))
	beat("the subscription again", s.shareBeat(g, "member-1", first, "shr"))
	beat("the first member again", s.shareBeat(g, "member-1", 0, "shr"))
	s.bad(1, "an unknown member", s.shareBeat(g, "member-9", first))
	s.bad(1, "an unknown member that leaves", s.shareBeat(g, "member-9", -1))
	s.bad(1, "a future epoch", s.shareBeat(g, "member-1", first+1))
	described := s.describeShares(g, "shnone")
	described.IncludeAuthorizedOperations = true
	s.good(1, "one member, and an unknown group", described)

	second := s.shareBeat(g, "member-2", 0, "shr2")
	second.RackID = new("rack")
	s.awaitShares(g, "member-2", beat("a member of another topic", second), "shr2")
	beat("the first member follows", s.shareBeat(g, "member-1", first))
	s.bad(1, "an old epoch", s.shareBeat(g, "member-1", 1))
	beat("a second member of one partition", s.shareBeat(g, "member-3", 0, "shr2"))
	beat("a member of an unknown topic", s.shareBeat(g, "member-4", 0, "nosuch"))
	s.good(1, "four members", s.describeShares(g))

	remove := &kmsg.DeleteGroupsRequest{Groups: []string{s.topic(g)}}
	list := &kmsg.ListGroupsRequest{TypesFilter: []string{"Share"}}
	s.good(5, "share groups", list)
	s.bad(2, "a share group with members", remove)
	for i := 1; i <= 4; i++ {
		beat(fmt.Sprintf("member %d leaves", i), s.shareBeat(g, fmt.Sprint("member-", i), -1))
	}
	s.good(1, "no members", s.describeShares(g))
	s.good(5, "an empty share group", list)
	s.good(2, "a share group", remove)
	s.bad(1, "a deleted group", s.describeShares(g))
	s.good(5, "after deleting a share group", list)
}

// groupsOfAnotherType uses share APIs on other groups, and the other APIs on a share group.
func (s *suite) groupsOfAnotherType() {
	s.quiet(at(8, s.commit("notsh-simple", "shr", 0, 1)))
	s.quiet(at(1, s.beat("notsh-consumer", "member-1", 0, "shr")))
	for _, g := range []string{"notsh-simple", "notsh-consumer"} {
		s.bad(1, "joining "+g, s.shareBeat(g, "member-2", 0, "shr"))
		s.bad(1, g, s.describeShares(g))
		s.bad(1, g, s.shareOffsetsOf(g, "shr", 0))
		s.bad(0, g, s.alterShareOffsets(g, "shr", 0, 0))
		s.bad(0, g, s.deleteShareOffsets(g, "shr"))
	}

	const g, what = "shother", "a share group"
	name := s.topic(g)
	s.newShareGroup(g)
	s.awaitShares(g, "member-1", 0, "shr")
	join := s.join("")
	join.Group = name
	s.bad(9, what, join)
	s.bad(5, what, &kmsg.SyncGroupRequest{Group: name, MemberID: "member-1"})
	s.bad(4, what, &kmsg.HeartbeatRequest{Group: name, MemberID: "member-1"})
	s.bad(5, what, &kmsg.LeaveGroupRequest{Group: name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: "member-1"}}})
	s.bad(5, what, &kmsg.DescribeGroupsRequest{Groups: []string{name}})
	s.bad(6, what, &kmsg.DescribeGroupsRequest{Groups: []string{name}})
	s.bad(1, what, s.beat(g, "member-2", 0, "shr"))
	s.bad(1, what, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{name}})
	s.bad(8, what, s.commit(g, "shr", 0, 1))
	s.bad(9, what, s.commit(g, "shr", 0, 1))
	s.bad(9, what, s.fetchOffsets(9, g, "shr", 0))
	s.bad(0, what, &kmsg.OffsetDeleteRequest{Group: name, Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: s.topic("shr"), Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
	}})
	s.quiet(s.shareBeat(g, "member-1", -1))
	s.bad(9, "an empty share group", join)
	s.bad(1, "an empty share group", s.beat(g, "member-2", 0, "shr"))
}

func (s *suite) fullShareGroup() {
	const membersMax = 200 // the default of group.share.max.size
	for i := range membersMax {
		resp := s.quiet(s.shareBeat("shfull", fmt.Sprint("member-", i), 0, "nosuch")).(*kmsg.ShareGroupHeartbeatResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			s.t.Fatalf("member %d of a share group: %v", i, err)
		}
	}
	s.bad(1, "a full group", s.shareBeat("shfull", "one-more", 0, "nosuch"))
}
