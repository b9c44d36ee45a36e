package replica

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// TestCutsRunSideBySide: the first change that each cut makes to its directory waits for that of the other.
func TestCutsRunSideBySide(t *testing.T) {
	f := newFixture(t)
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self, self)...)
	var todo []partitionUpdate
	for number := range int32(2) {
		p := f.partition("t", number)
		put(t, p)
		f.apply(&metadata.PartitionChangeRecord{TopicID: id, PartitionID: number, Leader: self + 1, Replicas: []ids.NodeID{self, self + 1}, ISR: []ids.NodeID{self + 1}})
		_, epoch := p.Leader()
		todo = append(todo, partitionUpdate{PartitionResponse: PartitionResponse{Key: keyOf(p), Restart: true, FetchedRecords: partition.FetchedRecords{Epoch: epoch, From: 1}}, p: p})
	}
	var begun sync.WaitGroup
	begun.Add(len(todo))
	both := make(chan struct{})
	go func() {
		begun.Wait()
		close(both)
	}()
	first := [2]sync.Once{}
	f.fs.SetHook(func(e vfs.Event) {
		for i, name := range []string{"/t-0/", "/t-1/"} {
			if strings.Contains(e.Name, name) {
				first[i].Do(func() {
					begun.Done()
					select {
					case <-both:
					case <-time.After(time.Minute):
						t.Errorf("%s %s waits for nobody", e.Op, e.Name)
					}
				})
			}
		}
	})
	l := &leaderFetcher{owner: &Fetchers{cfg: FetchersConfig{Logger: slog.New(slog.DiscardHandler)}}}
	l.mu.fetcher = NewFetcher(FetcherConfig{})
	l.applyConcurrently(todo, partitionUpdate.truncates, truncationsMax)
	f.fs.SetHook(nil)
	for i := range todo {
		if end := todo[i].p.Log().EndOffset(); end != 0 {
			t.Errorf("partition %d ends at %d", i, end)
		}
	}
}

// TestRaisedStartsShareWrites: a follower that is told of many log starts at once writes them down once, or once for the first and once for the others.
func TestRaisedStartsShareWrites(t *testing.T) {
	inBubble(t, 2, partition.DurabilityOS, func(c *cluster) {
		leaders := slices.Repeat([]ids.NodeID{1}, 20)
		c.topic(leaders...)
		for n := range leaders {
			if _, err := c.produce(1, int32(n), 1, 1); err != nil {
				t.Fatal(err)
			}
			c.whole(int32(n))
		}
		var writes atomic.Int32
		gate := make(chan struct{})
		c.members[1].fs.SetHook(func(e vfs.Event) {
			if e.Op == vfs.OpRename && strings.Contains(e.Name, "log-start-offset-checkpoint") {
				writes.Add(1)
				<-gate
			}
		})
		for n := range leaders {
			if _, err := c.partition(1, int32(n)).DeleteRecords(1); err != nil {
				t.Fatal(err)
			}
		}
		c.until("the first write", func() bool { return writes.Load() > 0 })
		close(gate)
		for n := range leaders {
			c.whole(int32(n))
		}
		if n := writes.Load(); n > 2 {
			t.Errorf("%d writes", n)
		}
	})
}

// epochs answers OffsetForLeaderEpoch for nodes that lead.
type epochs struct {
	t     *testing.T
	leads map[ids.NodeID]ids.LeaderEpoch
}

func (e *epochs) Ask(to ids.NodeID, req kmsg.Request, then func(kmsg.Response, *peer.Memory, error)) {
	epoch, there := e.leads[to]
	if !there {
		then(nil, nil, errCut)
		return
	}
	asked := req.(*kmsg.OffsetForLeaderEpochRequest).Topics[0]
	if asked.Topic != "t" || asked.Partitions[0].Partition != 3 {
		e.t.Errorf("asked for %+v", asked)
	}
	answer := kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: 3}
	if asked.Partitions[0].CurrentLeaderEpoch != int32(epoch) {
		answer.ErrorCode = kerr.UnknownLeaderEpoch.Code
	}
	then(&kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{answer}}}}, nil, nil)
}

// TestLeaderAnswers: who leads counts as there when it has answered as the leader of that very epoch, and then once.
func TestLeaderAnswers(t *testing.T) {
	nodes := &epochs{t, map[ids.NodeID]ids.LeaderEpoch{2: 7}}
	f := NewFetchers(FetchersConfig{FetcherConfig: FetcherConfig{Node: self}, Requester: nodes})
	defer f.Stop()
	id := ids.NewUUID()
	answers := func(leader ids.NodeID, epoch ids.LeaderEpoch) bool {
		return f.LeaderResponds(&metadata.LocalPartition{TP: ids.TopicPartition{Topic: "t", Partition: 3}, TopicID: id, Partition: metadata.Partition{Leader: leader, LeaderEpoch: epoch}})
	}
	for i, c := range []struct {
		leader ids.NodeID
		epoch  ids.LeaderEpoch
		want   bool
	}{
		{3, 7, false}, {3, 7, false}, // is not there
		{2, 8, false}, {2, 8, false}, // has not heard of it
		{2, 7, false}, {2, 7, true}, {2, 7, false},
		{2, 8, false}, {2, 7, false}, {3, 7, false}, // answered for another epoch
	} {
		if got := answers(c.leader, c.epoch); got != c.want {
			t.Errorf("%d: node %d in epoch %d: %v", i, c.leader, c.epoch, got)
		}
	}
}
