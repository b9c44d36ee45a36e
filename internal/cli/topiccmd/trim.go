package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// trimResult is topic trim -o json.
type trimResult struct {
	DryRun     bool         `json:"dry_run"`
	Partitions []admin.Trim `json:"partitions"`
}

func (p *Program) topicTrim() *cobra.Command {
	client, output, before, yes := clientFlags{p: p}, outputFlag{}, "", false
	cmd := &cobra.Command{
		Use:   "trim TOPIC[:PARTITION]... --before POSITION",
		Short: "Delete the records before an offset or a time",
		Long: `Delete the records before a position by moving the log start offset there. This cannot be undone, so it is
a dry run without --yes. Disk space is freed later, for whole segments.`,
		Example: "  moldau topic trim orders --before @-7d\n  moldau topic trim orders:3 --before 1200 --yes\n  moldau topic trim scratch --before end --yes",
		Args:    names(1, -1, "at least one topic or partition"),
		RunE: run(func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("before") {
				return usagef("no position; give --before")
			}
			position, err := parsePosition("--before", before, time.Now())
			if err != nil {
				return err
			}
			selectors := make([]admin.TopicPartition, len(args))
			for i, arg := range args {
				if selectors[i], err = parseSelector(arg); err != nil {
					return err
				}
			}
			return client.withClient(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				plan, err := client.trim(ctx, cl, selectors, position, yes)
				if len(plan) == 0 {
					return err
				}
				return errors.Join(p.printTrim(trimResult{!yes, plan}, &output), err)
			})
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeTopics
	addPositionFlag(cmd, &before, "before", "the first record to keep")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "delete the records, instead of a dry run")
	return cmd
}

func (f *clientFlags) trim(ctx context.Context, client *kgo.Client, selectors []admin.TopicPartition, before admin.Position, apply bool) ([]admin.Trim, error) {
	bar := f.p.newProgressBar()
	defer bar.clear()
	bar.set(0, 2, "reading offsets")
	plan, err := admin.PlanTrim(ctx, client, selectors, before)
	if err != nil || !apply {
		return plan, err
	}
	bar.set(1, 2, "waiting for all replicas to trim")
	adm := kadm.NewClient(client)
	adm.SetTimeoutMillis(int32(f.timeout.Milliseconds()))
	return admin.ApplyTrim(ctx, adm, plan)
}

func (p *Program) printTrim(r trimResult, output *outputFlag) error {
	if output.json() {
		return printJSON(p.Stdout, r)
	}
	tab, total := newTable(p.Stdout, "TOPIC", "PARTITION", "OLD START", "NEW START", "END", "DELETED"), 0
	for _, t := range r.Partitions {
		total += int(t.To - t.From)
		tab.row(t.Topic, t.Partition, t.From, t.To, t.End, t.To-t.From)
	}
	if err := tab.flush(); err != nil {
		return err
	}
	summary := "Deleted the records at %s."
	if r.DryRun {
		summary = "Dry run: nothing was changed. Add --yes to delete the records at %s, which cannot be undone."
	}
	_, err := fmt.Fprintf(p.Stdout, "\n"+summary+"\n", prose.Count(total, "offset"))
	return err
}
