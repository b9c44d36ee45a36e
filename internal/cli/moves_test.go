package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

// partitionJSON is an element of the output of partition ls -o json.
type partitionJSON struct {
	Topic    string  `json:"topic"`
	Leader   int32   `json:"leader"`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
}

// movesJSON is the -o json output of the commands that start moves.
type movesJSON struct {
	State string       `json:"state"`
	Moves []admin.Move `json:"moves"`
}

func decoded[T any](c *testCluster, args ...string) (v T) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(c.ok("", append(args, "-o", "json")...).stdout), &v); err != nil {
		c.t.Fatal(err)
	}
	return v
}

// expect runs a command line, and checks its exit status and that it printed each of want.
func (c *testCluster) expect(status int, line string, want ...string) {
	c.t.Helper()
	c.check(c.run("", strings.Fields(line)...), status, line, want)
}

// longTimeout is for commands whose output depends on a part of their --timeout, and for those that outlast an outage.
const longTimeout = 10 * commandTimeout

// expectMoves is expect for a command that leaves out the moves if the controller is slow.
func (c *testCluster) expectMoves(line string, want ...string) {
	c.t.Helper()
	line += " --timeout " + longTimeout.String()
	c.check(c.startWithin(longTimeout, nil, strings.Fields(line)).wait(), command.StatusOK, line, want)
}

func (c *testCluster) check(got outcome, status int, line string, want []string) {
	c.t.Helper()
	text := clitest.Squeeze(got.stdout) + got.stderr
	if got.status != status || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(text, w) }) {
		c.t.Fatalf("moldau %s: status %d:\n%s\nwant status %d and %q", line, got.status, text, status, want)
	}
}

// awaitReplicas waits until the brokers have these numbers of replicas, in the order of their ids.
func (c *testCluster) awaitReplicas(want ...int) {
	c.t.Helper()
	c.until(fmt.Sprint("replica counts ", want), func() bool {
		return slices.EqualFunc(decoded[[]admin.Broker](c, "cluster", "brokers"), want, func(b admin.Broker, n int) bool { return b.Replicas == n })
	})
}

// throttles returns the throttle configs that are set on the topic and on broker 1.
func (c *testCluster) throttles(topic string) (set []string) {
	c.t.Helper()
	admin := c.Admin
	topics, err := admin.DescribeTopicConfigs(c.t.Context(), topic)
	brokers, err2 := admin.DescribeBrokerConfigs(c.t.Context(), 1)
	if err := errors.Join(err, err2); err != nil {
		c.t.Fatal(err)
	}
	for _, entry := range slices.Concat(topics[0].Configs, brokers[0].Configs) {
		if strings.Contains(entry.Key, ".throttled.") && entry.Source != kmsg.ConfigSourceDefaultConfig && entry.Value != nil {
			set = append(set, entry.Key+"="+*entry.Value)
		}
	}
	slices.Sort(set)
	return set
}

// startGrowable starts three nodes, and lays out a fourth, a broker-only node, for the test to start.
func startGrowable(t *testing.T) (*testCluster, *inproc.Node[*broker.Broker]) {
	t.Helper()
	nodes := newNodes(t)
	for id := 1; id <= 4; id++ {
		nodes.AddNode(id, config.Roles{Broker: true, Controller: id <= 3})
	}
	nodes.StartNodes(nodes.Nodes[:3]...)
	return connectTo(t, nodes.Nodes[0].Addr), nodes.Nodes[3]
}

func TestAddAndDrainBroker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const total = 24 // replicas
		c, fourth := startGrowable(t)
		c.awaitReplicas(0, 0, 0)
		c.until("a topic on three brokers", func() bool { return c.run("", "topic", "create", "t", "-p", "8", "-r", "3").status == command.StatusOK })
		records := strings.Repeat("record\n", 100)
		c.ok(records, "put", "t")

		// The new broker gets its share without any command.
		if err := fourth.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.until("even replicas and leaders", func() bool {
			brokers := decoded[[]admin.Broker](c, "cluster", "brokers")
			return len(brokers) == 4 && !slices.ContainsFunc(brokers, func(b admin.Broker) bool {
				return b.Replicas != total/4 || b.InSync != total/4 || b.Leads != 2
			})
		})
		c.expect(command.StatusOK, "partition moves --wait")

		c.expect(command.StatusError, "cluster drain 9", "broker 9 is not registered")
		c.expect(command.StatusError, "cluster drain 3 4", "INVALID_REPLICATION_FACTOR")
		c.expect(command.StatusError, "cluster unregister 4", "run moldau cluster drain 4 first")
		if plan := decoded[movesJSON](c, "cluster", "drain", "4", "--dry-run"); plan.State != "dry_run" || len(plan.Moves) != total/4 {
			t.Fatalf("the plan for %d replicas is %+v", total/4, plan)
		}
		c.expect(command.StatusOK, "partition moves", "No moves are under way.")

		c.expect(command.StatusOK, "cluster drain 4", fmt.Sprintf("Finished %d moves.", total/4), "Broker 4 has no replicas. Next: stop it, then run moldau cluster unregister 4.")
		c.awaitReplicas(total/3, total/3, total/3, 0)
		c.expect(command.StatusOK, "cluster balance")
		c.awaitReplicas(total/3, total/3, total/3, 0)
		c.expect(command.StatusError, "cluster unregister 4", "it is still up")
		c.expect(command.StatusOK, "cluster drain 4 --cancel", "Cancelled 0 moves.")
		c.expect(command.StatusOK, "cluster balance", "Finished ")
		c.awaitReplicas(total/4, total/4, total/4, total/4)

		if err := fourth.Stop(); err != nil {
			t.Fatal(err)
		}
		c.expect(command.StatusError, "cluster restart-check 1", "NOT safe to stop node 1 now", "would fall below min.insync.replicas")
		c.expect(command.StatusOK, "cluster drain 4", "run moldau cluster unregister 4")
		c.expect(command.StatusOK, "cluster unregister 4", "Unregistered broker 4.")
		c.awaitReplicas(total/3, total/3, total/3)
		if got := c.ok("", "cat", "t", "-e").stdout; got != records {
			t.Errorf("read %d bytes after the moves, want %d", len(got), len(records))
		}
	})
}

func TestChangeReplicationFactor(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Config("default.replication.factor", "1"),
			embedded.Config("offsets.topic.replication.factor", "1"), embedded.Topic("a", 3), embedded.Topic("b", 3))
		c.ok("one\ntwo\n", "put", "a")
		factors := func(want map[string]int) func() bool {
			return func() bool {
				return !slices.ContainsFunc(decoded[[]partitionJSON](c, "partition", "ls", "--internal"), func(p partitionJSON) bool {
					return want[p.Topic] != 0 && len(p.ISR) != want[p.Topic]
				})
			}
		}
		c.expect(command.StatusError, "cluster restart-check 2", "would go offline", "moldau topic alter")
		c.expect(command.StatusError, "topic alter a -r 4", "INVALID_REPLICATION_FACTOR")
		c.expect(command.StatusError, "topic alter missing -r 2", `topic "missing" does not exist`)
		c.expect(command.StatusOK, "topic alter a -r 3", "Finished 3 moves.")
		c.expect(command.StatusOK, "cluster replicate -r 2", "Finished 6 moves.")
		c.until("the raised factors", factors(map[string]int{"a": 3, "b": 2, "__consumer_offsets": 2}))
		c.expect(command.StatusOK, "cluster replicate --no-wait", "Started 6 moves", "moldau partition moves --wait")
		c.expect(command.StatusOK, "partition moves --wait", "No moves are under way.")
		c.until("three replicas", factors(map[string]int{"a": 3, "b": 3, "__consumer_offsets": 3}))
		c.expect(command.StatusOK, "cluster restart-check 2", "Safe to stop node 2 now")
		c.expect(command.StatusOK, "topic alter a -r 1", "Finished 3 moves.")
		c.until("the lowered factor", factors(map[string]int{"a": 1, "b": 3}))
	})
}

func TestMovePartition(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Config("default.replication.factor", "1"), embedded.Topic("t", 1))
		c.ok("one\ntwo\n", "put", "t")
		c.expect(command.StatusError, "partition move t:1 --to 1", "partition t:1 does not exist")
		c.expect(command.StatusError, "partition move t --to 1,9 --throttle 1MiB", "INVALID_REPLICA_ASSIGNMENT")
		c.until("no throttle after a rejected move", func() bool { return c.throttles("t") == nil })
		c.expect(command.StatusOK, "partition move t --to 3")
		c.expect(command.StatusOK, "partition move t:0 --to 1 --dry-run", "t 0 3 1 ", "Dry run: 1 move would copy")

		// The move cannot finish while the only replica is down.
		if err := c.nodes.Stop(3); err != nil {
			t.Fatal(err)
		}
		ctx, interrupt := context.WithCancel(t.Context())
		r := &runningCommand{status: make(chan int, 1)}
		p := &Program{Stdout: &r.stdout, Stderr: &r.stderr}
		go func() {
			r.status <- p.Main(ctx, strings.Fields("partition move t --to 1 --throttle 1MiB -b "+c.brokers))
		}()
		c.until("the blocked move", func() bool { return strings.Contains(r.stderr.String(), "because the partition has no leader: t-0") })
		interrupt()
		if got := r.wait(); got.status != command.StatusError || !strings.Contains(got.stderr, "the moves go on") || !strings.Contains(got.stderr, "moldau partition move t --cancel") {
			t.Errorf("interrupted: %+v", got)
		}
		want := []string{"follower.replication.throttled.rate=1048576", "follower.replication.throttled.replicas=0:1", "leader.replication.throttled.rate=1048576", "leader.replication.throttled.replicas=0:3"}
		c.until("the throttle", func() bool { return slices.Equal(c.throttles("t"), want) })
		c.expect(command.StatusOK, "partition moves", "t 0 3 1 operator", "blocked: the partition has no leader")
		c.expectMoves("partition ls t", "1,3 (adding 1)")
		c.expectMoves("topic ls", "t 1 1\n")
		c.expectMoves("topic describe t", "1,3 (adding 1)", "the only replica")
		c.expect(command.StatusOK, "partition move t --cancel", "Cancelled 1 move.")
		c.until("no throttle after a cancellation", func() bool { return c.throttles("t") == nil })

		// A command that waits outlasts the loss of the whole cluster.
		r = c.startWithin(longTimeout, nil, strings.Fields("partition move t --to 1,2 --throttle 1MiB"))
		c.until("the blocked move", func() bool { return strings.Contains(r.stderr.String(), "blocked") })
		if err := c.nodes.Crash(); err != nil {
			t.Fatal(err)
		}
		c.until("the retry", func() bool { return strings.Contains(r.stderr.String(), "retrying") })
		if err := c.nodes.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := r.wait(); got.status != command.StatusOK || got.stdout != "Finished 1 move.\n" {
			t.Fatalf("after the restart: %+v", got)
		}
		c.until("no throttle after the move", func() bool { return c.throttles("t") == nil })
		if got := c.ok("", "cat", "t", "-e").stdout; got != "one\ntwo\n" {
			t.Errorf("read %q after the move", got)
		}
	})
}

func TestCancelPlannedMoves(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Config("default.replication.factor", "1"),
			embedded.Config("offsets.topic.replication.factor", "1"), embedded.Topic("t", 1))
		c.expect(command.StatusOK, "partition move t --to 3")
		if err := c.nodes.Stop(3); err != nil { // which blocks every move of t
			t.Fatal(err)
		}
		c.until("no leader", func() bool { return decoded[[]partitionJSON](c, "partition", "ls", "t")[0].Leader < 0 })
		c.expect(command.StatusOK, "topic alter t -r 2 --no-wait", "Started 1 move", "moldau topic alter t --cancel")
		c.expect(command.StatusOK, "partition moves t", "balancer", "blocked: the partition has no leader")
		c.expect(command.StatusOK, "topic alter t --cancel", "Cancelled 1 move.")
		c.expect(command.StatusOK, "partition moves", "No moves are under way.")

		// A drain whose moves someone else cancels must not report success.
		drain := c.start("cluster", "drain", "3", "--timeout", "3s")
		c.until("the blocked drain", func() bool { return strings.Contains(drain.stderr.String(), "blocked") })
		c.expect(command.StatusOK, "cluster balance --cancel", "Cancelled ", "being drained: 3")
		if got := drain.wait(); got.status != command.StatusError || !strings.Contains(got.stderr, "t-0; run the command again") {
			t.Errorf("the cancelled drain: %+v", got)
		}
	})
}

func TestClusterWithoutBalancer(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}}
		dir := t.TempDir()
		for line, want := range map[string]string{
			"cluster balance": "moldau: the cluster has no balancer",
			"partition moves": "moving 0 2,1 3,2 operator",
		} {
			var out bytes.Buffer
			p := &Program{Stdout: &out, Stderr: &out, Dial: func(context.Context, string, string) (net.Conn, error) { return clitest.DialFake(cfg, dir), nil }}
			if p.Main(t.Context(), strings.Fields(line+" -b "+remote.DevAddress(1))); !strings.Contains(clitest.Squeeze(out.String()), want) {
				t.Errorf("moldau %s: %s\nwant %q", line, out.String(), want)
			}
		}
	})
}
