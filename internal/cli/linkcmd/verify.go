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
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

var errDifferent = errors.New("the copy differs from the source")

// verifyResult is link verify -o json.
type verifyResult struct {
	Equal bool `json:"equal"`
	*linkapi.Verification
	Notes []string `json:"notes,omitempty"`
}

func linkVerify(env *command.Env) *cobra.Command {
	v := newInvocation(env, linkapi.OpVerify)
	cmd := &cobra.Command{
		Use:   "verify NAME",
		Short: "Compare the copy with its source",
		Long: `Read the topics of a link on both sides, and compare them offset by offset. The exit status is 1 if they differ.
Records that are not copied yet, or that compaction has removed from one side, are counted and are no difference.

A broker does the work, for as long as it takes unless --timeout is given.`,
		Example: "  moldau link verify move\n  moldau link verify move --topics 'orders.*' -o json",
	}
	v.addTopicsFlag(cmd)
	return v.bind(cmd, func(ctx context.Context) error {
		outcome, err := v.send(ctx, v.request, "comparing both sides")
		found := outcome.Verified
		if found == nil {
			return err
		}
		differs := len(found.Differences) > 0 || slices.ContainsFunc(found.Topics, func(t linkapi.VerifiedTopic) bool { return len(t.Differences) > 0 })
		if err == nil && differs {
			err = errDifferent
		}
		found.Topics = orEmpty(found.Topics)
		result := verifyResult{Equal: err == nil, Verification: found, Notes: outcome.Notes}
		return errors.Join(err, v.print(result, outcome.Notes, func(w io.Writer) { printVerification(w, result) }))
	})
}

func printVerification(w io.Writer, r verifyResult) {
	table := display.NewTable(w, "TOPIC", "EQUAL RECORDS", "SIZE", "COMPACTED", "NOT COPIED YET", "DIFFERENCES")
	var differences causes
	for _, t := range r.Topics {
		table.Row(t.Name, t.Records, prose.Bytes(t.Bytes), t.Compacted, t.Behind, len(t.Differences))
		for _, text := range t.Differences {
			differences.add(t.Name, text)
		}
	}
	for _, text := range r.Differences {
		differences.add("", text)
	}
	_ = table.Flush() // like the lines after it
	differences.print(w, "Differences")
	if r.Equal {
		fmt.Fprintf(w, "\nThere is no difference in %s.\n", prose.Count(len(r.Topics), "topic"))
	}
}
