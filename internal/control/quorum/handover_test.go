package quorum

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestALeaderInMaintenanceHandsOverOnceAnotherVoterCanLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		first, epoch := tr.leader()
		resting, stopped := (first+1)%3, (first+2)%3
		tr.decide(0, 1, 0, 1, 2)
		tr.nodes[stopped].Stop()
		time.Sleep(time.Second)
		tr.maintenance[resting].Store(true)
		tr.maintenance[first].Store(true)
		time.Sleep(20 * time.Second)
		tr.decide(1, 5, first, resting)
		if now, nowEpoch := tr.leader(); now != first || nowEpoch != epoch {
			t.Fatalf("node %d leads in epoch %d, and nobody could take over from node %d in epoch %d", now, nowEpoch, first, epoch)
		}
		tr.start(stopped)
		if now, nowEpoch := tr.leader(first); now != stopped || nowEpoch != epoch+1 {
			t.Fatalf("node %d leads in epoch %d, want node %d in epoch %d", now, nowEpoch, stopped, epoch+1)
		}
		tr.decide(6, 1, 0, 1, 2)
	})
}

func TestAHandoverThatFailsLosesNoProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		first, epoch := tr.leader()
		resting, successor := (first+1)%3, (first+2)%3
		time.Sleep(time.Second)
		tr.nodes[successor].Stop() // too recently for the leader to know
		tr.maintenance[resting].Store(true)
		tr.maintenance[first].Store(true)
		const changes = 10
		for i := range changes {
			time.Sleep(100 * time.Millisecond)
			propose(t, tr.nodes[first], epoch, change(i))
		}
		tr.machines[resting].waitApplied(t, tr.nodes[resting], changes)
	})
}
