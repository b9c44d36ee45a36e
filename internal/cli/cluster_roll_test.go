package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/roll"
	"github.com/moldau/moldau/test/harness/virtual"
)

// The voters are 2 to 4, and the brokers 1 to 3. The roll knows only node 1.
func TestRollRestartsNodesOfAllRoles(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const rack = `a b;$(exit 1)'`
		nodes := newNodes(t, "group.initial.rebalance.delay.ms", "0", "offsets.topic.num.partitions", "3", "broker.rack", rack)
		for id := 1; id <= 4; id++ {
			nodes.AddNode(id, config.Roles{Broker: id <= 3, Controller: id >= 2})
		}
		nodes.StartNodes(nodes.Nodes...)
		c := connectTo(t, nodes.Nodes[0].Addr)
		c.awaitReplicas(0, 0, 0)
		c.until("node 2 leads nothing", func() bool { return c.run("", "cluster", "maintenance", "on", "2").status == command.StatusOK })

		file := filepath.Join(t.TempDir(), "turns")
		exec := `echo "$ROLL_NODE_ID $ROLL_NODE_ROLES $ROLL_NODE_RACK" >>` + file
		rolling := c.startWithin(longTimeout, nil, []string{"cluster", "roll", "--pause", "0s", "--exec", exec})
		var turns []string
		for i := range nodes.Nodes {
			c.until("the next turn", func() bool {
				text, _ := os.ReadFile(file) // missing before the first
				turns = slices.Collect(strings.Lines(string(text)))
				return len(turns) > i
			})
			n := nodes.Nodes[turns[i][0]-'1']
			if err := errors.Join(n.Stop(), n.Start(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		c.check(rolling.wait(), command.StatusOK, "cluster roll", []string{"restarted 4 nodes", "node 2: caught up; it stays in"})
		slices.Sort(turns)
		if want := fmt.Sprintf("1 broker %s\n2 broker,controller %[1]s\n3 broker,controller %[1]s\n4 controller \n", rack); strings.Join(turns, "") != want {
			t.Errorf("the command got %q, want %q", turns, want)
		}
		c.until("only node 2 is in maintenance mode, and leads nothing", func() bool {
			list := decoded[[]admin.MaintenanceStatus](c, "cluster", "maintenance", "status")
			return len(list) == 1 && list[0].ID == 2 && !list[0].ByRoll && list[0].Leads == 0 && !list[0].Controller
		})
	})
}

func TestRollJournalHasOneWriter(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		ctx := t.Context()
		c := startCluster(t)
		dial := func(_ context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
			return kgo.NewClient(c.Options(opts...)...)
		}
		first, second := roll.NewGroupJournal(dial, time.Minute), roll.NewGroupJournal(dial, time.Minute)
		defer first.Close()
		defer second.Close()
		c.until("the first lock", func() bool { return first.Lock(ctx) == nil })
		if err := second.Lock(ctx); !strings.Contains(fmt.Sprint(err), "another roll has the lock") {
			t.Fatalf("the second lock: %v", err)
		}
		if err := first.Save(ctx, &roll.State{Version: 1, Pending: []int32{7}}); err != nil {
			t.Fatal(err)
		}
		first.Unlock(ctx)
		c.until("the second lock", func() bool { return second.Lock(ctx) == nil })
		defer second.Unlock(ctx)
		if err := first.Save(ctx, nil); !strings.Contains(fmt.Sprint(err), "lost its lock") {
			t.Errorf("a write without the lock: %v", err)
		}
		if state, err := second.Load(ctx); err != nil || state == nil || !slices.Equal(state.Pending, []int32{7}) {
			t.Errorf("the next roll finds %v, %v", state, err)
		}
	})
}
