package balance

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// repair takes partitions off the leaving brokers and gives them their replication factor. The
// largest go first, while there is the most choice of where they fit.
func (c *cluster) repair(fewerRacks bool) error {
	var todo []*partition
	for i := range c.partitions {
		if p := &c.partitions[i]; len(p.on) != p.Factor || slices.ContainsFunc(p.on, leaving) {
			todo = append(todo, p)
		}
	}
	slices.SortStableFunc(todo, func(a, b *partition) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, p := range todo {
		for len(p.on) > p.Factor {
			b := p.leastNeeded()
			p.on = slices.DeleteFunc(p.on, func(other *broker) bool { return other == b })
			b.lose(p)
		}
		if err := c.evacuate(p, fewerRacks); err != nil {
			return err
		}
		for len(p.on) < p.Factor {
			to, err := c.destination(p, nil)
			if err != nil {
				return err
			}
			p.on = append(p.on, to)
			to.gain(p)
			to.FreeBytes -= p.Bytes
		}
	}
	return nil
}

func leaving(b *broker) bool { return b.State == Leaving }

// leastNeeded returns the replica to drop: one that is leaving, down or lagging, then one that
// shares its rack, then the one on the fullest broker.
func (p *partition) leastNeeded() *broker {
	lagging := func(b *broker) int {
		if slices.Contains(p.Lagging, b.ID) {
			return 1
		}
		return 0
	}
	return slices.MaxFunc(p.on, func(a, b *broker) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(lagging(a), lagging(b)),
			cmp.Compare(p.inRack(a.rack, a), p.inRack(b.rack, b)), byLoad(a, b))
	})
}

func (c *cluster) evacuate(p *partition, fewerRacks bool) error {
	racks := p.racks()
	for _, from := range slices.Clone(p.on) {
		if !leaving(from) {
			continue
		}
		to, err := c.destination(p, from)
		if err != nil {
			return err
		}
		p.move(from, to)
	}
	if now := p.racks(); now < racks && !fewerRacks {
		return fmt.Errorf("%w: partition %d of topic %q is in %d racks and would be in %d; no other rack has an available broker with room for it",
			ErrTooFewRacks, p.Name.Partition, p.Name.Topic, racks, now)
	}
	return nil
}

func (p *partition) racks() (n int) {
	for i, b := range p.on {
		if !slices.ContainsFunc(p.on[:i], func(other *broker) bool { return other.rack == b.rack }) {
			n++
		}
	}
	return n
}

// destination returns the broker for a new replica of p, which replaces the one on from, if any:
// the emptiest of those in the racks that have the fewest of p's replicas.
func (c *cluster) destination(p *partition, from *broker) (*broker, error) {
	var best *broker
	bestInRack, full := 0, false
	for _, b := range c.active {
		if !p.fits(b) {
			full = full || !slices.Contains(p.on, b)
			continue
		}
		n := p.inRack(b.rack, from)
		if p.forcesToLead(b) {
			n = math.MaxInt // the last resort
		}
		if best == nil || cmp.Or(cmp.Compare(n, bestInRack), byLoad(b, best)) < 0 {
			best, bestInRack = b, n
		}
	}
	switch {
	case best != nil:
		return best, nil
	case full:
		return nil, fmt.Errorf("%w: no broker has room for a replica of partition %d of topic %q, which has %d bytes; add brokers or disks",
			ErrNoSpace, p.Name.Partition, p.Name.Topic, p.Bytes)
	}
	return nil, fmt.Errorf("%w: partition %d of topic %q needs %d replicas, and %d brokers are available; add or start brokers, or lower the replication factor",
		ErrTooFewBrokers, p.Name.Partition, p.Name.Topic, p.Factor, len(c.active))
}

// spreadOverRacks moves replicas that share a rack into racks that their partition is not in.
func (c *cluster) spreadOverRacks() {
	if !slices.ContainsFunc(c.active, func(b *broker) bool { return b.rack != c.active[0].rack }) {
		return
	}
	for i := range c.partitions {
		p := &c.partitions[i]
		for from := p.crowded(); from != nil && !p.Pinned; from = p.crowded() {
			to, err := c.destination(p, from)
			if err != nil || p.inRack(to.rack, from) > 0 {
				break
			}
			p.move(from, to)
		}
	}
}

// crowded returns the fullest active broker whose replica shares a rack with another, or nil.
func (p *partition) crowded() (fullest *broker) {
	for _, b := range p.on {
		if b.State == Active && p.inRack(b.rack, b) > 0 && (fullest == nil || byLoad(b, fullest) > 0) {
			fullest = b
		}
	}
	return fullest
}
