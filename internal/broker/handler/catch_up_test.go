package handler

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// withOther makes another broker and a topic whose partitions have a replica on both, led by whom leaders names.
func (b *broker) withOther(topic string, leaders ...ids.NodeID) ids.TopicID {
	b.t.Helper()
	id := ids.NewUUID()
	b.apply(&metadata.RegisterBrokerRecord{
		BrokerID: otherNode, IncarnationID: ids.NewUUID(), BrokerEpoch: metadata.EpochOfEntry,
		Endpoints: []metadata.Endpoint{{Listener: testListener, Host: "other.test", Port: 1234}},
	})
	var parts []*metadata.PartitionRecord
	for i, leader := range leaders {
		p := leads(id, int32(i), 5)
		p.Replicas, p.Directories = []ids.NodeID{testNode, otherNode}, []ids.DirectoryID{metadata.UnassignedDirectory, metadata.UnassignedDirectory}
		p.ISR, p.Leader = p.Replicas, leader
		parts = append(parts, p)
	}
	b.applyTopic(topic, id, parts...)
	return id
}

// A broker that has been elected and has not heard of it yet hears of it before it refuses, once for each request.
func TestBrokerHearsBeforeItRefuses(t *testing.T) {
	produce := func(c *client) []int16 {
		req := produceRequest(9, 1, "t", values("a"))
		second := req.Topics[0].Partitions[0]
		second.Partition = 1
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, second)
		var codes []int16
		for _, p := range ask[*kmsg.ProduceResponse](c, req).Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
		return codes
	}
	fetch := func(c *client) []int16 {
		req := fetchRequest("t", 0, 0, 1)
		req.Topics[0].Partitions[0].CurrentLeaderEpoch = 6
		req.MaxWaitMillis = 0
		var codes []int16
		for _, p := range c.fetch(req).Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
		return codes
	}
	listOffsets := func(c *client) []int16 {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.ReplicaID = 4, -1
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: 0, Timestamp: -1, CurrentLeaderEpoch: 6}, {Partition: 1, Timestamp: -1, CurrentLeaderEpoch: -1}}}}
		p := ask[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions
		return []int16{p[0].ErrorCode, p[1].ErrorCode}
	}
	epochs := func(c *client) []int16 {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.Version, req.ReplicaID = 4, -1
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
			{Partition: 0, CurrentLeaderEpoch: 6, LeaderEpoch: 5}, {Partition: 1, CurrentLeaderEpoch: -1, LeaderEpoch: 5}}}}
		p := ask[*kmsg.OffsetForLeaderEpochResponse](c, req).Topics[0].Partitions
		return []int16{p[0].ErrorCode, p[1].ErrorCode}
	}
	for name, ask := range map[string]func(*client) []int16{"produce": produce, "fetch": fetch, "list offsets": listOffsets, "end of an epoch": epochs} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startBroker(t)
				defer b.stop()
				id := b.withOther("t", otherNode, otherNode)
				c := b.dial()
				defer c.close()
				times := 0
				b.handlers.CaughtUp = func(context.Context) error { times++; return nil }
				refused := kerr.NotLeaderForPartition.Code
				if got := ask(c); got[1] != refused || got[0] == 0 || times != 1 {
					t.Errorf("nobody has elected it: codes %v, caught up %d times", got, times)
				}
				b.handlers.CaughtUp = func(context.Context) error {
					times++
					b.apply(&metadata.PartitionChangeRecord{TopicID: id, PartitionID: 0, Leader: testNode})
					return nil
				}
				if got := ask(c); got[0] != 0 || got[1] != refused || times != 2 {
					t.Errorf("it was elected for the first: codes %v, caught up %d times", got, times)
				}
				if got := ask(c); got[0] != 0 || got[1] != refused || times != 3 {
					t.Errorf("once more: codes %v, caught up %d times", got, times)
				}
			})
		})
	}
}

// A batch that meets a broker which has not heard of its election is stamped once, when the broker has.
func TestStampedOnceElected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		id := b.withOther("t", otherNode)
		b.apply(setting("t", "message.timestamp.type", "LogAppendTime"))
		b.handlers.CaughtUp = func(context.Context) error {
			b.apply(&metadata.PartitionChangeRecord{TopicID: id, PartitionID: 0, Leader: testNode})
			return nil
		}
		c := b.dial()
		defer c.close()
		p := only(t, ask[*kmsg.ProduceResponse](c, produceRequest(latest, 1, "t", values("a"))))
		wantCode(t, "produce", p.ErrorCode, nil)
		if p.BaseOffset != 0 || p.LogAppendTime < 0 {
			t.Errorf("%+v", p)
		}
	})
}

// Clients of old versions do not know the error of a leader that has yet to hear how far its log is committed (KIP-207).
func TestOffsetNotAvailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		id := b.followed("t")
		c := b.dial()
		defer c.close()
		wantCode(t, "produce", only(t, ask[*kmsg.ProduceResponse](c, produceRequest(9, 1, "t", values("a")))).ErrorCode, nil)
		b.newEpoch(id, 0)
		for version, want := range map[int16]*kerr.Error{1: kerr.LeaderNotAvailable, 4: kerr.LeaderNotAvailable, 5: kerr.OffsetNotAvailable, 11: kerr.OffsetNotAvailable} {
			req := kmsg.NewPtrListOffsetsRequest()
			req.Version, req.ReplicaID = version, -1
			req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}
			wantCode(t, "list offsets", ask[*kmsg.ListOffsetsResponse](c, req).Topics[0].Partitions[0].ErrorCode, want)
		}
	})
}

// What a broker tells of leaders is not older than the question, unless it is cut off.
func TestAnswersAreNotOlderThanQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		id := b.withOther("t", otherNode)
		offsets := b.withOther("__consumer_offsets", otherNode)
		c := b.dial()
		defer c.close()
		led := func() (byMetadata, byPages, coordinator ids.NodeID) {
			name := "t"
			req := kmsg.NewPtrMetadataRequest()
			req.Version, req.Topics = 9, []kmsg.MetadataRequestTopic{{Topic: &name}}
			pages := kmsg.NewPtrDescribeTopicPartitionsRequest()
			pages.Topics, pages.ResponsePartitionLimit = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}, 10
			find := kmsg.NewPtrFindCoordinatorRequest()
			find.Version, find.CoordinatorKeys = 4, []string{"g"}
			return ids.NodeID(ask[*kmsg.MetadataResponse](c, req).Topics[0].Partitions[0].Leader),
				ids.NodeID(ask[*kmsg.DescribeTopicPartitionsResponse](c, pages).Topics[0].Partitions[0].LeaderID),
				ids.NodeID(ask[*kmsg.FindCoordinatorResponse](c, find).Coordinators[0].NodeID)
		}
		leader := otherNode
		b.handlers.CaughtUp = func(context.Context) error {
			leader = testNode + otherNode - leader
			for _, id := range []ids.TopicID{id, offsets} {
				b.apply(&metadata.PartitionChangeRecord{TopicID: id, PartitionID: 0, Leader: leader})
			}
			return nil
		}
		if m, p, f := led(); m != testNode || p != otherNode || f != testNode {
			t.Errorf("led by %d, %d and %d", m, p, f)
		}
		b.handlers.CaughtUp = func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}
		if m, p, f := led(); m != testNode || p != testNode || f != testNode {
			t.Errorf("cut off: led by %d, %d and %d", m, p, f)
		}
	})
}

// A write that waits while others are elected is answered with who that is (KIP-951), beside what did not move.
func TestLostWhileItWaited(t *testing.T) {
	for _, version := range []int16{9, 10, 12} {
		synctest.Test(t, func(t *testing.T) { lostWhileItWaited(t, version) })
	}
}

func lostWhileItWaited(t *testing.T, version int16) {
	b := startBroker(t)
	defer b.stop()
	id := b.withOther("t", testNode, testNode, testNode)
	b.apply(&metadata.PartitionChangeRecord{TopicID: id, PartitionID: 1, Leader: testNode, ISR: []ids.NodeID{testNode}})
	lose := func() {
		b.apply(
			&metadata.PartitionChangeRecord{TopicID: id, PartitionID: 0, Leader: otherNode},
			&metadata.PartitionChangeRecord{TopicID: id, PartitionID: 2, Leader: otherNode})
	}
	b.handlers.CaughtUp = func(context.Context) error {
		lose()
		return nil
	}
	c := b.dial()
	defer c.close()
	req := produceRequest(version, -1, "t", values("a"))
	for p := int32(1); p < 3; p++ {
		again := req.Topics[0].Partitions[0]
		again.Partition = p
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, again)
	}
	c.send(req)
	synctest.Wait()
	lose()
	got := answer[*kmsg.ProduceResponse](c, req)
	for _, p := range got.Topics[0].Partitions {
		hint := kmsg.NewProduceResponseTopicPartitionCurrentLeader()
		offset := int64(-1)
		switch p.Partition {
		case 0, 2:
			wantCode(t, "lost", p.ErrorCode, kerr.NotLeaderForPartition)
			if version >= 10 {
				hint.LeaderID, hint.LeaderEpoch = int32(otherNode), 7
			}
		case 1:
			wantCode(t, "kept", p.ErrorCode, nil)
			offset = 0
		}
		if p.CurrentLeader.LeaderID != hint.LeaderID || p.CurrentLeader.LeaderEpoch != hint.LeaderEpoch || p.BaseOffset != offset {
			t.Errorf("v%d: %+v", version, p)
		}
	}
	if n := len(got.Brokers); n != min(1, int(version)-9) || n == 1 && got.Brokers[0].Host != "other.test" {
		t.Errorf("v%d: nodes %+v", version, got.Brokers)
	}
}

// A coordinator that hands a topic out answers for its offsets, though its partitions are still being opened, and one that has not heard of it yet looks again.
func TestOffsetsOfATopicThatIsComing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c, _ := startGroups(t, func(r *group.Request) (any, error) {
			if m, ok := r.Message.(*kmsg.OffsetFetchRequest); ok {
				g := kmsg.NewOffsetFetchResponseGroup()
				for _, t := range m.Groups[0].Topics {
					g.Topics = append(g.Topics, kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{noOffset(0, 0)}})
				}
				return &kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{g}}, nil
			}
			return kmsg.NewPtrOffsetCommitResponse(), nil
		})
		defer b.stop()
		defer c.close()
		before := b.handlers.Image()
		id := b.create("t", 1)
		after := b.handlers.Image()
		coming := after
		b.handlers.Image, b.handlers.PendingImage = func() *metadata.Image { return before }, func() *metadata.Image { return coming }
		b.handlers.CaughtUp = func(context.Context) error { coming = after; return nil }
		fetch := &kmsg.OffsetFetchRequest{Version: topicIDsSince, Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: id, Partitions: []int32{0}}}}}}
		commit := &kmsg.OffsetCommitRequest{Version: topicIDsSince, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}}}}
		for name, img := range map[string]*metadata.Image{"its partitions are being opened": after, "it has not been heard of": before} {
			coming = img
			if topics := ask[*kmsg.OffsetFetchResponse](c, fetch).Groups[0].Topics; len(topics) != 1 || topics[0].TopicID != id || topics[0].Partitions[0].ErrorCode != 0 {
				t.Errorf("%s: fetched %+v", name, topics)
			}
			coming = img
			if topics := ask[*kmsg.OffsetCommitResponse](c, commit).Topics; len(topics) != 0 {
				t.Errorf("%s: the commit is refused: %+v", name, topics)
			}
		}
	})
}

// A broker that is fenced names a controller that is among the brokers it tells of.
func TestControllerOfAFencedBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.withOther("t", otherNode)
		c := b.dial()
		defer c.close()
		for fenced, want := range map[bool]ids.NodeID{false: testNode, true: otherNode} {
			self, _ := b.handlers.Image().Broker(testNode)
			b.apply(&metadata.BrokerChangeRecord{BrokerID: testNode, BrokerEpoch: self.Epoch, Fenced: fenced})
			req := kmsg.NewPtrDescribeClusterRequest()
			if got := ask[*kmsg.DescribeClusterResponse](c, req).ControllerID; got != int32(want) {
				t.Errorf("fenced %v: DescribeCluster names %d", fenced, got)
			}
			if got := ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}).ControllerID; got != int32(want) {
				t.Errorf("fenced %v: Metadata names %d", fenced, got)
			}
		}
	})
}
