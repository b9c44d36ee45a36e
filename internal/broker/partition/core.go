package partition

import (
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Durability is the topic config ack.durability: what acks=all waits for on a replica.
type Durability int8

// The values of ack.durability.
const (
	DurabilityAuto  Durability = iota // the OS has it; synced too while one replica alone is in sync
	DurabilityFsync                   // synced on every in-sync replica
	DurabilityOS                      // the OS has it, as in Apache Kafka
)

// State is what the cluster metadata says of a partition.
type State struct {
	Leader         ids.NodeID
	LeaderEpoch    ids.LeaderEpoch
	PartitionEpoch int32
	Replicas, ISR  []ids.NodeID
	ELR            []ids.NodeID   // eligible leader replicas (KIP-966): out of sync, with all that is committed
	Move           *metadata.Move // the reassignment, or nil
}

// ReplicationFactor is metadata.Partition.ReplicationFactor.
func (s State) ReplicationFactor() int {
	if s.Move != nil {
		return len(s.Move.Original)
	}
	return len(s.Replicas)
}

// Rules are what configs ask of a partition's replication.
type Rules struct {
	Durability        Durability
	MinInSyncReplicas int           // 0 if not set: see metadata.MinISR
	LagMax            time.Duration // replica.lag.time.max.ms
}

// NoBrokerEpoch is the broker epoch of a broker that is not known.
const NoBrokerEpoch int64 = -1

// ActiveBrokerEpoch returns the broker epoch under which a broker may be in sync as of the metadata at hand: NoBrokerEpoch
// where it is not registered, fenced or shutting down (KIP-841). It must not block.
type ActiveBrokerEpoch func(ids.NodeID) int64

// Core is the pure part of a partition: events go in, the high watermark and changes of the ISR come
// out. It holds no lock, reads no clock and touches no file. core_leader.go has what a leader knows of
// its followers, core_follower.go what a follower makes of its leader's answers.
type Core struct {
	node              ids.NodeID
	activeBrokerEpoch ActiveBrokerEpoch // nil: no other broker is known
	state             State
	rules             Rules

	// end and durable are exclusive: this replica's OS has all below end, its disk all below durable.
	// Invariant: durable <= end.
	end, durable ids.Offset

	// highWatermark is exclusive: all below it is what every acknowledgement of acks=all promises.
	// Invariant: highWatermark <= end; never moves back but for a truncation, and never while this replica leads.
	highWatermark ids.Offset

	leader  leaderState // meaningful while this replica leads
	catchUp catchUp     // meaningful while it follows
}

// NewCore returns the core of a replica on node whose log ends at end, is durable
// below durable, and was committed up to hw when it was last open.
func NewCore(node ids.NodeID, end, durable, hw ids.Offset) Core {
	return Core{
		node:          node,
		state:         State{Leader: ids.NoNode, LeaderEpoch: ids.NoLeaderEpoch},
		end:           end,
		durable:       durable,
		highWatermark: min(hw, end),
	}
}

// SetActiveBrokerEpoch has the core ask s who may join the ISR. To be set before the first state.
func (c *Core) SetActiveBrokerEpoch(s ActiveBrokerEpoch) { c.activeBrokerEpoch = s }

// SetState takes over what the metadata says at now; the core must have been told how far the log goes. A partition epoch
// older than the one at hand is stale and changes nothing; the answer tells whether it was taken.
func (c *Core) SetState(s State, now time.Time) bool {
	if s.LeaderEpoch < c.state.LeaderEpoch || s.LeaderEpoch == c.state.LeaderEpoch && s.PartitionEpoch < c.state.PartitionEpoch {
		return false
	}
	before := c.state
	c.state = s
	if s.LeaderEpoch > before.LeaderEpoch {
		c.catchUp = catchUp{copyEnd: c.end}
	}
	switch {
	case !c.IsLeader():
		c.leader = leaderState{}
	case s.LeaderEpoch > before.LeaderEpoch:
		followers := c.leader.followers
		c.becomeLeader(now)
		if s.LeaderEpoch == before.LeaderEpoch+1 { // no other replica has led in between
			c.keepHolds(followers)
		}
	case s.PartitionEpoch > before.PartitionEpoch:
		c.leader.pendingISR, c.leader.respondedAt = nil, time.Time{} // it is part of s, or came too late for the controller
		c.leader.followers = c.rebuildFollowers(now)
	}
	return true
}

// SetRules changes what the configs ask.
func (c *Core) SetRules(r Rules) { c.rules = r }

// State returns what the metadata last said.
func (c *Core) State() State { return c.state }

// IsLeader tells whether this replica leads.
func (c *Core) IsLeader() bool { return c.state.Leader == c.node }

// soleCandidate tells whether this replica leads and no other may take over.
func (c *Core) soleCandidate() bool {
	active := func(n ids.NodeID) bool {
		return n != c.node && (c.activeBrokerEpoch == nil || c.activeBrokerEpoch(n) != NoBrokerEpoch)
	}
	return c.IsLeader() && !slices.ContainsFunc(c.state.ISR, active) && !slices.ContainsFunc(c.state.ELR, active)
}

// EndOffset returns where this replica's log ends.
func (c *Core) EndOffset() ids.Offset { return c.end }

// HighWatermark returns how far records are committed, as far as this replica knows.
func (c *Core) HighWatermark() ids.Offset { return c.highWatermark }

// durability returns the rule in force. While a partition moves to a single replica, "auto" syncs
// everywhere: that replica must have its records on disk by the time it is the only one.
func (c *Core) durability() Durability {
	if m := c.state.Move; c.rules.Durability == DurabilityAuto && m != nil && m.Started && len(m.Target) == 1 {
		return DurabilityFsync
	}
	return c.rules.Durability
}

// CommitNeedsSync tells whether records become committed only once they are synced here. Where this replica
// may be the only one in sync already, because it asked for that, it counts as such.
func (c *Core) CommitNeedsSync() bool {
	switch c.durability() {
	case DurabilityFsync:
		return true
	case DurabilityOS:
		return false
	}
	return len(c.state.ISR) <= 1 || c.leader.pendingISR != nil && len(c.leader.pendingISR.ISR) <= 1
}

// NeedsSync tells whether records wait for a sync that nobody may have asked for yet: for their commit here, or
// for the leader to hear of them.
func (c *Core) NeedsSync() bool {
	if c.IsLeader() {
		return c.CommitNeedsSync() && c.durable < c.end
	}
	return !c.MayFetch()
}

// Appended tells that the log now ends at end.
func (c *Core) Appended(end ids.Offset) { c.end = max(c.end, end) }

// Durable tells that all below end is synced. It must hold at the time of the call: a truncation takes it back.
func (c *Core) Durable(end ids.Offset) { c.durable = max(c.durable, min(end, c.end)) }

// AdvanceHighWatermark moves the high watermark as far as the in-sync replicas allow and returns it. It stays where it is while
// CheckMinISR says that they are too few.
func (c *Core) AdvanceHighWatermark() (ids.Offset, error) {
	if !c.IsLeader() {
		return c.highWatermark, nil
	}
	if len(c.state.ISR) > 0 && !slices.Contains(c.state.ISR, c.node) {
		return c.highWatermark, invariant.Check(false, "node %d leads but is not in the ISR %v", c.node, c.state.ISR)
	}
	if !c.hasMinISR() {
		return c.highWatermark, nil
	}
	to := c.end
	if c.CommitNeedsSync() {
		to = min(c.end, c.durable)
	}
	for i := range c.leader.followers {
		if f := &c.leader.followers[i]; f.end < to && c.holdsHighWatermark(f) {
			to = f.end
		}
	}
	c.highWatermark = max(c.highWatermark, to)
	return c.highWatermark, nil
}

// minISR is the effective min.insync.replicas, which never asks for more than there are replicas.
func (c *Core) minISR() int {
	return metadata.MinISR(c.rules.MinInSyncReplicas, c.state.ReplicationFactor())
}

// CheckLeader checks a client's or follower's leader epoch against this replica's and
// that it leads: 74 for an older epoch, 75 for a newer one, 6 where another leads (KIP-320).
// current is -1 where the request carries none.
func (c *Core) CheckLeader(current ids.LeaderEpoch) error {
	if err := c.CheckLeaderEpoch(current); err != nil {
		return err
	}
	if !c.IsLeader() {
		return kerr.NotLeaderForPartition
	}
	return nil
}

// CheckLeaderEpoch is CheckLeader for who reads of any replica.
func (c *Core) CheckLeaderEpoch(current ids.LeaderEpoch) error {
	switch {
	case current == ids.NoLeaderEpoch || current == c.state.LeaderEpoch:
		return nil
	case current < c.state.LeaderEpoch:
		return kerr.FencedLeaderEpoch
	default:
		return kerr.UnknownLeaderEpoch
	}
}

// hasMinISR tells whether more may be committed. Whoever leaves the ISR while it has fewer than min.insync.replicas has
// everything that is committed, and may be elected (KIP-966): so nothing more is, until the controller says that nobody is
// eligible any more. That the configs at hand ask for less is not enough, as the controller may not have decided by them.
func (c *Core) hasMinISR() bool {
	return len(c.state.ISR) >= c.minISR() && len(c.state.ELR) == 0
}

// CheckMinISR checks min.insync.replicas (error 19).
func (c *Core) CheckMinISR() error {
	if c.hasMinISR() {
		return nil
	}
	if need := c.minISR(); len(c.state.ISR) < need {
		return fmt.Errorf("%d replicas are in sync, but min.insync.replicas requires %d: %w", len(c.state.ISR), need, kerr.NotEnoughReplicas)
	}
	return fmt.Errorf("in-sync replicas %v are below the controller's min.insync.replicas (eligible leader replicas: %v): %w", c.state.ISR, c.state.ELR, kerr.NotEnoughReplicas)
}
