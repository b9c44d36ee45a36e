package broker

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// awaitProblemWith waits until health has a problem that contains all parts.
func (r restorable) awaitProblemWith(parts ...string) {
	r.t.Helper()
	cl := r.client(11)
	wait.NoError(r.t, paced(func() error {
		h, err := admin.CheckHealth(r.t.Context(), cl, cl.SeedBrokers()[0], admin.DefaultHealthOptions(time.Minute))
		if err != nil {
			return err
		}
		for _, p := range h.Problems {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(p.What, part) }) {
				return nil
			}
		}
		return fmt.Errorf("no problem has %q: %+v", parts, h.Problems)
	}))
}

func (r restorable) awaitInSync(topic string, replicas int) {
	r.t.Helper()
	r.await(topic, "in sync", func(p *metadata.Partition) bool { return len(p.ISR) == replicas })
}

// awaitCommitted waits until a broker knows that partition 0 of a topic is committed up to end.
func (r restorable) awaitCommitted(id int, topic string, end ids.Offset) {
	r.t.Helper()
	wait.NoError(r.t, func() error {
		if l := r.nodes[id].store.Log(ids.TopicPartition{Topic: topic}); l == nil || l.HighWatermark() != end {
			return fmt.Errorf("broker %d does not know that %s-0 is committed up to %d", id, topic, end)
		}
		return nil
	})
}

// Broker 11 is copied while it runs, is the last in-sync replica, stops in order, and comes back from the copy.
func TestCopyOfARunningBrokerErasesNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 2)
		r.awaitInSync("t", 2)
		r.put("t", 0, "old")
		wait.NoError(t, func() error {
			_, err := r.node(11).FS.Stat(r.nodes[11].store.Dirs()[0].Path + "/.moldau_ledger")
			return err
		})
		snapshot := r.copyDisk(11)
		r.put("t", 0, "new")
		r.awaitCommitted(12, "t", 2)
		r.stop(12)
		r.awaitInSync("t", 1)
		r.stop(11)
		r.node(11).FS = snapshot
		r.start(11)
		r.await("t", "offline", leaderless)

		r.electUncleanly("t")
		r.start(12)
		r.awaitProblemWith("broker 12 has set aside", "t-0")
		r.awaitInSync("t", 2)
		r.must(r.alter(aside.Restore, "t"))
		r.expect("t", 0, "old", "new")
	})
}

// awaitStamp waits until the metadata has a stamp of a broker's only directory that is above another, and returns it.
func (r restorable) awaitStamp(id int, above int64) (stamp int64) {
	r.t.Helper()
	dir := r.nodes[id].store.Dirs()[0].ID
	wait.NoError(r.t, func() error {
		if stamp = r.nodes[11].metadata.Image().Disks(ids.NodeID(id)).Stamps[dir]; stamp <= above {
			return fmt.Errorf("broker %d has stamp %d", id, stamp)
		}
		return nil
	})
	return stamp
}

// Broker 12 has the only replica. It crashes, and comes back from its own disk or from a copy made while it ran.
func TestCopyOfARunningBrokerIsToldFromACrash(t *testing.T) {
	t.Parallel()
	for name, restored := range map[string]bool{"power loss": false, "restored": true} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				r := newRestorable(t, "replica.high.watermark.checkpoint.interval.ms", "1000")
				r.create(11, "t", 1, 1)
				r.move("t", 12)
				r.put("t", 0, "old")
				stamp := r.awaitStamp(12, 0)
				disk := r.copyDisk(12)
				r.put("t", 0, "new")
				r.awaitStamp(12, stamp)
				if idle := r.nodes[11].metadata.Image().Disks(11); idle.Stamps != nil {
					t.Errorf("a broker without records has stamps: %v", idle)
				}
				r.node(12).Crash()
				if !restored {
					disk = r.node(12).FS.(*vfs.Mem).CrashClone(vfs.NoUnsynced, 0)
				}
				r.stop(1) // the next controller must know the stamp too
				r.node(12).FS = disk
				r.start(1, 12)
				if !restored {
					r.expect("t", 0, "old", "new")
					return
				}
				r.awaitProblemWith("broker 12 is up on an old copy of a disk", "t-0")
				r.electUncleanly("t")
				r.put("t", 0, "after")
				r.expect("t", 0, "old", "after")
			})
		})
	}
}

func TestSegmentMissingAfterACrashStopsTheOnlyReplica(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t, "log.segment.bytes", "1048576")
		r.create(11, "t", 1, 1)
		r.move("t", 12)
		for range 3 {
			value := make([]byte, 600_000) // one for each segment
			rand.Read(value)
			r.put("t", 0, string(value))
		}
		dir := r.nodes[12].store.Log(ids.TopicPartition{Topic: "t"}).Dir()
		r.node(12).Crash()
		r.must(r.node(12).FS.Remove(dir + "/00000000000000000001.log"))
		r.start(12)
		r.awaitProblemWith("broker 12 has an offline log", "t-0", "00000000000000000001.log is missing")
	})
}

func TestReplicaWithoutItsDirectoryDoesNotLead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 2)
		r.awaitInSync("t", 2)
		r.put("t", 0, "kept")
		r.stop(12)
		r.awaitInSync("t", 1)
		dir := r.nodes[11].store.Log(ids.TopicPartition{Topic: "t"}).Dir()
		r.stop(11)
		r.must(r.node(11).FS.RemoveAll(dir))
		r.start(11, 12)
		r.await("t", "offline", leaderless)
		r.awaitProblemWith("no leader", "t-0")
	})
}

func TestHealthReportsADamagedLeader(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 1)
		r.move("t", 12)
		r.put("t", 0, "lost")
		dir := r.nodes[12].store.Log(ids.TopicPartition{Topic: "t"}).Dir()
		r.stop(12)
		r.must(r.node(12).FS.(*vfs.Mem).Remove(dir + "/00000000000000000000.log"))
		r.start(12)
		r.awaitProblemWith("broker 12 has an offline log", "t-0", "no segment is left")
	})
}

// A leader that begins below min.insync.replicas cannot tell whether the end of its log was committed.
func TestHealthReportsALeaderThatAwaitsReplicas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		r := newRestorable(t)
		r.create(11, "t", 1, 2)
		setMinISR := func(value string) {
			altered, err := kadm.NewClient(r.client(11)).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "min.insync.replicas", Value: &value}}, "t")
			r.must(err)
			r.must(altered[0].Err)
		}
		setMinISR("2")
		r.awaitInSync("t", 2)
		r.put("t", 0, "committed")
		r.stop(12)
		r.awaitInSync("t", 1)
		dir := r.nodes[11].store.Dirs()[0].Path
		r.stop(11)
		r.must(r.node(11).FS.Remove(dir + "/replication-offset-checkpoint")) // as if it had crashed before a checkpoint
		r.start(11)
		r.awaitProblemWith("broker 11 cannot serve the latest records", "t-0")
		setMinISR("1")
		r.expect("t", 0, "committed")
	})
}
