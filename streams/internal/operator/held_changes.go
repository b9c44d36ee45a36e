package operator

import (
	"slices"
	"unsafe"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// HeldChanges has the changes that a Table holds until the task's next Flush, without their keys.
type HeldChanges struct {
	task     *task.Task
	store    *state.Store
	keyBytes int // what the table keeps for each change
	emit     func(index int, required bool)

	changes []heldChange // an entry's Tag is its index plus one
	writes  uint32       // since the last flush
	before  int          // the number of changes at the last flush, so that changes need not grow
}

type heldChange struct {
	entry  *state.Entry
	old    []byte // the committed row
	time   int64
	origin task.Origin
	write  uint32 // the number of its last write
	merged bool   // it stands for several writes
}

// moved reports whether there is a committed row, with another time.
func (h *heldChange) moved() bool { return h.old != nil && state.ReadTime(h.old) != h.time }

// newHeldChanges returns the changes of the opening step's table. After each flush it calls emptied.
//
//go:noinline
func newHeldChanges(t *task.Task, store *state.Store, keyBytes int, emit func(index int, required bool), emptied func()) *HeldChanges {
	c := &HeldChanges{task: t, store: store, keyBytes: keyBytes, emit: emit}
	t.OnFlush(func() {
		c.flush()
		emptied()
	})
	return c
}

// write sets e to a stored row, or nil, and returns its change. That has the next index unless it
// is merged.
func (c *HeldChanges) write(e *state.Entry, time int64, stored []byte) *heldChange {
	old := e.Value()
	c.store.Set(e, stored)
	merged := e.Tag != 0
	if !merged {
		if c.changes == nil {
			c.changes = make([]heldChange, 0, c.before+c.before/8)
		}
		c.changes = append(c.changes, heldChange{entry: e, old: old})
		e.Tag = int32(len(c.changes))
		c.store.Charge(int(unsafe.Sizeof(heldChange{})) + c.keyBytes + len(e.Key()) + len(old))
	}
	c.writes++
	h := &c.changes[e.Tag-1]
	h.time, h.origin = time, c.task.Current.Origin
	h.write, h.merged = c.writes, merged
	return h
}

// Release emits the change that is held for e, if any. A caller that is about to drop a row from
// the store calls it first, so that the row's last value is emitted and its removal is not.
func (c *HeldChanges) Release(e *state.Entry) {
	if e.Tag == 0 {
		return
	}
	current, index := c.task.Current, int(e.Tag-1)
	e.Tag = 0
	c.task.Try(func() { c.release(index) })
	c.changes[index].entry = nil
	c.task.Current = current
}

func (c *HeldChanges) release(index int) {
	h := &c.changes[index]
	stored, replaying := h.entry.Value(), c.task.Replaying()
	if stored == nil && h.old == nil && !replaying {
		return
	}
	// The input record is gone, so a dead letter has the value that failed in its place.
	c.task.Current = task.Current{Origin: h.origin}
	if stored != nil {
		c.task.Current.Value = stored[state.TimeBytes:]
	}
	c.emit(index, replaying && (h.merged || stored == nil))
}

func (c *HeldChanges) flush() {
	// Each element is the number of a write followed by an index, because integers sort fastest.
	order := make([]uint64, len(c.changes))
	for i := range c.changes {
		order[i] = uint64(c.changes[i].write)<<32 | uint64(i)
	}
	slices.Sort(order)
	for _, i := range order {
		if e := c.changes[uint32(i)].entry; e != nil {
			c.Release(e)
		}
	}
	c.changes, c.before, c.writes = nil, len(c.changes), 0
}
