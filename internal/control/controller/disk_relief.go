package controller

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// The pause between two plans for disks, while one is filling and while they are only over their
	// limit. Every broker reports all its sizes for each, so it grows with the cluster.
	fillingPause      = time.Second
	overLimitPause    = 10 * time.Second
	pausePerPartition = time.Millisecond

	// growthUnseen is how long after a move its target may not have measured the replica's growth yet.
	growthUnseen = 5 * time.Second
)

// relief is what the controller remembers of its moves off pressed disks. It is no metadata: the
// next controller counts their bytes, but not their growth.
type relief struct {
	asked   time.Time // since when a plan waits for the brokers' disks, or zero
	planned time.Time
	moves   map[PartitionID]reliefMove
}

type reliefMove struct {
	to     ids.NodeID
	growth float64
	reason balance.Reason
	seen   time.Time // when it was last unfinished
}

// exchangePressure notes whether a broker needs help with a disk, and tells it why it got none.
func (c *Core) exchangePressure(s *session, req *kmsg.BrokerHeartbeatRequest, resp *kmsg.BrokerHeartbeatResponse) {
	reason, _ := balance.PressureField.Get(&req.UnknownTags) // nil if it is not valid
	if reason == nil {
		s.pressure, s.stuck = "", nil
		return
	}
	s.pressure = *reason
	if len(s.stuck) > 0 {
		balance.StuckField.Set(&resp.UnknownTags, s.stuck)
	}
}

// RelieveDisks moves replicas to other brokers from the disks that their own brokers cannot relieve.
func (c *Core) RelieveDisks(now time.Time) Decision {
	c.forgetRelief(now)
	if !c.reliefDue(now) || !c.pending.CanGrow() || !c.settings().Auto {
		c.relief.asked = time.Time{}
		return Decision{}
	}
	if !c.disksReported(now) {
		return Decision{}
	}
	in := c.gatherDisks()
	c.relief.asked, c.relief.planned = time.Time{}, now
	plan := balance.PlanDisks(in.DiskInput)
	for _, s := range c.sessions {
		s.stuck = map[string]string{}
	}
	for i, why := range plan.Stuck {
		c.sessions[in.Disks[i].Broker].stuck[in.dirs[i]] = why
	}
	if c.relief.moves == nil {
		c.relief.moves = map[PartitionID]reliefMove{}
	}
	var recs []metadata.Record
	relieved := map[ids.NodeID]bool{}
	for _, m := range plan.Moves {
		r, at := in.Replicas[m.Replica], in.partitions[m.Replica]
		from, to := in.Disks[r.Disk].Broker, in.Disks[m.To].Broker
		target := slices.Clone(settledReplicas(at.p))
		target[slices.Index(target, from)] = to
		recs = c.queueMove(at, target, false).appendTo(recs, at.t, at.index)
		c.relief.moves[at.id()] = reliefMove{to: to, growth: r.Growth, reason: m.Reason, seen: now}
		relieved[from] = true
	}
	return Decision{Why: fmt.Sprintf("disks of brokers %v are running out of space", slices.Sorted(maps.Keys(relieved))), Records: recs}
}

func (at located) id() PartitionID { return PartitionID{Topic: at.t.ID, Partition: int32(at.index)} }

func (c *Core) locateByID(id PartitionID) (located, bool) {
	t, ok := c.pending.TopicByID(id.Topic)
	if !ok || id.Partition < 0 || int(id.Partition) >= len(t.Partitions) {
		return located{}, false
	}
	return located{t: t, p: t.Partitions[id.Partition], index: int(id.Partition)}, true
}

// settledReplicas returns the replicas that a partition has without its move.
func settledReplicas(p *metadata.Partition) []ids.NodeID {
	if p.Move != nil {
		return p.Move.Original
	}
	return p.Replicas
}

func (c *Core) forgetRelief(now time.Time) {
	for id, m := range c.relief.moves {
		at, ok := c.locateByID(id)
		switch {
		case !ok || !slices.Contains(at.p.Target(), m.to) || at.p.Move == nil && now.Sub(m.seen) > growthUnseen:
			delete(c.relief.moves, id)
		case at.p.Move != nil:
			m.seen = now
			c.relief.moves[id] = m
		}
	}
}

func (c *Core) reliefDue(now time.Time) bool {
	rested := now.Sub(c.relief.planned) - time.Duration(c.pending.PartitionCount())*pausePerPartition
	for b := range c.pending.Brokers() {
		s := c.sessions[b.ID]
		if s == nil || s.pressure == "" || !b.Active() {
			continue
		}
		if rested >= overLimitPause || s.pressure == balance.Filling && rested >= fillingPause {
			return true
		}
	}
	return false
}

// disksReported has the brokers asked for their disks, and reports whether they have answered. An
// earlier report would not show the moves of the last plan, which would then be made twice.
func (c *Core) disksReported(now time.Time) bool {
	if c.relief.asked.IsZero() {
		c.relief.asked = now
	}
	all := true
	for b := range c.pending.Brokers() {
		if s := c.session(b.ID, now); b.Active() && !s.reported.After(c.relief.asked) {
			all = false
			if s.asked.IsZero() {
				s.asked = now
			}
		}
	}
	return all || now.Sub(c.relief.asked) >= usagePatience
}

// reliefInput is the input of a plan, and what its indexes stand for.
type reliefInput struct {
	balance.DiskInput
	dirs       []string  // of Disks
	partitions []located // of Replicas
}

// gatherDisks leaves out the brokers that have not reported disks, as those of earlier releases never do.
func (c *Core) gatherDisks() *reliefInput {
	in := &reliefInput{DiskInput: balance.DiskInput{Across: true, Relieve: true, CopyRate: c.settings().CopyRate, Racks: map[ids.NodeID]string{}}}
	arriving := c.arrivingLoads()
	for _, b := range c.brokersToPlan(nil) {
		in.Racks[b.ID] = b.Rack
		s := c.sessions[b.ID]
		if s == nil || !s.reported.After(c.relief.asked) {
			continue
		}
		for _, offer := range s.usage.Disks {
			disk := offer.Disk
			if !disk.Closed {
				disk = disk.Gaining(arriving[b.ID], 0)
			}
			disk.Broker = b.ID
			disk.Closed = disk.Closed || b.State != balance.Active || b.InMaintenance || b.FreeBytes < 0
			in.Disks = append(in.Disks, disk)
			in.dirs = append(in.dirs, offer.Dir)
			for _, r := range offer.Replicas {
				c.addOffered(in, len(in.Disks)-1, r)
			}
		}
	}
	return in
}

// arrivingLoads returns what moves add to each broker beyond what it has measured.
func (c *Core) arrivingLoads() map[ids.NodeID]balance.Load {
	loads := map[ids.NodeID]balance.Load{}
	for at := range c.moves {
		for _, id := range metadata.Except(at.p.Move.Target, at.p.Move.Original) {
			loads[id] = balance.Load{Bytes: loads[id].Bytes + max(c.sizeOf(at)-c.sizeOn(id, at), 0)}
		}
	}
	for _, m := range c.relief.moves {
		loads[m.to] = balance.Load{Bytes: loads[m.to].Bytes, Growth: loads[m.to].Growth + m.growth}
	}
	return loads
}

// addOffered counts a replica as leaving its disk, or as free to leave it, or not at all.
func (c *Core) addOffered(in *reliefInput, disk int, r balance.OfferedReplica) {
	broker := in.Disks[disk].Broker
	at, exists := c.locateByID(PartitionID{Topic: r.Topic, Partition: r.Partition})
	blocked := exists && at.p.Move != nil && c.blocked(at.p) != ""
	switch {
	case !exists || !blocked && !slices.Contains(at.p.Target(), broker):
		in.Disks[disk] = in.Disks[disk].Losing(r.Load)
	case at.p.Leader == ids.NoNode:
	case at.p.Move == nil || blocked && onlyReplaces(at.p.Move, broker):
		r.Bytes = max(r.Bytes, c.sizeOf(at)) // a replica on a full disk is behind
		in.partitions = append(in.partitions, at)
		in.Replicas = append(in.Replicas, balance.DiskReplica{
			Name:   ids.TopicPartition{Topic: at.t.Name, Partition: r.Partition},
			Disk:   disk,
			Load:   r.Load,
			Others: without(settledReplicas(at.p), broker),
			Pinned: pinned(at.p),
		})
	}
}

// onlyReplaces reports whether m is a move of the balancer for which any other target would do as well.
func onlyReplaces(m *metadata.Move, broker ids.NodeID) bool {
	return m.Planned && len(m.Target) == len(m.Original) && slices.Equal(metadata.Except(m.Original, m.Target), []ids.NodeID{broker})
}
