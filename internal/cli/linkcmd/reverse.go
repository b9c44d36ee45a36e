package linkcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func linkReverse(env *command.Env) *cobra.Command {
	c := &change{invocation: newInvocation(env, linkapi.OpReverse), doing: "reversing", question: "Make the topics read-only here, and cut what the other side lacks?"}
	c.report = c.printReversal
	d := &definition{env: env}
	cmd := &cobra.Command{
		Use:   "reverse NAME",
		Short: "Make a former source follow the cluster that has taken over",
		Long: `Run this against the old source, after its topics were promoted or failed over on the cluster that --source names.
They become read-only here, and follow that cluster. Records that only this side has are saved to a new topic, and cut.
If link NAME exists here, no flags are needed. Both clusters must be Moldau.

The command first shows what it would do, and asks on a terminal.

` + definitionHelp,
		Example: "  moldau link reverse standby -b old:9092 --source new:9092 --dry-run\n  moldau link reverse standby -b old:9092 --source new:9092",
	}
	d.add(cmd, "topics", "exclude-topics", "prefix")
	c.addFlags(cmd)
	return c.bind(cmd, func(ctx context.Context) error {
		if d.isGiven() {
			if err := c.redefine(ctx, d); err != nil {
				return err
			}
		}
		return c.run(ctx)
	})
}

// redefine applies the flags to the link's definition, or to the defaults if there is no such link.
func (c *change) redefine(ctx context.Context, d *definition) error {
	outcome, err := c.send(ctx, linkapi.Command{Op: linkapi.OpStatus}, "reading the links")
	if err != nil {
		return err
	}
	spec := defaultSpec()
	if i := slices.IndexFunc(outcome.Links, func(s linkapi.Status) bool { return s.Name == c.request.Name }); i >= 0 {
		spec = outcome.Links[i].Spec
	}
	return d.apply(&c.request, spec)
}

// cutRow is a partition of a reversed topic that loses offsets.
type cutRow struct {
	topic string
	linkapi.ReversedPartition
}

func (c *change) printReversal(w io.Writer, outcome *linkapi.Outcome, dryRun bool) {
	var names []string
	var problems causes
	var rows []cutRow
	for _, t := range outcome.Reversed {
		problems.add(t.Name, t.Problem)
		if t.Problem == "" {
			names = append(names, t.Name)
		}
		for _, p := range t.Partitions {
			if p.End > p.Diverges {
				rows = append(rows, cutRow{topic: t.Name, ReversedPartition: p})
			}
		}
	}
	reversed, saved := "Reversed", "Saved"
	if dryRun {
		reversed, saved = "Would reverse", "Would save"
	}
	if len(names) == 0 {
		printLine(w, "%s no topic.", reversed)
	} else {
		printLine(w, "%s %s (%s), cutting %s.", reversed, prose.Count(len(names), "topic"), prose.FirstNames(names), prose.Count(len(rows), "partition"))
	}
	for _, t := range outcome.Reversed {
		if t.SavedTopic != "" {
			printLine(w, "%s %s of %s in topic %s.", saved, prose.Count(int(t.Saved), "record"), t.Name, t.SavedTopic)
		}
	}
	if len(rows) > 0 {
		c.printCuts(w, rows)
	}
	problems.print(w, "Topics that do NOT follow")
}

func (c *change) printCuts(w io.Writer, rows []cutRow) {
	slices.SortStableFunc(rows, func(a, b cutRow) int { return cmp.Compare(b.End-b.Diverges, a.End-a.Diverges) })
	rows, rest := listed(c, rows)
	table := display.NewTable(w, "TOPIC", "PARTITION", "CUT FROM", "OFFSETS CUT", "RECORDS SAVED")
	for _, r := range rows {
		table.Row(r.topic, r.Partition, r.Diverges, r.End-r.Diverges, r.Saved)
	}
	printTable(w, table)
	fmt.Fprint(w, rest)
}
