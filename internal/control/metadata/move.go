package metadata

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Placement says who decides where the replicas of a partition are, and where they are going.
type Placement struct {
	// Pinned says that an operator chose the replicas. The balancer only moves them off a broker
	// that is leaving.
	Pinned bool
	Move   *Move // nil unless the partition is being reassigned
}

// Move is a reassignment of one partition (KIP-455). Once it has started, the partition's Replicas
// are Target followed by those that are to be removed.
type Move struct {
	Original []ids.NodeID // the replicas before the move, which a cancellation restores
	Target   []ids.NodeID
	// Planned says that the balancer made the move, so it waits its turn and is throttled at
	// balancer.throttle.bytes.per.second.
	Planned bool
	// Started is false while a planned move waits its turn.
	Started bool
}

// Moving reports whether a move of p has started.
func (p *Partition) Moving() bool { return p.Move != nil && p.Move.Started }

// ReplicationFactor returns the number of replicas from which min.insync.replicas is derived. A
// move changes it only when it completes, so that replicas which are still being copied cannot
// stop writes.
func (p *Partition) ReplicationFactor() int {
	if p.Move != nil {
		return len(p.Move.Original)
	}
	return len(p.Replicas)
}

// Target returns the replicas that p will have when its move, if any, is complete.
func (p *Partition) Target() []ids.NodeID {
	if p.Move != nil {
		return p.Move.Target
	}
	return p.Replicas
}

// Adding returns the replicas that a move has added so far.
func (p *Partition) Adding() []ids.NodeID {
	if p.Move == nil {
		return nil
	}
	return Except(p.Replicas, p.Move.Original)
}

// Removing returns the replicas that a started move will remove.
func (p *Partition) Removing() []ids.NodeID {
	if !p.Moving() {
		return nil
	}
	return Except(p.Replicas, p.Move.Target)
}

// Filling reports whether a move has added the replica on node, and that replica is not known to
// have the committed records.
func (p *Partition) Filling(node ids.NodeID) bool {
	return p.Move != nil && !slices.Contains(p.Move.Original, node) &&
		!slices.Contains(p.ISR, node) && !slices.Contains(p.ELR, node) && !slices.Contains(p.LastKnownELR, node)
}

// OnlyCopy reports whether p has no replica but that on node, apart from those that a move is
// still filling.
func (p *Partition) OnlyCopy(node ids.NodeID) bool {
	return !slices.ContainsFunc(p.Replicas, func(id ids.NodeID) bool { return id != node && !p.Filling(id) })
}

// Survivor returns the replica that a started move leaves as the only one, or ids.NoNode if the
// move leaves several or removes none.
func (p *Partition) Survivor() ids.NodeID {
	if p.Moving() && len(p.Move.Target) == 1 && len(p.Replicas) > 1 {
		return p.Move.Target[0]
	}
	return ids.NoNode
}

// Except returns the nodes that are not among others, or nil.
func Except(nodes, others []ids.NodeID) (rest []ids.NodeID) {
	for _, id := range nodes {
		if !slices.Contains(others, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// CanGrow reports whether the cluster can move replicas and change its voters.
func (img *Image) CanGrow() bool { return img.features[VersionFeature] >= GrowthVersion }

// MoveCount returns the number of partitions that have a move, started or not.
func (img *Image) MoveCount() int { return img.moving.Len() }

// Moves returns those partitions, by topic name and number.
func (img *Image) Moves() iter.Seq2[*Topic, int] {
	return func(yield func(*Topic, int) bool) {
		var t *Topic
		img.moving.Scan(func(_ string, tp ids.TopicPartition) bool {
			if t == nil || t.Name != tp.Topic {
				t, _ = img.Topic(tp.Topic)
			}
			return yield(t, int(tp.Partition))
		})
	}
}

func moveKey(topic string, partition int) string {
	return string(binary.BigEndian.AppendUint32(append([]byte(topic), 0), uint32(partition)))
}

// noteMove keeps Image.moving up to date for partition i of t.
func (d *Delta) noteMove(t *Topic, i int, before, now *Move) {
	if (before == nil) == (now == nil) {
		return
	}
	if !d.ownMoving {
		d.ownMoving = true
		d.next.moving = d.base.moving.Copy()
	}
	if now == nil {
		d.next.moving.Delete(moveKey(t.Name, i))
		return
	}
	d.next.moving.Set(moveKey(t.Name, i), ids.TopicPartition{Topic: t.Name, Partition: int32(i)})
}

// BalancerRecord replaces what the balancer must remember across controller failovers.
type BalancerRecord struct {
	// Joined are the new brokers that have not been given their share yet.
	Joined []ids.NodeID
	// Draining are the brokers that give up their replicas and get no new ones.
	Draining []ids.NodeID
}

// Balancer returns the balancer's state.
func (img *Image) Balancer() BalancerRecord { return img.balancer }

func (b *BalancerRecord) empty() bool { return len(b.Joined) == 0 && len(b.Draining) == 0 }

func (*BalancerRecord) kind() (recordType, recordVersion) { return typeBalancer, 0 }

func (b *BalancerRecord) appendBody(dst []byte) []byte {
	return appendNodes(appendNodes(dst, b.Joined), b.Draining)
}

func (b *BalancerRecord) readBody(r *reader, _ recordVersion) {
	b.Joined, b.Draining = r.nodes(), r.nodes()
}

// The flags of a stored Placement.
const (
	flagPinned = 1 << iota
	flagMove
	flagPlanned
	flagStarted
	flagsEnd
)

func appendPlacement(dst []byte, p Placement) []byte {
	flag := func(set bool, bit int64) int64 {
		if set {
			return bit
		}
		return 0
	}
	flags := flag(p.Pinned, flagPinned)
	if p.Move == nil {
		return binary.AppendVarint(dst, flags)
	}
	flags |= flagMove | flag(p.Move.Planned, flagPlanned) | flag(p.Move.Started, flagStarted)
	return appendNodes(appendNodes(binary.AppendVarint(dst, flags), p.Move.Original), p.Move.Target)
}

func (r *reader) placement() Placement {
	flags := r.bounded(0, flagsEnd-1)
	p := Placement{Pinned: flags&flagPinned != 0}
	if flags&flagMove != 0 {
		p.Move = &Move{Original: r.nodes(), Target: r.nodes(), Planned: flags&flagPlanned != 0, Started: flags&flagStarted != 0}
		if len(p.Move.Original) == 0 || len(p.Move.Target) == 0 {
			r.fail("a move has no original or no target replicas")
		}
	}
	return p
}
