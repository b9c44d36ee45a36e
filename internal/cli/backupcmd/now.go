package backupcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

func backupNow(env *command.Env) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:   "now",
		Short: "Take a restore point, and wait for it",
		Long: `Take a restore point. The command returns once everything that was acknowledged before it can be restored.
Unless --timeout is given, it waits as long as the uploads take, and for partitions that have no leader.
moldau backup status shows what it waits for.`,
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
