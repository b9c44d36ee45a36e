package topiccmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// trimResult is topic trim -o json.
type trimResult struct {
	DryRun     bool         `json:"dry_run"`
	Partitions []admin.Trim `json:"partitions"`
}

func topicTrim(env *command.Env) *cobra.Command {
	client, output, before, yes := remote.Brokers{Env: env}, command.OutputFlag{}, "", false
	cmd := &cobra.Command{
		Use:   "trim TOPIC[:PARTITION]... --before POSITION",
		Short: "Delete the records before an offset or a time",
		Long: `Delete the records before a position by moving the log start offset there. This cannot be undone, so it is
a dry run without --yes. Disk space is freed later, for whole segments.`,
		Example: "  moldau topic trim orders --before @-7d\n  moldau topic trim orders:3 --before 1200 --yes\n  moldau topic trim scratch --before end --yes",
		Args:    command.Args(1, -1, "at least one topic or partition"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("before") {
				return command.Usagef("no position; give --before")
			}
			position, err := command.ParsePosition("--before", before, time.Now())
			if err != nil {
				return err
			}
			selectors := make([]admin.TopicPartition, len(args))
			for i, arg := range args {
				if selectors[i], err = command.ParseSelector(arg); err != nil {
					return err
				}
			}
			return client.WithClient(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				plan, err := trimTopic(ctx, &client, cl, selectors, position, yes)
				if len(plan) == 0 {
					return err
				}
				return errors.Join(printTrim(env, trimResult{!yes, plan}, &output), err)
			})
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	command.AddPositionFlag(cmd, &before, "before", "the first record to keep")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "delete the records, instead of a dry run")
	return cmd
}

func trimTopic(ctx context.Context, f *remote.Brokers, client *kgo.Client, selectors []admin.TopicPartition, before admin.Position, apply bool) ([]admin.Trim, error) {
	bar := f.Env.NewProgressBar()
	defer bar.Clear()
	bar.Set(0, 2, "reading offsets")
	plan, err := admin.PlanTrim(ctx, client, selectors, before)
	if errors.Is(err, context.DeadlineExceeded) { // not wrapped, which would make the outcome unknown
		return nil, errors.New("the offsets could not be read in time, so nothing was changed; run moldau doctor, or wait longer with --timeout")
	}
	if err != nil || !apply {
		return plan, err
	}
	bar.Set(1, 2, "waiting for all replicas to trim")
	adm := kadm.NewClient(client)
	adm.SetTimeoutMillis(int32(f.Timeout.Milliseconds()))
	return admin.ApplyTrim(ctx, adm, plan)
}

func printTrim(env *command.Env, r trimResult, output *command.OutputFlag) error {
	if output.JSON() {
		return display.PrintJSON(env.Stdout, r)
	}
	tab, total := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "OLD START", "NEW START", "END", "DELETED"), 0
	for _, t := range r.Partitions {
		total += int(t.To - t.From)
		tab.Row(t.Topic, t.Partition, t.From, t.To, t.End, t.To-t.From)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	summary := "Deleted the records at %s."
	if r.DryRun {
		summary = "Dry run: nothing was changed. Add --yes to delete the records at %s, which cannot be undone."
	}
	_, err := fmt.Fprintf(env.Stdout, "\n"+summary+"\n", prose.Count(total, "offset"))
	return err
}
