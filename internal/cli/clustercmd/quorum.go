package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) quorum() *cobra.Command {
	return group("quorum", "Inspect and change the controller quorum", p.quorumStatus(), p.quorumAdd(), p.quorumRemove(), p.quorumRecover())
}

func (p *Program) quorumStatus() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the leader, voters and observers of the quorum, and their lag",
		Args:  names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			return client.answering(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				members, err := admin.DescribeMembers(ctx, broker)
				if err != nil {
					return err
				}
				q, err := admin.DescribeQuorum(ctx, client, members)
				if err != nil {
					return fmt.Errorf("cannot describe the quorum: %w; run moldau cluster health to see which brokers are up", err)
				}
				return p.printQuorum(q, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	return cmd
}

func (p *Program) printQuorum(q *admin.Quorum, output *outputFlag) error {
	if output.json() {
		return printJSON(p.Stdout, q)
	}
	leader := "No node leads"
	if q.Leader >= 0 {
		leader = fmt.Sprintf("Node %d leads", q.Leader)
	}
	fmt.Fprintf(p.Stdout, "%s, epoch %d, high watermark %d\n\n", leader, q.Epoch, q.HighWatermark)
	tab := newTable(p.Stdout, "NODE", "ROLE", "ADDRESS", "LOG END", "BEHIND", "LAST CONTACT")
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
	return tab.flush()
}

func quorumRow(tab *table, q *admin.Quorum, n admin.QuorumNode, role string) {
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
	tab.row(n.ID, role, address, end, behind, heard)
}
