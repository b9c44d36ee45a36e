package scale

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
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
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// TestController takes a cluster through the events of its life. A cost includes deciding, writing
// the log, applying it on the controller's node, and any snapshot that falls due.
func TestController(t *testing.T) {
	var report Report
	for _, size := range sizes() {
		t.Run(size.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := life{cluster: newCluster(t, size.Brokers), size: size, report: &report}
				l.create()
				l.snapshot()
				l.smallChanges()
				l.failover()
				l.comeBack()
				l.maintainAndStop()
				l.observe()
				l.grow()
				l.loseRack()
				l.takeOver()
			})
		})
	}
	t.Log(&report)
}

// life is one column of the report.
type life struct {
	*cluster
	size   Size
	report *Report
}

func (l life) add(row string, value any) { l.report.Add(row, l.size, value) }

func (l life) measure(row string, work func()) {
	l.report.Measure(row, l.size, func() {
		work()
		synctest.Wait()
	})
}

// measureLogs also reports what work adds to the metadata log, and to the log that people read.
func (l life) measureLogs(row string, work func()) {
	written, lines := l.state.logBytes.Load(), l.log.lines.Load()
	l.measure(row, work)
	l.add(row+": logs", fmt.Sprintf("%v, %d lines", Bytes(l.state.logBytes.Load()-written), l.log.lines.Load()-lines))
}

// pass lets time go by, in which the running brokers send heartbeats.
func (l life) pass(d time.Duration) {
	for range d / heartbeatInterval {
		for _, id := range slices.Sorted(maps.Keys(l.running)) {
			l.heartbeat(id)
		}
		time.Sleep(heartbeatInterval)
	}
	synctest.Wait()
}

func (l life) idle(row string) {
	const seconds = 3
	l.pass(time.Second)
	before := l.image().Offset
	l.add(row, Measure(func() { l.pass(seconds * time.Second) }).Per(seconds))
	if now := l.image().Offset; now != before {
		l.t.Errorf("%s: %d entries were written", row, now-before)
	}
}

func (l life) expectAll(what string, holds func(*metadata.Partition) bool) {
	l.t.Helper()
	for t := range l.image().Topics() {
		for i, p := range t.Partitions {
			if !holds(p) {
				l.t.Fatalf("partition %d of %s is not %s: %+v", i, t.Name, what, *p)
			}
		}
	}
}

func (l life) expectServed() {
	l.t.Helper()
	stopped := func(id ids.NodeID) bool { return l.running[id] == nil }
	l.expectAll("led by, and in sync on, running brokers", func(p *metadata.Partition) bool {
		return slices.Contains(p.ISR, p.Leader) && !slices.ContainsFunc(p.ISR, stopped)
	})
	for b := range l.image().Brokers() {
		if b.Fenced != stopped(b.ID) {
			l.t.Fatalf("broker %d: fenced %t, stopped %t", b.ID, b.Fenced, stopped(b.ID))
		}
	}
}

func (l life) create() {
	l.measure("create all topics", func() { l.createTopics("topic", l.size.Topics, l.size.Partitions) })
	if got, want := l.image().PartitionCount(), l.size.Topics*l.size.Partitions; got != want {
		l.t.Fatalf("%d partitions, want %d", got, want)
	}
	l.idle("an idle second")
}

func (l life) snapshot() {
	var data []byte
	var loaded follower
	l.measure("snapshot: encode", func() { data = l.image().AppendSnapshot(nil) })
	l.add("snapshot: size", Bytes(len(data)))
	before := Heap()
	l.measure("snapshot: load", func() { l.check(loaded.Restore(1, 1, data)) })
	l.add("memory of the metadata", Heap()-before)
	if !bytes.Equal(loaded.image.Load().AppendSnapshot(nil), data) {
		l.t.Error("the snapshot loads as other metadata")
	}
}

func (l life) smallChanges() {
	const times = 20
	l.add("create a topic", Measure(func() {
		for i := range times {
			l.createTopics(fmt.Sprint("small-", i), 1, 1)
		}
	}).Per(times))
	l.add("change an ISR", Measure(func() {
		for i := range times {
			t, _ := l.image().Topic("topic-0000000")
			changes := isrChanges{}
			changes.add(t, 0, t.Partitions[0].Replicas[:2+i%2])
			l.send(changes)
		}
	}).Per(times))
}

// isrChanges has a request for each leader.
type isrChanges map[ids.NodeID][]kmsg.AlterPartitionRequestTopic

func (c isrChanges) add(t *metadata.Topic, i int, isr []ids.NodeID) {
	p := t.Partitions[i]
	change := kmsg.AlterPartitionRequestTopicPartition{Partition: int32(i), LeaderEpoch: int32(p.LeaderEpoch), PartitionEpoch: p.PartitionEpoch}
	for _, id := range isr {
		change.NewEpochISR = append(change.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: int32(id), BrokerEpoch: -1})
	}
	c[p.Leader] = append(c[p.Leader], kmsg.AlterPartitionRequestTopic{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}})
}

// send gives each request an entry of its own, which costs most.
func (l life) send(changes isrChanges) {
	for _, leader := range slices.Sorted(maps.Keys(changes)) {
		req := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: int32(leader), BrokerEpoch: l.running[leader].BrokerEpoch, Topics: changes[leader]}
		resp := ask[*kmsg.AlterPartitionResponse](l.cluster, req)
		l.check(kerr.ErrorForCode(resp.ErrorCode))
		for _, t := range resp.Topics {
			l.check(kerr.ErrorForCode(t.Partitions[0].ErrorCode))
		}
	}
}

func (l life) failover() {
	l.measureLogs("a broker fails", func() {
		l.controller.BrokerGone(1, l.running[1].BrokerEpoch)
		delete(l.running, 1)
	})
	l.expectServed()
}

func (l life) comeBack() {
	l.measure("it registers again", func() { l.start(1) })
	changes := isrChanges{}
	for t := range l.image().Topics() {
		for i, p := range t.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				changes.add(t, i, p.Replicas)
			}
		}
	}
	l.measure("it rejoins every ISR", func() { l.send(changes) })
	l.measure("it leads again, within a minute", func() { l.pass(balanceInterval) })
	l.expectAll("as it was placed", func(p *metadata.Partition) bool {
		return p.Leader == p.Replicas[0] && len(p.ISR) == replicationFactor
	})
	l.measure("ElectLeaders for all", func() {
		l.check(kerr.ErrorForCode(ask[*kmsg.ElectLeadersResponse](l.cluster, &kmsg.ElectLeadersRequest{Version: 2}).ErrorCode))
	})
}

func (l life) maintainAndStop() {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	maintenance.CommandField.Set(&req.UnknownTags, maintenance.Command{Nodes: []int32{1}, On: true})
	l.measure("maintenance mode begins", func() {
		l.check(kerr.ErrorForCode(ask[*kmsg.AlterPartitionAssignmentsResponse](l.cluster, req).ErrorCode))
		l.pass(2 * time.Second)
	})
	l.expectAll("led by another broker", func(p *metadata.Partition) bool { return p.Leader > 1 })
	l.idle("a second in maintenance mode")
	l.measure("controlled shutdown", func() {
		l.running[1+racks].WantShutdown = true
		l.pass(2 * time.Second)
	})
	if l.running[1+racks] != nil {
		l.t.Error("the broker may not stop")
	}
	l.expectServed()
}

// observe fetches the metadata as a starting broker does. The cost is that of both sides.
func (l life) observe() {
	self := quorum.Identity{Node: ids.NodeID(l.size.Brokers + 1)}
	fetch := func(ctx context.Context, _ ids.NodeID, req kmsg.Request) (kmsg.Response, error) {
		if part, ok := req.(*kmsg.FetchSnapshotRequest); ok {
			return l.voter.FetchSnapshot(part), nil
		}
		return l.voter.Fetch(ctx, self, req.(*kmsg.FetchRequest)), nil
	}
	var state follower
	observer := quorum.NewObserver(quorum.ObserverConfig{
		Self: self, Controllers: []ids.NodeID{controllerID}, Fetch: fetch, FetchEnd: fetch,
		LeaderFound: func(ids.NodeID, string, ids.NodeID) {}, Logger: slog.New(slog.DiscardHandler),
	}, &state)
	defer observer.Stop()
	l.measure("a new broker loads the metadata", observer.Start)
	l.check(observer.Err())
	if !bytes.Equal(state.image.Load().AppendSnapshot(nil), l.image().AppendSnapshot(nil)) {
		l.t.Error("the new broker has other metadata than the controller")
	}
}

// reportSizes has the next heartbeats carry the sizes of all replicas.
func (l life) reportSizes() {
	sizes := map[ids.NodeID]map[controller.PartitionID]int64{}
	for b := range l.image().Brokers() {
		sizes[b.ID] = map[controller.PartitionID]int64{}
	}
	n := int64(0)
	for t := range l.image().Topics() {
		for i, p := range t.Partitions {
			n++
			for _, id := range p.Replicas {
				sizes[id][controller.PartitionID{Topic: t.ID, Partition: int32(i)}] = (1 + n%97) << 24
			}
		}
	}
	for id, req := range l.running {
		controller.SetUsage(req, controller.Usage{FreeBytes: -1, Sizes: sizes[id]})
	}
}

func (l life) grow() {
	before := Heap()
	l.reportSizes()
	l.measure("all brokers report sizes", func() { l.pass(heartbeatInterval) })
	l.add("memory of the sizes", Heap()-before)
	added := ids.NodeID(l.size.Brokers + 1)
	l.measure("a plan for a new broker", func() {
		l.start(added)
		controller.SetUsage(l.running[added], controller.Usage{FreeBytes: -1})
		l.pass(heartbeatInterval)
	})
	share := l.image().PartitionCount() * replicationFactor / int(added)
	if moves := l.image().MoveCount(); moves < share/2 {
		l.t.Errorf("%d moves for a broker whose share is %d replicas", moves, share)
	}
	l.add("moves", l.image().MoveCount())
	l.pass(5 * time.Second) // those that only reorder replicas complete
	l.idle("a second while replicas move")
}

// loseRack has a third of the brokers fall silent at once.
func (l life) loseRack() {
	maps.DeleteFunc(l.running, func(id ids.NodeID, _ *kmsg.BrokerHeartbeatRequest) bool { return id%racks == 1 })
	l.measureLogs("a rack is lost", func() { l.pass(4 * time.Second) })
	l.expectServed()
}

// takeOver is what a standby does once it is elected: it has the metadata, but no sessions.
func (l life) takeOver() {
	epoch, timeline := l.voter.Status().Epoch, l.image().Position().Timeline
	l.measure("a controller takes over: first 4 s", func() {
		l.controller.LeaderChanged(false, epoch)
		l.controller.LeaderChanged(true, epoch)
		l.pass(4 * time.Second)
	})
	if got := l.image().Position().Timeline; got != timeline+1 {
		l.t.Errorf("timeline %d follows %d", got, timeline)
	}
	l.expectServed()
	l.measure("a garbage collection", runtime.GC)
}
