package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewQuorumCommand returns the command moldau quorum.
func NewQuorumCommand(env *command.Env) *cobra.Command {
	return command.Group("quorum", "Inspect and change the controller quorum", quorumStatus(env), quorumAdd(env), quorumRemove(env))
}

func quorumStatus(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the leader, voters and observers of the quorum, and their lag",
		Args:  command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				members, err := admin.DescribeMembers(ctx, broker)
				if err != nil {
					return err
				}
				q, err := admin.DescribeQuorum(ctx, client, members)
				if err != nil {
					return fmt.Errorf("cannot describe the quorum: %w; run moldau cluster health to see which brokers are up", err)
				}
				return printQuorum(env, q, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func printQuorum(env *command.Env, q *admin.Quorum, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, q)
	}
	leader := "No node leads"
	if q.Leader >= 0 {
		leader = fmt.Sprintf("Node %d leads", q.Leader)
	}
	fmt.Fprintf(env.Stdout, "%s, epoch %d, high watermark %d\n\n", leader, q.Epoch, q.HighWatermark)
	tab := display.NewTable(env.Stdout, "NODE", "ROLE", "ADDRESS", "LOG END", "BEHIND", "LAST CONTACT")
	for _, n := range q.Voters {
		role := "voter"
		if n.ID == q.Leader {
			role = "leader"
		}
		quorumRow(tab, q, n, role)
	}
	for _, n := range q.Observers {
		quorumRow(tab, q, n, "observer")
	}
	return tab.Flush()
}

func quorumRow(tab *display.Table, q *admin.Quorum, n admin.QuorumNode, role string) {
	address := n.Address
	if address == "" {
		address = "-"
	}
	end, behind := "-", "-"
	if n.LogEnd >= 0 {
		end = strconv.FormatInt(n.LogEnd, 10)
		if at := slices.IndexFunc(q.Voters, func(v admin.QuorumNode) bool { return v.ID == q.Leader }); at >= 0 {
			behind = strconv.FormatInt(max(0, q.Voters[at].LogEnd-n.LogEnd), 10)
		}
	}
	heard := "never"
	switch {
	case n.ID == q.Leader:
		heard = "now"
	case n.HeardMs >= 0:
		heard = fmt.Sprintf("%v ago", time.Duration(q.Newest()-n.HeardMs)*time.Millisecond)
	}
	tab.Row(n.ID, role, address, end, behind, heard)
}
