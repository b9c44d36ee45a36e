package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/display"
)

var errDeclined = errors.New("not confirmed, so nothing was changed; answer y, or give --yes")

// Interactive reports whether a person can be asked. A script that redirects any of the three
// standard streams is never asked.
func (e *Env) Interactive() bool {
	in, ok := e.Stdin.(*os.File)
	return ok && term.IsTerminal(int(in.Fd())) && display.TerminalWidth(e.Stdout) > 0 && display.TerminalWidth(e.Stderr) > 0
}

// Confirm asks a question if the program is interactive, and returns an error unless the user
// agrees.
func (e *Env) Confirm(ctx context.Context, question string) error {
	if !e.Interactive() {
		return nil
	}
	fmt.Fprintf(e.Stderr, "%s [y/N] ", display.SafeText(question))
	answers := make(chan string, 1)
	go func() { // a read from a terminal cannot be cancelled
		line, _ := bufio.NewReader(e.Stdin).ReadString('\n') // a failed read counts as no
		answers <- line
	}()
	var answer string
	select {
	case answer = <-answers:
	case <-ctx.Done():
	}
	if !strings.HasSuffix(answer, "\n") {
		fmt.Fprintln(e.Stderr)
	}
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errDeclined
	}
	return nil
}

// AskFirst makes cmd ask for confirmation before it runs, and adds --yes to skip the question.
// cmd.RunE must be set already.
func (e *Env) AskFirst(cmd *cobra.Command, question func(args []string) string) *cobra.Command {
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation on a terminal")
	act := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			if err := e.Confirm(cmd.Context(), question(args)); err != nil {
				return &runError{err}
			}
		}
		return act(cmd, args)
	}
	return cmd
}

// AskToDelete is like AskFirst, for a command whose arguments name what it deletes. loss says what
// else is deleted, and ends the question.
func (e *Env) AskToDelete(cmd *cobra.Command, noun, loss string) *cobra.Command {
	return e.AskFirst(cmd, func(names []string) string { return DeleteQuestion(noun, names, loss) })
}

// DeleteQuestion returns the question of AskToDelete.
func DeleteQuestion(noun string, names []string, loss string) string {
	what := noun + " " + names[0]
	if len(names) > 1 {
		what = fmt.Sprintf("%s (%s)", prose.Count(len(names), noun), strings.Join(names, ", "))
	}
	return strings.TrimSpace("Delete "+what+" "+loss) + "?"
}
