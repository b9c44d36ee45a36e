package linkcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// removeResult is link rm -o json.
type removeResult struct {
	Name  string   `json:"name"`
	Notes []string `json:"notes,omitempty"`
}

func linkRemove(env *command.Env) *cobra.Command {
	v := newInvocation(env, linkapi.OpRemove)
	cmd := v.bind(&cobra.Command{
		Use:     "rm NAME",
		Aliases: []string{"delete"},
		Short:   "Delete a link and its credentials",
		Long: `Delete a link and its credentials. No topic is deleted. Each topic of the link must first be promoted, failed over or
deleted; pause the link before you delete its topics, or it copies them anew.`,
		Example: "  moldau link rm move",
	}, func(ctx context.Context) error {
		outcome, err := v.send(ctx, v.request, "deleting the link")
		if err != nil {
			printNotes(env.Stderr, outcome.Notes)
			return err
		}
		return v.print(removeResult{Name: v.request.Name, Notes: outcome.Notes}, outcome.Notes, func(w io.Writer) {
			fmt.Fprintf(w, "Deleted link %s.\n", v.request.Name)
		})
	})
	return env.AskToDelete(cmd, "link", "and its credentials")
}
