package roll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// Cluster is what a roll asks of the cluster. Each call is one attempt, and bounds its own time.
type Cluster interface {
	Survey(context.Context) (*admin.Survey, error)
	// Hold turns a roll's own maintenance mode on or off.
	Hold(ctx context.Context, node int32, on bool) error
	// CheckPeers fails if the other brokers could not replicate from the node.
	CheckPeers(ctx context.Context, node int32) error
	ReturnLeaders(ctx context.Context, node int32) error
}

// Journal keeps the State of a cluster's one roll; nil stands for no roll. Its calls are like Cluster's.
type Journal interface {
	Load(context.Context) (*State, error)
	// Lock fails with errLocked while another roll has the lock.
	Lock(context.Context) error
	// Save fails with errLockLost unless this roll has had the lock ever since Lock.
	Save(context.Context, *State) error
	Unlock(context.Context)
}

var (
	errLocked   = errors.New("another roll has the lock")
	errLockLost = errors.New("this roll has lost its lock, because it was paused or cut off from the cluster")
)

// Command is a running command that restarts a node.
type Command interface {
	Wait() error
	Kill()
	Pid() int
}

// Options are the operator's choices.
type Options struct {
	ClusterID     string  // of the cluster that the operator has named
	Nodes         []int32 // none for all
	Resume        bool
	AllowDowntime bool
	StepTimeout   time.Duration // of each wait
	Pause         time.Duration // between two nodes
	Owner         string        // see State
}

// Roll is good for one call of Run, DryRun or Abort.
type Roll struct {
	Options
	Cluster Cluster
	Journal Journal
	Start   func(admin.Node) (Command, error)
	Report  func(Event)

	state   *State
	latest  *admin.Survey
	current *int32 // the node whose turn it is
	touched bool   // a command of this roll has been started, perhaps before it was resumed
}

// cleanupTimeout bounds each thing that a roll still does once it has failed or was interrupted.
const cleanupTimeout = 15 * time.Second

func cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
}

// Run restarts the nodes. If it fails, the error says what is left to do.
func (r *Roll) Run(ctx context.Context) error {
	if _, err := r.plan(ctx); err != nil { // a refusal needs no lock
		return err
	}
	return r.withLock(ctx, func() (err error) {
		if r.state, err = r.plan(ctx); err != nil {
			return err
		}
		r.touched = r.Resume
		if err := r.restartAll(ctx); err != nil {
			return r.stop(ctx, err)
		}
		r.report(StepFinished, "restarted %s: %s", prose.Count(len(r.state.Done), "node"), prose.Nodes(r.state.Done))
		return nil
	})
}

func (r *Roll) restartAll(ctx context.Context) error {
	r.skipRemoved()
	if err := r.save(ctx, r.state); err != nil {
		return err
	}
	r.report(StepPlanned, "nodes to restart: %s", prose.Nodes(r.state.Pending))
	if !r.latest.HasMaintenanceMode {
		r.report(StepWarning, "the cluster has no maintenance mode until its upgrade is finalized, so the command must stop nodes with SIGTERM for them to hand over")
	}
	for len(r.state.Pending) > 0 {
		if err := r.takeTurn(ctx, r.state.next(r.latest)); err != nil {
			return err
		}
	}
	r.current = nil
	if err := r.releaseAll(ctx); err != nil {
		return err
	}
	r.warnOfOldReleases()
	return r.save(ctx, nil)
}

// warnOfOldReleases tells of a command that has restarted nodes without upgrading them.
func (r *Roll) warnOfOldReleases() {
	var old []int32
	for _, id := range r.state.Done {
		if p := r.latest.Node(id).Process; p.Responds() && !p.IsID() {
			old = append(old, id)
		}
	}
	if len(old) > 0 {
		r.report(StepWarning, "some nodes run an older release than this command, among them %s", prose.Nodes(old))
	}
}

// stop cleans up after a failure, and adds to it how to go on.
func (r *Roll) stop(ctx context.Context, cause error) error {
	advice := fmt.Sprintf("Nodes left: %s. To go on, run the command again with --resume; to give up, run moldau cluster roll --abort.", prose.Nodes(r.state.Pending))
	kept := r.state
	if !r.touched {
		kept = nil
	}
	releasing, cancel := cleanupContext(ctx)
	defer cancel()
	if note := r.leaveNode(releasing); note != "" {
		advice = note + "\n" + advice
		kept = r.state
	}
	saving, cancel := cleanupContext(ctx)
	defer cancel()
	if err := r.save(saving, kept); err == nil && kept == nil { // an earlier state can be resumed too
		advice = "No node was restarted."
	}
	return fmt.Errorf("%w\n%s", cause, advice)
}

// leaveNode releases the node of a failed turn only if the command has left it as it was. One that is
// broken, or about to stop, must not lead. The result is what the operator has to know, or "".
func (r *Roll) leaveNode(ctx context.Context) string {
	if r.current == nil {
		return ""
	}
	id := *r.current
	if a := r.state.Attempt; a == nil || a.Started.IsZero() && r.isUntouched(ctx, a) {
		if err := r.release(ctx, id); err != nil {
			return fmt.Sprintf("Node %d may still be in maintenance mode (%v).", id, err)
		}
		return ""
	}
	if !r.latest.HasMaintenanceMode {
		return ""
	}
	if err := r.retry(ctx, func() error { return r.Cluster.Hold(ctx, id, true) }); err != nil {
		return fmt.Sprintf("Node %d may still be in maintenance mode (%v).", id, err)
	}
	return fmt.Sprintf("Node %d stays in maintenance mode, because it is not known to work.", id)
}

// isUntouched reports whether a new survey shows the node of an attempt up in its old process.
func (r *Roll) isUntouched(ctx context.Context, a *Attempt) bool {
	return r.survey(ctx) == nil && !a.restarted(r.latest) && r.latest.Node(a.Node).Up()
}

// Abort forgets an unfinished roll, and ends the maintenance mode that it has begun.
func (r *Roll) Abort(ctx context.Context) error {
	return r.withLock(ctx, func() error {
		state, err := r.load(ctx)
		if err != nil && !errors.Is(err, errUnreadable) {
			return err
		}
		if err := r.releaseAll(ctx); err != nil {
			return err
		}
		if err := r.save(ctx, nil); err != nil {
			return err
		}
		if state == nil {
			r.report(StepAborted, "no roll is unfinished")
			return nil
		}
		if a := state.Attempt; a != nil && !a.Started.IsZero() && !a.restarted(r.latest) {
			r.report(StepWarning, "the command for node %d may still be at work; check that before you restart another node", a.Node)
		}
		r.report(StepAborted, "ended the roll (%v)", state)
		return nil
	})
}

// withLock waits for the lock for as long as that of a killed roll can last.
func (r *Roll) withLock(ctx context.Context, do func() error) error {
	defer func() {
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		r.Journal.Unlock(ctx)
	}()
	expired := time.Now().Add(lockSession * 3 / 2)
	err := r.poll(ctx, max(r.StepTimeout, 2*lockSession), func() (string, error) {
		switch err := r.Journal.Lock(ctx); {
		case !errors.Is(err, errLocked):
			return sortError(err)
		case time.Now().After(expired):
			return "", errors.New("another roll is running; wait for it, or interrupt it first")
		}
		return fmt.Sprintf("%v; that of a killed roll expires after %v", errLocked, lockSession), nil
	})
	if err != nil {
		return err
	}
	return do()
}

func (r *Roll) save(ctx context.Context, state *State) error {
	return r.retry(ctx, func() error { return r.Journal.Save(ctx, state) })
}

// release ends the roll's maintenance mode of a node, and gives it back its leaderships.
func (r *Roll) release(ctx context.Context, id int32) error {
	if r.latest.HasMaintenanceMode {
		if err := r.retry(ctx, func() error { return r.Cluster.Hold(ctx, id, false) }); err != nil {
			return err
		}
	}
	return r.retry(ctx, func() error { return r.Cluster.ReturnLeaders(ctx, id) })
}

// releaseAll also releases the nodes of rolls whose state has expired.
func (r *Roll) releaseAll(ctx context.Context) error {
	for _, n := range r.latest.Nodes {
		if !n.ByRoll {
			continue
		}
		if !n.Up() || r.Cluster.CheckPeers(ctx, n.ID) != nil {
			r.report(StepWarning, "node %d is not known to work, and stays in maintenance mode; once it works, run moldau cluster maintenance off %[1]d", n.ID)
			continue
		}
		if err := r.release(ctx, n.ID); err != nil {
			return err
		}
	}
	return nil
}
