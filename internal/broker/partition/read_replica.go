package partition

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ReadReplica returns the preferred read replica for a consumer at the offset from (KIP-392). It is
// the most caught-up of the in-sync followers that have that offset and that near accepts. The
// result is ids.NoNode if there is none, or if this replica is not the leader. near must not block.
func (p *Partition) ReadReplica(from ids.Offset, near func(ids.NodeID) bool) ids.NodeID {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.progress.Lock()
	defer p.progress.Unlock()
	best, bestEnd := ids.NoNode, ids.NoOffset
	for _, f := range p.mu.core.leader.followers {
		if f.start <= from && from <= f.end && f.end > bestEnd && slices.Contains(p.mu.core.state.ISR, f.node) && near(f.node) {
			best, bestEnd = f.node, f.end
		}
	}
	return best
}

// StaleFollowerError is returned to a consumer in its rack by a follower that may be behind.
type StaleFollowerError struct {
	Leader ids.NodeID // as far as the follower knows; ids.NoNode if there is none
}

func (e StaleFollowerError) Error() string { return "this follower is out of sync or cut off" }

// Unwrap returns the Kafka error.
func (e StaleFollowerError) Unwrap() error { return kerr.NotLeaderForPartition }

// checkFollowerReadLocked checks that this replica may serve a consumer in its rack. A follower
// that is out of sync, or whose broker is cut off, would fall behind unnoticed, so it sends the
// consumer back to the leader. mu is held.
func (p *Partition) checkFollowerReadLocked(req *FetchRequest) error {
	c := &p.mu.core
	l := p.Log()
	if err := c.CheckLeaderEpoch(req.CurrentEpoch); err != nil || c.IsLeader() {
		return err
	}
	switch {
	case !slices.Contains(c.state.ISR, c.node) || !req.FollowerLease():
		return StaleFollowerError{Leader: c.state.Leader}
	case req.From > l.EndOffset() && !p.notCopiedYet(req.From):
		return fmt.Errorf("this follower's log ends at %d: %w", l.EndOffset(), kerr.OffsetOutOfRange)
	case req.From > l.HighWatermark():
		return fmt.Errorf("this follower's high watermark is %d: %w", l.HighWatermark(), kerr.OffsetNotAvailable)
	}
	return nil
}
