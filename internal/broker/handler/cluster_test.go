package handler

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// TestListPartitionReassignments: none is in progress, whatever is asked for.
func TestListPartitionReassignments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.create("a", 2)
		c := b.dial()
		defer c.close()
		for _, topics := range [][]kmsg.ListPartitionReassignmentsRequestTopic{
			nil, {}, {{Topic: "a", Partitions: []int32{0, 1, 2, -1}}}, {{Topic: "a"}, {Topic: "nosuch", Partitions: []int32{0}}},
		} {
			req := kmsg.NewPtrListPartitionReassignmentsRequest()
			req.Topics = topics
			got := ask[*kmsg.ListPartitionReassignmentsResponse](c, req)
			if got.ErrorCode != 0 || got.ErrorMessage != nil || len(got.Topics) != 0 {
				t.Errorf("%v: %+v", topics, got)
			}
		}
	})
}

func quorumRequest(version int16, topic string, partitions ...int32) *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = version
	asked := kmsg.DescribeQuorumRequestTopic{Topic: topic}
	for _, p := range partitions {
		asked.Partitions = append(asked.Partitions, kmsg.DescribeQuorumRequestTopicPartition{Partition: p})
	}
	req.Topics = append(req.Topics, asked)
	return req
}

func TestDescribeQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t, "listeners", "PLAINTEXT://:9092,CONTROLLER://:9093,OTHER://ctl.test:9094",
			"controller.listener.names", "CONTROLLER,OTHER", "listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OTHER:PLAINTEXT")
		defer b.stop()
		heard := time.Now()
		caughtUp := heard.Add(-time.Millisecond)
		b.quorum.Status = quorum.Status{Leader: testNode, Epoch: 3, HighWatermark: 17, LogEnd: 19}
		self := quorum.Peer{Identity: quorum.Identity{Node: testNode, Directory: testVoterDirectory}}
		b.quorum.Voters = []quorum.Replica{{Peer: self, LogEnd: 19, LastContact: heard, CaughtUp: caughtUp}}
		c := b.dial()
		defer c.close()
		for version := int16(0); version <= 2; version++ {
			got := ask[*kmsg.DescribeQuorumResponse](c, quorumRequest(version, metadataTopic, 0))
			p := got.Topics[0].Partitions[0]
			if got.ErrorCode != 0 || p.ErrorCode != 0 || p.LeaderID != int32(testNode) || p.LeaderEpoch != 3 || p.HighWatermark != 17 || len(p.CurrentVoters) != 1 || len(p.Observers) != 0 {
				t.Fatalf("v%d: %+v", version, got)
			}
			v := p.CurrentVoters[0]
			if v.ReplicaID != int32(testNode) || v.LogEndOffset != 19 {
				t.Errorf("v%d: %+v", version, v)
			}
			if timed := v.LastFetchTimestamp == heard.UnixMilli() && v.LastCaughtUpTimestamp == caughtUp.UnixMilli(); timed != (version >= 1) {
				t.Errorf("v%d: times %+v", version, v)
			}
			if version < 2 {
				continue
			}
			if v.ReplicaDirectoryID != testVoterDirectory || *got.ErrorMessage != "" || *p.ErrorMessage != "" {
				t.Errorf("v%d: %+v", version, got)
			}
			if len(got.Nodes) != 1 || got.Nodes[0].NodeID != int32(testNode) || len(got.Nodes[0].Listeners) != 2 {
				t.Fatalf("v%d: nodes %+v", version, got.Nodes)
			}
			for i, want := range []kmsg.DescribeQuorumResponseNodeListener{{Name: "CONTROLLER", Host: testHost, Port: 9093}, {Name: "OTHER", Host: "ctl.test", Port: 9094}} {
				if l := got.Nodes[0].Listeners[i]; l.Name != want.Name || l.Host != want.Host || l.Port != want.Port {
					t.Errorf("listener %+v, want %+v", l, want)
				}
			}
		}
	})
}

// kafka-metadata-quorum judges a quorum by the first voter that has the fewest entries. Where all have the same that is the one that has been away longest.
func TestDescribeQuorumNamesWhoIsAwayFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		now := time.Now()
		b.quorum.Status = quorum.Status{Leader: testNode, HighWatermark: 19, LogEnd: 19}
		for i, away := range []time.Duration{0, 60 * time.Millisecond, 10 * time.Second, 20 * time.Millisecond, time.Minute} {
			self := quorum.Peer{Identity: quorum.Identity{Node: testNode + ids.NodeID(i)}}
			b.quorum.Voters = append(b.quorum.Voters, quorum.Replica{Peer: self, LogEnd: 19, LastContact: now.Add(-away), CaughtUp: now.Add(-away)})
		}
		c := b.dial()
		defer c.close()
		var got []int32
		for _, v := range ask[*kmsg.DescribeQuorumResponse](c, quorumRequest(2, metadataTopic, 0)).Topics[0].Partitions[0].CurrentVoters {
			got = append(got, v.ReplicaID-int32(testNode))
		}
		if want := []int32{4, 2, 0, 1, 3}; !slices.Equal(got, want) {
			t.Errorf("voters %v, want %v", got, want)
		}
	})
}

func TestDescribeQuorumRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.quorum.Status = quorum.Status{Leader: testNode}
		c := b.dial()
		defer c.close()
		twice := quorumRequest(2, metadataTopic, 0)
		twice.Topics = append(twice.Topics, twice.Topics[0])
		for _, req := range []*kmsg.DescribeQuorumRequest{
			quorumRequest(2, metadataTopic, 1), quorumRequest(2, metadataTopic, -1), quorumRequest(2, metadataTopic, 0, 0),
			quorumRequest(2, metadataTopic), quorumRequest(2, "a", 0), twice, {Version: 2},
		} {
			got := ask[*kmsg.DescribeQuorumResponse](c, req)
			if got.ErrorCode != 0 || len(got.Nodes) != 0 || len(got.Topics) != len(req.Topics) {
				t.Errorf("%+v: %+v", req, got)
			}
			for i, topic := range got.Topics {
				if len(topic.Partitions) != len(req.Topics[i].Partitions) {
					t.Errorf("%+v: %+v", req, got)
				}
				for _, p := range topic.Partitions {
					wantCode(t, "describe quorum", p.ErrorCode, kerr.UnknownTopicOrPartition)
					if p.ErrorMessage == nil || *p.ErrorMessage == "" || len(p.CurrentVoters) != 0 {
						t.Errorf("%+v", p)
					}
				}
			}
		}
		told := 0
		for _, p := range ask[*kmsg.DescribeQuorumResponse](c, quorumRequest(2, "a", make([]int32, 60_000)...)).Topics[0].Partitions {
			told += wantRefused(t, "one of many", p.ErrorCode, p.ErrorMessage, kerr.UnknownTopicOrPartition)
		}
		wantToldBounded(t, told)
		b.quorum.Status = quorum.Status{Leader: ids.NoNode}
		got := ask[*kmsg.DescribeQuorumResponse](c, quorumRequest(2, metadataTopic, 0))
		wantCode(t, "without a leader", got.Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
	})
}

var testVoterDirectory = ids.NewUUID()

var testVoters = []metadata.Voter{{NodeID: testNode, DirectoryID: testVoterDirectory}}

// Who does not lead the quorum has the leader describe it.
func TestDescribeQuorumOfAnotherLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.quorum.Status = quorum.Status{Leader: testNode + 1}
		b.controller = func(req kmsg.Request) kmsg.Response {
			resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
			topic := kmsg.DescribeQuorumResponseTopic{Topic: req.(*kmsg.DescribeQuorumRequest).Topics[0].Topic}
			topic.Partitions = append(topic.Partitions, kmsg.DescribeQuorumResponseTopicPartition{LeaderID: int32(testNode + 1), LeaderEpoch: 7})
			resp.Topics = append(resp.Topics, topic)
			return resp
		}
		c := b.dial()
		defer c.close()
		for version := int16(0); version <= 2; version++ {
			got := ask[*kmsg.DescribeQuorumResponse](c, quorumRequest(version, metadataTopic, 0))
			if p := got.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.LeaderID != int32(testNode+1) || p.LeaderEpoch != 7 {
				t.Errorf("v%d: %+v", version, got)
			}
		}
	})
}

// silentQuorum describes nothing before its asker gives up.
type silentQuorum struct{}

func (silentQuorum) Describe(ctx context.Context) (quorum.Description, error) {
	<-ctx.Done()
	return quorum.Description{}, ctx.Err()
}

// An operator gets an answer though neither the quorum's member here nor the leader gives one.
func TestDescribeQuorumThatIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.quorum.Status = quorum.Status{Leader: testNode + 1}
		b.handlers.ToController = func(ctx context.Context, _ controller.Caller, _ kmsg.Request) (kmsg.Response, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		c := b.dial()
		defer c.close()
		c.conn.SetReadDeadline(time.Now().Add(time.Hour))
		for _, q := range []Quorum{&b.quorum, silentQuorum{}} {
			b.handlers.Quorum = q
			got := ask[*kmsg.DescribeQuorumResponse](c, quorumRequest(2, metadataTopic, 0))
			wantCode(t, "silence", got.Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
		}
	})
}
