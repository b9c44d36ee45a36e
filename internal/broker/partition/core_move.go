package partition

import (
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A reassignment ends with the old replicas deleting logs that may have been on disk for months.
// Unless ack.durability is "os", the new replicas fsync theirs first: an added replica fsyncs its
// copy before it can join the ISR, and a replica that will be the only one fsyncs every record
// before it acknowledges it.

// catchUp is a follower's progress in the current leader epoch.
type catchUp struct {
	// lag compares the log end with the high watermark in the leader's last response.
	lag lag
	// copyEnd is the log end offset at which the follower first reached that high watermark. Until
	// then it is the log end offset at the start of the epoch.
	copyEnd ids.Offset
	reached bool
}

type lag int8

const (
	lagUnknown lag = iota // the leader has not responded yet
	lagBehind
	lagNone
)

func (c *catchUp) responded(end, leaderHighWatermark ids.Offset) {
	if end < leaderHighWatermark {
		c.lag = lagBehind
		return
	}
	c.lag = lagNone
	if !c.reached {
		c.reached = true
		c.copyEnd = end
	}
}

// Metadata returns the replica sets of s as a metadata.Partition.
func (s State) Metadata() *metadata.Partition {
	return &metadata.Partition{
		Replicas:  s.Replicas,
		ISR:       s.ISR,
		ELR:       s.ELR,
		Placement: metadata.Placement{Move: s.Move},
	}
}

// isAdding reports whether a reassignment is adding this replica, and it is not in sync yet.
func (c *Core) isAdding() bool { return c.state.Move != nil && c.state.Metadata().Filling(c.node) }

// MoveConfirmable reports whether this leader should confirm to the controller that a reassignment
// to a single replica may complete. It does so by proposing the unchanged ISR. The reassignment
// started a new leader epoch, so the remaining replica has fsynced everything that it has
// acknowledged in this one.
func (c *Core) MoveConfirmable() bool {
	if c.state.Move == nil || !c.IsLeader() || c.leader.pendingISR != nil {
		return false
	}
	if c.remoteInDoubt && slices.ContainsFunc(metadata.Except(c.state.Move.Original, c.state.Move.Target), c.isActive) {
		return false // the controller would reject it
	}
	survivor := c.state.Metadata().Survivor()
	if survivor == c.node {
		return !c.CommitNeedsSync() || c.durable >= c.leader.epochStart
	}
	return slices.Contains(c.state.ISR, survivor) && c.follower(survivor).end >= c.leader.epochStart
}

func (c *Core) isActive(node ids.NodeID) bool {
	return c.activeBrokerEpoch != nil && c.activeBrokerEpoch(node) != NoBrokerEpoch
}
