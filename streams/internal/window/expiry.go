package window

import (
	"math"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// A deletion stays in the cache until the next commit, and many windows can expire at one moment.
// So they are deleted in batches: two for each new window, which keeps the store from growing, and
// some at each tick, which empties a store that gets no input.
const (
	windowsPerSweep  = 64
	deletionsPerTick = 1024
)

// expiry deletes the rows in spaceRows that are no longer used.
type expiry struct {
	spec    Spec
	store   *state.Store
	cursor  cursor
	pending int // windows added since the last sweep
	// release is called with a row that is in the cache, before it is deleted.
	release func(*state.Entry)
	buf     []byte
}

// newExpiry returns the expiry of the opening step's store.
func newExpiry(t *task.Task, spec Spec, store *state.Store, release func(*state.Entry)) *expiry {
	x := &expiry{spec: spec, store: store, cursor: newCursor(store, spec.timeSpace(), math.MinInt64), release: release}
	t.OnTick(func() { x.sweep(deletionsPerTick) })
	return x
}

// add registers the row of a new window.
func (x *expiry) add(key []byte, span Span) {
	if x.spec.Kind != Fixed {
		x.buf = indexKey(x.buf, key, span)
		x.store.Put(x.buf, present)
	}
	x.cursor.added(span.End)
	if x.pending++; x.pending == windowsPerSweep {
		x.pending = 0
		x.sweep(2 * windowsPerSweep)
	}
}

func (x *expiry) sweep(limit int) {
	x.cursor.walk(x.spec.unusedThrough(x.store.Time()), limit, func(timeKey, _ []byte) {
		x.remove(x.spec.splitTimeKey(timeKey))
	})
}

// remove deletes the row of a window, and its index entry.
func (x *expiry) remove(key []byte, span Span) {
	x.buf = x.spec.rowKey(x.buf, key, span)
	if e := x.store.Cached(x.buf); e != nil {
		x.release(e)
	}
	x.store.Put(x.buf, nil)
	if x.spec.Kind != Fixed {
		x.buf = indexKey(x.buf, key, span)
		x.store.Put(x.buf, nil)
	}
}
