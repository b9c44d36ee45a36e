package linkcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

var errBlocked = errors.New("not all that is selected can be copied; deal with the findings that block, or exclude what they name")

// checkResult is link check -o json.
type checkResult struct {
	Blocked bool `json:"blocked"`
	*linkapi.Checked
	Notes []string `json:"notes,omitempty"`
}

func linkCheck(env *command.Env) *cobra.Command {
	v, d := newInvocation(env, linkapi.OpCheck), &definition{env: env}
	cmd := &cobra.Command{
		Use:   "check [NAME]",
		Short: "Say what will not carry over, and how long the copy will take",
		Long: `Say what the source uses that will not carry over, and how long the copy will take. Give the flags of moldau link create,
or only the name of a link that exists. Nothing is changed. The exit status is 1 if something that is selected cannot be
copied.

` + definitionHelp,
		Example: "  moldau link check --source kafka-1:9092 --topics '.*'\n  moldau link check move",
		Args:    command.Args(0, 1, "the name of a link, or the flags of moldau link create"),
	}
	d.add(cmd)
	return v.bind(cmd, func(ctx context.Context) error {
		if v.request.Name == "" || d.isGiven() {
			if err := d.apply(&v.request, defaultSpec()); err != nil {
				return err
			}
		}
		outcome, err := v.send(ctx, v.request, "checking the source")
		if outcome.Checked == nil {
			return err
		}
		result := checkResult{Checked: outcome.Checked, Notes: outcome.Notes}
		result.Blocked = slices.ContainsFunc(result.Findings, func(f linkapi.Finding) bool { return f.Blocks })
		if err == nil && result.Blocked {
			err = errBlocked
		}
		return errors.Join(err, v.print(result, outcome.Notes, func(w io.Writer) { printChecked(w, outcome.Checked) }))
	})
}

func printChecked(w io.Writer, c *linkapi.Checked) {
	printField(w, "Source", "cluster "+c.SourceCluster)
	printField(w, "Selected", prose.Count(c.Topics, "topic")+", "+prose.Count(c.Partitions, "partition"))
	size, estimate := "unknown", "unknown"
	if c.Bytes >= 0 {
		size = prose.Bytes(c.Bytes)
	}
	if c.EstimateMs >= 0 {
		estimate = "about " + millisText(c.EstimateMs)
	}
	if c.BytesPerSecond > 0 {
		estimate += fmt.Sprintf(", at %s/s", prose.Bytes(c.BytesPerSecond))
	}
	printField(w, "To copy", size)
	printField(w, "Time", estimate)
	printFindings(w, "Warnings", c.Findings, false)
	printFindings(w, "Findings that BLOCK", c.Findings, true)
	if len(c.Findings) == 0 {
		fmt.Fprintln(w, "\nThere are no findings.")
	}
}

func printFindings(w io.Writer, heading string, findings []linkapi.Finding, blocking bool) {
	var found causes
	for _, f := range findings {
		if f.Blocks == blocking {
			found.add(f.Topic, f.Text)
		}
	}
	found.print(w, heading)
}
