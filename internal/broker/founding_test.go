package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func refusesSecondCluster(t *testing.T, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "second cluster") || !strings.Contains(err.Error(), "--join") {
		t.Fatalf("got %v, want a refusal to run a second cluster that names --join", err)
	}
}

// startUntilFailure starts a node that is expected to refuse, at its start or afterwards.
func startUntilFailure(t *testing.T, n *testNode, meanwhile func()) error {
	t.Helper()
	if err := n.Start(t.Context()); err != nil {
		return err
	}
	meanwhile()
	wait.NoError(t, func() error {
		if _, running := n.Broker(); running {
			return errors.New("the node still runs")
		}
		return nil
	})
	return n.Stop()
}

func TestWipedFirstNodeFoundsNoSecondCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		g.join(inproc.Combined, 2, 3)
		g.addVoters(2, 3)
		first := g.Nodes[0]
		first.Crash()
		first.FS = vfs.NewMem()
		refusesSecondCluster(t, startUntilFailure(t, first, func() {}))
	})
}

// Nobody shows themselves in time, so the node founds a cluster. The other voter is a controller only, without a broker epoch.
func TestSecondClusterStopsWhenTheFirstShowsItself(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		g := newGrowth(t)
		g.Nodes[1].Roles = config.Roles{Controller: true}
		g.join(config.Roles{Controller: true}, 2)
		wait.NoError(t, func() error { return g.change(1, quorum.Change{Voter: g.identity(2)}) })
		g.awaitVoters(2, 1, 2)
		first, second := g.Nodes[0], g.Nodes[1]
		second.Crash()
		first.Crash()
		first.FS = vfs.NewMem()
		second.Settings = inproc.Settings("controller.quorum.voters", fmt.Sprintf("1@%s,2@%s,3@%s", first.ControllerAddr, second.ControllerAddr, g.FreeAddr()))
		ctx, cancel := context.WithCancel(t.Context())
		var starting sync.WaitGroup
		defer starting.Wait()
		defer cancel()
		refusesSecondCluster(t, startUntilFailure(t, first, func() {
			starting.Go(func() { t.Log("node 2 waited for a quorum:", second.Start(ctx)) })
		}))
	})
}

func TestReplicasWithoutMetadataFoundNoCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk, metadataDir := vfs.NewMem(), [2]string{"metadata.log.dir", "/meta"}
		b := started(t, disk, metadataDir)
		createTopic(t, b, "t", 1)
		writeOne(t, b, "t", 0)
		stopped(t, b)
		if err := disk.RemoveAll("/meta"); err != nil {
			t.Fatal(err)
		}
		refusesSecondCluster(t, newTestBroker(t, disk, metadataDir).Start(t.Context()))
	})
}

func TestInSyncSurvivorLeadsAfterRecovery(t *testing.T) {
	t.Parallel()
	for name, clean := range map[string]bool{"stopped": true, "killed": false} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				c := newCluster(t)
				c.start(0, 1, 2)
				c.create("t", 3)
				c.write("t", 3, 9)
				offsets := kadm.Offsets{}
				offsets.Add(kadm.Offset{Topic: "t", At: 1, LeaderEpoch: -1})
				c.must(kadm.NewClient(c.client(0)).CommitAllOffsets(t.Context(), "g", offsets))
				leader := c.leading()
				i := (leader + 1) % 3
				c.inSync(i, "t", 3)
				c.inSync(i, config.OffsetsTopic, 3)
				before, survivor := c.nodes[i].metadata.Image(), c.Nodes[i]
				c.Nodes[leader].Crash()
				c.Nodes[(leader+2)%3].Crash()
				if !clean {
					survivor.Crash()
				}
				c.stop(i)
				b, err := survivor.NewBroker()
				c.must(err)
				c.must(RecoverQuorum(t.Context(), b.cfg, b.deps, func(Survivor) error { return nil }))
				c.start(i)
				wait.NoError(t, func() error {
					for topic := range c.nodes[i].metadata.Image().Topics() {
						for n, p := range topic.Partitions {
							if p.Leader != ids.NodeID(i+1) {
								return fmt.Errorf("%s-%d: %+v", topic.Name, n, p)
							}
						}
					}
					return nil
				})
				if now := c.nodes[i].metadata.Image().NextProducerID(); now <= before.NextProducerID()+1000 {
					t.Errorf("producer ids go on at %d, where the lost quorum was at %d", now, before.NextProducerID())
				}
			})
		})
	}
}
