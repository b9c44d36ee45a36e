package linkcmd

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func linkPromote(env *command.Env) *cobra.Command {
	c := &change{invocation: newInvocation(env, linkapi.OpPromote), doing: "waiting until the copy has all that the source has", report: printPromotion}
	cmd := &cobra.Command{
		Use:   "promote NAME",
		Short: "Make topics writable once they have all that the source has",
		Long: `Make a link's topics writable, all or none, without losing a record. Stop their producers on the source first.

The command waits until there is no lag and no open transaction, nothing has been written to the source for --quiet,
and groups, ACLs and schemas are up to date. If that takes longer than --wait, it says why and changes nothing.
Without --topics it also ends the link. If the source is gone, use moldau link failover.`,
		Example: "  moldau link promote move --dry-run\n  moldau link promote move --topics 'orders.*' --wait 5m\n  moldau link promote move",
	}
	c.addFlags(cmd)
	quiet := cmd.Flags().Duration("quiet", 5*time.Second, "how long nothing must have been written to the source")
	cmd.Flags().BoolVar(&c.request.Force, "force", false, "go on although topics are skipped, or groups, ACLs or schemas are not up to date")
	return c.bind(cmd, func(ctx context.Context) error {
		if *quiet < 0 {
			return command.Usagef("--quiet cannot be negative")
		}
		c.request.QuietMs = quiet.Milliseconds()
		return c.run(ctx)
	})
}

func printPromotion(w io.Writer, outcome *linkapi.Outcome, dryRun bool) {
	ready, problems := sortEnded(outcome.Ended)
	switch count := prose.Count(len(ready), "topic"); {
	case len(ready) == 0 && outcome.ErrorCode == 0:
		printLine(w, "No topic is left to promote.")
	case len(ready) == 0:
	case outcome.ErrorCode != 0:
		printLine(w, "The copy is complete for %s (%s), but the promotion cannot go on.", count, prose.FirstNames(ready))
	case dryRun:
		printLine(w, "Ready to be promoted: %s (%s).", count, prose.FirstNames(ready))
	default:
		printLine(w, "Promoted %s (%s). Producers can write here now.", count, prose.FirstNames(ready))
	}
	problems.print(w, "Topics that are NOT ready")
}

// sortEnded returns the names of the topics that have no problem, and the problems of the others.
func sortEnded(topics []linkapi.EndedTopic) (names []string, problems causes) {
	for _, t := range topics {
		problems.add(t.Name, t.Problem)
		if t.Problem == "" {
			names = append(names, t.Name)
		}
	}
	return names, problems
}
