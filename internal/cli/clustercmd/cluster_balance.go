package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

const (
	fewerRacksUsage    = "accept that the replicas of a partition end up in fewer racks than they are in now"
	cancelPlannedUsage = "cancel all moves that the balancer has planned, also those of a drain"
)

func isPlanned(m admin.Move) bool { return m.Planned }

func (p *Program) clusterBalance() *cobra.Command {
	flags, command := moveFlags{client: clientFlags{p: p}}, balance.Command{Action: balance.Balance}
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out replicas, bytes and leaders across the brokers",
		Long: `Move as little data as it takes to even out replicas, bytes and leaders across the brokers, wait for the
moves, and elect the preferred leaders. The controller also balances by itself when a broker joins (balancer.enable).

Partitions that you placed yourself are pinned, and stay where they are unless you give --unpin.
The controller runs the moves, so they go on if this command is interrupted.`,
		Example: "  moldau cluster balance --dry-run\n  moldau cluster balance",
		Args:    names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			if flags.cancel {
				return flags.plan(cmd.Context(), balance.Command{Action: balance.Cancel}, moveJob{inScope: isPlanned})
			}
			return flags.plan(cmd.Context(), command, moveJob{inScope: isPlanned, finish: electPreferred, cancelWith: "moldau cluster balance --cancel"})
		}),
	}
	flags.add(cmd, cancelPlannedUsage)
	cmd.Flags().BoolVar(&command.Unpin, "unpin", false, "hand the partitions that you placed yourself back to the balancer, for good")
	cmd.Flags().BoolVar(&command.FewerRacks, "allow-fewer-racks", false, fewerRacksUsage)
	cmd.MarkFlagsMutuallyExclusive("unpin", "cancel")
	return cmd
}

// electPreferred elects the preferred leaders of all partitions. That one of them is down or out
// of sync is no failure: the controller elects it later.
func electPreferred(ctx context.Context, m *mover) (note string, err error) {
	var results kadm.ElectLeadersResults
	err = m.request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		results, err = adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("the moves have finished, but electing the preferred leaders failed: %w; run moldau partition leader --all", err)
	}
	elected, failed := 0, 0
	for r := range elections(results) {
		if r.Err == nil {
			elected++
		} else if !errors.Is(r.Err, kerr.ElectionNotNeeded) {
			failed++
		}
	}
	if failed > 0 {
		fmt.Fprintf(m.p.Stderr, "warning: %s could not be elected; moldau partition leader --all tries again, and says why\n", prose.Count(failed, "preferred leader"))
	}
	if elected == 0 {
		return "", nil
	}
	return fmt.Sprintf("Elected %s.", prose.Count(elected, "preferred leader")), nil
}
