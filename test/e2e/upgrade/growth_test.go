//go:build upgrade && linux

package upgrade

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// TestReleasedNodeGrows takes a single node of the first release to three voters with one restart, using
// only the commands that an operator has. Then it removes the leader, and recovers a lost quorum.
func TestReleasedNodeGrows(t *testing.T) {
	c := startCluster(t, 1, earlierBinary(t, "0.1.0"))
	c.createTopic("kept", 1)
	c.produce([]*kgo.Record{{Topic: "kept", Value: []byte("before")}})
	first := c.Node(1)
	first.Args = append(first.Args, "--override", "controller.listener.enable=true")
	c.restart(first, cleanStop, current)

	c.expectFailure("run moldau cluster upgrade", "quorum", "remove", "1")
	c.mustRun(current, "cluster", "upgrade")
	c.expectFailure("node 2 is not an observer", "quorum", "add", "2")
	c.join(2)
	c.join(3)
	if out := c.mustRun(current, "quorum", "add", "2", "3"); !strings.Contains(out, "Added node 3; voters: 3, failures tolerated: 1") {
		t.Errorf("quorum add printed:\n%s", out)
	}
	c.restart(first, kill9, current)
	leader := c.awaitVoters(1, 2, 3)
	c.mustRun(current, "quorum", "remove", strconv.Itoa(int(leader)))
	c.awaitVoters(c.Others(leader)...)
	c.mustRun(current, "quorum", "add", strconv.Itoa(int(leader)))
	c.awaitVoters(1, 2, 3)
	c.expectKept()

	c.KillAll()
	must(t, os.RemoveAll(c.Node(3).Data)) // with node 2 it would be a majority of the old quorum
	recoverArgs := append([]string{"quorum", "recover"}, first.Args[1:]...)
	if out, err := exec.CommandContext(c.ctx, current, recoverArgs...).CombinedOutput(); err == nil || !strings.Contains(string(out), "is lost:") {
		t.Fatalf("quorum recover without --yes: %v\n%s", err, out)
	}
	must(t, run(".", current, append(recoverArgs, "--yes")...))
	must(t, first.Start())
	c.awaitVoters(1)
	must(t, c.Node(2).Start())
	must(t, c.Node(3).Start())
	c.await("all replicas are in sync", c.Complete)
	c.mustRun(current, "config", "unset", "cluster", "metadata.rollback.unconfirmed")
	c.await("the cluster is healthy", c.Well)
	c.mustRun(current, "quorum", "add", "2", "3")
	c.awaitVoters(1, 2, 3)
	c.expectKept()
}

// join starts a new node that knows nothing of the cluster but the address of node 1.
func (c *cluster) join(id int32) {
	c.t.Helper()
	n := nodes.New(current, filepath.Dir(c.Node(1).Data), c.Port).Node(id)
	n.Args = append(n.Args, "--join", c.ControllerAddress(1))
	own := fmt.Sprintf("node.id=%d\nlog.dirs=%s\nlisteners=PLAINTEXT://%s,CONTROLLER://%s\n", id, n.Data, c.Address(id), c.ControllerAddress(id))
	must(c.t, os.WriteFile(n.Data+".properties", []byte(settings+own), 0o644))
	c.Nodes = append(c.Nodes, n)
	must(c.t, n.Start())
	c.await("the new node is up", c.Complete)
}

func (c *cluster) awaitVoters(want ...int32) (leader int32) {
	c.t.Helper()
	c.await(fmt.Sprint("the voters are ", want), func(ctx context.Context) error {
		q, err := c.Quorum(ctx)
		var got []int32
		for _, v := range q.Voters {
			got = append(got, v.ID)
		}
		if leader = q.Leader; err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("the voters are %v", got)
		}
		return err
	})
	return leader
}

func (c *cluster) expectFailure(reason string, args ...string) {
	c.t.Helper()
	if out, status := c.moldau(current, args...); status != 1 || !strings.Contains(out, reason) {
		c.t.Errorf("%s: exit status %d, want 1 and %q:\n%s", strings.Join(args, " "), status, reason, out)
	}
}

func (c *cluster) expectKept() {
	c.t.Helper()
	c.await("the record of the release is there", func(ctx context.Context) error {
		records, err := c.readTopic(ctx, "kept")
		if err == nil && (len(records) != 1 || string(records[0].Value) != "before") {
			err = fmt.Errorf("the topic has %d records", len(records))
		}
		return err
	})
}
