package quorum

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// trioWithEmptiedVoter returns a quorum whose log starts after a snapshot of at least the given
// size, and a stopped follower that has lost its disk.
func trioWithEmptiedVoter(t *testing.T, snapshotBytes int) (tr *trio, lost int) {
	tr = newTrio(t)
	leader, epoch := tr.leader()
	lost = (leader + 1) % 3
	tr.decide(0, 60, 0, 1, 2)
	tr.nodes[lost].Stop()
	tr.disks[lost], tr.ids[lost] = newDisk(t), ids.DirectoryID{2}
	propose(t, tr.nodes[leader], epoch, strings.Repeat("x", snapshotBytes))
	time.Sleep(time.Second)
	return tr, lost
}

// slowLinks delays each snapshot for a learner, and whatever its sender sends behind it.
type slowLinks struct {
	end
	received  chan Message
	snapshots atomic.Int32 // that were sent
}

func (s *slowLinks) Received() <-chan Message { return s.received }

func (s *slowLinks) carry(stop <-chan struct{}, transfer time.Duration) {
	busyUntil := map[ids.NodeID]time.Time{}
	for {
		select {
		case <-stop:
			return
		case m := <-s.end.Received():
			delay := max(time.Until(busyUntil[m.From.Node]), 0) + time.Microsecond
			if a := m.ProbeResponse; a != nil && a.Tail != nil && a.Tail.Snapshot != nil {
				s.snapshots.Add(1)
				delay += transfer
			}
			busyUntil[m.From.Node] = time.Now().Add(delay)
			time.AfterFunc(delay, func() { s.received <- m })
		}
	}
}

func TestALearnerGetsASlowSnapshotOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, lost := trioWithEmptiedVoter(t, 6<<20)
		links := &slowLinks{end: end{tr.exchange, ids.NodeID(lost)}, received: make(chan Message, 1000)}
		go links.carry(t.Context().Done(), 1200*time.Millisecond) // by then it asks the other voter
		state := newMachine()
		n, err := Open(tr.config(lost), state, links)
		if err != nil {
			t.Fatal(err)
		}
		tr.nodes[lost] = n
		n.Start()
		time.Sleep(10 * time.Second)
		if changes, copies := len(state.state()), links.snapshots.Load(); changes != 61 || copies < 1 || copies > 2 {
			t.Errorf("it has %d of 61 changes, after %d snapshots from two voters", changes, copies)
		}
	})
}

// coldDisk takes long to open a snapshot, once after cold is set.
type coldDisk struct {
	vfs.FS
	cold *atomic.Bool
}

func (d coldDisk) Open(name string) (vfs.File, error) {
	if strings.HasSuffix(name, snapshotSuffix) && d.cold.CompareAndSwap(true, false) {
		time.Sleep(2500 * time.Millisecond)
	}
	return d.FS.Open(name)
}

func TestALeaderStaysWhileAVoterReadsASnapshotForALearner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, lost := trioWithEmptiedVoter(t, 1000)
		leader, epoch := tr.leader()
		tr.coldSnapshot.Store(true)
		tr.start(lost)
		for range 200 {
			time.Sleep(50 * time.Millisecond)
			for _, i := range except([]int{lost}) {
				if s := tr.nodes[i].Status(); s.Leader != ids.NodeID(leader) || s.Epoch != epoch {
					t.Fatalf("node %d led epoch %d, and node %d has %+v", leader, epoch, i, s)
				}
			}
		}
		if tr.coldSnapshot.Load() || len(tr.machines[lost].state()) != 61 {
			t.Error("no voter read a snapshot, or the learner got none")
		}
	})
}
