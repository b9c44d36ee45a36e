package balance

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// State is what a broker can do for a plan.
type State int

const (
	// Active brokers give and take replicas.
	Active State = iota
	// Down brokers keep what they have, and take nothing.
	Down
	// Leaving brokers give up everything, whether they run or not.
	Leaving
)

// Broker is a broker as the planner sees it.
type Broker struct {
	ID    ids.NodeID
	Rack  string
	State State
	// FreeBytes is how much the plan may add to the broker.
	FreeBytes int64
	// PreferLeaders says that the broker is in one of preferred.leader.racks.
	PreferLeaders bool
	// InMaintenance says that the broker should lead nothing, and so get no only replica.
	InMaintenance bool
}

// Partition is a partition as the planner sees it.
type Partition struct {
	Name ids.TopicPartition
	// Replicas has the preferred leader first. A broker that is not among the input's is Down.
	Replicas []ids.NodeID
	// Factor is the number of replicas that it is to have.
	Factor int
	// Lagging are the replicas that are not in sync. They are the first to be removed.
	Lagging []ids.NodeID
	Bytes   int64
	Pinned  bool
}

// Input is what a plan is made from. The same input gives the same plan.
type Input struct {
	Brokers    []Broker
	Partitions []Partition
	// Even balances the whole cluster. Otherwise the plan changes only the partitions that are on a
	// leaving broker or lack their replication factor.
	Even bool
	// FewerRacks lets a partition that leaves a broker end up in fewer racks than it was in.
	FewerRacks bool
}

// Move gives a partition other replicas, or the same in another order.
type Move struct {
	Partition int // an index into Input.Partitions
	Target    []ids.NodeID
}

// The reasons why there is no plan. Errors wrap them.
var (
	ErrTooFewBrokers = errors.New("too few brokers")
	ErrTooFewRacks   = errors.New("too few racks")
	ErrNoSpace       = errors.New("not enough disk space")
)

// Plan returns the moves, in the order of the partitions.
func Plan(in Input) ([]Move, error) {
	c := newCluster(in)
	if err := c.repair(in.FewerRacks); err != nil {
		return nil, err
	}
	if in.Even {
		c.spreadOverRacks()
		c.evenCounts()
		c.evenBytes()
	}
	c.evenLeaders(in.Even)

	var moves []Move
	for i := range c.partitions {
		if p := &c.partitions[i]; p.changed() {
			move := Move{Partition: i, Target: make([]ids.NodeID, len(p.on))}
			for j, b := range p.on {
				move.Target[j] = b.ID
			}
			moves = append(moves, move)
		}
	}
	return moves, nil
}

// cluster is a plan under way.
type cluster struct {
	partitions  []partition
	active      []*broker // in the order of the input
	brokerCount int       // in any state
	rng         *rand.Rand
}

type broker struct {
	Broker
	index   int // numbers the brokers
	rack    int // numbers the racks, to compare them quickly
	count   int
	bytes   int64
	movable []*partition // its replicas that are not pinned, in no order
	leaders int

	chosen int   // where in movable the replica probably is that it loses next
	barred []int // racks that none of movable may move to; see mayGive
}

// partition has all that choosing a move reads in one place. A plan samples millions of them at
// random, and its time goes into cache misses.
type partition struct {
	on     []*broker
	inline [3]*broker // backs on, for the usual replication factors
	Bytes  int64
	topic  *topic
	*Partition
}

func newCluster(in Input) *cluster {
	c := &cluster{partitions: make([]partition, len(in.Partitions)), rng: rand.New(rand.NewPCG(1, 1))}
	racks, topics := numbering{}, map[string]*topic{}
	brokers := map[ids.NodeID]*broker{}
	add := func(b Broker) *broker {
		brokers[b.ID] = &broker{Broker: b, rack: racks.of(b.Rack), index: len(brokers)}
		return brokers[b.ID]
	}
	for _, b := range in.Brokers {
		if added := add(b); b.State == Active {
			c.active = append(c.active, added)
		}
	}
	for i := range in.Partitions {
		p := &c.partitions[i]
		p.Partition = &in.Partitions[i]
		if p.topic = topics[p.Name.Topic]; p.topic == nil {
			p.topic = new(topic)
			topics[p.Name.Topic] = p.topic
		}
		p.topic.partitions = append(p.topic.partitions, p)
		p.on, p.Bytes = p.inline[:0], p.Partition.Bytes
		for _, id := range p.Replicas {
			if brokers[id] == nil {
				add(Broker{ID: id, State: Down})
			}
			p.on = append(p.on, brokers[id])
			brokers[id].gain(p)
		}
	}
	c.brokerCount = len(brokers)
	for _, t := range topics {
		t.startCounting(c.brokerCount)
	}
	return c
}

type numbering map[string]int

func (n numbering) of(name string) int {
	if _, ok := n[name]; !ok {
		n[name] = len(n)
	}
	return n[name]
}

func (b *broker) gain(p *partition) {
	b.count++
	b.bytes += p.Bytes
	p.topic.count(b, 1)
	if !p.Pinned && b.State == Active {
		b.movable = append(b.movable, p)
	}
}

// lose does not free disk space: the copy stays until the move is complete.
func (b *broker) lose(p *partition) {
	b.count--
	b.bytes -= p.Bytes
	p.topic.count(b, -1)
	i := b.chosen
	if i >= len(b.movable) || b.movable[i] != p {
		i = slices.Index(b.movable, p)
	}
	if i >= 0 {
		last := len(b.movable) - 1
		b.movable[i], b.movable = b.movable[last], b.movable[:last]
	}
}

// byLoad orders brokers from the emptiest to the fullest.
func byLoad(a, b *broker) int {
	if a.count != b.count {
		return a.count - b.count
	}
	return cmp.Compare(a.bytes, b.bytes)
}

// move puts the replica that from has on to, at the same place in the order.
func (p *partition) move(from, to *broker) {
	p.on[slices.Index(p.on, from)] = to
	from.lose(p)
	to.gain(p)
	to.FreeBytes -= p.Bytes
	for _, b := range p.on {
		b.barred = slices.DeleteFunc(b.barred, func(rack int) bool { return p.racksAllow(b, rack) })
	}
}

// fits reports whether b can take a replica of p, whatever its rack.
func (p *partition) fits(b *broker) bool { return b.FreeBytes >= p.Bytes && !slices.Contains(p.on, b) }

// inRack counts the replicas of p in a rack, without the one on except.
func (p *partition) inRack(rack int, except *broker) (n int) {
	for _, b := range p.on {
		if b.rack == rack && b != except {
			n++
		}
	}
	return n
}

// forcesToLead reports whether a replica of p would have a broker lead in spite of maintenance mode.
func (p *partition) forcesToLead(b *broker) bool { return b.InMaintenance && p.Factor == 1 }

// mayMove reports whether the replica on from can go to to, and leave p spread over racks no worse.
func (p *partition) mayMove(from, to *broker) bool {
	return p.fits(to) && !p.forcesToLead(to) && p.racksAllow(from, to.rack)
}

func (p *partition) racksAllow(from *broker, rack int) bool {
	return p.inRack(rack, from) <= p.inRack(from.rack, from)
}

// mayGive reports whether racks allow any replica of b to move to a rack. Where there are as many
// racks as replicas none may, which is remembered: finding it out reads them all.
func (b *broker) mayGive(rack int) bool {
	allowed := func(p *partition) bool { return p.racksAllow(b, rack) }
	if slices.Contains(b.barred, rack) {
		if invariant.Enabled {
			_ = invariant.Check(!slices.ContainsFunc(b.movable, allowed), "broker %d has a replica for a barred rack", b.ID)
		}
		return false
	}
	if slices.ContainsFunc(b.movable, allowed) {
		return true
	}
	b.barred = append(b.barred, rack)
	return false
}

func (p *partition) changed() bool {
	return !slices.EqualFunc(p.on, p.Replicas, func(b *broker, id ids.NodeID) bool { return b.ID == id })
}
