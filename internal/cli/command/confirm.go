package cli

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
)

var errDeclined = errors.New("not confirmed, so nothing was changed; answer y, or give --yes")

// interactive reports whether a person can be asked. A script that redirects any of the three
// standard streams is never asked.
func (p *Program) interactive() bool {
	in, ok := p.Stdin.(*os.File)
	return ok && term.IsTerminal(int(in.Fd())) && terminalWidth(p.Stdout) > 0 && terminalWidth(p.Stderr) > 0
}

// confirm asks a question if the program is interactive, and fails unless the answer is yes.
func (p *Program) confirm(ctx context.Context, question string) error {
	if !p.interactive() {
		return nil
	}
	fmt.Fprintf(p.Stderr, "%s [y/N] ", safeText(question))
	answers := make(chan string, 1)
	go func() { // a read from a terminal cannot be cancelled
		line, _ := bufio.NewReader(p.Stdin).ReadString('\n') // an error leaves no yes
		answers <- line
	}()
	var answer string
	select {
	case answer = <-answers:
	case <-ctx.Done():
	}
	if !strings.HasSuffix(answer, "\n") {
		fmt.Fprintln(p.Stderr)
	}
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errDeclined
	}
	return nil
}

// askFirst makes a finished command confirm a question before it runs, and adds --yes to skip that.
func (p *Program) askFirst(cmd *cobra.Command, question func(args []string) string) *cobra.Command {
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation on a terminal")
	act := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			if err := p.confirm(cmd.Context(), question(args)); err != nil {
				return &runError{err}
			}
		}
		return act(cmd, args)
	}
	return cmd
}

// askToDelete is askFirst for a command whose arguments name what it deletes. loss ends the question.
func (p *Program) askToDelete(cmd *cobra.Command, noun, loss string) *cobra.Command {
	return p.askFirst(cmd, func(names []string) string {
		what := noun + " " + names[0]
		if len(names) > 1 {
			what = fmt.Sprintf("%s (%s)", prose.Count(len(names), noun), strings.Join(names, ", "))
		}
		return strings.TrimSpace("Delete "+what+" "+loss) + "?"
	})
}
