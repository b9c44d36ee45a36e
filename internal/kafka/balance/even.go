package balance

import (
	"cmp"
	"slices"
)

const (
	// sampleSize is the number of replicas among which a move is chosen. Looking at all of a
	// broker's replicas for each move would take minutes in a large cluster.
	sampleSize = 12
	// sameSizeBytes is a difference in size that is not worth a worse spread of topics.
	sameSizeBytes = 1 << 20
	// Bytes count as even while no broker is above the mean by a tenth and by slackBytes. Below
	// that, the copying would cost more than it gains.
	slackBytes = 256 << 20
)

// pairs is a set of givers and takers, by the index of the taker and then of the giver.
type pairs [][]bool

func (c *cluster) noPairs() pairs {
	set := make(pairs, c.brokerCount)
	for i := range set {
		set[i] = make([]bool, c.brokerCount)
	}
	return set
}

// resort is a stable sort by load that is quick where only two brokers have changed.
func resort(brokers []*broker) {
	for i, b := range brokers {
		for ; i > 0 && byLoad(b, brokers[i-1]) < 0; i-- {
			brokers[i], brokers[i-1] = brokers[i-1], b
		}
	}
}

// mean returns what an active broker has on average.
func (c *cluster) mean() (count float64, bytes int64) {
	for _, b := range c.active {
		count += float64(b.count)
		bytes += b.bytes
	}
	n := max(len(c.active), 1)
	return count / float64(n), bytes / int64(n)
}

// evenCounts moves replicas from the fullest brokers to the emptiest, until no move is left between
// two that differ by more than one.
func (c *cluster) evenCounts() {
	meanCount, meanBytes := c.mean()
	brokers := slices.Clone(c.active)
	blocked := c.noPairs()
	for {
		resort(brokers)
		from, to := nextPair(brokers, blocked, func(from, to *broker) bool { return from.count > to.count+1 })
		if from == nil {
			return
		}
		// The size that would bring both brokers to the mean, if all their moves had it.
		give := float64(from.bytes-meanBytes) / max(float64(from.count)-meanCount, 1)
		take := float64(meanBytes-to.bytes) / max(meanCount-float64(to.count), 1)
		if p := c.choose(from, to, int64(max((give+take)/2, 0))); p != nil {
			p.move(from, to)
		} else {
			blocked[to.index][from.index] = true
		}
	}
}

// nextPair returns the first broker of sorted that can take something, and the last that can give
// it something.
func nextPair(sorted []*broker, blocked pairs, uneven func(from, to *broker) bool) (from, to *broker) {
	for _, to := range sorted {
		for i := len(sorted) - 1; i >= 0 && uneven(sorted[i], to); i-- {
			if !blocked[to.index][sorted[i].index] {
				return sorted[i], to
			}
		}
	}
	return nil, nil
}

// choose returns a replica that can move, or nil if none can. It prefers one whose topic the move
// spreads no worse, then a size near the given one, then the topic that it spreads best.
func (c *cluster) choose(from, to *broker, size int64) (best *partition) {
	if len(from.movable) == 0 {
		return nil
	}
	var bestScore [3]int64
	step := max(size/4, sameSizeBytes)
	start := c.rng.IntN(len(from.movable))
	if !from.mayGive(to.rack) {
		return nil
	}
	// Neighbours tend to be of one topic. A prime stride larger than the list visits each once.
	const stride = 1_000_000_007
	for i, seen := 0, 0; i < len(from.movable) && seen < sampleSize; i++ {
		at := int((int64(start) + int64(i)*stride) % int64(len(from.movable)))
		p := from.movable[at]
		if !p.mayMove(from, to) {
			continue
		}
		seen++
		surplus := p.topic.surplus(from, to)
		score := [3]int64{min(surplus, 1), -max(p.Bytes-size, size-p.Bytes) / step, surplus}
		if best == nil || slices.Compare(score[:], bestScore[:]) > 0 {
			best, bestScore = p, score
			from.chosen = at
		}
	}
	return best
}

// evenBytes exchanges replicas between the brokers with the most and the fewest bytes, which
// leaves counts as they are.
func (c *cluster) evenBytes() {
	_, mean := c.mean()
	slack := max(mean/10, slackBytes)
	brokers := slices.Clone(c.active)
	blocked := c.noPairs()
	for {
		slices.SortStableFunc(brokers, func(a, b *broker) int { return cmp.Compare(a.bytes, b.bytes) })
		from, to := nextPair(brokers, blocked, func(from, to *broker) bool {
			return from.bytes > mean && to.bytes < mean && (from.bytes > mean+slack || to.bytes < mean-slack)
		})
		if from == nil {
			return
		}
		if !exchange(from, to, min(from.bytes-mean, mean-to.bytes)) {
			blocked[to.index][from.index] = true
		}
	}
}

// exchange gives heavy the smallest replica of light, in return for the one that shifts closest
// to want bytes. It reports false if none brings the two brokers closer by enough to be worth it.
func exchange(heavy, light *broker, want int64) bool {
	if !light.mayGive(heavy.rack) {
		return false
	}
	var small, large *partition
	for _, p := range light.movable {
		if (small == nil || p.Bytes < small.Bytes) && p.mayMove(light, heavy) {
			small = p
		}
	}
	if small == nil {
		return false
	}
	miss := func(p *partition) int64 { return max(p.Bytes-small.Bytes-want, want+small.Bytes-p.Bytes) }
	for _, p := range heavy.movable {
		shift := p.Bytes - small.Bytes
		// Shifting the whole difference would only have the two change places.
		worthIt := shift > max(want/64, small.Bytes/4, sameSizeBytes) && shift <= (heavy.bytes-light.bytes)/4*3
		if worthIt && (large == nil || miss(p) < miss(large)) && p.mayMove(heavy, light) {
			large = p
		}
	}
	if large == nil {
		return false
	}
	large.move(heavy, light)
	small.move(light, heavy)
	return true
}
