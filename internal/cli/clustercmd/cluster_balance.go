package clustercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

const (
	fewerRacksUsage    = "accept that the replicas of a partition end up in fewer racks than they are in now"
	cancelPlannedUsage = "cancel all moves that the balancer has planned, also those of a drain"
)

func isPlanned(m admin.Move) bool { return m.Planned }

func clusterBalance(env *command.Env) *cobra.Command {
	flags := reassign.Flags{Client: remote.Brokers{Env: env}}
	request := balance.Command{Action: balance.Balance}
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out replicas, bytes and leaders across the brokers",
		Long: `Move as little data as it takes to even out replicas, bytes and leaders across the brokers, wait for the
moves, and elect the preferred leaders. The controller also balances by itself when a broker joins (balancer.enable).

Partitions that you placed yourself are pinned, and stay where they are unless you give --unpin.
The controller runs the moves, so they go on if this command is interrupted.`,
		Example: "  moldau cluster balance --dry-run\n  moldau cluster balance",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			if flags.Cancel {
				return flags.Plan(cmd.Context(), balance.Command{Action: balance.Cancel}, reassign.Job{InScope: isPlanned})
			}
			return flags.Plan(cmd.Context(), request, reassign.Job{InScope: isPlanned, Finish: electPreferred, CancelWith: "moldau cluster balance --cancel"})
		}),
	}
	flags.Add(cmd, cancelPlannedUsage)
	cmd.Flags().BoolVar(&request.Unpin, "unpin", false, "hand the partitions that you placed yourself back to the balancer, for good")
	cmd.Flags().BoolVar(&request.FewerRacks, "allow-fewer-racks", false, fewerRacksUsage)
	cmd.MarkFlagsMutuallyExclusive("unpin", "cancel")
	return cmd
}

// electPreferred elects the preferred leaders of all partitions. That one of them is down or out
// of sync is no failure: the controller elects it later.
func electPreferred(ctx context.Context, m *reassign.Client) (note string, err error) {
	var results kadm.ElectLeadersResults
	err = m.Request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		results, err = adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("the moves have finished, but electing the preferred leaders failed: %w; run moldau partition leader --all", err)
	}
	elected, failed := 0, 0
	for r := range reassign.Elections(results) {
		if r.Err == nil {
			elected++
		} else if !errors.Is(r.Err, kerr.ElectionNotNeeded) {
			failed++
		}
	}
	if failed > 0 {
		fmt.Fprintf(m.Env.Stderr, "warning: %s could not be elected; moldau partition leader --all tries again, and says why\n", prose.Count(failed, "preferred leader"))
	}
	if elected == 0 {
		return "", nil
	}
	return fmt.Sprintf("Elected %s.", prose.Count(elected, "preferred leader")), nil
}
