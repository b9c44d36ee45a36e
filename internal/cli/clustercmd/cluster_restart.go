package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) clusterRestartCheck() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	cmd := &cobra.Command{
		Use:   "restart-check ID...",
		Short: "Check whether it is safe to stop nodes now",
		Long: `Check whether the named nodes can be stopped now, all at once. It is not safe if a partition would go offline or
fall below min.insync.replicas, or if the controller quorum would lose its majority. A broker that does not
respond counts as down. The exit status is 0 only if it is safe.`,
		Example: "  until moldau cluster restart-check 2; do sleep 5; done",
		Args:    names(1, -1, "at least one node id"),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			nodes, err := parseNodeIDs(args)
			if err != nil {
				return err
			}
			return client.answering(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				check, err := admin.CheckRestart(ctx, client, broker, nodes)
				if err != nil {
					return err
				}
				return p.printRestartCheck(check, &output)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeBrokers
	return cmd
}

// printRestartCheck returns errSilent if it is not safe.
func (p *Program) printRestartCheck(c *admin.RestartCheck, output *outputFlag) error {
	word, verdict := "Safe", error(nil)
	if !c.Safe {
		word, verdict = "NOT safe", errSilent
	}
	if output.json() {
		return errors.Join(printJSON(p.Stdout, c), verdict)
	}
	noun := "node"
	if len(c.Nodes) > 1 {
		noun = "nodes"
	}
	fmt.Fprintf(p.Stdout, "%s to stop %s %s now\n", word, noun, prose.Nodes(c.Nodes))
	p.printProblems("", c.Problems)
	return verdict
}
