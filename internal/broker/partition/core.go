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
	DurabilityAuto  Durability = iota // written to the OS, and fsynced while the ISR has one member
	DurabilityFsync                   // fsynced on every in-sync replica
	DurabilityOS                      // written to the OS, as in Apache Kafka
)

// State is a partition's entry in the cluster metadata.
type State struct {
	Leader         ids.NodeID
	LeaderEpoch    ids.LeaderEpoch
	PartitionEpoch int32
	Replicas, ISR  []ids.NodeID
	ELR            []ids.NodeID   // eligible leader replicas, which have all committed records (KIP-966)
	Move           *metadata.Move // the reassignment, or nil
}

// ReplicationFactor returns the number of replicas, not counting those that a reassignment adds.
func (s State) ReplicationFactor() int {
	if s.Move != nil {
		return len(s.Move.Original)
	}
	return len(s.Replicas)
}

// Rules are the configs that govern a partition's replication.
type Rules struct {
	Durability        Durability
	MinInSyncReplicas int           // 0 if not set: see metadata.MinISR
	LagMax            time.Duration // replica.lag.time.max.ms
}

// NoBrokerEpoch stands for an unknown broker epoch.
const NoBrokerEpoch int64 = -1

// ActiveBrokerEpoch returns a broker's epoch according to the current metadata, or NoBrokerEpoch if
// the broker may not be in the ISR because it is unregistered, fenced or shutting down (KIP-841).
// It must not block.
type ActiveBrokerEpoch func(ids.NodeID) int64

// Core is the replication state machine of one replica. Its inputs are events: a metadata change,
// an append, an fsync, a follower's fetch, a response from the leader or the controller. Its
// outputs are the high watermark and proposed ISR changes. It takes no lock, reads no clock and
// does no I/O, so the same code runs in the broker and in the simulator. It is not safe for
// concurrent use; Partition serializes the calls.
//
// Core tracks three offsets, all exclusive: the log end offset, the end of the fsynced records, and
// the high watermark. On a leader, the high watermark advances to the lowest log end offset among
//
//   - the members of the ISR in the metadata,
//   - the members of a proposed ISR that the controller may already have accepted, and
//   - caught-up followers that are about to be proposed.
//
// Whichever ISR the controller holds, each of its members therefore has every committed record, and
// any of them can be elected without losing an acknowledged write. The high watermark does not
// advance while the ISR is smaller than min.insync.replicas, which extends that guarantee to the
// eligible leader replicas.
//
// core_leader.go tracks the followers, core_isr.go proposes ISR changes, and core_follower.go
// interprets the leader's fetch responses.
type Core struct {
	node              ids.NodeID
	activeBrokerEpoch ActiveBrokerEpoch // nil if no other broker is known
	state             State
	rules             Rules

	// end is the log end offset, and durable the end of the fsynced records. Invariant: durable <=
	// end.
	end, durable ids.Offset

	// highWatermark is the end of the committed records, which have the durability that acks=all
	// promises. Invariant: highWatermark <= end. It only decreases when a follower truncates.
	highWatermark ids.Offset

	// remoteInDoubt is metadata.RemoteLog.InDoubt.
	remoteInDoubt bool
	// downloadEnd is the end of the restored records that every replica must have durably, or 0.
	downloadEnd ids.Offset

	leader  leaderState // valid while this replica is the leader
	catchUp catchUp     // valid while it is a follower
}

// NewCore returns the core of the replica on node. Its log ends at end, is fsynced below durable,
// and had the high watermark hw when it was last open.
func NewCore(node ids.NodeID, end, durable, hw ids.Offset) Core {
	return Core{
		node:          node,
		state:         State{Leader: ids.NoNode, LeaderEpoch: ids.NoLeaderEpoch},
		end:           end,
		durable:       durable,
		highWatermark: min(hw, end),
	}
}

// SetActiveBrokerEpoch sets the function that decides which brokers may join the ISR. It must be
// called before the first SetState.
func (c *Core) SetActiveBrokerEpoch(s ActiveBrokerEpoch) { c.activeBrokerEpoch = s }

// SetState applies the partition's metadata, and reports whether it was accepted. A state with an
// older leader epoch or partition epoch is stale, and is ignored. The caller must first report the
// log end offset with Appended.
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
		// The pending change is either part of s, or will be rejected for its old partition epoch.
		c.leader.pendingISR = nil
		c.leader.respondedAt = time.Time{}
		c.leader.followers = c.rebuildFollowers(now)
	}
	return true
}

// SetRules replaces the replication configs.
func (c *Core) SetRules(r Rules) { c.rules = r }

// State returns the last accepted metadata.
func (c *Core) State() State { return c.state }

// IsLeader reports whether this replica is the leader.
func (c *Core) IsLeader() bool { return c.state.Leader == c.node }

// soleCandidate reports whether this replica is the leader and no other replica could be elected.
func (c *Core) soleCandidate() bool {
	active := func(n ids.NodeID) bool {
		return n != c.node && (c.activeBrokerEpoch == nil || c.activeBrokerEpoch(n) != NoBrokerEpoch)
	}
	return c.IsLeader() && !slices.ContainsFunc(c.state.ISR, active) && !slices.ContainsFunc(c.state.ELR, active)
}

// EndOffset returns the log end offset.
func (c *Core) EndOffset() ids.Offset { return c.end }

// HighWatermark returns the end of the records that this replica knows to be committed.
func (c *Core) HighWatermark() ids.Offset { return c.highWatermark }

// durability returns the effective ack.durability. During a reassignment to a single replica,
// "auto" fsyncs on all replicas: that one must have its records on disk by the time it is the only
// one.
func (c *Core) durability() Durability {
	if m := c.state.Move; c.rules.Durability == DurabilityAuto && m != nil && m.Started && len(m.Target) == 1 {
		return DurabilityFsync
	}
	return c.rules.Durability
}

// CommitNeedsSync reports whether the leader must fsync records before they are committed. A
// proposed ISR of one counts like an actual one, since the controller may already have accepted it.
func (c *Core) CommitNeedsSync() bool {
	switch c.durability() {
	case DurabilityFsync:
		return true
	case DurabilityOS:
		return false
	}
	return len(c.state.ISR) <= 1 || c.leader.pendingISR != nil && len(c.leader.pendingISR.ISR) <= 1
}

// NeedsSync reports whether progress depends on an fsync that may not have been requested yet. A
// leader needs it to commit records, and a follower to acknowledge them with its next fetch.
func (c *Core) NeedsSync() bool {
	if c.IsLeader() {
		return c.CommitNeedsSync() && c.durable < c.end
	}
	return !c.MayFetch()
}

// Appended records that the log now ends at end.
func (c *Core) Appended(end ids.Offset) { c.end = max(c.end, end) }

// Durable records that all records below end are fsynced. This must be true at the time of the
// call: a truncation invalidates an earlier value.
func (c *Core) Durable(end ids.Offset) { c.durable = max(c.durable, min(end, c.end)) }

// AdvanceHighWatermark advances the high watermark as far as the in-sync replicas allow, and
// returns it. It does not advance while CheckMinISR fails. An error is a violated invariant.
func (c *Core) AdvanceHighWatermark() (ids.Offset, error) {
	if !c.IsLeader() || c.leader.suspended {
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

// minISR returns the effective min.insync.replicas, which is at most the replication factor.
func (c *Core) minISR() int {
	return metadata.MinISR(c.rules.MinInSyncReplicas, c.state.ReplicationFactor())
}

// CheckLeader checks that this replica is the leader in the epoch that a request names (KIP-320).
// It returns FENCED_LEADER_EPOCH for an older epoch, UNKNOWN_LEADER_EPOCH for a newer one, and
// NOT_LEADER_OR_FOLLOWER if this replica is not the leader. current is -1 if the request has no
// epoch.
func (c *Core) CheckLeader(current ids.LeaderEpoch) error {
	if err := c.CheckLeaderEpoch(current); err != nil {
		return err
	}
	if !c.IsLeader() {
		return kerr.NotLeaderForPartition
	}
	return nil
}

// CheckLeaderEpoch is like CheckLeader, but also passes on a follower.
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

// hasMinISR reports whether the ISR is large enough to commit records.
//
// A replica that leaves an ISR smaller than min.insync.replicas stays eligible for election, on the
// premise that it has all committed records (KIP-966). So nothing more may be committed until the
// controller has cleared the ELR. A lower min.insync.replicas in this broker's configs is not
// enough, because the controller may not have acted on it yet.
func (c *Core) hasMinISR() bool {
	return len(c.state.ISR) >= c.minISR() && len(c.state.ELR) == 0
}

// CheckMinISR returns NOT_ENOUGH_REPLICAS if the ISR is too small to commit records.
func (c *Core) CheckMinISR() error {
	if c.hasMinISR() {
		return nil
	}
	if need := c.minISR(); len(c.state.ISR) < need {
		return fmt.Errorf("%d replicas are in sync, but min.insync.replicas requires %d: %w",
			len(c.state.ISR), need, kerr.NotEnoughReplicas)
	}
	return fmt.Errorf("in-sync replicas %v are below the controller's min.insync.replicas (eligible leader replicas: %v): %w",
		c.state.ISR, c.state.ELR, kerr.NotEnoughReplicas)
}
