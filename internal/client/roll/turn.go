package roll

import (
	"context"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// settleMax is how long clients get to find the new leaders while the old one still responds.
const settleMax = time.Second

// takeTurn restarts one node, and returns when the next may follow.
func (r *Roll) takeTurn(ctx context.Context, id int32) error {
	r.current = &id
	restarted, err := r.awaitEarlierAttempt(ctx)
	if err != nil {
		return err
	}
	if !restarted {
		if err := r.prepare(ctx, id); err != nil {
			return err
		}
	}
	before := r.latest
	if !restarted {
		if err := r.runCommand(ctx, before); err != nil {
			return err
		}
	}
	r.report(StepRestarted, "restarted, and catching up")
	if err := r.awaitCaughtUp(ctx, before, id); err != nil {
		return err
	}
	if err := r.tryOut(ctx, id); err != nil {
		return err
	}
	return r.finishTurn(ctx, id)
}

// awaitEarlierAttempt reports whether the command of an interrupted roll has restarted its node. That
// command gets all of its time, or it might strike late, during the turn of another node. A node that
// is down is only waited for: it may be recovering its logs.
func (r *Roll) awaitEarlierAttempt(ctx context.Context) (restarted bool, err error) {
	a := r.state.Attempt
	if a == nil {
		return false, nil
	}
	// Started is by the clock of another machine, which may be ahead.
	over := time.Now().Add(min(r.StepTimeout, time.Until(a.Started.Add(r.StepTimeout))))
	err = r.await(ctx, func(s *admin.Survey) (string, error) {
		restarted = a.restarted(s)
		switch n := s.Node(a.Node); {
		case !n.Up():
			return describeDown(n), nil
		case !restarted && time.Now().Before(over):
			return fmt.Sprintf("the command of the interrupted roll may still restart node %d; it has until %s (--step-timeout)", a.Node, over.Format(time.TimeOnly)), nil
		}
		return "", nil
	})
	return restarted, err
}

func describeDown(n admin.Node) string {
	return fmt.Sprintf("node %d %s (if it is not starting, check its log and start it)", n.ID, n.Trouble)
}

// prepare returns right after a survey by which the node can be stopped, with the attempt in the journal.
func (r *Roll) prepare(ctx context.Context, id int32) error {
	r.state.Attempt = nil
	ready := func(s *admin.Survey) (string, error) { return r.makeReady(ctx, s, id) }
	if err := r.await(ctx, ready); err != nil {
		return err
	}
	if n := r.latest.Node(id); n.ByRoll {
		r.report(StepMaintenance, "in maintenance mode, leading %s", prose.Count(n.Leads, "partition"))
		if err := sleep(ctx, min(r.Pause, settleMax)); err != nil {
			return err
		}
	}
	err := r.await(ctx, func(s *admin.Survey) (string, error) {
		if waiting, err := ready(s); waiting != "" || err != nil {
			return waiting, err
		}
		return r.announce(ctx, s, id)
	})
	if err != nil {
		r.state.Attempt = nil
	}
	return err
}

// makeReady puts a node in maintenance mode once it could be stopped, and says what is still awaited.
func (r *Roll) makeReady(ctx context.Context, s *admin.Survey, id int32) (string, error) {
	if err := r.checkDowntime(s, id); err != nil {
		return "", err
	}
	if obstacle := r.obstacle(s, id); obstacle != "" {
		return obstacle, nil
	}
	n := s.Node(id)
	if !s.HasMaintenanceMode || n.ByRoll && !n.HandingOver {
		return "", nil
	}
	if !n.ByRoll {
		if err := r.Cluster.Hold(ctx, id, true); err != nil {
			return sortError(err)
		}
	}
	return fmt.Sprintf("node %d has not handed over all that it leads", id), nil
}

// announce writes the attempt to the journal. That may take long, so it then checks everything again.
func (r *Roll) announce(ctx context.Context, s *admin.Survey, id int32) (string, error) {
	r.state.Attempt = newAttempt(s, id)
	began := time.Now()
	if err := r.Journal.Save(ctx, r.state); err != nil {
		return sortError(err)
	}
	switch err := r.survey(ctx); {
	case err != nil:
		return sortError(err)
	case r.state.Attempt.restarted(r.latest):
		return fmt.Sprintf("node %d has just restarted by itself", id), nil
	case time.Since(began) >= lockSession: // only so long does the write prove that the lock is held
		return "the cluster responds too slowly", nil
	}
	return r.makeReady(ctx, r.latest, id)
}

// awaitCaughtUp judges only surveys after the one that has shown the new process, because the rest of
// that one may still tell of the old.
func (r *Roll) awaitCaughtUp(ctx context.Context, before *admin.Survey, id int32) error {
	var first *admin.Survey
	return r.await(ctx, func(s *admin.Survey) (string, error) {
		if first == nil || first.QuorumEpoch != s.QuorumEpoch { // each controller has its own clock
			first = s
		}
		if err := checkBystanders(before, s, id); err != nil {
			return "", err
		}
		switch n := s.Node(id); {
		case !n.Up():
			return describeDown(n), nil
		case len(n.Offline) > r.state.Attempt.Offline:
			return fmt.Sprintf("node %d is back, but these of its partitions have no leader: %s (check its disks, and moldau cluster health)", id, prose.FirstNames(n.Offline)), nil
		case len(n.Behind) > 0:
			return fmt.Sprintf("node %d is not in sync for %s: %s", id, prose.Count(len(n.Behind), "partition"), prose.FirstNames(n.Behind)), nil
		case n.ControllerRole && n.CaughtUpMs < first.QuorumMs:
			return fmt.Sprintf("node %d has not caught up with the metadata log", id), nil
		}
		return sortError(r.Cluster.CheckPeers(ctx, id))
	})
}

// tryOut gives a node its work back, and fails if its process does not survive that for the pause.
func (r *Roll) tryOut(ctx context.Context, id int32) error {
	before := r.latest
	if err := r.release(ctx, id); err != nil {
		return err
	}
	if err := sleep(ctx, r.Pause); err != nil {
		return err
	}
	if err := r.awaitCaughtUp(ctx, before, id); err != nil {
		return err
	}
	if replaced(before.Node(id).Process, r.latest.Node(id).Process) {
		return fmt.Errorf("node %d has restarted a second time; check its log for a crash", id)
	}
	return nil
}

func (r *Roll) finishTurn(ctx context.Context, id int32) error {
	r.state.Attempt = nil
	r.state.Pending = admin.Except(r.state.Pending, []int32{id})
	r.state.Done = append(r.state.Done, id)
	if r.latest.Node(id).ByOperator {
		r.report(StepDone, "caught up; it stays in the maintenance mode that an operator has set")
	} else {
		r.report(StepDone, "caught up, and back at work")
	}
	return r.save(ctx, r.state)
}
