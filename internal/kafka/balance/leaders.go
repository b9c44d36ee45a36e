package balance

import "slices"

// evenLeaders reorders replicas so that the brokers are the preferred leader equally often. Unless
// all is set, it reorders only partitions that the plan changes anyway.
func (c *cluster) evenLeaders(all bool) {
	var free []*partition
	for i := range c.partitions {
		p := &c.partitions[i]
		p.on[0].leaders++
		if !p.Pinned && p.on[0].State == Active && (all || p.changed()) {
			free = append(free, p)
		}
	}
	// In the order of the input, the first topics would bear all changes.
	c.rng.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
	for _, p := range free {
		if !p.mayLead(p.on[0]) {
			p.lead(p.lightestLeader())
		}
	}
	for changed := true; changed; {
		changed = false
		for _, p := range free {
			if b := p.lightestLeader(); b.leaders+1 < p.on[0].leaders {
				p.lead(b)
				changed = true
			}
		}
	}
	c.shiftAlongChains(free)
}

// mayLead reports whether b is active, and in a preferred rack if any active replica of p is.
func (p *partition) mayLead(b *broker) bool {
	preferred := func(b *broker) bool { return b.State == Active && b.PreferLeaders }
	return preferred(b) || b.State == Active && !slices.ContainsFunc(p.on, preferred)
}

func (p *partition) lightestLeader() (lightest *broker) {
	for _, b := range p.on {
		if (lightest == nil || b.leaders < lightest.leaders) && p.mayLead(b) {
			lightest = b
		}
	}
	return lightest
}

func (p *partition) lead(b *broker) {
	i := slices.Index(p.on, b)
	p.on[0].leaders--
	b.leaders++
	p.on[0], p.on[i] = b, p.on[0]
}

// shiftAlongChains evens out brokers that share no partition: a hands one to b, which hands
// another to c.
func (c *cluster) shiftAlongChains(free []*partition) {
	led := map[*broker][]*partition{}
	for _, p := range free {
		led[p.on[0]] = append(led[p.on[0]], p)
	}
	stuck := map[*broker]bool{}
	for {
		var from *broker
		for _, b := range c.active {
			if !stuck[b] && (from == nil || b.leaders > from.leaders) {
				from = b
			}
		}
		if from == nil || !slices.ContainsFunc(c.active, func(b *broker) bool { return b.leaders+1 < from.leaders }) {
			return
		}
		to, via := findChain(from, led, len(c.active))
		stuck[from] = to == nil
		for to != nil && to != from {
			p, giver := via[to], via[to].on[0]
			led[giver] = slices.DeleteFunc(led[giver], func(other *partition) bool { return other == p })
			led[to] = append(led[to], p)
			p.lead(to)
			to = giver
		}
	}
}

// findChain searches breadth first for a broker that leads at least two partitions fewer than from.
// via has, for each broker on the way, the partition that it would take over.
func findChain(from *broker, led map[*broker][]*partition, brokers int) (to *broker, via map[*broker]*partition) {
	via = map[*broker]*partition{from: nil}
	for queue := []*broker{from}; len(queue) > 0 && len(via) < brokers; queue = queue[1:] {
		for _, p := range led[queue[0]] {
			for _, b := range p.on[1:] {
				if _, seen := via[b]; seen || !p.mayLead(b) {
					continue
				}
				if via[b] = p; b.leaders+1 < from.leaders {
					return b, via
				}
				queue = append(queue, b)
			}
		}
	}
	return nil, nil
}
