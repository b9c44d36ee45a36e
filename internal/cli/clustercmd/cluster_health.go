package clustercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

func clusterHealth(env *command.Env) *cobra.Command {
	client, output, connectors := remote.Brokers{Env: env}, command.OutputFlag{}, remote.ConnectorsFlag{}
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check the health of a cluster and suggest what to do about problems",
		Long: `Check for an active controller, missing brokers, partitions that have no leader, are under min.insync.replicas or are
under-replicated, data directories that have failed or are full, and stuck transactions that block read_committed
consumers. The exit status is 1 if there is a problem.

Problems of applications (groups, queues and connectors), problems of tiered storage and warnings are shown too.
They do not change the exit status, so that this command can be the gate of a rolling restart.
moldau doctor and the console show the same findings.`,
		Args: command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return client.WithSeed(cmd.Context(), func(ctx context.Context, cl *kgo.Client, broker kmsg.Requestor) error {
				opts := admin.DefaultHealthOptions(client.Timeout)
				opts.Connectors = connectors.Reader(&client)
				h, err := admin.CheckHealth(ctx, cl, broker, opts)
				if err != nil {
					return err
				}
				return printHealth(env, h, &output)
			})
		}),
	}
	client.Add(cmd)
	connectors.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

// printHealth ends with command.ErrSilent where something is wrong.
func printHealth(env *command.Env, h *admin.Health, output *command.OutputFlag) error {
	var verdict error
	if !h.Healthy {
		verdict = command.ErrSilent
	}
	if output.JSON() {
		return errors.Join(display.PrintJSON(env.Stdout, h), verdict)
	}
	word, controller := "Healthy", "no controller"
	if !h.Healthy {
		word = "NOT healthy"
	}
	if h.Controller >= 0 {
		controller = fmt.Sprintf("controller %d", h.Controller)
	}
	fmt.Fprintf(env.Stdout, "%s: %s, brokers up: %d, topics: %d, partitions: %d\n", word, controller, h.Brokers, h.Topics, h.Partitions)
	display.PrintProblems(env.Stdout, "", h.Problems)
	var storage, applications []admin.Problem
	for _, f := range h.Findings {
		switch {
		case f.Subject == nil || f.Severity != admin.CheckProblem:
		case f.Check == admin.TieringCheck || f.Check == admin.BackupCheck || f.Check == admin.LinksCheck:
			storage = append(storage, f.Problem)
		default:
			applications = append(applications, f.Problem)
		}
	}
	display.PrintProblems(env.Stdout, "Problem: ", storage)
	display.PrintProblems(env.Stdout, "Application problem: ", applications)
	display.PrintProblems(env.Stdout, "Warning: ", h.Warnings)
	return verdict
}
