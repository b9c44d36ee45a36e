package cli

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

func memberOptions(groupType, group, topic string) []kgo.Opt {
	opts := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ClientID("worker"), kgo.Balancers(kgo.RangeBalancer())}
	if groupType == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	return opts
}

// join adds a member that never commits, and waits until it has its partitions.
func (c *testCluster) join(groupType, group string, opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client := c.NewClient(append(memberOptions(groupType, group, "t"), opts...)...)
	c.until("the assignment", func() bool {
		groups, _ := admin.DescribeGroups(c.t.Context(), c.Client, group)
		return len(groups) == 1 && groups[0].State == "Stable" && len(groups[0].Members[0].Assigned) > 0
	})
	return client
}

// write produces one batch to a partition of t, with a record of size random bytes for each time.
func (c *testCluster) write(partition int32, size int, times ...time.Time) {
	c.t.Helper()
	client := c.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
	for _, at := range times {
		value := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		client.Produce(c.t.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: value, Timestamp: at}, func(_ *kgo.Record, err error) {
			if err != nil {
				c.t.Error(err)
			}
		})
	}
	if err := client.Flush(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

func TestLagInSeconds(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 4, "retention.ms=-1"))
		now := time.Now()
		ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }
		c.beginTxn("p", "v")(kgo.TryCommit) // a record and its marker in t-0
		c.write(1, 10, ago(300), ago(200), ago(100))
		c.write(2, 200_000, ago(50)) // over the limit of the first fetch
		c.write(3, 200_000, ago(40))
		c.write(3, 10, ago(30), ago(-3600))
		for _, line := range []string{
			"group reset marker t:0=1", "group reset inside-a-batch t:1=1", "group reset large t:1=2 t:2=0 t:3=0", "group reset ahead t:1=9 t:2=0",
			"group reset future t:3=2", "group reset trimmed t:1=0",
		} {
			c.ok("", strings.Fields(line+" --create --yes")...)
		}
		c.ok("", "topic", "trim", "t:1", "--before", "1", "--yes")

		groups, err := admin.DescribeGroups(t.Context(), c.Client)
		if err = cmp.Or(err, admin.ReadLag(t.Context(), c.Client, groups), admin.ReadLagSeconds(t.Context(), c.Client, groups, now)); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, g := range groups {
			line := fmt.Sprintf("%s %s %s:", g.Name, display.NumberText(g.Lag), display.SecondsText(g.LagSeconds))
			for _, p := range g.Partitions {
				line += fmt.Sprintf(" %s/%s", display.NumberText(p.Lag), display.SecondsText(p.LagSeconds))
			}
			got = append(got, line)
		}
		want := []string{"ahead 1 50s: -6/0s 1/50s", "future 1 0s: 1/0s", "inside-a-batch 2 3m20s: 2/3m20s", "large 5 1m40s: 1/1m40s 1/50s 3/40s",
			"marker 1 0s: 1/0s", "trimmed 2 3m20s: 2/3m20s"}
		if !slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	})
}

// The coordinator is the last guard: a consumer may join between the plan and its commit.
func TestResetLosesToANewMember(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		c.ok("a\nb\n", "put", "t")
		for _, groupType := range []string{"classic", "consumer"} {
			c.ok("", "group", "reset", groupType, "t:0=1", "--create", "--yes")
			plan, err := admin.PlanReset(t.Context(), c.Client, admin.Reset{Group: groupType, To: &admin.Position{Kind: admin.AtStart}})
			if err != nil {
				t.Fatal(err)
			}
			c.join(groupType, groupType)
			if err := plan.Apply(t.Context(), c.Client); err == nil || !strings.Contains(err.Error(), "a consumer has joined the group meanwhile") {
				t.Errorf("%s: %v", groupType, err)
			}
			c.expect(command.StatusOK, "group lag "+groupType, groupType+" t 0 1 2 1")
		}
	})
}

func TestGroupNamesStayText(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		const name = "-g\x1b[2J\n'x"
		c.write(0, 1, time.Now().Add(-time.Hour))
		undo := c.ok("", "group", "reset", "--create", "--yes", "-b", c.brokers, "--", name, "t:0=0").stdout
		if want := "moldau group reset --yes --brokers " + c.brokers + ` -- $'-g\033[2J\012\047x' t:0=none` + "\n"; !strings.HasSuffix(undo, want) {
			t.Errorf("%s\nwant %s", undo, want)
		}
		c.join("classic", name, kgo.ClientID("c\x1b[2J\n"))
		for _, args := range [][]string{
			{"group", "ls"}, {"group", "lag"}, {"group", "describe", "--", name}, {"group", "rm", "--", name}, {"group", "reset", "--to", "end", "--", name},
			{"top", "-n", "1", "-i", "100ms"}, {"doctor", "--watch", "1ms"},
		} {
			got := c.run("", args...)
			if text := got.stdout + got.stderr; strings.Contains(text, "\x1b") || strings.Contains(text, "[2J\n") || !strings.Contains(text, `g\x1b[2J\n'x`) {
				t.Errorf("%q: %q", args, text)
			}
		}
	})
}

// A broker that is down must not look like an empty list, or like no lag.
func TestGroupsWithABrokerDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Config("default.replication.factor", "1"), embedded.Topic("t", 3))
		c.write(0, 1, time.Now())
		c.ok("", "group", "reset", "g", "t", "--to", "start", "--create", "--yes")
		if err := c.nodes.Stop(int(c.leader(0))); err != nil {
			t.Fatal(err)
		}
		c.until("the lag of the other partitions", func() bool {
			got := c.run("", "group", "lag", "--timeout", "1s")
			return got.status == command.StatusError && strings.Contains(got.stderr, "cannot read the offsets of t-0 (") && strings.Contains(clitest.Squeeze(got.stdout), "g t 0 0 - - -\ng t 1 0 0 0 0s\n")
		})
		c.expect(command.StatusError, "group ls --timeout 1s", "g classic Empty 0 1 -\n")
		c.expect(command.StatusError, "group reset g --to end --yes --timeout 1s", "cannot read the offsets of t-0")
		c.expect(command.StatusError, "top -n 1 -i 100ms --timeout 1s", "! cannot read the offsets of t-0", "t 3 - - -")
		c.expect(command.StatusOK, "topic describe t", "0 none", " - - -\n")
	})
}

func TestGroupsWithoutACoordinator(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3), embedded.Config("offsets.topic.replication.factor", "1"), embedded.Topic("t", 1))
		c.ok("", "group", "reset", "g", "t:0=0", "--create", "--yes")
		if err := c.nodes.Stop(int(decoded[[]struct{ Coordinator int32 }](c, "group", "ls")[0].Coordinator)); err != nil {
			t.Fatal(err)
		}
		c.until("no leader", func() bool {
			return strings.Contains(c.run("", "group", "ls", "--timeout", "1s").stderr, "has no leader, so its groups are unknown")
		})
		c.expect(command.StatusError, "group describe g --timeout 5s", "cannot list all groups")
		c.expect(command.StatusError, "group reset g t:0=0 --create --timeout 5s", "cannot list all groups")
	})
}
