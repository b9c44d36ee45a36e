package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// exchange is an in-memory transport that drops messages if a buffer is full.
type exchange map[ids.NodeID]chan Message

type end struct {
	all  exchange
	node ids.NodeID
}

func (e end) Send(m Message) {
	select {
	case e.all[m.To] <- m:
	default:
	}
}

func (e end) Received() <-chan Message { return e.all[e.node] }

// trio is a quorum of three nodes over an exchange.
type trio struct {
	t        *testing.T
	exchange exchange
	disks    [3]*vfs.Mem
	faults   [3]*vfs.Fault   // over disks
	syncs    [3]atomic.Int64 // what a sync of each takes, in nanoseconds
	ids      [3]ids.DirectoryID
	machines [3]*machine
	nodes    [3]*Node

	maintenance  [3]atomic.Bool
	coldSnapshot atomic.Bool
}

func newTrio(t *testing.T) *trio {
	tr := &trio{t: t, exchange: make(exchange)}
	for i := range tr.nodes {
		tr.exchange[ids.NodeID(i)] = make(chan Message, 1000)
	}
	for i := range tr.nodes {
		tr.disks[i], tr.ids[i] = newDisk(t), ids.DirectoryID{1, byte(i)}
		tr.start(i)
	}
	t.Cleanup(tr.stop)
	return tr
}

func (tr *trio) config(i int) Config {
	return Config{
		NodeID: ids.NodeID(i), Voters: []ids.NodeID{0, 1, 2}, FS: tr.disks[i], Dir: testDir,
		DirectoryID: tr.ids[i], ClusterID: "trio", Endpoint: fmt.Sprintf("host%d:9093", i), SnapshotBytes: 1500, SegmentBytes: 500,
		InMaintenance: func(node ids.NodeID) bool { return tr.maintenance[node].Load() },
	}
}

func (tr *trio) start(i int) {
	tr.t.Helper()
	tr.machines[i] = newMachine()
	cfg := tr.config(i)
	tr.faults[i] = vfs.NewFault(tr.disks[i])
	tr.faults[i].SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpSync {
			time.Sleep(time.Duration(tr.syncs[i].Load()))
		}
	})
	cfg.FS = coldDisk{FS: tr.faults[i], cold: &tr.coldSnapshot}
	n, err := Open(cfg, tr.machines[i], end{tr.exchange, ids.NodeID(i)})
	if err != nil {
		tr.t.Fatal(err)
	}
	tr.nodes[i] = n
	n.Start()
}

func (tr *trio) stop() {
	for _, n := range tr.nodes {
		n.Stop()
	}
}

// leader waits until a node other than the given ones is the leader.
func (tr *trio) leader(but ...int) (int, ids.LeaderEpoch) {
	tr.t.Helper()
	for range 1000 { // of virtual time
		time.Sleep(20 * time.Millisecond)
		for i, m := range tr.machines {
			m.mu.Lock()
			epoch := m.mu.leading
			m.mu.Unlock()
			if epoch >= 0 && !slices.Contains(but, i) {
				return i, epoch
			}
		}
	}
	tr.t.Fatal("nobody leads")
	return 0, 0
}

// decide commits some changes through the leader, and waits until the given nodes have applied
// them.
func (tr *trio) decide(first, count int, on ...int) {
	tr.t.Helper()
	for i := first; i < first+count; i++ {
		leader, epoch := tr.leader(except(on)...)
		propose(tr.t, tr.nodes[leader], epoch, change(i))
		for _, n := range on {
			tr.machines[n].waitApplied(tr.t, tr.nodes[n], i+1)
		}
	}
}

func except(on []int) (others []int) {
	for i := range 3 {
		if !slices.Contains(on, i) {
			others = append(others, i)
		}
	}
	return others
}

func TestThreeVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 20, 0, 1, 2)
		lost, _ := tr.leader()
		tr.nodes[lost].Stop()
		left := except([]int{lost})
		tr.decide(20, 60, left...)
		tr.start(lost) // far behind: it needs a snapshot
		tr.decide(80, 1, 0, 1, 2)
		want := tr.machines[left[0]].state()
		for i, m := range tr.machines {
			if got := m.state(); !slices.Equal(got, want) {
				t.Errorf("node %d has %d changes, others %d", i, len(got), len(want))
			}
		}
		synctest.Wait()
		for i, n := range tr.nodes {
			if s := n.Status(); s.Leader == ids.NoNode || s.Leader != tr.nodes[0].Status().Leader {
				t.Errorf("node %d: %+v", i, s)
			}
		}
	})
}

// TestSlowDisksKeepTheirLeader: an election would find disks that are as slow, and drop what is being decided.
func TestSlowDisksKeepTheirLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		leader, epoch := tr.leader()
		for i := range tr.syncs {
			tr.syncs[i].Store(int64(time.Second))
		}
		for i := range 5 {
			propose(t, tr.nodes[leader], epoch, change(i))
			time.Sleep(10 * time.Second) // a decision takes several syncs
			if n := len(tr.machines[leader].state()); n != i+1 {
				t.Fatalf("%d of %d changes are decided", n, i+1)
			}
		}
		if now, then := tr.leader(); now != leader || then != epoch {
			t.Errorf("node %d led epoch %d, and node %d leads epoch %d", leader, epoch, now, then)
		}
	})
}

// TestAHungDiskLosesItsLeader: nobody waits for long for a disk that does not answer any more.
func TestAHungDiskLosesItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		leader, epoch := tr.leader()
		tr.syncs[leader].Store(int64(time.Minute))
		propose(t, tr.nodes[leader], epoch, change(0))
		begun := time.Now()
		tr.leader(leader)
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("another leads after %v", took)
		}
	})
}

// TestAFullDiskLosesItsLeader: a leader without room knows that it leads no more, and who does where there is anybody. It never leads its epoch again.
func TestAFullDiskLosesItsLeader(t *testing.T) {
	for name, alone := range map[string]bool{"among others": false, "alone": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tr := newTrio(t)
				tr.decide(0, 1, 0, 1, 2)
				first, epoch := tr.leader()
				others := except([]int{first})
				n, m := tr.nodes[first], tr.machines[first]
				full := tr.faults[first].Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Err: syscall.ENOSPC})
				propose(t, n, epoch, change(99))
				want := Status{Leader: ids.NoNode, Epoch: epoch}
				if alone {
					for _, other := range others {
						tr.nodes[other].Stop()
					}
				} else {
					next, now := tr.leader(first)
					want = Status{Leader: ids.NodeID(next), LeaderAddress: fmt.Sprintf("host%d:9093", next), Epoch: now}
					tr.decide(1, 1, others...)
				}
				time.Sleep(5 * time.Second)
				if s := n.Status(); s.Leader != want.Leader || s.LeaderAddress != want.LeaderAddress || s.Epoch != want.Epoch {
					t.Fatalf("without room it says %+v, and it is %+v", s, want)
				}
				if err := n.Propose(epoch, []byte("x")); !errors.Is(err, ErrNotLeader) {
					t.Fatalf("a proposal without room: %v", err)
				}
				full.Remove()
				if alone {
					for _, other := range others {
						tr.start(other)
					}
				}
				tr.decide(1, 1, 0, 1, 2)
				if err := n.ReadIndex(t.Context()); err != nil || !slices.Contains(m.state(), change(1)) {
					t.Errorf("with room again it has %q, %v", m.state(), err)
				}
				m.mu.Lock()
				defer m.mu.Unlock()
				led := make(map[string]int)
				for _, c := range m.mu.changes {
					if led[c]++; led[c] > 1 {
						t.Errorf("%s again in %q", c, m.mu.changes)
					}
				}
			})
		})
	}
}

// A node whose disk was emptied comes back as another member, and votes again.
func TestAnEmptiedVoterIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 5, 0, 1, 2)
		lost, _ := tr.leader()
		tr.nodes[lost].Stop()
		tr.disks[lost], tr.ids[lost] = newDisk(t), ids.DirectoryID{2}
		tr.start(lost)
		left := except([]int{lost})
		tr.decide(5, 1, left...)
		time.Sleep(5 * time.Second)
		tr.nodes[left[0]].Stop() // from here on the new member's vote is needed
		tr.decide(6, 3, lost, left[1])
		tr.nodes[lost].Stop()
		m := tr.nodes[lost].member
		if id := m.RaftID(); id <= admittedIDBase || m.members.Peers[id].Directory != tr.ids[lost] || m.members.isVoter(RaftID(ids.NodeID(lost))) {
			t.Errorf("raft id %d, members %v", id, m.members)
		}
		if p := m.members.Peers[m.RaftID()]; p.Endpoint != fmt.Sprintf("host%d:9093", lost) {
			t.Errorf("its endpoint is %q", p.Endpoint)
		}
	})
}

// A voter whose disk is an older copy has forgotten what it acknowledged: it ends, and says how to go on.
func TestAVoterFromAnOlderCopyIsToBeEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		leader, _ := tr.leader()
		old := except([]int{leader})[0]
		tr.nodes[old].Stop()
		copied := tr.disks[old].CrashClone(vfs.AllUnsynced, 0)
		tr.start(old)
		tr.decide(1, 3, 0, 1, 2)
		tr.nodes[old].Stop()
		tr.disks[old] = copied
		tr.start(old)
		<-tr.nodes[old].Done()
		if err := tr.nodes[old].Err(); !errors.Is(err, ErrDamaged) || !strings.HasSuffix(err.Error(), tr.nodes[old].member.cfg.remedy()) {
			t.Error(err)
		}
	})
}

func TestReadIndexSeesWhatWasDecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		for i := range 10 {
			leader, epoch := tr.leader()
			propose(t, tr.nodes[leader], epoch, change(i))
			tr.machines[leader].waitApplied(t, tr.nodes[leader], i+1)
			for n := range tr.nodes {
				if err := tr.nodes[n].ReadIndex(t.Context()); err != nil {
					t.Fatal(err)
				}
				if got := len(tr.machines[n].state()); got != i+1 {
					t.Fatalf("a read on node %d sees %d of %d changes", n, got, i+1)
				}
			}
		}
		leader, _ := tr.leader()
		for _, other := range except([]int{leader}) {
			tr.nodes[other].Stop()
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := tr.nodes[leader].ReadIndex(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a read without a majority: %v", err)
		}
		tr.nodes[leader].Stop()
		if err := tr.nodes[leader].ReadIndex(t.Context()); !errors.Is(err, ErrStopped) {
			t.Errorf("a read after Stop: %v", err)
		}
	})
}

func TestReadIndexOfASoleVoter(t *testing.T) {
	m := newMachine()
	n := open(t, testConfig(newDisk(t)), m)
	defer n.Stop()
	propose(t, n, m.lead(t, n), "x")
	m.waitApplied(t, n, 1)
	if err := n.ReadIndex(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// A read that comes while a sole voter still applies its log again is answered once it leads: nothing asks a second time.
func TestAReadBeforeASoleVoterLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, err := Open(testConfig(newDisk(t)), newMachine(), nil)
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() { done <- n.ReadIndex(t.Context()) }()
		synctest.Wait()
		n.Start()
		defer n.Stop()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Error("the read is never answered")
		}
	})
}
