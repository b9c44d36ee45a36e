package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/kafka/balance"
)

func clusterReplicate(env *command.Env) *cobra.Command {
	flags, factor := reassign.Flags{Client: remote.Brokers{Env: env}}, int16(0)
	cmd := &cobra.Command{
		Use:   "replicate",
		Short: "Raise the replication factor of all topics, internal ones included",
		Long: `Add replicas to every partition that has fewer than --replicas, for example after a single node has grown into a
cluster. No partition loses a replica. Topics that are created later still get default.replication.factor.
The controller runs the moves, so they go on if this command is interrupted.`,
		Example: "  moldau cluster replicate -r 3",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			job := reassign.Job{InScope: isPlanned, CancelWith: "moldau cluster replicate --cancel"}
			switch {
			case flags.Cancel:
				return flags.Plan(cmd.Context(), balance.Command{Action: balance.Cancel}, job)
			case factor < 1:
				return command.Usagef("--replicas must be 1 or more")
			}
			job.Reached = func(_ string, _ int32, replicas []int32) bool { return len(replicas) >= int(factor) }
			return flags.Plan(cmd.Context(), balance.Command{Action: balance.RaiseFactor, Factor: int(factor)}, job)
		}),
	}
	flags.Add(cmd, cancelPlannedUsage)
	cmd.Flags().Int16VarP(&factor, "replicas", "r", 3, "the replication factor that every partition is to have at least")
	return cmd
}
