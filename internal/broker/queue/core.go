package queue

import (
	"container/heap"
	"time"

	"github.com/tidwall/btree"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Batch is a record batch of the log, with the offsets from Base up to Next.
type Batch struct {
	Base, Next ids.Offset
	Bytes      int
	// Marker is set for the end of a transaction. As in Kafka a member acquires its offset, and
	// acknowledges it as a gap. Whatever else ends that delivery finishes it too.
	Marker bool
	// Unchecked is set for a batch of Producer's transaction that was admitted without asking whether
	// that is aborted. It matters once the group reads committed records.
	Unchecked bool
	Producer  ids.ProducerID
}

type runState uint8

const (
	untracked runState = iota // new, or finished
	blocked                   // behind an earlier record of its key
	sleeping                  // until due
	ready
	acquired  // by owner, until due
	archiving // until the coordinator has stored that
	dead      // until it is in the dead-letter topic
	runStates
)

// A run is adjacent records of one batch that are in the same state. A blocked record is a run
// of its own, since it is released alone.
type run struct {
	first, last ids.Offset
	batch       *Batch
	flight      Extent // the batches of its first delivery (Java: InFlightBatch); until then its own
	due         time.Time
	owner       string
	timer       int // the index in Core.timers, while sleeping or acquired
	deliveries  int16
	state       runState
	rejected    bool

	places []place // of each record, if they are in Core.order; else nil
}

func (r *run) len() int { return int(r.last - r.first + 1) }

// count returns how many records a member would see of the run.
func (r *run) count() int {
	if r.batch.Marker {
		return 0
	}
	return r.len()
}

// Core is the state machine of one share partition. Every offset below end that is in no run is
// finished, so its memory does not grow while a slow record holds the start offset back.
type Core struct {
	policy *Policy

	end ids.Offset // the first offset that has not been admitted
	// restored is the stored state at and after end. Admission consumes it.
	restored []share.Batch
	// delivered is the offset after the last one that was acquired.
	delivered ids.Offset

	runs    btree.Map[ids.Offset, *run] // by first offset
	ready   btree.Map[ids.Offset, *run]
	dead    btree.Map[ids.Offset, *run]
	timers  timerHeap
	order   keyOrder
	records [runStates]int
	full    bool // WaitingMax was reached, and a tenth of it has not been freed since

	// report is as of the last write that was taken, but for its Wait.
	report     wire.ShareReport
	letterWait wire.Wait // set while the dead-letter topic takes no letter
	// An open transaction at heldAt has kept the group from later records since heldSince, if that is set.
	heldAt    ids.Offset
	heldSince time.Time

	pending, writing changes
	stats            Stats
}

// NewCore returns the core for a stored state, whose Start is known.
func NewCore(policy *Policy, state share.State) *Core {
	c := &Core{policy: policy, end: state.Start, delivered: state.Start, restored: state.Batches}
	c.order.tails = make(map[uint64]*place)
	c.report = state.Report
	c.advance(c.end)
	return c
}

// SetPolicy takes effect for what happens from now on. Records that were admitted keep their delay
// and their place in the order of their key.
func (c *Core) SetPolicy(policy *Policy) { c.policy = policy }

// Start returns the first offset that is not finished.
func (c *Core) Start() ids.Offset {
	if first, _, ok := c.runs.Min(); ok {
		return first
	}
	return c.end
}

// Idle reports whether the core holds nothing that loading the stored state would lose or delay.
func (c *Core) Idle() bool {
	return !c.Dirty() && c.records[acquired]+c.records[sleeping]+c.records[archiving]+c.records[dead] == 0
}

// Due returns when Tick has something to do, or the zero time.
func (c *Core) Due() time.Time {
	if len(c.timers) == 0 {
		return time.Time{}
	}
	return c.timers[0].due
}

// Tick wakes the records whose time has come, and takes back those whose lock has expired.
func (c *Core) Tick(now time.Time) {
	for len(c.timers) > 0 && !c.timers[0].due.After(now) {
		if r := c.timers[0]; r.state == sleeping {
			c.move(r, ready)
		} else {
			c.stats.Expired += int64(r.count())
			c.release(r, now)
		}
	}
}

// move changes the state of a run. due must not change while the run is sleeping or acquired.
func (c *Core) move(r *run, to runState) {
	switch r.state {
	case ready:
		c.ready.Delete(r.first)
	case dead:
		c.dead.Delete(r.first)
	case sleeping, acquired:
		heap.Remove(&c.timers, r.timer)
	}
	c.records[r.state] -= r.len()
	c.records[to] += r.len()
	switch r.state = to; to {
	case ready:
		c.ready.Set(r.first, r)
	case dead:
		c.dead.Set(r.first, r)
	case sleeping, acquired:
		heap.Push(&c.timers, r)
	}
}

// moveUntil is move to a state that ends at due.
func (c *Core) moveUntil(r *run, to runState, due time.Time) {
	c.move(r, untracked)
	r.due = due
	c.move(r, to)
}

// offer makes a run that is not blocked ready, at due if that is still to come.
func (c *Core) offer(r *run, due, now time.Time) {
	if due.After(now) {
		c.moveUntil(r, sleeping, due)
	} else {
		c.move(r, ready)
	}
}

// cut returns the part of r from first to last as a run of its own. The two must overlap.
func (c *Core) cut(r *run, first, last ids.Offset) *run {
	if r.first < first {
		r = c.split(r, first)
	}
	if r.last > last {
		c.split(r, last+1)
	}
	return r
}

// split ends r before an offset, and returns a new run for the rest.
func (c *Core) split(r *run, at ids.Offset) *run {
	rest := *r
	rest.first, rest.state, r.last = at, untracked, at-1
	if r.places != nil {
		r.places, rest.places = r.places[:r.len()], r.places[r.len():]
	}
	c.records[r.state] -= rest.len()
	c.runs.Set(at, &rest)
	c.move(&rest, r.state)
	return &rest
}

// from returns the first run of a tree that ends at or after an offset, or nil.
func from(tree *btree.Map[ids.Offset, *run], offset ids.Offset) (found *run) {
	if r, ok := tree.Get(offset); ok {
		return r
	}
	tree.Descend(offset, func(_ ids.Offset, r *run) bool { found = r; return false })
	if found != nil && found.last >= offset {
		return found
	}
	found = nil
	tree.Ascend(offset, func(_ ids.Offset, r *run) bool { found = r; return false })
	return found
}

// each calls f with the part of each run of a tree that lies from first to last. f may move it.
func (c *Core) each(tree *btree.Map[ids.Offset, *run], first, last ids.Offset, f func(*run)) {
	for first <= last {
		r := from(tree, first)
		if r == nil || r.first > last {
			return
		}
		r = c.cut(r, first, last)
		first = r.last + 1
		f(r)
	}
}

// timerHeap orders runs by due.
type timerHeap []*run

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].timer, h[j].timer = i, j
}

func (h *timerHeap) Push(x any) {
	r := x.(*run)
	r.timer = len(*h)
	*h = append(*h, r)
}

func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	r := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return r
}
