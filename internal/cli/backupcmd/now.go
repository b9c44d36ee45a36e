package backupcmd

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// explainInterval is how often backup now asks why it is still waiting.
const explainInterval = 5 * time.Second

func backupNow(env *command.Env) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "now",
		Short: "Take a restore point, and wait for it",
		Long: `Take a restore point. The command returns once everything that was acknowledged before it can be restored.
Unless --timeout is given, it waits as long as the uploads take, and for partitions that have no leader.`,
		Args: command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			outcome, err := send(cmd.Context(), &brokers, backupapi.Command{Op: backupapi.OpNow}, "taking a restore point")
			if err != nil {
				return err
			}
			if output.JSON() {
				return display.PrintJSON(env.Stdout, outcome.Points[0])
			}
			_, err = fmt.Fprintf(env.Stdout, "Took restore point %s.\n", pointText(outcome.Points[0]))
			return err
		}),
	}
	brokers.Add(cmd)
	output.Add(cmd, "text", "json")
	return cmd
}

// explainWait shows each new problem of the backup until stop is called. It needs a connection of its own,
// since responses come in order.
func explainWait(ctx context.Context, brokers *remote.Brokers, bar *display.ProgressBar) (stop func()) {
	client, err := brokers.Dial(ctx)
	if err != nil {
		return func() {} // the command itself meets the same error
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		defer client.Close()
		for shown := ""; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(explainInterval):
			}
			outcome, err := admin.SendBackupCommand(ctx, client.SeedBrokers()[0], backupapi.Command{Op: backupapi.OpStatus})
			if err == nil && outcome.Status.Problem != "" && outcome.Status.Problem != shown {
				shown = outcome.Status.Problem
				bar.Note("Still waiting: %s.", shown)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
