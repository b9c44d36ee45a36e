package reassign

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// Flags holds the flags of every command that starts moves.
type Flags struct {
	Client                 remote.Brokers
	Output                 command.OutputFlag
	DryRun, Cancel, NoWait bool
}

// Add adds the flags to cmd. cancelUsage is the help text of --cancel.
func (f *Flags) Add(cmd *cobra.Command, cancelUsage string) {
	f.Client.Add(cmd)
	f.Output.Add(cmd, "table", "json")
	cmd.Flags().BoolVar(&f.DryRun, "dry-run", false, "show the moves without starting them")
	cmd.Flags().BoolVar(&f.Cancel, "cancel", false, cancelUsage)
	cmd.Flags().BoolVar(&f.NoWait, "no-wait", false, "return once the controller has accepted the moves")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "cancel")
}

// moveResult is what the commands that start moves print with -o json.
type moveResult struct {
	State string       `json:"state"`
	Moves []admin.Move `json:"moves"` // as they were when they were started or cancelled
}

// The states of a moveResult.
const (
	movesDryRun    = "dry_run"
	movesStarted   = "started"
	movesFinished  = "finished"
	movesCancelled = "cancelled"
)

// A Job describes the moves of one command: how to recognize them, and what to do once they end.
type Job struct {
	// InScope reports whether a move belongs to the command.
	InScope func(admin.Move) bool
	// Reached checks the outcome; nil accepts any.
	Reached placed
	// Finish runs when the moves are complete, and returns a note for the user. It may be nil.
	Finish func(ctx context.Context, m *Client) (string, error)
	// CancelWith is the command that cancels the moves.
	CancelWith string
}

// Plan sends cmd to the balancer, and follows the resulting moves. With --cancel, cmd must be a
// cancellation.
func (f *Flags) Plan(ctx context.Context, cmd balance.Command, job Job) error {
	return WithClient(ctx, &f.Client, func(m *Client) error {
		var cancelled []admin.Move
		var err error
		if f.Cancel {
			if cancelled, err = m.List(ctx, job.InScope); err != nil {
				return err
			}
		}
		cmd.DryRun = f.DryRun
		moves, draining, err := m.command(ctx, cmd)
		if err != nil {
			return ExplainInterrupt(ctx, err, "the command may have taken effect; check with moldau partition moves")
		}
		if !f.Cancel {
			return f.Follow(ctx, m, keep(moves, job.InScope), job)
		}
		if cmd.Action == balance.Cancel && len(draining) > 0 {
			fmt.Fprintf(m.Env.Stderr, "brokers that still get no new replicas, because they are being drained: %s; "+
				"resume that with moldau cluster drain ID, or end it with moldau cluster drain ID --cancel\n", prose.Nodes(draining))
		}
		goOn := map[string]bool{}
		for _, mv := range moves {
			goOn[mv.String()] = !slices.Equal(mv.From, mv.To)
		}
		return f.Follow(ctx, m, keep(cancelled, func(mv admin.Move) bool { return !goOn[mv.String()] }), job)
	})
}

// Follow waits for the moves that a command has started or cancelled, and prints the result.
func (f *Flags) Follow(ctx context.Context, m *Client, moves []admin.Move, job Job) error {
	result := moveResult{movesFinished, append([]admin.Move{}, moves...)}
	hint := "follow them with moldau partition moves --wait, or cancel them with " + job.CancelWith
	switch {
	case f.DryRun:
		result.State = movesDryRun
		return f.print(m.Env, result, "")
	case f.Cancel:
		// A partition that already relies on a new replica has to move back.
		inScope := job.InScope
		job.InScope = func(mv admin.Move) bool { return inScope(mv) && slices.Equal(mv.From, mv.To) }
		result.State, job.Reached, hint = movesCancelled, nil, "follow them with moldau partition moves --wait"
		if f.NoWait {
			return f.print(m.Env, result, "")
		}
	case f.NoWait && len(moves) > 0:
		result.State = movesStarted
		return f.print(m.Env, result, "You can "+hint+".")
	}
	note, err := f.await(ctx, m, moves, job)
	if err != nil {
		return ExplainInterrupt(ctx, err, "the moves go on; "+hint)
	}
	return f.print(m.Env, result, note)
}

func (f *Flags) await(ctx context.Context, m *Client, moves []admin.Move, job Job) (note string, err error) {
	if err := m.Wait(ctx, moves, job.InScope); err != nil {
		return "", err
	}
	if job.Reached != nil {
		if err := m.verify(ctx, job.Reached); err != nil {
			return "", err
		}
	}
	if job.Finish == nil {
		return "", nil
	}
	return job.Finish(ctx, m)
}

// ExplainInterrupt replaces err if the command was interrupted. consequence tells the user what
// state that may have left.
func ExplainInterrupt(ctx context.Context, err error, consequence string) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w; %s", command.ErrInterrupted, consequence)
	}
	return err
}

// print writes the result. The note, which is for people, does not go into JSON.
func (f *Flags) print(env *command.Env, r moveResult, note string) error {
	if f.Output.JSON() {
		if note != "" {
			fmt.Fprintln(env.Stderr, note)
		}
		return display.PrintJSON(env.Stdout, r)
	}
	var bytes int64
	tab := display.NewTable(env.Stdout, "TOPIC", "PARTITION", "FROM", "TO", "TO COPY")
	for _, m := range r.Moves {
		bytes += m.Bytes
		tab.Row(m.Topic, m.Partition, prose.Nodes(m.From), prose.Nodes(m.To), prose.Bytes(m.Bytes))
	}
	moves := prose.Count(len(r.Moves), "move")
	switch {
	case r.State == movesCancelled:
		fmt.Fprintf(env.Stdout, "Cancelled %s.\n", moves)
	case len(r.Moves) == 0:
		fmt.Fprintln(env.Stdout, "Nothing to move.")
	case r.State == movesDryRun:
		if err := tab.Flush(); err != nil {
			return err
		}
		fmt.Fprintf(env.Stdout, "\nDry run: %s would copy %s.\n", moves, prose.Bytes(bytes))
	case r.State == movesStarted:
		fmt.Fprintf(env.Stdout, "Started %s, with %s to copy.\n", moves, prose.Bytes(bytes))
	default:
		fmt.Fprintf(env.Stdout, "Finished %s.\n", moves)
	}
	if note != "" {
		fmt.Fprintln(env.Stdout, note)
	}
	return nil
}
