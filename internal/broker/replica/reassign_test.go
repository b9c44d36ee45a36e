package replica

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// reassign gives partition 0 other replicas. The first leads and is the only one in sync; the
// others are being added.
func (f *fixture) reassign(id ids.TopicID, replicas ...ids.NodeID) {
	f.t.Helper()
	placement := &metadata.Placement{}
	if len(replicas) > 1 {
		placement.Move = &metadata.Move{Original: replicas[:1], Target: replicas, Started: true}
	}
	f.apply(&metadata.PartitionChangeRecord{
		TopicID: id, Leader: replicas[0], Replicas: replicas, ISR: replicas[:1], Placement: placement,
		Directories: make([]ids.DirectoryID, len(replicas)),
	})
}

func TestDroppedReplicaStartsEmptyWhenAddedAgain(t *testing.T) {
	f := newFixture(t)
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	p := f.partition("t", 0)
	put(t, p)
	var waiter error
	p.WhenCommitted(99, 0, deferred.Func(func(err error) { waiter = err }))

	f.reassign(id, self+1)
	if !errors.Is(waiter, kerr.NotLeaderForPartition) {
		t.Errorf("a waiting producer got %v, want NOT_LEADER_OR_FOLLOWER", waiter)
	}
	if f.store.Log(p.TopicPartition()) != nil {
		t.Error("the log was not deleted")
	}
	f.reassign(id, self+1, self)
	f.restart()
	if end := f.partition("t", 0).Log().EndOffset(); end != 0 {
		t.Errorf("the new replica ends at %d", end)
	}
}

// A replica that is still being filled is no reason to give up the only full copy.
func TestDamagedSourceOfAMoveIsKept(t *testing.T) {
	f := newFixture(t)
	reported := places{}
	f.assigner = reported
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	dir := f.partition("t", 0).Log().Dir()
	f.reassign(id, self, self+1)
	f.restartAfter(func() { f.damage(dir) })
	f.want("t", id, 0, kerr.KafkaStorageError, kerr.KafkaStorageError)
	if reported[PartitionKey{id, 0}] == metadata.LostDirectory {
		t.Error("the only copy was reported as lost")
	}
}

func TestSourceOfAMoveServesWithoutItsTopicIDFile(t *testing.T) {
	f := newFixture(t)
	id := ids.NewUUID()
	f.apply(topicOf("t", id, self)...)
	put(t, f.partition("t", 0))
	dir := f.partition("t", 0).Log().Dir()
	f.reassign(id, self, self+1)
	f.restartAfter(func() {
		if err := f.fs.Remove(dir + "/partition.metadata"); err != nil {
			t.Fatal(err)
		}
	})
	if end := f.partition("t", 0).Log().EndOffset(); end != 1 {
		t.Errorf("the log ends at %d, want 1", end)
	}
}
