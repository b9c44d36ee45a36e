package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// restorable is a sole controller, node 1, with the brokers 11 and 12.
type restorable struct{ *split }

func newRestorable(t *testing.T, settings ...string) restorable {
	r := restorable{newSplit(t, 1, settings...)}
	for _, id := range []int{1, 11, 12} {
		r.node(id).FS = vfs.NewMem()
	}
	r.start(1, 11, 12)
	return r
}

func (r restorable) stopAll() {
	for _, id := range []int{12, 11, 1} {
		r.stop(id)
	}
}

// copyDisk returns a copy of the disk of a node that is stopped.
func (r restorable) copyDisk(id int) *vfs.Mem {
	disk := r.node(id).FS.(*vfs.Mem)
	r.must(disk.SyncFS("/"))
	return disk.CrashClone(vfs.SomeUnsynced, 0)
}

// backUp returns a copy of the controller's disk, made while the whole cluster is stopped.
func (r restorable) backUp() *vfs.Mem {
	r.stopAll()
	defer r.start(1, 11, 12)
	return r.copyDisk(1)
}

func (r restorable) rollBack(backup *vfs.Mem) {
	r.stopAll()
	r.node(1).FS = backup
	r.start(1, 11, 12)
}

// await waits until broker 11 has metadata in which partition 0 of a topic is as wanted.
func (r restorable) await(topic, what string, holds func(*metadata.Partition) bool) {
	r.t.Helper()
	wait.NoError(r.t, func() error {
		p, ok := r.nodes[11].metadata.Image().Partition(ids.TopicPartition{Topic: topic})
		if !ok || !holds(p) {
			return fmt.Errorf("%s-0 is not %s: %+v", topic, what, p)
		}
		return nil
	})
}

func leaderless(p *metadata.Partition) bool { return p.Leader == ids.NoNode && len(p.ELR) == 0 }

func (r restorable) move(topic string, to ...int32) {
	r.t.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, to)
	resp, err := kadm.NewClient(r.client(11)).AlterPartitionAssignments(r.t.Context(), req)
	r.must(errors.Join(err, resp.Error()))
	r.await(topic, "moved", func(p *metadata.Partition) bool {
		return p.Move == nil && fmt.Sprint(p.Replicas) == fmt.Sprint(to) && len(p.ISR) == len(to)
	})
}

func (r restorable) put(topic string, partition int32, value string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), clusterPatience)
	defer cancel()
	cl := r.client(11, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	r.must(cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}).FirstErr())
}

// expect reads a partition from its start.
func (r restorable) expect(topic string, partition int32, want ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), clusterPatience)
	defer cancel()
	cl := r.client(11, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer cl.Close()
	var got []string
	for len(got) < len(want) {
		fetches := cl.PollFetches(ctx)
		r.must(fetches.Err())
		fetches.EachRecord(func(rec *kgo.Record) { got = append(got, string(rec.Value)) })
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("%s-%d has %q, want %q", topic, partition, got, want)
	}
}

func (r restorable) deleteTopic(topic string) {
	r.t.Helper()
	_, err := kadm.NewClient(r.client(11)).DeleteTopic(r.t.Context(), topic)
	r.must(err)
}

// aside returns the set-aside replicas of a topic, or of all topics, as a client sees them.
func (r restorable) aside(topic string) []admin.AsideReplica {
	r.t.Helper()
	r.sees(11, 11, 12)
	all, err := admin.ListAside(r.t.Context(), r.client(11), []kmsg.DescribeClusterResponseBroker{{NodeID: 11}, {NodeID: 12}})
	r.must(err)
	return slices.DeleteFunc(all, func(a admin.AsideReplica) bool { return topic != "" && a.Topic != topic })
}

// alter carries out an action on the only set-aside replica of a topic.
func (r restorable) alter(action, topic string) error {
	r.t.Helper()
	found := r.aside(topic)
	if len(found) != 1 {
		r.t.Fatalf("set aside of %s: %+v, want one replica", topic, found)
	}
	_, err := admin.AlterAside(r.t.Context(), r.client(11), found[0], action)
	return err
}

func (r restorable) reportsAside() bool {
	r.t.Helper()
	cl := r.client(11)
	h, err := admin.CheckHealth(r.t.Context(), cl, cl.SeedBrokers()[0], admin.DefaultHealthOptions(time.Minute))
	r.must(err)
	return slices.ContainsFunc(h.Problems, func(p admin.Problem) bool { return strings.Contains(p.Do, "moldau partition aside ls") })
}

func (r restorable) electUncleanly(topic string) {
	r.t.Helper()
	results, err := kadm.NewClient(r.client(11)).ElectLeaders(r.t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
	r.must(errors.Join(err, results[topic][0].Err))
}

// Whatever was moved, created or added after the backup of a controller survives its restore, and can be brought back.
func TestRestoredControllerDeletesNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		for _, topic := range []string{"moved", "again", "grown"} {
			r.create(11, topic, 1, 1)
			r.move(topic, 11)
			r.put(topic, 0, "old")
		}
		backup := r.backUp()
		r.move("moved", 12)
		r.put("moved", 0, "new")
		r.deleteTopic("again")
		r.create(11, "again", 1, 1)
		r.move("again", 11)
		r.put("again", 0, "new")
		_, err := kadm.NewClient(r.client(11)).CreatePartitions(t.Context(), 1, "grown")
		r.must(err)
		r.put("grown", 1, "new")
		r.create(11, "later", 2, 1)
		r.put("later", 1, "new")
		lost := r.nodes[11].metadata.Image()
		r.rollBack(backup)

		r.await("moved", "offline", leaderless)
		r.await("again", "offline", leaderless)
		if !r.reportsAside() {
			t.Error("health does not report the set-aside replicas")
		}
		now := r.nodes[11].metadata.Image()
		was, _ := lost.Partition(ids.TopicPartition{Topic: "grown"})
		is, _ := now.Partition(ids.TopicPartition{Topic: "grown"})
		if is.LeaderEpoch <= was.LeaderEpoch || now.NextProducerID() < lost.NextProducerID() {
			t.Errorf("leader epoch %d and producer id %d follow the lost %d and %d", is.LeaderEpoch, now.NextProducerID(), was.LeaderEpoch, lost.NextProducerID())
		}
		if err := r.alter(aside.Restore, "again"); !errors.Is(err, kerr.TopicAlreadyExists) {
			t.Errorf("restoring over another topic of the name: %v", err)
		}
		r.deleteTopic("again")
		r.stop(12) // what is set aside outlasts a restart
		r.start(12)
		for _, topic := range []string{"moved", "again", "grown", "later"} {
			r.must(r.alter(aside.Restore, topic))
		}
		r.expect("moved", 0, "old", "new")
		r.expect("again", 0, "new")
		r.expect("grown", 1, "new")
		r.expect("later", 1, "new")
		r.await("later", "offline", leaderless)
		r.electUncleanly("later")
		r.put("later", 0, "first")
		r.put("moved", 0, "newer")
		r.await("moved", "in sync", func(p *metadata.Partition) bool { return len(p.ISR) == 2 })
		if r.reportsAside() {
			t.Errorf("still set aside: %+v", r.aside(""))
		}
	})
}

// The restored metadata has a broker lead that has missed later records, and it writes others under a reused epoch.
func TestNewerReplicaIsNotTruncatedToAnOlderLeader(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		for _, topic := range []string{"t", "same"} {
			r.create(11, topic, 1, 2)
			r.put(topic, 0, "old")
		}
		r.stopAll()
		backup, backup11 := r.copyDisk(1), r.copyDisk(11)
		r.start(1, 11, 12)
		r.await("t", "in sync", func(p *metadata.Partition) bool { return len(p.ISR) == 2 })
		r.put("t", 0, "lost history")
		r.stopAll()
		r.node(1).FS, r.node(11).FS = backup, backup11
		r.start(1, 11)
		r.put("t", 0, "new history")
		r.start(12)
		for _, topic := range []string{"t", "same"} {
			r.await(topic, "in sync", func(p *metadata.Partition) bool { return len(p.ISR) == 2 })
		}
		if same := r.aside("same"); len(same) > 0 {
			t.Errorf("a replica that equals the leader's is set aside: %+v", same)
		}
		r.must(r.alter(aside.Restore, "t"))
		r.expect("t", 0, "old", "lost history")
		r.await("t", "in sync", func(p *metadata.Partition) bool { return len(p.ISR) == 2 })
		replaced := r.aside("t")
		if len(replaced) != 2 {
			t.Fatalf("set aside: %+v, want both copies of the new history", replaced)
		}
		for _, replica := range replaced {
			_, err := admin.AlterAside(t.Context(), r.client(11), replica, aside.Discard)
			r.must(err)
		}
		if left := r.aside(""); len(left) > 0 {
			t.Errorf("still set aside: %+v", left)
		}
	})
}

func TestRunningBrokerStopsAtARestoredController(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		backup := r.backUp()
		for range 2 { // the brokers know a later term than the restored controller will have
			r.stop(1)
			r.start(1)
		}
		r.create(11, "later", 1, 1)
		r.stop(1)
		r.node(1).FS = backup
		r.start(1)
		wait.NoError(t, func() error {
			if _, running := r.node(11).Broker(); running {
				return errors.New("broker 11 still runs")
			}
			return nil
		})
		for _, id := range []int{11, 12} {
			if err := r.node(id).Stop(); id == 11 && !errors.Is(err, errRolledBack) {
				t.Errorf("broker 11 stopped with %v", err)
			}
		}
	})
}

func TestDeletionsAndMovesWhileDownFreeTheDisk(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		topics := []string{"deleted", "again", "moved"}
		for _, topic := range topics {
			r.create(11, topic, 1, 2)
			r.put(topic, 0, "old")
		}
		r.stop(12)
		r.deleteTopic("deleted")
		r.deleteTopic("again")
		r.create(11, "again", 1, 2)
		r.move("moved", 11)
		r.start(12)
		if all := r.aside(""); len(all) > 0 {
			t.Errorf("set aside: %+v", all)
		}
		names, err := r.node(12).FS.List(r.nodes[12].cfg.LogDirs[0])
		r.must(err)
		for _, topic := range topics {
			if slices.Contains(names, topic+"-0") {
				t.Errorf("broker 12 still has %s-0", topic)
			}
		}
	})
}

// The only replica comes back from an old copy, with its mark of a clean shutdown, or on an empty disk.
func TestBrokerWithLessThanItAcknowledgedDoesNotLead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 1)
		r.move("t", 12)
		r.put("t", 0, "old")
		r.stop(12)
		old := r.copyDisk(12)
		r.start(12)
		r.put("t", 0, "new")
		restart := func(disk vfs.FS) {
			r.stop(12)
			r.node(12).FS = disk
			r.start(12)
			r.sees(11, 11, 12)
		}
		whole := r.node(12).FS
		restart(vfs.NewMem())
		r.await("t", "offline", func(p *metadata.Partition) bool { return p.Leader == ids.NoNode })
		restart(whole) // it was only not mounted
		r.expect("t", 0, "old", "new")
		restart(old)
		r.await("t", "offline", leaderless)
		r.electUncleanly("t")
		r.put("t", 0, "after")
		r.expect("t", 0, "old", "after")
		restart(vfs.NewMem())
		r.electUncleanly("t")
		r.put("t", 0, "anew")
		r.expect("t", 0, "anew")
	})
}

func TestRemovedBrokerGetsNoShare(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 1)
		r.move("t", 11)
		r.stop(12)
		r.sees(11, 11)
		resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: 12}).RequestWith(t.Context(), r.client(11).SeedBrokers()[0])
		r.must(err)
		r.must(kerr.ErrorForCode(resp.ErrorCode))
		r.start(12)
		if state := r.nodes[12].metadata.Image().Balancer(); !slices.Contains(state.Draining, 12) || slices.Contains(state.Joined, 12) {
			t.Errorf("the balancer has %+v, want broker 12 drained", state)
		}
	})
}

func TestVoterCannotBeUnregistered(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.stop(2)
		c.unfenced(0, 1, 2)
		resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: 3}).RequestWith(t.Context(), c.client(0).SeedBrokers()[0])
		c.must(err)
		if resp.ErrorMessage == nil || !strings.Contains(*resp.ErrorMessage, "moldau quorum remove 3") {
			t.Errorf("unregistering a voter: code %d, message %v", resp.ErrorCode, resp.ErrorMessage)
		}
	})
}

// A broker without the controller role has to ask who the voters are.
func TestUnregisterControllerRefusesOnlyVoters(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSplit(t, 1)
		s.start(1, 11)
		broker := s.client(11).SeedBrokers()[0]
		for node, want := range map[int32]int16{1: kerr.InvalidRequest.Code, 2: 0} {
			resp, err := (&kmsg.UnregisterControllerRequest{ControllerID: node}).RequestWith(t.Context(), broker)
			if err != nil || resp.ErrorCode != want {
				t.Errorf("node %d: %+v, %v", node, resp, err)
			}
		}
	})
}
