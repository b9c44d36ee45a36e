package clustercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

func clusterRestartCheck(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "restart-check ID...",
		Short: "Check whether it is safe to stop nodes now",
		Long: `Check whether the named nodes can be stopped now, all at once. It is not safe if a partition would go offline or
fall below min.insync.replicas, or if the controller quorum would lose its majority. A broker that does not
respond counts as down. The exit status is 0 only if it is safe.`,
		Example: "  until moldau cluster restart-check 2; do sleep 5; done",
		Args:    command.Args(1, -1, "at least one node id"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			nodes, err := command.ParseNodeIDs(args)
			if err != nil {
				return err
			}
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				check, err := admin.CheckRestart(ctx, client, broker, nodes)
				if err != nil {
					return err
				}
				return printRestartCheck(env, check, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteBrokers
	return cmd
}

// printRestartCheck returns command.ErrSilent if it is not safe.
func printRestartCheck(env *command.Env, c *admin.RestartCheck, output *command.OutputFlag) error {
	word, verdict := "Safe", error(nil)
	if !c.Safe {
		word, verdict = "NOT safe", command.ErrSilent
	}
	if output.JSON() {
		return errors.Join(display.PrintJSON(env.Stdout, c), verdict)
	}
	noun := "node"
	if len(c.Nodes) > 1 {
		noun = "nodes"
	}
	fmt.Fprintf(env.Stdout, "%s to stop %s %s now\n", word, noun, prose.Nodes(c.Nodes))
	display.PrintProblems(env.Stdout, "", c.Problems)
	return verdict
}
