package controller

import (
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A move takes two steps (KIP-455). The first adds the new replicas, which copy the log and join
// the ISR like any follower. The second drops the old ones, once mayComplete allows it. Both are
// in the partition's metadata, so a move goes on across restarts and controller failovers.

// originalOf returns the replicas that a cancellation would restore.
func originalOf(p *metadata.Partition) []ids.NodeID {
	if p.Move != nil {
		return p.Move.Original
	}
	return p.Replicas
}

// pinned reports whether an operator has placed p, or is moving it. A move sets Pinned only when it
// completes, so that one which is cancelled leaves no trace.
func pinned(p *metadata.Partition) bool {
	return p.Pinned || p.Move != nil && !p.Move.Planned && !slices.Equal(p.Move.Target, p.Move.Original)
}

// startMove returns the change that starts a move of a partition to target, in place of any earlier move. If
// there is nothing to wait for, the change completes the move too. To cancel is to move back.
func (c *Core) startMove(at located, target []ids.NodeID, planned bool) *partitionChange {
	t, p := at.t, at.p
	next := *p
	next.Pinned = p.Pinned || planned && pinned(p)
	next.Move = &metadata.Move{Original: originalOf(p), Target: target, Planned: planned, Started: true}
	// Replicas that an earlier move added go at once, unless the partition relies on them.
	kept := slices.Concat(next.Move.Original, p.ISR, p.ELR, p.LastKnownELR)
	next.Replicas = slices.Concat(target, common(metadata.Except(p.Replicas, target), kept))

	ch := c.change(t, p)
	next.Directories = ch.directoriesOf(next.Replicas)
	if c.dropsCopy(&next) {
		ch.hold = c.holdRemote(at)
	}
	if ch.hold == nil && next.Survivor() == ids.NoNode && c.mayComplete(t, &next) {
		c.complete(ch, t, &next)
		return ch
	}
	ch.setReplicas(next.Replicas, next.Placement)
	// A dropped replica deletes its log when it learns of that, which may be after it was added
	// again: its fetches until then must not count. For a survivor, see confirmMove.
	ch.renewed = metadata.Except(p.Replicas, next.Replicas) != nil || next.Survivor() != p.Survivor() && next.Survivor() != ids.NoNode
	return ch
}

// mayComplete reports whether the replicas that the started move of p removes can go. Every new
// replica must be in sync, and the partition must end up no worse off: with as many replicas in
// sync as it had without the new ones, and writable if it is writable now.
func (c *Core) mayComplete(t *metadata.Topic, p *metadata.Partition) bool {
	m := p.Move
	if p.Adding() == nil && p.Removing() == nil {
		return true // only the order changes
	}
	if copying(p) != nil {
		return false
	}
	inSync := common(p.ISR, m.Target)
	need := max(1, min(len(common(p.ISR, m.Original)), len(m.Target)))
	if minISR := c.minISR(c.topicConfig(t), len(m.Target)); minISR > c.minISR(c.topicConfig(t), len(m.Original)) {
		need = max(need, minISR)
	} else {
		need = max(need, min(minISR, len(p.ISR)))
	}
	return len(inSync) >= need && slices.ContainsFunc(inSync, func(id ids.NodeID) bool { return c.canLead(id, p) })
}

// complete makes ch the second step of the move of p.
func (c *Core) complete(ch *partitionChange, t *metadata.Topic, p *metadata.Partition) {
	target := p.Move.Target
	ch.setReplicas(target, metadata.Placement{Pinned: pinned(p) && c.pending.CanGrow()})
	ch.isr = common(p.ISR, target)
	ch.minISR = c.minISR(c.topicConfig(t), len(target))
	// A new epoch fences the replicas that are dropped, and keeps the leader from committing under
	// the old min.insync.replicas with an ISR that it learns from an AlterPartition response.
	ch.renewed = len(target) != len(ch.before.Replicas) || len(target) != len(p.Move.Original)
	// Kafka leaves the leader alone if it can. The balancer also moves in order to even out leaders.
	ch.preferred = p.Move.Planned
}

// CompleteMoves completes the moves whose new replicas are in sync.
func (c *Core) CompleteMoves() Decision {
	var recs []metadata.Record
	for at := range c.moves {
		if at.p.Move.Started && at.p.Survivor() == ids.NoNode && c.mayComplete(at.t, at.p) && c.blockedByBucket(at) == "" && len(recs) < recordsMax {
			ch := c.change(at.t, at.p)
			c.complete(ch, at.t, at.p)
			recs = ch.appendTo(recs, at.t, at.index)
		}
	}
	return Decision{Why: "the new replicas are in sync", Records: recs}
}

// confirmMove returns the change that completes a move to a single replica, or nil.
//
// That replica must have its log on disk before the others delete theirs, and only the leader can
// know when it has. Such a move starts a leader epoch, in which replicas sync before they fetch.
// The leader confirms it by proposing the ISR as it is (partition.Core.MoveConfirmable).
func (c *Core) confirmMove(at located) *partitionChange {
	if !c.mayComplete(at.t, at.p) || c.blockedByBucket(at) != "" {
		return nil
	}
	ch := c.change(at.t, at.p)
	c.complete(ch, at.t, at.p)
	return ch
}

// cancelMove returns the change that cancels the move of a partition.
func (c *Core) cancelMove(at located) *partitionChange {
	p := at.p
	if !p.Move.Started {
		return c.setPlacement(at.t, p, metadata.Placement{Pinned: p.Pinned})
	}
	return c.startMove(at, p.Move.Original, p.Move.Planned)
}

func (c *Core) setPlacement(t *metadata.Topic, p *metadata.Partition, placement metadata.Placement) *partitionChange {
	ch := c.change(t, p)
	ch.setReplicas(p.Replicas, placement)
	return ch
}

func (c *Core) canLead(id ids.NodeID, p *metadata.Partition) bool {
	b, ok := c.pending.Broker(id)
	return ok && b.Active() && c.pending.Online(b, p)
}

// located is a partition of the pending image.
type located struct {
	t     *metadata.Topic
	index int
	p     *metadata.Partition
}

func (at located) name() ids.TopicPartition {
	return ids.TopicPartition{Topic: at.t.Name, Partition: int32(at.index)}
}

// partitions yields all partitions, by topic name and number.
func (c *Core) partitions(yield func(located) bool) {
	for t := range c.pending.Topics() {
		for i := range t.Partitions {
			if !yield(located{t, i, t.Partitions[i]}) {
				return
			}
		}
	}
}

// moves yields the partitions that have a move, in the same order.
func (c *Core) moves(yield func(located) bool) {
	for t, i := range c.pending.Moves() {
		if !yield(located{t, i, t.Partitions[i]}) {
			return
		}
	}
}

// common returns the nodes that are also in others, in a list of its own.
func common(nodes, others []ids.NodeID) []ids.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(id ids.NodeID) bool { return !slices.Contains(others, id) })
}
