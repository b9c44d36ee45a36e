package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestStreamsGroupIsDescribedAndGuarded(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 2))
		c.ok("", "group", "reset", "app", "t:0=0", "--create", "--yes")
		none := []kmsg.TaskIDs{}
		join := &kmsg.StreamsGroupHeartbeatRequest{
			Group: "app", MemberID: "m", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{"t", "narrow"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "app-log"}}},
			}},
		}
		await := func(state, printed string) (g *admin.Group) {
			t.Helper()
			wait.Until(t, state, func() bool {
				_, err := join.RequestWith(t.Context(), c.Client.SeedBrokers()[0]) // kgo does not route it
				groups, _ := admin.DescribeGroups(t.Context(), c.Client, "app")
				if err != nil || len(groups) != 1 {
					return false
				}
				g = groups[0]
				return g.State == state
			})
			if out := c.ok("", "group", "describe", "app").stdout; !strings.Contains(out, printed) {
				t.Errorf("%q is not in\n%s", printed, out)
			}
			return g
		}
		await("NotReady", "source topics do not exist: narrow")
		c.ok("", "topic", "create", "narrow", "--partitions", "1")
		g := await("Stable", "0_0,0_1")
		if got := fmt.Sprint(g.Members[0].Assigned); got != "[narrow-0 t-0 t-1]" {
			t.Errorf("the member reads %s", got)
		}
		if _, err := admin.DeleteGroups(t.Context(), c.Client, []string{"app"}, false); !errors.Is(err, kerr.NonEmptyGroup) {
			t.Errorf("deleting the group: %v", err)
		}
		join = &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "m", MemberEpoch: -1}
		await("Empty", "app-log")
		for _, args := range [][]string{{"group", "reset", "app", "--to", "start"}, {"group", "rm", "app", "--yes"}} {
			if said := c.ok("", args...).stderr; !strings.Contains(said, "in app-log is not reset") {
				t.Errorf("%v does not warn of the state: %q", args, said)
			}
		}
	})
}
