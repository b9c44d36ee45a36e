package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// moveFlags are the flags of every command that starts moves.
type moveFlags struct {
	client                 clientFlags
	output                 outputFlag
	dryRun, cancel, noWait bool
}

func (f *moveFlags) add(cmd *cobra.Command, cancelUsage string) {
	f.client.add(cmd)
	f.output.add(cmd, "table", "json")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the moves without starting them")
	cmd.Flags().BoolVar(&f.cancel, "cancel", false, cancelUsage)
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "return once the controller has accepted the moves")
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

// moveJob describes the moves of one command.
type moveJob struct {
	inScope func(admin.Move) bool
	// reached checks the outcome; nil accepts any.
	reached placed
	// finish runs when the moves are complete, and returns what to say about that; it may be nil.
	finish func(ctx context.Context, m *mover) (string, error)
	// cancelWith is the command that cancels the moves.
	cancelWith string
}

// plan has the balancer run a command, and follows the moves. With --cancel, cmd must cancel.
func (f *moveFlags) plan(ctx context.Context, cmd balance.Command, job moveJob) error {
	return f.client.moving(ctx, func(m *mover) error {
		var cancelled []admin.Move
		var err error
		if f.cancel {
			if cancelled, err = m.list(ctx, job.inScope); err != nil {
				return err
			}
		}
		cmd.DryRun = f.dryRun
		moves, draining, err := m.command(ctx, cmd)
		if err != nil {
			return explainInterrupt(ctx, err, "the command may have taken effect; check with moldau partition moves")
		}
		if !f.cancel {
			return f.follow(ctx, m, keep(moves, job.inScope), job)
		}
		if cmd.Action == balance.Cancel && len(draining) > 0 {
			fmt.Fprintf(m.p.Stderr, "brokers that still get no new replicas, because they are being drained: %s; "+
				"resume that with moldau cluster drain ID, or end it with moldau cluster drain ID --cancel\n", prose.Nodes(draining))
		}
		goOn := map[string]bool{}
		for _, mv := range moves {
			goOn[mv.String()] = !slices.Equal(mv.From, mv.To)
		}
		return f.follow(ctx, m, keep(cancelled, func(mv admin.Move) bool { return !goOn[mv.String()] }), job)
	})
}

// follow waits for the moves that a command has started or cancelled, and prints the result.
func (f *moveFlags) follow(ctx context.Context, m *mover, moves []admin.Move, job moveJob) error {
	result := moveResult{movesFinished, append([]admin.Move{}, moves...)}
	hint := "follow them with moldau partition moves --wait, or cancel them with " + job.cancelWith
	switch {
	case f.dryRun:
		result.State = movesDryRun
		return f.print(m.p, result, "")
	case f.cancel:
		// A partition that already relies on a new replica has to move back.
		inScope := job.inScope
		job.inScope = func(mv admin.Move) bool { return inScope(mv) && slices.Equal(mv.From, mv.To) }
		result.State, job.reached, hint = movesCancelled, nil, "follow them with moldau partition moves --wait"
		if f.noWait {
			return f.print(m.p, result, "")
		}
	case f.noWait && len(moves) > 0:
		result.State = movesStarted
		return f.print(m.p, result, "You can "+hint+".")
	}
	note, err := f.await(ctx, m, moves, job)
	if err != nil {
		return explainInterrupt(ctx, err, "the moves go on; "+hint)
	}
	return f.print(m.p, result, note)
}

func (f *moveFlags) await(ctx context.Context, m *mover, moves []admin.Move, job moveJob) (note string, err error) {
	if err := m.wait(ctx, moves, job.inScope); err != nil {
		return "", err
	}
	if job.reached != nil {
		if err := m.verify(ctx, job.reached); err != nil {
			return "", err
		}
	}
	if job.finish == nil {
		return "", nil
	}
	return job.finish(ctx, m)
}

// explainInterrupt replaces err if its cause is that the command was interrupted.
func explainInterrupt(ctx context.Context, err error, consequence string) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w; %s", errInterrupted, consequence)
	}
	return err
}

// print writes the result. The note, which is for people, does not go into JSON.
func (f *moveFlags) print(p *Program, r moveResult, note string) error {
	if f.output.json() {
		if note != "" {
			fmt.Fprintln(p.Stderr, note)
		}
		return printJSON(p.Stdout, r)
	}
	var bytes int64
	tab := newTable(p.Stdout, "TOPIC", "PARTITION", "FROM", "TO", "TO COPY")
	for _, m := range r.Moves {
		bytes += m.Bytes
		tab.row(m.Topic, m.Partition, prose.Nodes(m.From), prose.Nodes(m.To), prose.Bytes(m.Bytes))
	}
	moves := prose.Count(len(r.Moves), "move")
	switch {
	case r.State == movesCancelled:
		fmt.Fprintf(p.Stdout, "Cancelled %s.\n", moves)
	case len(r.Moves) == 0:
		fmt.Fprintln(p.Stdout, "Nothing to move.")
	case r.State == movesDryRun:
		if err := tab.flush(); err != nil {
			return err
		}
		fmt.Fprintf(p.Stdout, "\nDry run: %s would copy %s.\n", moves, prose.Bytes(bytes))
	case r.State == movesStarted:
		fmt.Fprintf(p.Stdout, "Started %s, with %s to copy.\n", moves, prose.Bytes(bytes))
	default:
		fmt.Fprintf(p.Stdout, "Finished %s.\n", moves)
	}
	if note != "" {
		fmt.Fprintln(p.Stdout, note)
	}
	return nil
}
