package partition

import (
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A move ends with the old replicas deleting logs that may have been on disk for months. Unless
// ack.durability is "os", the new ones sync theirs first: an added replica syncs its copy before it
// can join the ISR, and a replica that will be the only one syncs every record before it counts.

// catchUp is how far a follower has come in the current leader epoch.
type catchUp struct {
	// lag compares the log end with the high watermark in the leader's last response.
	lag lag
	// copyEnd is where the log ended when it first reached that high watermark, and until then
	// where it ended when the epoch began.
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
		c.reached, c.copyEnd = true, end
	}
}

// Metadata returns the replicas of s as the metadata has them.
func (s State) Metadata() *metadata.Partition {
	return &metadata.Partition{Replicas: s.Replicas, ISR: s.ISR, ELR: s.ELR, Placement: metadata.Placement{Move: s.Move}}
}

// isAdding reports whether a move has added this replica, and it is not in sync yet.
func (c *Core) isAdding() bool { return c.state.Move != nil && c.state.Metadata().Filling(c.node) }

// MoveConfirmable reports whether this leader should tell the controller that a move to a single
// replica may complete, which it does by proposing the ISR as it is. The move began a leader epoch,
// so the survivor has synced whatever it has fetched past in this one.
func (c *Core) MoveConfirmable() bool {
	if c.state.Move == nil || !c.IsLeader() || c.leader.pendingISR != nil {
		return false
	}
	survivor := c.state.Metadata().Survivor()
	if survivor == c.node {
		return !c.CommitNeedsSync() || c.durable >= c.leader.epochStart
	}
	return slices.Contains(c.state.ISR, survivor) && c.follower(survivor).end >= c.leader.epochStart
}
