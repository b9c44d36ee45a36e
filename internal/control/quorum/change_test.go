package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// growing is a quorum that node 0 bootstraps alone, and that nodes 1 to 4 may join.
type growing struct {
	t        *testing.T
	exchange exchange
	static   atomic.Bool                        // the feature level does not allow changes
	drop     atomic.Pointer[func(Message) bool] // the messages that are lost
	decided  int
	logger   *slog.Logger // of the nodes that start from now on; nil discards

	disks     [5]*vfs.Mem
	endpoints [5]string
	machines  [5]*machine
	nodes     [5]*Node // nil while it is stopped
}

type lossyEnd struct {
	end
	g *growing
}

func (e lossyEnd) Send(m Message) {
	if drop := e.g.drop.Load(); drop == nil || !(*drop)(m) {
		e.end.Send(m)
	}
}

// newGrowing starts the first nodes, of which only node 0 votes.
func newGrowing(t *testing.T, running int) *growing {
	g := &growing{t: t, exchange: make(exchange)}
	for i := range g.nodes {
		g.exchange[ids.NodeID(i)] = make(chan Message, 1000)
		g.disks[i], g.endpoints[i] = newDisk(t), fmt.Sprintf("host%d:9093", i)
	}
	t.Cleanup(func() { g.stop(0, 1, 2, 3, 4) })
	for i := range running {
		g.start(i)
	}
	return g
}

// grown returns a quorum with the given number of voters.
func grown(t *testing.T, voters int) *growing {
	g := newGrowing(t, voters)
	g.decide(1)
	for i := 1; i < voters; i++ {
		g.mustChange(adding(i))
	}
	return g
}

func identityOf(i int) Identity { return Identity{ids.NodeID(i), ids.DirectoryID{1, byte(i)}} }
func adding(i int) Change       { return Change{Voter: identityOf(i)} }
func removing(i int) Change     { return Change{Voter: identityOf(i), Remove: true} }

func (g *growing) config(i int) Config {
	cfg := Config{
		NodeID: ids.NodeID(i), Contacts: []ids.NodeID{0}, FS: g.disks[i], Dir: testDir, DirectoryID: identityOf(i).Directory,
		ClusterID: fmt.Sprint("proposed by ", i), Endpoint: g.endpoints[i], SnapshotBytes: 1500, SegmentBytes: 500,
		Logger:  g.logger,
		Cluster: func() (string, bool) { return "applied", !g.static.Load() },
	}
	if i == 0 {
		cfg.Voters = []ids.NodeID{0}
	}
	return cfg
}

func (g *growing) start(nodes ...int) {
	g.t.Helper()
	for _, i := range nodes {
		for inbox := g.exchange[ids.NodeID(i)]; len(inbox) > 0; {
			<-inbox
		}
		g.machines[i] = newMachine()
		n, err := Open(g.config(i), g.machines[i], lossyEnd{end{g.exchange, ids.NodeID(i)}, g})
		if err != nil {
			g.t.Fatal(err)
		}
		g.nodes[i] = n
		n.Start()
	}
}

func (g *growing) stop(nodes ...int) {
	for _, i := range nodes {
		if n := g.nodes[i]; n != nil {
			n.Stop()
			if err := n.Err(); err != nil {
				g.t.Errorf("node %d: %v", i, err)
			}
			g.nodes[i] = nil
		}
	}
}

func (g *growing) leader() int {
	g.t.Helper()
	for range 1000 { // of virtual time
		time.Sleep(20 * time.Millisecond)
		for i, n := range g.nodes {
			if n != nil && n.Status().Leader == ids.NodeID(i) {
				return i
			}
		}
	}
	g.t.Fatal("nobody leads")
	return 0
}

func (g *growing) change(c Change) error {
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
	defer cancel()
	return g.nodes[g.leader()].ChangeVoters(ctx, c)
}

func (g *growing) mustChange(changes ...Change) {
	g.t.Helper()
	for _, c := range changes {
		if err := g.change(c); err != nil {
			g.t.Fatalf("%+v: %v", c, err)
		}
	}
}

// decide commits some entries, and requires a linearizable read on every running node to see them.
func (g *growing) decide(count int) {
	g.t.Helper()
	for range count {
		i := g.leader()
		propose(g.t, g.nodes[i], g.nodes[i].Status().Epoch, change(g.decided))
		g.decided++
		g.machines[i].waitApplied(g.t, g.nodes[i], g.decided)
	}
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
	defer cancel()
	for i, n := range g.nodes {
		if n == nil {
			continue
		}
		if err := n.ReadIndex(ctx); err != nil || len(g.machines[i].state()) != g.decided {
			g.t.Fatalf("a read on node %d sees %d of %d decisions: %v", i, len(g.machines[i].state()), g.decided, err)
		}
	}
}

func (g *growing) describe() Description {
	g.t.Helper()
	d, err := g.nodes[g.leader()].Describe(g.t.Context())
	if err != nil {
		g.t.Fatal(err)
	}
	return d
}

func (g *growing) wantVoters(want ...ids.NodeID) {
	g.t.Helper()
	var got []ids.NodeID
	for _, v := range g.describe().Voters {
		got = append(got, v.Node)
	}
	if !slices.Equal(got, want) {
		g.t.Fatalf("the voters are %v, want %v", got, want)
	}
}

func TestGrowAndShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGrowing(t, 1)
		g.decide(60) // so that the others need a snapshot of the time before the founding entry
		g.start(1, 2, 3, 4)
		g.decide(1)
		if d := g.describe(); d.ClusterID != "applied" || len(d.Observers) != 4 || d.Observers[0].Endpoint != "host1:9093" {
			t.Fatalf("%+v", d)
		}
		g.mustChange(adding(1), adding(2), adding(3), adding(4))
		g.wantVoters(0, 1, 2, 3, 4)
		g.stop(0, 1)
		g.decide(1)
		g.mustChange(removing(0), removing(1))
		g.start(0, 1) // they learn that they were removed, and follow
		time.Sleep(5 * time.Second)
		g.decide(60)
		g.mustChange(adding(0))
		g.wantVoters(0, 2, 3, 4)
		for range 3 {
			g.mustChange(removing(g.leader()))
			g.decide(1)
		}
		g.stop(0, 1, 2, 3, 4)
		g.start(0, 1, 2, 3, 4)
		g.decide(1)
		if d := g.describe(); len(d.Voters) != 1 || len(d.Observers) != 4 {
			t.Fatalf("%+v", d)
		}
	})
}

func TestChangesAreRejected(t *testing.T) {
	otherDirectory := Change{Voter: Identity{1, ids.DirectoryID{9}}, Remove: true}
	for name, c := range map[string]struct {
		prepare func(*growing)
		change  Change
		code    *kerr.Error
		reason  string
	}{
		"a voter":           {func(*growing) {}, adding(1), kerr.DuplicateVoter, "already a voter"},
		"no voter":          {func(*growing) {}, removing(3), kerr.VoterNotFound, "the voters are [0 1 2]"},
		"another directory": {func(*growing) {}, otherDirectory, kerr.VoterNotFound, "has directory"},
		"an unknown node":   {func(*growing) {}, adding(3), kerr.RequestTimedOut, "is following"},
		"an old level":      {func(g *growing) { g.static.Store(true) }, removing(1), kerr.UnsupportedVersion, "cluster upgrade"},
		"a voter just died": {func(g *growing) { g.stop(2) }, removing(1), kerr.InvalidRequest, "only 1 of the resulting 2"},
		"a joiner just died": {func(g *growing) {
			g.start(3)
			g.decide(1)
			g.stop(3)
		}, adding(3), kerr.RequestTimedOut, "is following"},
		"a joiner that lags": {func(g *growing) {
			g.drop.Store(new(func(m Message) bool { return m.To == 3 && m.ProbeResponse != nil }))
			g.start(3)
		}, adding(3), kerr.RequestTimedOut, "has not caught up"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := grown(t, 3)
				time.Sleep(time.Second) // the leader hears that all voters have caught up
				c.prepare(g)
				before := g.describe().LogEnd
				if err := g.change(c.change); !errors.Is(err, c.code) || !strings.Contains(err.Error(), c.reason) {
					t.Errorf("%v, want %v: %s", err, c.code, c.reason)
				}
				if g.wantVoters(0, 1, 2); g.describe().LogEnd != before {
					t.Error("the log has grown")
				}
			})
		})
	}
}

// A new voter still asks for entries when the others have committed its addition.
func TestNewVoterIsAdmittedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 3)
		var warnings strings.Builder
		g.logger = slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
		g.start(3)
		time.Sleep(5 * time.Second)
		before := g.describe().LogEnd
		g.mustChange(adding(3))
		time.Sleep(5 * time.Second)
		if d := g.describe(); d.LogEnd != before+3 || len(d.Observers) != 0 { // an admission, a joint change and its end
			t.Errorf("the log ended at %d: %+v", before, d)
		}
		if g.stop(3); warnings.Len() > 0 {
			t.Errorf("the new voter warns:\n%s", &warnings)
		}
	})
}

func TestOnlyVoterStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := newGrowing(t, 1).change(removing(0)); !errors.Is(err, kerr.InvalidRequest) {
			t.Error(err)
		}
	})
}

func TestOneChangeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 5)
		n, first := g.nodes[g.leader()], make(chan error)
		go func() { first <- n.ChangeVoters(t.Context(), removing(3)) }()
		synctest.Wait()
		if err := n.ChangeVoters(t.Context(), removing(4)); !errors.Is(err, kerr.RequestTimedOut) {
			t.Errorf("the second change: %v", err)
		}
		if err := <-first; err != nil {
			t.Error(err)
		}
		g.wantVoters(0, 1, 2, 4)
	})
}

// Below the feature level a sole voter writes nothing that the previous release cannot read, even
// while another node follows it.
func TestSoleVoterKeepsItsFormatUntilTheLevelAllows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGrowing(t, 0)
		g.static.Store(true)
		g.start(0, 1)
		time.Sleep(5 * time.Second)
		_, err := g.disks[0].Stat(filepath.Join(logDir, memberFile))
		if d := g.describe(); err == nil || d.ClusterID != "" || len(d.Observers) != 1 {
			t.Errorf("%s: %v; %+v", memberFile, err, d)
		}
	})
}

// The leader of two removes itself, and the message with the final commit index is lost. The other
// voter must get on without it once the removal is reported.
func TestRemovedLeaderHandsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 2)
		final := uint64(g.describe().LogEnd) + 1 // the entry that ends the joint configuration
		g.drop.Store(new(func(m Message) bool {
			kind := m.Raft.GetType()
			return (kind == raftpb.MsgApp || kind == raftpb.MsgHeartbeat) && m.Raft.GetCommit() >= final
		}))
		g.mustChange(removing(0))
		g.stop(0)
		g.decide(1)
		g.wantVoters(1)
	})
}

func TestVotersMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 3)
		g.stop(0, 1, 2)
		want := []string{"a:1", "b:2", "c:3"}
		copy(g.endpoints[:], want)
		g.start(0, 1, 2)
		time.Sleep(10 * time.Second)
		g.decide(1)
		g.stop(1, 2)
		n := g.nodes[0]
		g.stop(0)
		for i, address := range want {
			if got := n.member.addresses.Voters[ids.NodeID(i)]; got != address {
				t.Errorf("the committed address of node %d is %q, want %q", i, got, address)
			}
		}
	})
}

func TestGrownNodeNeedsItsListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 2)
		g.stop(0)
		if _, err := Open(g.config(0), newMachine(), nil); !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "controller.listener.enable") {
			t.Fatal(err)
		}
		g.start(0)
		g.mustChange(removing(1))
		g.stop(0, 1)
		m := newMachine()
		n := open(t, g.config(0), m) // it is a single node again
		defer n.Stop()
		m.lead(t, n)
	})
}

func recoverFrom(cfg Config) error {
	s, err := OpenSurvivor(cfg, newMachine())
	if err != nil {
		return err
	}
	return errors.Join(s.Recover(), s.Close())
}

// A second survivor that has seen more than the recovered one gives that up, and can vote again.
func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 5)
		g.decide(3)
		g.stop(3)
		g.decide(30)
		g.stop(0, 1, 2, 4)
		if err := recoverFrom(g.config(3)); err != nil {
			t.Fatal(err)
		}
		g.decided = 4
		g.start(3, 4)
		g.wantVoters(3)
		time.Sleep(10 * time.Second)
		g.mustChange(adding(4))
		g.decide(1)
		if a, b := g.machines[3].state(), g.machines[4].state(); !slices.Equal(a, b) {
			t.Errorf("node 3 has %q, node 4 has %q", a, b)
		}
	})
}

// Wherever the power fails, the directory opens as a voter of the old quorum or as the only one.
func TestRecoverIsAtomic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := grown(t, 3)
		g.decide(3)
		g.stop(0, 1, 2)
		cfg, disk := g.config(1), g.disks[1]
		fault := vfs.NewFault(disk)
		var cuts []*vfs.Mem
		fault.SetHook(func(vfs.Event) { cuts = append(cuts, disk.CrashClone(vfs.SomeUnsynced, uint64(len(cuts)))) })
		cfg.FS = fault
		if err := recoverFrom(cfg); err != nil {
			t.Fatal(err)
		}
		outcomes := make(map[string]bool)
		for i, cut := range append(cuts, disk.CrashClone(vfs.NoUnsynced, 0)) {
			cfg.FS = cut
			machine := newMachine()
			m, err := OpenMember(cfg, machine, func(Message) {})
			if err != nil {
				t.Fatalf("cut %d: %v", i, err)
			}
			if _, err := m.drain(); err != nil || len(machine.state()) != g.decided || !m.members.isVoter(m.RaftID()) {
				t.Fatalf("cut %d: %q, raft id %d, %v", i, machine.state(), m.RaftID(), err)
			}
			outcomes[fmt.Sprint(m.members.voters())] = true
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if len(outcomes) != 2 || !outcomes["[0 1 2]"] || !outcomes["[1]"] {
			t.Errorf("the voters were %v", outcomes)
		}
	})
}
