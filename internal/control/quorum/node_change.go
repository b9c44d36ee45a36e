package quorum

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// changeRequest is a queued call of ChangeVoters. done is buffered.
type changeRequest struct {
	Change
	done chan<- error
}

// ChangeVoters adds or removes a voter, and returns once the change is committed. It returns
// ErrNotLeader on any node but the leader, and a *ChangeError if the change is rejected. If ctx ends
// first, or leadership does, the change may still take effect.
func (n *Node) ChangeVoters(ctx context.Context, c Change) error {
	done := make(chan error, 1)
	if err := n.queueChange(changeRequest{Change: c, done: done}); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-n.stopped:
		return ErrStopped
	case <-ctx.Done():
		return fmt.Errorf("the change of voters was not committed in time, and may still take effect: %w", ctx.Err())
	}
}

func (n *Node) queueChange(r changeRequest) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.mu.stopped:
		return ErrStopped
	case n.mu.epoch < 0:
		return ErrNotLeader
	case len(n.mu.changes) >= readersMax:
		return ErrOverloaded
	}
	n.mu.changes = append(n.mu.changes, r)
	n.wakeUp()
	return nil
}

// takeChanges passes the queued requests to the member, which accepts one change at a time.
func (n *Node) takeChanges() {
	n.mu.Lock()
	requests := n.mu.changes
	n.mu.changes = nil
	n.mu.Unlock()
	for _, r := range requests {
		if err := n.beginChange(r.Change); err != nil {
			r.done <- err
		} else {
			n.changeResult = r.done
		}
	}
}

func (n *Node) beginChange(c Change) error {
	if n.transport == nil && !c.Remove && c.Voter.Node != n.cfg.NodeID {
		return rejectChange(kerr.InvalidRequest, "node %d is a single-node cluster whose controller listener is closed; "+
			"restart it with controller.listener.enable=true, and start node %d with --join", n.cfg.NodeID, c.Voter.Node)
	}
	return n.member.BeginChange(c)
}

func (n *Node) completeChange() {
	if done, err := n.member.ChangeDone(); done {
		n.changeResult <- err
		n.changeResult = nil
	}
}
