package partition

import (
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// moving is a partition that node 1 leads while it moves from original to target.
func moving(epoch ids.LeaderEpoch, original, target []ids.NodeID, isr ...ids.NodeID) State {
	return State{
		Leader: 1, LeaderEpoch: epoch, PartitionEpoch: int32(epoch), ISR: isr,
		Replicas: append(metadata.Except(original, target), target...),
		Move:     &metadata.Move{Original: original, Target: target, Started: true},
	}
}

func TestFollowersChangeWithinAnEpoch(t *testing.T) {
	c := newCluster(t, Rules{Durability: DurabilityOS}, 1, 2, 3)
	c.epochs[4] = 14
	c.Appended(10)
	c.fetch(2, 10)
	c.SetState(moving(1, []ids.NodeID{1, 2, 3}, []ids.NodeID{1, 2, 4}, 1, 2, 3), c.now)
	c.fetch(3, 10)
	c.wantHW("node 2 is remembered, and the added replica is not waited for", 10)
	if c.fetch(4, 9) || !c.fetch(4, 10) {
		t.Error("the added replica must join at the high watermark, and not before")
	}
}

func TestAddedReplicaSyncsItsCopyBeforeItJoins(t *testing.T) {
	for _, tc := range []struct {
		name       string
		durability Durability
		target     []ids.NodeID
		copySynced bool // before the fetch that can make it join
		tailSynced bool // later records too
	}{
		{"one of two", DurabilityAuto, []ids.NodeID{2, 4}, true, false},
		{"the only one", DurabilityAuto, []ids.NodeID{4}, true, true},
		{"ack.durability=os", DurabilityOS, []ids.NodeID{4}, false, false},
	} {
		c := NewCore(4, 0, 0, 0)
		c.SetRules(Rules{Durability: tc.durability})
		c.SetState(moving(1, []ids.NodeID{1, 2}, tc.target, 1, 2), begin)
		if c.Replicated(50, 100); !c.MayFetch() {
			t.Errorf("%s: waits for a sync halfway", tc.name)
		}
		if c.Replicated(100, 100); c.NeedsSync() != tc.copySynced {
			t.Errorf("%s: needs a sync of the copy: %v", tc.name, c.NeedsSync())
		}
		c.Durable(100)
		if c.Replicated(110, 105); c.NeedsSync() != tc.tailSynced {
			t.Errorf("%s: needs a sync of later records: %v", tc.name, c.NeedsSync())
		}
	}
}

func TestMoveToOneReplicaIsConfirmedOnceThatHasSynced(t *testing.T) {
	for _, survivor := range []ids.NodeID{1, 2} {
		c := newCluster(t, Rules{}, 1, 2, 3)
		c.Appended(10)
		c.fetch(2, 10)
		c.SetState(moving(2, []ids.NodeID{1, 2, 3}, []ids.NodeID{survivor}, 1, 2, 3), c.now)
		c.fetch(3, 10)
		c.wantChange("nothing is known to be synced")
		if survivor == 1 {
			c.Durable(10)
		} else if !c.fetch(2, 10) {
			t.Error("the survivor's fetch does not call for a change")
		}
		if change, ok := c.ProposeISR(c.now); !ok || len(change.ISR) != 3 {
			t.Errorf("survivor %d: proposes %v, %v, want the ISR as it is", survivor, change, ok)
		}
	}
}
