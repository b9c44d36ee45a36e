package partition

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// When tiering is turned off, each replica's log start offset becomes its local one. A follower that
// then starts later than its leader is short: its election would delete the records in between. The
// leader learns that from its fetches, and ends the difference. If the follower can be elected, it must
// keep its records, and the leader's start rises. Any other follower copies the partition anew.

// ErrShortFollower makes a follower refetch the whole partition.
var ErrShortFollower = fmt.Errorf("the follower lacks records that were only in the bucket: %w", kerr.OffsetOutOfRange)

// refillState is how far a short follower has got with a refetch. There is one in a leader epoch:
// after it, a later start comes from the follower's own retention.
type refillState int

const (
	refillNone refillState = iota
	refillOrdered
	refillBegun
)

// electable reports whether a replica can become the leader in a clean election.
func (c *Core) electable(node ids.NodeID) bool {
	return slices.Contains(c.state.ISR, node) || slices.Contains(c.state.ELR, node) || c.leader.pendingISR.has(node)
}

// mustRefill reports whether a follower must refetch the partition. short describes its fetch.
func (c *Core) mustRefill(node ids.NodeID, short bool) bool {
	f := c.follower(node)
	if f == nil {
		return false
	}
	if !short && f.refill == refillOrdered {
		f.refill = refillBegun
	}
	if !short || f.refill == refillBegun || c.electable(node) {
		return false
	}
	f.refill = refillOrdered
	f.end = ids.NoOffset // it must not join the ISR with what it is about to discard
	return true
}

// isShort reports whether a follower with a given log start offset is short.
func (p *Partition) isShort(start ids.Offset) bool {
	r := p.remote.Load()
	return r != nil && r.Detached && start <= r.End && start > p.Log().StartOffset()
}

// AlignStart raises a leader's log start offset to that of its shortest electable follower, and returns
// that follower. It returns ids.NoNode if none is short.
func (p *Partition) AlignStart() (ids.NodeID, error) {
	shortest, err := p.alignStart()
	if shortest != ids.NoNode {
		p.wakeFetches()
	}
	return shortest, err
}

func (p *Partition) alignStart() (ids.NodeID, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.checkLeaderLocked(ids.NoLeaderEpoch) != nil {
		return ids.NoNode, nil
	}
	l := p.Log()
	shortest := ids.NoNode
	start := l.StartOffset()
	p.progress.Lock()
	for _, f := range p.mu.core.leader.followers {
		if f.start > start && f.start <= l.HighWatermark() && p.isShort(f.start) && p.mu.core.electable(f.node) {
			shortest = f.node
			start = f.start
		}
	}
	p.progress.Unlock()
	if shortest == ids.NoNode {
		return ids.NoNode, nil
	}
	return shortest, l.AdvanceStart(start)
}
