package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// planRetry is how long the balancer waits after a plan that was refused, or too large for one
// metadata entry, before it plans again by itself.
const planRetry = 30 * time.Second

// goal is what a plan is to reach, beside keeping replicas off the draining brokers.
type goal struct {
	even       bool
	leaving    []ids.NodeID
	fewerRacks bool
	unpin      bool // of the partitions that are not being moved
	// factor returns the replication factor that a partition is to have; nil keeps them all.
	factor func(t *metadata.Topic, now int) int
}

func (c *Core) settings() balance.Settings { return c.schema.Balancer(c.pending.Config(allBrokers)) }

// findMoves runs the planner. It is called on a frozen Core.
func (c *Core) findMoves(g goal) ([]plannedMove, *Refusal) {
	in := balance.Input{Brokers: c.brokersToPlan(g.leaving), Even: g.even, FewerRacks: g.fewerRacks}
	all := slices.AppendSeq(make([]located, 0, c.pending.PartitionCount()), c.partitions)
	in.Partitions = make([]balance.Partition, len(all))
	for i, at := range all {
		target := at.p.Target()
		in.Partitions[i] = balance.Partition{
			Name: at.name(), Replicas: target, Factor: len(target),
			Lagging: metadata.Except(target, at.p.ISR), Bytes: c.sizeOf(at), Pinned: pinned(at.p) && !(g.unpin && at.p.Move == nil),
		}
		if g.factor != nil {
			in.Partitions[i].Factor = g.factor(at.t, len(target))
		}
	}
	moves, err := c.planner(in)
	switch drained := c.pending.Balancer().Draining; {
	case errors.Is(err, balance.ErrTooFewBrokers) && len(drained) > 0:
		return nil, refuse(kerr.InvalidReplicationFactor, "%v; drained brokers %v get no replicas until moldau cluster drain %d --cancel", err, drained, drained[0])
	case errors.Is(err, balance.ErrTooFewBrokers):
		return nil, refuse(kerr.InvalidReplicationFactor, "%v", err)
	case errors.Is(err, balance.ErrTooFewRacks):
		return nil, refuse(kerr.InvalidReplicaAssignment, "%v; add one, or accept fewer racks with moldau cluster drain --allow-fewer-racks", err)
	case err != nil:
		return nil, refuse(kerr.InvalidReplicaAssignment, "%v", err)
	}
	var planned []plannedMove
	for i, at := range all {
		target, moved := at.p.Target(), len(moves) > 0 && moves[0].Partition == i
		if moved {
			target, moves = moves[0].Target, moves[1:]
		}
		if keep := in.Partitions[i].Pinned; moved || at.p.Pinned && !keep {
			planned = append(planned, plannedMove{partition: at.id(), target: target, pinned: keep})
		}
	}
	return planned, nil
}

func (c *Core) brokersToPlan(leaving []ids.NodeID) []balance.Broker {
	var brokers []balance.Broker
	left, racks := c.roomLeft(), c.settings().LeaderRacks
	leaving = slices.Concat(leaving, metadata.Except(c.pending.Balancer().Draining, leaving))
	for b := range c.pending.Brokers() {
		planned := balance.Broker{ID: b.ID, Rack: rackOf(b), FreeBytes: left[b.ID], PreferLeaders: slices.Contains(racks, rackOf(b))}
		planned.InMaintenance = c.pending.InMaintenance(b.ID)
		if slices.Contains(leaving, b.ID) {
			planned.State = balance.Leaving
		} else if !b.Active() || len(b.OfflineDirs) > 0 {
			planned.State = balance.Down
		}
		brokers = append(brokers, planned)
	}
	for _, id := range leaving {
		if _, registered := c.pending.Broker(id); !registered {
			brokers = append(brokers, balance.Broker{ID: id, State: balance.Leaving})
		}
	}
	return brokers
}

// queueMove returns the change that has a partition move to target when it is its turn. A move
// that has started keeps its turn.
func (c *Core) queueMove(at located, target []ids.NodeID, pin bool) *partitionChange {
	if at.p.Moving() {
		return c.startMove(at, target, true)
	}
	placement := metadata.Placement{Pinned: pin}
	if !slices.Equal(target, at.p.Replicas) {
		placement.Move = &metadata.Move{Original: at.p.Replicas, Target: target, Planned: true}
	}
	return c.setPlacement(at.t, at.p, placement)
}

// blocked returns why the move of p cannot make progress, or "".
func (c *Core) blocked(p *metadata.Partition) string {
	if p.Leader == ids.NoNode {
		return "the partition has no leader"
	}
	if c.waitsForMaintenance(p) {
		return fmt.Sprintf("broker %d is in maintenance mode, and would have to lead", p.Move.Target[0])
	}
	for _, id := range metadata.Except(p.Move.Target, slices.Concat(p.Move.Original, p.ISR)) {
		if b, ok := c.pending.Broker(id); !ok || !b.Active() {
			return fmt.Sprintf("broker %d is down", id)
		} else if b.WithoutRoom() {
			return fmt.Sprintf("the disks of broker %d are full", id)
		} else if len(b.OfflineDirs) > 0 {
			return fmt.Sprintf("broker %d has an offline log directory", id)
		}
	}
	return ""
}

// copying returns the brokers that the move of p keeps busy: the new replicas that are not in
// sync yet, and the leader that they copy from.
func copying(p *metadata.Partition) []ids.NodeID {
	busy := metadata.Except(p.Move.Target, slices.Concat(p.Move.Original, p.ISR))
	if busy == nil {
		return nil
	}
	return append(busy, p.Leader)
}

// StartMoves starts queued moves, so that no broker takes part in more than
// balancer.max.moves.per.broker. Blocked moves do not count, or one dead broker would stop all.
func (c *Core) StartMoves() Decision {
	if c.pending.MoveCount() == 0 {
		return Decision{}
	}
	busy, limit := map[ids.NodeID]int{}, c.settings().MovesPerBroker
	count := func(brokers []ids.NodeID) {
		for _, id := range brokers {
			busy[id]++
		}
	}
	for at := range c.moves {
		if at.p.Move.Started && c.blocked(at.p) == "" {
			count(copying(at.p))
		}
	}
	var recs []metadata.Record
	for at := range c.moves {
		if at.p.Move.Started || len(recs) >= decidedAtOnce || busy[at.p.Leader] >= limit {
			continue
		}
		brokers := copying(at.p)
		if !slices.ContainsFunc(brokers, func(id ids.NodeID) bool { return busy[id] >= limit }) && c.blocked(at.p) == "" {
			count(brokers)
			recs = c.startMove(at, at.p.Move.Target, true).appendTo(recs, at.t, at.index)
		}
	}
	return Decision{Why: "it is the turn of a planned move", Records: recs}
}

// joined returns the record that has a new broker get its share, if there is anything to share.
func (c *Core) joined(id ids.NodeID) []metadata.Record {
	state := c.pending.Balancer()
	if !c.pending.CanGrow() || c.pending.PartitionCount() == 0 || slices.Contains(state.Joined, id) || !c.settings().Auto {
		return nil
	}
	state.Joined = append(slices.Clip(state.Joined), id)
	return []metadata.Record{&state}
}

// drained returns the record that keeps replicas off a broker until an operator cancels its drain.
func (c *Core) drained(id ids.NodeID) []metadata.Record {
	state := c.pending.Balancer()
	if !c.pending.CanGrow() || slices.Contains(state.Draining, id) {
		return nil
	}
	state.Draining = append(slices.Clip(state.Draining), id)
	return []metadata.Record{&state}
}

// forgotten returns the record that takes an unregistered broker out of the balancer's state.
func (c *Core) forgotten(id ids.NodeID) []metadata.Record {
	state := c.pending.Balancer()
	if !slices.Contains(state.Joined, id) && !slices.Contains(state.Draining, id) {
		return nil
	}
	return []metadata.Record{&metadata.BalancerRecord{Joined: without(state.Joined, id), Draining: without(state.Draining, id)}}
}

// AutoBalance plans by itself: for brokers that have joined, and for those that have been down for
// balancer.replace.down.broker.after.ms. An error says why there is no plan; it tries again later.
func (c *Core) AutoBalance(now time.Time) (Decision, error) {
	if !c.pending.CanGrow() || now.Before(c.nextPlan) {
		return Decision{}, nil
	}
	arrived := slices.DeleteFunc(slices.Clone(c.pending.Balancer().Joined), func(id ids.NodeID) bool {
		b, ok := c.pending.Broker(id)
		return !ok || !b.Active()
	})
	settings := c.settings()
	lost := c.lostBrokers(settings.ReplaceAfter, now)
	if !settings.Auto || len(arrived) == 0 && len(lost) == 0 || !c.UsageReady(now) {
		return Decision{}, nil
	}
	why := fmt.Sprintf("brokers %v have joined", arrived)
	if len(lost) > 0 {
		why = fmt.Sprintf("brokers %v have been down for longer than balancer.replace.down.broker.after.ms", lost)
	}
	recs, refusal := c.plan(goal{even: len(arrived) > 0, leaving: lost})
	if refusal != nil && refusal.Code != kerr.NotController && len(arrived) > 0 && len(lost) > 0 {
		// That the lost brokers cannot be replaced is no reason to leave the new ones empty.
		lost = nil
		recs, refusal = c.plan(goal{even: true})
	}
	if refusal != nil && refusal.Code == kerr.NotController {
		return Decision{}, nil
	}
	if refusal != nil {
		c.nextPlan = now.Add(planRetry)
		return Decision{}, fmt.Errorf("%s: %s", why, refusal.Message)
	}
	if len(recs) > plannedAtOnce {
		c.nextPlan = now.Add(planRetry)
		return Decision{Why: why, Records: recs[:plannedAtOnce]}, nil
	}
	state := c.pending.Balancer() // more brokers may have joined during the plan
	// A broker that is replaced gets its share again if it comes back.
	state.Joined = slices.Concat(metadata.Except(state.Joined, slices.Concat(arrived, lost)), lost)
	return Decision{Why: why, Records: append(recs, &state)}, nil
}

// plannedAtOnce is the most moves that one plan queues: about 5 MB of records, where an entry
// takes 8.
const plannedAtOnce = 100_000

// lostBrokers returns the brokers that have been down for the given time and are still meant to
// have replicas. A new controller starts counting anew.
func (c *Core) lostBrokers(after time.Duration, now time.Time) (lost []ids.NodeID) {
	if after < 0 {
		return nil
	}
	for b := range c.pending.Brokers() {
		if b.Fenced && now.Sub(c.session(b.ID, now).heard) >= after && c.isTarget(b.ID) {
			lost = append(lost, b.ID)
		}
	}
	return lost
}
