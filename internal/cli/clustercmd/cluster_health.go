package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (p *Program) clusterHealth() *cobra.Command {
	client, output, connectors := clientFlags{p: p}, outputFlag{}, connectorsFlag{}
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check the health of a cluster and suggest what to do about problems",
		Long: `Check for an active controller, missing brokers, partitions that have no leader, are under min.insync.replicas or are
under-replicated, data directories that have failed or are full, and stuck transactions that block read_committed
consumers. The exit status is 1 if there is a problem.

Problems of applications (groups, queues and connectors) and warnings are shown too. They do not change the exit
status, so that this command can be the gate of a rolling restart. moldau doctor and the console show the same findings.`,
		Args: names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			return client.answering(cmd.Context(), func(ctx context.Context, cl *kgo.Client, broker kmsg.Requestor) error {
				opts := admin.DefaultHealthOptions(client.timeout)
				opts.Connectors = connectors.reader(&client)
				h, err := admin.CheckHealth(ctx, cl, broker, opts)
				if err != nil {
					return err
				}
				return p.printHealth(h, &output)
			})
		}),
	}
	client.add(cmd)
	connectors.add(cmd)
	output.add(cmd, "table", "json")
	return cmd
}

// printHealth ends with errSilent where something is wrong.
func (p *Program) printHealth(h *admin.Health, output *outputFlag) error {
	var verdict error
	if !h.Healthy {
		verdict = errSilent
	}
	if output.json() {
		return errors.Join(printJSON(p.Stdout, h), verdict)
	}
	word, controller := "Healthy", "no controller"
	if !h.Healthy {
		word = "NOT healthy"
	}
	if h.Controller >= 0 {
		controller = fmt.Sprintf("controller %d", h.Controller)
	}
	fmt.Fprintf(p.Stdout, "%s: %s, brokers up: %d, topics: %d, partitions: %d\n", word, controller, h.Brokers, h.Topics, h.Partitions)
	p.printProblems("", h.Problems)
	p.printProblems("Application problem: ", h.ApplicationProblems)
	p.printProblems("Warning: ", h.Warnings)
	return verdict
}

// printProblems prints a remedy once for consecutive problems that share it.
func (p *Program) printProblems(prefix string, problems []admin.Problem) {
	for i, w := range problems {
		if i == 0 || problems[i-1].Do != w.Do {
			fmt.Fprintln(p.Stdout)
		}
		fmt.Fprintf(p.Stdout, "- %s%s\n", prefix, safeText(w.What))
		if i == len(problems)-1 || problems[i+1].Do != w.Do {
			fmt.Fprintf(p.Stdout, "  To do: %s\n", safeText(w.Do))
		}
	}
}
