//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// cluster is one or three nodes whose binaries change during a test.
type cluster struct {
	*nodes.Cluster
	t   *testing.T
	ctx context.Context
}

// The settings make everything that is stored appear within seconds: compacted segments, and
// snapshots of the metadata. Every release must accept them.
const settings = `process.roles=broker,controller
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
auto.create.topics.enable=false
group.initial.rebalance.delay.ms=0
group.consumer.assignment.interval.ms=0
group.consumer.min.heartbeat.interval.ms=200
group.consumer.heartbeat.interval.ms=200
log.cleaner.backoff.ms=100
metadata.log.max.record.bytes.between.snapshots=1024
offsets.topic.num.partitions=3
`

// startCluster starts a new cluster of the given binary. Its commands run the current binary.
func startCluster(t *testing.T, size int, binary string) *cluster {
	c := newCluster(t, size)
	c.start(binary)
	return c
}

func newCluster(t *testing.T, size int) *cluster {
	c := &cluster{nodes.New(current, t.TempDir(), freePorts(t)), t, t.Context()}
	c.Nodes = c.Nodes[:size]
	var voters []string
	for _, n := range c.Nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", n.ID, c.ControllerAddress(int32(n.ID))))
	}
	for _, n := range c.Nodes {
		id := int32(n.ID)
		own := fmt.Sprintf("node.id=%d\nlog.dirs=%s\nlisteners=PLAINTEXT://%s,CONTROLLER://%s\ncontroller.quorum.voters=%s\noffsets.topic.replication.factor=%d\n",
			id, n.Data, c.Address(id), c.ControllerAddress(id), strings.Join(voters, ","), size)
		must(t, os.WriteFile(n.Data+".properties", []byte(settings+own), 0o644))
	}
	t.Cleanup(c.close)
	return c
}

// in returns the same cluster for a subtest.
func (c *cluster) in(t *testing.T) *cluster { return &cluster{Cluster: c.Cluster, t: t, ctx: c.ctx} }

// override gives all nodes further settings, from their next start on.
func (c *cluster) override(settings ...string) {
	for _, n := range c.Nodes {
		for _, setting := range settings {
			n.Args = append(n.Args, "--override", setting)
		}
	}
}

func (c *cluster) close() {
	c.KillAll()
	if err := c.Sound(); err != nil {
		c.t.Error(err)
	}
	for _, n := range c.Nodes {
		logEndIfFailed(c.t, n)
	}
}

func logEndIfFailed(t *testing.T, n *nodes.Node) {
	if t.Failed() {
		lines, _ := n.Lines(0, regexp.MustCompile("")) // a log that cannot be read shows as empty
		t.Logf("the end of %s:\n%s", filepath.Base(n.Log), strings.Join(lines[max(0, len(lines)-30):], "\n"))
	}
}

// The numbers of extraAddress. Those up to nodes.Count are the SASL listeners of the nodes.
const (
	registryPort = nodes.Count + 1 + iota
	connectPort
	streamsPort
)

func (c *cluster) extraAddress(number int) string { return fmt.Sprint("127.0.0.1:", c.Port+20+number) }

// The ports of clusters are below the ephemeral range, so that no client takes that of a stopped node.
// Each cluster has a block of its own.
const (
	firstPort = 19000
	lastPort  = 19999
	portBlock = 60
)

// freePorts returns the first port of a cluster whose ports are all free. It listens on the last port of
// the block until the test ends, so that no other cluster takes the block while the nodes are stopped.
func freePorts(t *testing.T) int {
	for port := firstPort; port+portBlock-1 <= lastPort; port += portBlock {
		claim, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+portBlock-1))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = claim.Close() })
		c := cluster{Cluster: nodes.New("", "", port)}
		free := true
		for id := int32(1); id <= nodes.Count; id++ {
			free = free && isFree(c.Address(id)) && isFree(c.ControllerAddress(id))
		}
		for number := 1; number <= streamsPort; number++ {
			free = free && isFree(c.extraAddress(number))
		}
		if free {
			return port
		}
	}
	t.Fatalf("no free ports between %d and %d", firstPort, lastPort)
	return 0
}

func isFree(address string) bool {
	l, err := net.Listen("tcp", address)
	return err == nil && l.Close() == nil
}

// start starts all nodes with the given binary and waits until the cluster is healthy.
func (c *cluster) start(binary string) {
	c.t.Helper()
	for _, n := range c.Nodes {
		n.Moldau = binary
		must(c.t, n.Start())
	}
	c.await("the cluster is healthy", c.Well)
}

// shutdown is a way to end a node.
type shutdown string

const (
	cleanStop shutdown = "clean stop"
	kill9     shutdown = "kill -9"
)

// restartAll ends all nodes, then starts them with the given binary.
func (c *cluster) restartAll(how shutdown, binary string) {
	c.t.Helper()
	if how == kill9 {
		c.KillAll()
	} else {
		must(c.t, c.StopAll())
	}
	c.start(binary)
}

// restart replaces the binary of one node, and waits until all replicas are in sync again.
func (c *cluster) restart(n *nodes.Node, how shutdown, binary string) {
	c.t.Helper()
	if how == kill9 {
		n.Kill()
	} else {
		must(c.t, n.Stop())
	}
	n.Moldau = binary
	logged := n.Said()
	must(c.t, n.Start())
	c.await("the cluster is healthy", func(ctx context.Context) error {
		// Right after a kill the cluster looks healthy, because it has not noticed yet.
		if ready, err := n.Lines(logged, regexp.MustCompile(" msg=ready ")); len(ready) == 0 {
			return errors.Join(fmt.Errorf("node %d is not ready", n.ID), err)
		}
		return c.Well(ctx)
	})
}

// await fails with the error of the last attempt that the deadline did not cut short, if there is one.
func (c *cluster) await(what string, done func(context.Context) error) {
	c.t.Helper()
	var cause error
	must(c.t, c.Await(c.ctx, what, func(ctx context.Context) error {
		if err := done(ctx); err == nil || cause == nil || ctx.Err() == nil {
			cause = err
		}
		return cause
	}))
}

func (c *cluster) seeds() []string { return strings.Split(c.Addresses(), ",") }

// client returns a client that the caller closes. None is kept across restarts, so that nothing
// that a test sees comes from a client's cache.
func (c *cluster) client(opts ...kgo.Opt) (*kgo.Client, *kadm.Client) {
	c.t.Helper()
	base, err := c.Client(c.seeds()...)
	must(c.t, err)
	defer base.Close()
	client, err := kgo.NewClient(append(base.Opts(), opts...)...)
	must(c.t, err)
	return client, kadm.NewClient(client)
}

// moldau runs a command of the given binary against the cluster.
func (c *cluster) moldau(binary string, args ...string) (output string, status int) {
	cmd := exec.CommandContext(c.ctx, binary, append(args, "-b", c.Addresses())...)
	out, _ := cmd.CombinedOutput() // the status says how it went
	return string(out), cmd.ProcessState.ExitCode()
}

func (c *cluster) mustRun(binary string, args ...string) string {
	c.t.Helper()
	out, status := c.moldau(binary, args...)
	if status != 0 {
		c.t.Fatalf("%s %s: exit status %d\n%s", binary, strings.Join(args, " "), status, out)
	}
	return out
}
