package roll

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
)

// runCommand returns once the command has succeeded and its node is up in a new process, in either order.
func (r *Roll) runCommand(ctx context.Context, before *admin.Survey) error {
	a := r.state.Attempt
	cmd, err := r.Start(before.Node(a.Node))
	if err != nil {
		r.state.Attempt = nil
		return fmt.Errorf("starting the command for node %d: %w", a.Node, err)
	}
	r.touched = true
	r.report(StepCommand, "running the command") // only now: a full pipe may block this for long
	if _, lasting := before.Risks(a.Node); len(lasting) > 0 {
		r.report(StepWarning, "accepted downtime: %s", describeProblems(lasting))
	}

	watching, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var ended atomic.Bool
	go func() {
		if err := cmd.Wait(); err != nil {
			fail(fmt.Errorf("%w for node %d: %w", errCommand, a.Node, err))
			return
		}
		ended.Store(true)
	}()
	err = r.await(watching, func(s *admin.Survey) (string, error) {
		waiting := a.awaited(s, ended.Load())
		if waiting != "" {
			waiting += describeLosses(before, s, a.Node)
		}
		return waiting, checkBystanders(before, s, a.Node)
	})
	if err == nil {
		return nil
	}
	if !ended.Load() && !errors.Is(err, errCommand) {
		return r.leaveCommand(ctx, cmd, err)
	}
	if ctx.Err() == nil {
		a.Started = time.Time{}
	}
	return err
}

var errCommand = errors.New("the command has failed")

// awaited says what is missing for the restart to count, or is "".
func (a *Attempt) awaited(s *admin.Survey, ended bool) string {
	restarted := a.restarted(s)
	switch n := s.Node(a.Node); {
	case restarted && ended:
		return ""
	case restarted:
		return fmt.Sprintf("node %d has restarted, but the command has not ended", a.Node)
	case !n.Up():
		return describeDown(n)
	case !ended:
		return fmt.Sprintf("the command is running, and node %d has not restarted", a.Node)
	case !a.Before.IsID():
		return fmt.Sprintf("the command has ended, but node %d shows no sign of a restart", a.Node)
	}
	return fmt.Sprintf("the command has ended, but node %d still runs the same process", a.Node)
}

// leaveCommand kills a command that has had its time and has done nothing. Any other goes on: it may be
// between stopping and starting the node, or be the parent of the new process.
func (r *Roll) leaveCommand(ctx context.Context, cmd Command, cause error) error {
	a := r.state.Attempt
	if errors.Is(cause, errTimeout) && r.isUntouched(ctx, a) {
		cmd.Kill()
		a.Started = time.Time{}
		return fmt.Errorf("%w; the command was killed", cause)
	}
	return fmt.Errorf("%w; the command for node %d is left running, as process %d", cause, a.Node, cmd.Pid())
}

// describeLosses names the other nodes that have gone down, which the command may have stopped by mistake.
func describeLosses(before, now *admin.Survey, id int32) (text string) {
	for _, was := range before.Nodes {
		if n := now.Node(was.ID); n.ID != id && was.Up() && !n.Up() {
			text += fmt.Sprintf("; node %d, whose turn it is not, %s", n.ID, n.Trouble)
		}
	}
	return text
}

// checkBystanders fails if a node has restarted whose turn it is not.
func checkBystanders(before, now *admin.Survey, id int32) error {
	for _, n := range before.Nodes {
		if n.ID != id && replaced(n.Process, now.Node(n.ID).Process) {
			return fmt.Errorf("node %d has restarted during the turn of node %d; check that the command acts only on the node in $ROLL_NODE_ID, and check the log of node %[1]d", n.ID, id)
		}
	}
	return nil
}
