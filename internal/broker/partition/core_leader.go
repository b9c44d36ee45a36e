package partition

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// leaderState is the state that a leader keeps for its current leader epoch.
type leaderState struct {
	// epochStart is the log end offset at the start of the epoch. A follower that has not reached
	// it may lack records that an earlier leader committed.
	epochStart ids.Offset
	now        time.Time  // the latest time that an event has carried
	followers  []follower // all replicas except this one
	pendingISR *ISRChange // proposed; the controller may or may not have applied it
	attempts   int        // how often pendingISR was sent, or may have been
	sentAt     time.Time  // when pendingISR was first sent
	// respondedAt is when a response left the outcome of pendingISR to the metadata, or zero.
	respondedAt time.Time
	suspended   bool // see Core.Suspend
}

// follower is the leader's view of another replica, built from its fetches. Java: Replica.
type follower struct {
	node        ids.NodeID
	brokerEpoch int64      // NoBrokerEpoch before its first fetch
	end         ids.Offset // its last fetch offset; NoOffset before its first fetch

	// lastCaughtUp is the last time at which the follower had all of the leader's records. Under
	// constant writes it never fetches at the log end. So a fetch at or beyond lastFetchLeaderEnd,
	// the leader's log end offset at lastFetch, counts as having been caught up at lastFetch.
	lastCaughtUp, lastFetch time.Time
	lastFetchLeaderEnd      ids.Offset

	start          ids.Offset // its log start offset; NoOffset before its first fetch
	lastSentOffset ids.Offset // where the last records sent to it began, or NoOffset

	untrimmed bool // at its last fetch, it had records that the leader had deleted

	hold  *purgeHold // nil unless it is behind
	trend lagTrend

	unconfirmed bool // it has not fetched since the leader resumed; see Core.FetchLimit

	refill refillState
}

// FollowerFetch is what a fetch request reports about the follower that sent it.
type FollowerFetch struct {
	Node        ids.NodeID
	BrokerEpoch int64
	From        ids.Offset // the follower has all records below it, fsynced if that is required
	Start       ids.Offset // its log start offset
}

func (c *Core) becomeLeader(now time.Time) {
	c.leader = leaderState{epochStart: c.end, now: now}
	c.leader.followers = c.rebuildFollowers(now)
}

// rebuildFollowers returns the followers of the current assignment, keeping the state of known
// ones. A new follower that is in the ISR counts as caught up now, which gives it
// replica.lag.time.max.ms to fetch.
func (c *Core) rebuildFollowers(now time.Time) []follower {
	c.leader.now = later(c.leader.now, now)
	var out []follower
	for _, node := range c.state.Replicas {
		switch known := c.follower(node); {
		case node == c.node:
		case known != nil:
			out = append(out, *known)
		default:
			f := follower{
				node:               node,
				brokerEpoch:        NoBrokerEpoch,
				end:                ids.NoOffset,
				lastFetchLeaderEnd: ids.NoOffset,
				start:              ids.NoOffset,
				lastSentOffset:     ids.NoOffset,
			}
			if slices.Contains(c.state.ISR, node) {
				f.lastCaughtUp = c.leader.now
			}
			out = append(out, f)
		}
	}
	return out
}

func (c *Core) follower(node ids.NodeID) *follower {
	for i := range c.leader.followers {
		if c.leader.followers[i].node == node {
			return &c.leader.followers[i]
		}
	}
	return nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// FollowerFetched records a follower's fetch that has passed CheckLeader and FindDivergence. start
// is the leader's log start offset. The high watermark may advance afterwards. If joins is true,
// the caller should call ProposeISR: the follower can join the ISR, or a reassignment can complete.
//
// If all of a follower's records are below start, its fetch is ignored until it has deleted them
// too. They can no longer be compared with the leader's, and it could be elected with them.
func (c *Core) FollowerFetched(r FollowerFetch, start ids.Offset, now time.Time) (joins bool, err error) {
	f := c.follower(r.Node)
	if !c.IsLeader() || f == nil {
		return false, fmt.Errorf("node %d is not a follower of this partition: %w",
			r.Node, kerr.NotLeaderForPartition)
	}
	if r.BrokerEpoch < f.brokerEpoch {
		return false, fmt.Errorf("fetch from node %d has stale broker epoch %d; the latest is %d: %w",
			r.Node, r.BrokerEpoch, f.brokerEpoch, kerr.NotLeaderForPartition)
	}
	c.leader.now = later(c.leader.now, now)
	f.start = r.Start
	f.untrimmed = r.Start < start
	f.unconfirmed = false
	if r.From <= start && r.Start < start {
		return false, nil
	}
	switch {
	case r.From >= c.end:
		f.lastCaughtUp = c.leader.now
	case f.lastFetchLeaderEnd != ids.NoOffset && r.From >= f.lastFetchLeaderEnd:
		f.lastCaughtUp = later(f.lastCaughtUp, f.lastFetch)
	}
	if r.BrokerEpoch != f.brokerEpoch {
		f.trend = lagTrend{} // its lag grew while it was down
	}
	f.brokerEpoch = r.BrokerEpoch
	f.end = r.From
	f.trend.observe(int64(c.highWatermark-r.From), c.leader.now)
	f.lastFetch = c.leader.now
	f.lastFetchLeaderEnd = c.end
	return c.leader.pendingISR == nil && c.mayJoin(f) || c.MoveConfirmable(), nil
}

// LowWatermark returns the lowest log start offset among the replicas that are on active brokers or
// electable, or NoOffset if one of them has not fetched yet. start is this replica's. Records below
// the low watermark are deleted on all of them (KIP-107), so no clean election brings them back.
func (c *Core) LowWatermark(start ids.Offset) ids.Offset {
	low := start
	for i := range c.leader.followers {
		if f := &c.leader.followers[i]; c.isActive(f.node) || c.electable(f.node) {
			low = min(low, f.start)
		}
	}
	return low
}

// RecordSend records that a follower is being sent the records from an offset on, and reports
// whether the previous send began there too. If so, the follower could not append them, perhaps
// because they are corrupt in this log.
func (c *Core) RecordSend(node ids.NodeID, from ids.Offset) (again bool) {
	f := c.follower(node)
	if f == nil {
		return false
	}
	again = f.lastSentOffset == from
	f.lastSentOffset = from
	return again
}

// NoFetchSince reports whether this replica is a leader with followers, none of which has fetched
// since the given time.
func (c *Core) NoFetchSince(since time.Time) bool {
	for i := range c.leader.followers {
		if !c.leader.followers[i].lastFetch.Before(since) {
			return false
		}
	}
	return c.IsLeader() && len(c.leader.followers) > 0
}

// BelowEpochStart reports whether this replica is a new leader whose high watermark has not yet
// reached the start of its epoch. The previous leader may have exposed a higher one.
func (c *Core) BelowEpochStart() bool {
	return c.IsLeader() && len(c.leader.followers) > 0 && c.highWatermark < c.leader.epochStart
}

// holdsHighWatermark reports whether the high watermark waits for a follower. It waits for members
// of the ISR and of the proposed ISR, and for a caught-up follower that is about to be proposed.
// Without that last rule, a follower could never reach a high watermark that a sole in-sync replica
// advances with every append.
func (c *Core) holdsHighWatermark(f *follower) bool {
	return slices.Contains(c.state.ISR, f.node) || c.leader.pendingISR.has(f.node) || c.eligible(f) && c.caughtUp(f)
}

// eligible reports whether the controller would accept the follower into the ISR: its broker is
// active, in the same broker epoch in which it fetched (KIP-841, KIP-903).
func (c *Core) eligible(f *follower) bool {
	return f.brokerEpoch != NoBrokerEpoch && c.activeBrokerEpoch != nil && c.activeBrokerEpoch(f.node) == f.brokerEpoch
}

func (c *Core) caughtUp(f *follower) bool {
	return f.end == c.end || !f.lastCaughtUp.IsZero() && c.leader.now.Sub(f.lastCaughtUp) <= c.rules.LagMax
}
