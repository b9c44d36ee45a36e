package linkcmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func linkList(env *command.Env) *cobra.Command {
	v := newInvocation(env, linkapi.OpStatus)
	cmd := &cobra.Command{
		Use:               "ls",
		Aliases:           []string{"list"},
		Short:             "List the links, with their lag",
		Long:              "List the links that copy into this cluster. moldau link status explains the columns, and shows the problems.",
		Example:           "  moldau link ls",
		Args:              command.Args(0, 0, "no arguments"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	return v.bind(cmd, func(ctx context.Context) error {
		outcome, err := v.send(ctx, v.request, "reading the links")
		if err != nil {
			return err
		}
		if len(outcome.Links) == 0 && !v.output.JSON() {
			fmt.Fprintln(env.Stderr, "There are no links; moldau link create makes one.")
			return nil
		}
		return v.print(orEmpty(outcome.Links), outcome.Notes, func(w io.Writer) { printLinks(w, outcome.Links) })
	})
}

func printLinks(w io.Writer, links []linkapi.Status) {
	table := display.NewTable(w, "LINK", "STATE", "SOURCE", "TOPICS", "LAG", "BEHIND", "PROBLEMS")
	for _, s := range links {
		problems, warnings := admin.LinkFindings(&s)
		table.Row(s.Name, s.State, strings.Join(s.Spec.Source, ","), len(s.Topics), numberText(s.LagRecords), millisText(s.LagMs), len(problems)+len(warnings))
	}
	_ = table.Flush() // like other text
}
