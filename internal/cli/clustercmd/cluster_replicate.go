package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// changeFactor sets the replication factor of topics, or cancels that.
func (f *alterFlags) changeFactor(ctx context.Context, topics []string) error {
	job := moveJob{
		inScope: func(m admin.Move) bool { return m.Planned && slices.Contains(topics, m.Topic) },
		reached: func(topic string, _ int32, replicas []int32) bool {
			return len(replicas) == int(f.factor) || !slices.Contains(topics, topic)
		},
		cancelWith: "moldau topic alter " + strings.Join(topics, " ") + " --cancel",
	}
	switch {
	case f.cancel:
		return f.plan(ctx, balance.Command{Action: balance.Cancel, Topics: topics}, job)
	case f.factor < 1:
		return usagef("--replicas must be 1 or more")
	}
	return f.plan(ctx, balance.Command{Action: balance.SetFactor, Topics: topics, Factor: int(f.factor)}, job)
}

func (p *Program) clusterReplicate() *cobra.Command {
	flags, factor := moveFlags{client: clientFlags{p: p}}, int16(0)
	cmd := &cobra.Command{
		Use:   "replicate",
		Short: "Raise the replication factor of all topics, internal ones included",
		Long: `Add replicas to every partition that has fewer than --replicas, for example after a single node has grown into a
cluster. No partition loses a replica. Topics that are created later still get default.replication.factor.
The controller runs the moves, so they go on if this command is interrupted.`,
		Example: "  moldau cluster replicate -r 3",
		Args:    names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			job := moveJob{inScope: isPlanned, cancelWith: "moldau cluster replicate --cancel"}
			switch {
			case flags.cancel:
				return flags.plan(cmd.Context(), balance.Command{Action: balance.Cancel}, job)
			case factor < 1:
				return usagef("--replicas must be 1 or more")
			}
			job.reached = func(_ string, _ int32, replicas []int32) bool { return len(replicas) >= int(factor) }
			return flags.plan(cmd.Context(), balance.Command{Action: balance.RaiseFactor, Factor: int(factor)}, job)
		}),
	}
	flags.add(cmd, cancelPlannedUsage)
	cmd.Flags().Int16VarP(&factor, "replicas", "r", 3, "the replication factor that every partition is to have at least")
	return cmd
}
