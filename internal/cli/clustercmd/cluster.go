package clustercmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewClusterCommand returns the command moldau cluster.
func NewClusterCommand(env *command.Env) *cobra.Command {
	return command.Group("cluster", "Check, balance, resize, restart and upgrade a cluster", clusterHealth(env), clusterBrokers(env), clusterUpgrade(env),
		clusterBalance(env), clusterDrain(env), clusterUnregister(env), clusterReplicate(env), clusterRestartCheck(env),
		clusterMaintenance(env), clusterRoll(env), clusterClaimBucket(env))
}

func clusterBrokers(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "brokers",
		Short: "List the brokers with their state and their leader and replica counts",
		Args:  command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				v, _, err := admin.DescribeCluster(ctx, client, broker)
				if err != nil {
					return err
				}
				v.Probe(ctx, client)
				if v.Denied() != nil {
					fmt.Fprintf(env.Stderr, "the controller is not shown: %v\n", v.Denied())
				} else if v.QuorumErr != nil {
					fmt.Fprintf(env.Stderr, "no controller responded, so this list may be stale: %v\n", v.QuorumErr)
				}
				if v.LeaderErr != nil {
					fmt.Fprintf(env.Stderr, "the controller, broker %d, did not respond, so this list may be stale: %v\n", v.Quorum.Leader, v.LeaderErr)
				}
				return printBrokers(env, v, &output)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func printBrokers(env *command.Env, v *admin.Cluster, output *command.OutputFlag) error {
	brokers := v.Brokers()
	if output.JSON() {
		return display.PrintJSON(env.Stdout, brokers)
	}
	tab := display.NewTable(env.Stdout, "ID", "ADDRESS", "RACK", "STATE", "LEADS", "REPLICAS", "IN SYNC")
	for _, b := range brokers {
		state := b.State
		if b.Draining && b.Replicas > 0 {
			state += ", draining"
		} else if b.Draining {
			state += ", drained"
		}
		if b.Maintenance && b.Leads > 0 {
			state += ", maintenance (still leads)"
		} else if b.Maintenance {
			state += ", maintenance"
		}
		if b.Controller {
			state += ", controller"
		}
		tab.Row(b.ID, orDash(b.Address), orDash(b.Rack), state, b.Leads, b.Replicas, b.InSync)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	if v.Quorum != nil && v.Quorum.Leader >= 0 && !slices.ContainsFunc(brokers, func(b *admin.Broker) bool { return b.Controller }) {
		fmt.Fprintf(env.Stdout, "\nThe controller is node %d, a controller-only node; moldau quorum status lists the voters.\n", v.Quorum.Leader)
	}
	return nil
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
