package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// growth is a cluster that node 1 founds alone. Node i is Nodes[i-1].
type growth struct {
	harness
	topics int
}

func newGrowth(t *testing.T) *growth {
	g := &growth{harness: newHarness(t, "controller.quorum.voters", "")}
	g.AddNode(1, inproc.Combined)
	g.AddNode(2, inproc.Combined).Settings = g.joining()
	g.Nodes[0].Settings = inproc.Settings("controller.listener.enable", "true")
	g.StartNodes(g.Nodes[0])
	return g
}

func (g *growth) joining() []settings.Entry {
	return inproc.Settings("controller.quorum.join", g.Nodes[0].ControllerAddr)
}

// join starts new nodes with the controller listener of node 1 as their only contact.
func (g *growth) join(roles config.Roles, nodeIDs ...int) {
	g.t.Helper()
	var nodes []*testNode
	for _, id := range nodeIDs {
		if id > len(g.Nodes) {
			g.AddNode(id, roles).Settings = g.joining()
		}
		nodes = append(nodes, g.Nodes[id-1])
	}
	g.StartNodes(nodes...)
}

func (g *growth) broker(id int) *Broker {
	b, _ := g.Nodes[id-1].Broker()
	return b
}

// change asks broker via to add or remove a voter.
func (g *growth) change(via int, c quorum.Change) error {
	g.t.Helper()
	cl := g.clientAt(g.Nodes[via-1].Addr)
	var req kmsg.Request = &kmsg.RemoveRaftVoterRequest{VoterID: int32(c.Voter.Node), VoterDirectoryID: c.Voter.Directory}
	if !c.Remove {
		req = &kmsg.AddRaftVoterRequest{
			VoterID: int32(c.Voter.Node), VoterDirectoryID: c.Voter.Directory, TimeoutMillis: 30_000,
			Listeners: []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 1}},
		}
	}
	resp, err := cl.SeedBrokers()[0].Request(g.t.Context(), req)
	if err != nil {
		return err
	}
	if added, ok := resp.(*kmsg.AddRaftVoterResponse); ok {
		return kerr.ErrorForCode(added.ErrorCode)
	}
	return kerr.ErrorForCode(resp.(*kmsg.RemoveRaftVoterResponse).ErrorCode)
}

func (g *growth) identity(id int) quorum.Identity {
	return quorum.Identity{Node: ids.NodeID(id), Directory: g.broker(id).store.MetadataDirectory()}
}

// mustChange accepts that the broker repeats the request after an election, and finds it done.
func (g *growth) mustChange(via int, c quorum.Change) {
	g.t.Helper()
	if err := g.change(via, c); err != nil && !errors.Is(err, kerr.DuplicateVoter) && !errors.Is(err, kerr.VoterNotFound) {
		g.t.Fatalf("%+v: %v", c, err)
	}
}

func (g *growth) addVoters(nodeIDs ...int) {
	g.t.Helper()
	for _, id := range nodeIDs {
		g.mustChange(id, quorum.Change{Voter: g.identity(id)})
	}
}

// awaitVoters waits until node id has applied a membership with these voters, at their present addresses.
func (g *growth) awaitVoters(id int, voters ...int) {
	g.t.Helper()
	want := make(map[ids.NodeID]string)
	for _, v := range voters {
		want[ids.NodeID(v)] = g.Nodes[v-1].ControllerAddr
	}
	book := g.broker(id).nodes.book
	wait.NoError(g.t, func() error {
		book.mu.Lock()
		defer book.mu.Unlock()
		if got := book.mu.learned.Voters; fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("node %d knows the voters %v, want %v", id, got, want)
		}
		return nil
	})
}

// decide creates a topic through a broker, and requires that broker to know all earlier ones.
func (g *growth) decide(via int) {
	g.t.Helper()
	g.topics++
	admin := kadm.NewClient(g.clientAt(g.Nodes[via-1].Addr))
	wait.NoError(g.t, func() error {
		_, err := admin.CreateTopic(g.t.Context(), 1, 1, nil, "t"+strconv.Itoa(g.topics))
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		for i := range g.topics {
			if _, found := g.broker(via).metadata.Image().Topic("t" + strconv.Itoa(i+1)); !found {
				return fmt.Errorf("node %d lacks topic t%d", via, i+1)
			}
		}
		return nil
	})
}

func (g *growth) leader(via int) (id int) {
	wait.Until(g.t, "a leader", func() bool {
		id = int(g.broker(via).quorum.Status().Leader)
		return id > 0 && g.broker(id) != nil
	})
	return id
}

// One node grows to three and five voters, loses its founder, and shrinks to three by removing the
// dead node and the leader. A broker that only ever knew the founder's address keeps up.
func TestQuorumGrowsAndShrinks(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		g.decide(1)
		g.join(inproc.Combined, 2, 3)
		g.decide(2) // a controller without a vote is a working broker
		g.addVoters(2, 3)
		g.awaitVoters(1, 1, 2, 3)
		g.join(inproc.Combined, 4, 5)
		g.join(config.Roles{Broker: true}, 6)
		g.addVoters(4, 5)
		g.awaitVoters(6, 1, 2, 3, 4, 5)

		founder := g.identity(1)
		g.Nodes[0].Crash()
		g.mustChange(6, quorum.Change{Voter: founder, Remove: true})
		leader := g.leader(6)
		g.mustChange(6, quorum.Change{Voter: g.identity(leader), Remove: true})
		left := slices.DeleteFunc([]int{2, 3, 4, 5}, func(id int) bool { return id == leader })
		g.awaitVoters(6, left...)
		g.decide(leader)

		g.StartNodes(g.Nodes[0]) // it finds that it was removed, and is a broker again
		g.awaitVoters(1, left...)
		g.Nodes[left[0]-1].Crash()
		if err := g.change(1, quorum.Change{Voter: g.identity(left[1]), Remove: true}); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("a removal that would lose the quorum: %v", err)
		}
		g.decide(6)
		g.awaitVoters(6, left...)
	})
}

func TestVoterChangesItsAddress(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		g.join(inproc.Combined, 2, 3)
		g.addVoters(2, 3)
		g.StopNodes(g.Nodes[2])
		g.Nodes[2].ControllerAddr = g.FreeAddr()
		g.StartNodes(g.Nodes[2])
		g.awaitVoters(2, 1, 2, 3)
		g.Nodes[0].Crash() // from now on the vote of node 3 is needed
		g.decide(2)
	})
}

func writeSecret(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "cluster.secret")
	if err := os.WriteFile(path, []byte(peer.NewSecret().Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestJoinersAreRejected(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		secret := inproc.Settings("cluster.secret.file", writeSecret(t))
		g.StopNodes(g.Nodes[0])
		g.Nodes[0].Settings = append(g.Nodes[0].Settings, secret...)
		g.StartNodes(g.Nodes[0])
		joiner := g.Nodes[1]
		reject := func(reason string, extra ...settings.Entry) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
			defer cancel()
			joiner.Settings = append(g.joining(), extra...)
			if err := joiner.Start(ctx); err == nil || !strings.Contains(err.Error(), reason) {
				t.Fatalf("%v, want %q", err, reason)
			}
		}
		reject("the cluster secrets differ")
		reject("the cluster secrets differ", inproc.Settings("cluster.secret.file", writeSecret(t))...)

		joiner.Settings = nil // it becomes a cluster of its own
		g.StartNodes(joiner)
		own := g.broker(2).store.ClusterID()
		g.StopNodes(joiner)
		reject("cannot become part of another one", secret...)
		joiner.Roles = config.Roles{Broker: true}
		reject("cluster id mismatch", secret...)

		joiner.Roles, joiner.Settings = inproc.Combined, nil
		if g.StartNodes(joiner); g.broker(2).store.ClusterID() != own {
			t.Error("the rejected node has lost its own cluster")
		}
		if d, err := g.broker(1).quorum.Describe(t.Context()); err != nil || len(d.Voters) != 1 || len(d.Observers) != 0 {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

func TestLostQuorumIsRecovered(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		g.join(inproc.Combined, 2, 3)
		g.addVoters(2, 3)
		g.decide(3)
		survivor := g.Nodes[2]
		recoverQuorum := func(answer error) error {
			b, err := survivor.NewBroker()
			if err != nil {
				t.Fatal(err)
			}
			return RecoverQuorum(t.Context(), b.cfg, b.deps, func(s Survivor) error {
				if !slices.Equal(s.Voters, []ids.NodeID{1, 2, 3}) || s.ClusterID == "" || s.LogEnd < 10 || s.LastWrite.IsZero() {
					t.Errorf("%+v", s)
				}
				return answer
			})
		}
		survivor.Crash()
		if err := recoverQuorum(nil); err == nil || !strings.Contains(err.Error(), "the quorum is not lost") {
			t.Fatal(err)
		}
		g.Nodes[0].Crash()
		g.Nodes[1].Crash()
		declined := errors.New("declined")
		if err := recoverQuorum(declined); !errors.Is(err, declined) {
			t.Fatal(err)
		}
		if err := recoverQuorum(nil); err != nil {
			t.Fatal(err)
		}
		g.StartNodes(survivor)
		if b, _ := survivor.Broker(); !b.current.Load().RollbackUnconfirmed {
			t.Error("retention and compaction run by the recovered configs")
		}
		g.awaitVoters(3, 3)
		g.decide(3)
		g.AddNode(4, inproc.Combined).Settings = inproc.Settings("controller.quorum.join", survivor.ControllerAddr)
		g.StartNodes(g.Nodes[3])
		g.addVoters(4)
		g.awaitVoters(4, 3, 4)
		g.decide(4)
	})
}

// A configuration of a single node that names a controller listener opens no port for it unless it is told to.
func TestSingleNodeKeepsItsControllerListenerClosed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		g.StopNodes(g.Nodes[0])
		g.Nodes[0].Settings = nil
		g.StartNodes(g.Nodes[0])
		if b := g.broker(1); len(b.controllerRole.listeners) != 0 || len(b.cfg.ControllerListeners) != 1 {
			t.Errorf("%d of %d controller listeners are open", len(b.controllerRole.listeners), len(b.cfg.ControllerListeners))
		}
		if err := g.change(1, quorum.Change{Voter: quorum.Identity{Node: 2, Directory: ids.NewUUID()}}); !errors.Is(err, kerr.InvalidRequest) {
			t.Error(err)
		}
	})
}
