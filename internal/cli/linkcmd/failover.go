package linkcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func linkFailover(env *command.Env) *cobra.Command {
	c := &change{invocation: newInvocation(env, linkapi.OpFailover), doing: "failing over", question: "Make the topics writable, without what they lack?"}
	c.report = c.printFailover
	cmd := &cobra.Command{
		Use:   "failover NAME",
		Short: "Make topics writable now, without their source",
		Long: `Make a link's topics writable without waiting for the source. Open transactions are aborted. Without --topics it also
ends the link. If the source is still there, moldau link promote loses nothing.

The report says for each partition from which offset on the source's records are missing here, and how many of them
were known at the last contact. The source may have taken more since. Running the command again repeats the report.

The command first shows what it would do, and asks on a terminal.`,
		Example: "  moldau link failover standby --dry-run\n  moldau link failover standby --yes -o json > failover.json",
	}
	c.addFlags(cmd)
	return c.bind(cmd, c.run)
}

// endedRow is a partition of a topic that has failed over.
type endedRow struct {
	topic string
	linkapi.EndedPartition
}

// missing returns how many offsets the source was known to have beyond the copy, or -1 without any contact.
func (r endedRow) missing() int64 {
	if r.SourceEnd < 0 {
		return -1
	}
	return max(0, r.SourceEnd-r.End)
}

// compareLoss puts first the partitions that are known to lack most, then those of which nothing is known.
func compareLoss(a, b endedRow) int {
	return cmp.Or(cmp.Compare(max(0, b.missing()), max(0, a.missing())), cmp.Compare(b.Aborted, a.Aborted), cmp.Compare(a.missing(), b.missing()))
}

func (c *change) printFailover(w io.Writer, outcome *linkapi.Outcome, dryRun bool) {
	ended, problems := sortEnded(outcome.Ended)
	verb := "Failed over"
	if dryRun {
		verb = "Would fail over"
	}
	if len(ended) == 0 {
		printLine(w, "%s no topic.", verb)
	} else {
		printLine(w, "%s %s (%s).", verb, prose.Count(len(ended), "topic"), prose.FirstNames(ended))
	}
	var rows []endedRow
	for _, t := range outcome.Ended {
		for _, p := range t.Partitions {
			rows = append(rows, endedRow{topic: t.Name, EndedPartition: p})
		}
	}
	if len(rows) > 0 {
		printLosses(w, rows)
		c.printEndedPartitions(w, rows)
	}
	problems.print(w, "Topics that are NOT writable")
}

// printLosses sums up all partitions.
func printLosses(w io.Writer, rows []endedRow) {
	var offsets, lacking, unknown, aborting int
	for _, r := range rows {
		switch missing := r.missing(); {
		case missing < 0:
			unknown++
		case missing > 0:
			offsets += int(missing)
			lacking++
		}
		if r.Aborted > 0 {
			aborting++
		}
	}
	printLine(w, "Known to be missing: %s, in %d of %s.", prose.Count(offsets, "offset"), lacking, prose.Count(len(rows), "partition"))
	if unknown > 0 {
		printLine(w, "The source's end is unknown for %s.", prose.Count(unknown, "partition"))
	}
	if aborting > 0 {
		printLine(w, "Open transactions are aborted in %s.", prose.Count(aborting, "partition"))
	}
	if oldest := slices.MinFunc(rows, func(a, b endedRow) int { return a.Contact.Compare(b.Contact) }); !oldest.Contact.IsZero() {
		printLine(w, "What the source took after %s may be missing too.", timeText(oldest.Contact))
	}
}

func (c *change) printEndedPartitions(w io.Writer, rows []endedRow) {
	slices.SortStableFunc(rows, compareLoss)
	rows, rest := listed(c, rows)
	table := display.NewTable(w, "TOPIC", "PARTITION", "MISSING FROM", "KNOWN MISSING", "LAST CONTACT", "ABORTED")
	for _, r := range rows {
		aborted := "-"
		if r.Aborted > 0 {
			aborted = fmt.Sprintf("%d, from offset %d", r.Aborted, r.StableEnd)
		}
		table.Row(r.topic, r.Partition, r.End, numberText(r.missing()), timeText(r.Contact), aborted)
	}
	printTable(w, table)
	fmt.Fprint(w, rest)
}
