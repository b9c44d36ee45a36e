package linkcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// partitionRowsMax is how many partitions a report lists without --partitions.
const partitionRowsMax = 20

// A change is a run of promote, failover or reverse, which change the side on which topics are writable.
type change struct {
	*invocation
	doing string
	// question is asked after a dry run. Without one there is no dry run first.
	question string
	// report writes the topics of an outcome.
	report func(w io.Writer, outcome *linkapi.Outcome, dryRun bool)

	wait          time.Duration
	yes           bool
	allPartitions bool
}

// changeResult is -o json of a change. It is also printed if only some topics have changed.
type changeResult struct {
	DryRun bool `json:"dry_run"`
	// Topics has linkapi.EndedTopic or linkapi.ReversedTopic.
	Topics any      `json:"topics"`
	Notes  []string `json:"notes,omitempty"`
	Error  string   `json:"error,omitempty"`
}

func (c *change) addFlags(cmd *cobra.Command) {
	c.addTopicsFlag(cmd)
	cmd.Flags().DurationVar(&c.wait, "wait", time.Minute, "how long to wait for the topics to be ready")
	cmd.Flags().BoolVar(&c.request.DryRun, "dry-run", false, "only show what would happen now")
	if c.question != "" {
		cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not show a dry run first, nor ask for confirmation on a terminal")
		cmd.Flags().BoolVar(&c.allPartitions, "partitions", false, "list every partition, however many there are")
	}
}

func (c *change) run(ctx context.Context) error {
	if c.wait < 0 {
		return command.Usagef("--wait cannot be negative")
	}
	c.request.TimeoutMs = max(1, c.wait.Milliseconds()) // 0 would be the broker's default
	if c.question != "" && !c.yes && !c.request.DryRun {
		if err := c.confirm(ctx); err != nil {
			return err
		}
	}
	outcome, err := c.send(ctx, c.request, c.doing)
	if err != nil && len(outcome.Ended)+len(outcome.Reversed)+len(outcome.Notes) == 0 {
		return err
	}
	result := changeResult{DryRun: c.request.DryRun, Topics: orEmpty(outcome.Ended), Notes: outcome.Notes}
	if c.request.Op == linkapi.OpReverse {
		result.Topics = orEmpty(outcome.Reversed)
	}
	if err != nil {
		result.Error = err.Error()
	}
	err = errors.Join(err, c.print(result, outcome.Notes, func(w io.Writer) { c.report(w, &outcome, c.request.DryRun) }))
	if c.request.DryRun && !c.output.JSON() {
		fmt.Fprintln(c.env.Stdout, "Dry run: nothing was changed.")
	}
	return err
}

// confirm shows a dry run on standard error, beside its question, so that standard output has only the result.
func (c *change) confirm(ctx context.Context) error {
	preview := c.request
	preview.DryRun = true
	outcome, err := c.send(ctx, preview, "looking at the topics")
	if err == nil || len(outcome.Ended)+len(outcome.Reversed) > 0 {
		c.report(c.env.Stderr, &outcome, true)
	}
	printNotes(c.env.Stderr, outcome.Notes)
	if err != nil {
		return err
	}
	fmt.Fprintln(c.env.Stderr)
	return c.env.Confirm(ctx, c.question)
}

// listed returns as many of rows as a report shows, and a sentence about the rest or "".
func listed[T any](c *change, rows []T) (shown []T, rest string) {
	if c.allPartitions || len(rows) <= partitionRowsMax {
		return rows, ""
	}
	return rows[:partitionRowsMax], fmt.Sprintf("These are %d of %d partitions, the most affected first; --partitions and -o json list all.\n", partitionRowsMax, len(rows))
}
