package queue

// slabPlaces is how many places are allocated together, which bounds a run with keys. One slow record
// keeps its whole slab in memory.
const slabPlaces = 32

// A place is that of one record in the line of its key.
type place struct {
	key    uint64
	behind *run // the next record of the key, which is blocked
}

// keyOrder has a line for each key: its admitted records whose finish is not committed, in order.
type keyOrder struct {
	tails map[uint64]*place // the last of each line
	slab  []place           // not used yet
}

// enqueue adds a place to the line of a key. It returns that as a slice, and the place ahead of it or nil.
// Later calls fill the slice's spare capacity, in order.
func (o *keyOrder) enqueue(key uint64) (added []place, ahead *place) {
	if len(o.slab) == 0 {
		o.slab = make([]place, slabPlaces)
	}
	added, o.slab = o.slab[:1], o.slab[1:]
	added[0].key = key
	ahead = o.tails[key]
	o.tails[key] = &added[0]
	return added, ahead
}

// dequeue removes a place that is first in its line, and returns the record behind it or nil.
func (o *keyOrder) dequeue(p *place) *run {
	next := p.behind
	if next == nil {
		delete(o.tails, p.key)
	}
	p.behind = nil // or the slab would keep all later records of the key in memory
	return next
}
