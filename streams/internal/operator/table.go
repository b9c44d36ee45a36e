package operator

import (
	"unsafe"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// TableConfig says how a Table keeps and emits its rows.
type TableConfig[V any] struct {
	Store string
	Value Serde[V]
	// NeedOld says that a step downstream reads Change.Old.
	NeedOld bool
	// EveryUpdate turns coalescing off.
	EveryUpdate bool
}

// Table writes rows into entries of a store and emits the changes. The caller lays out the keys. A
// stored row is its time followed by its value.
//
// When the task coalesces, changes are held until its Flush, which emits one for each key, in the
// order of their last writes. So the changes of input that is in order are in order too, and no
// window downstream finds them late.
type Table[K, V any] struct {
	Store *state.Store
	Held  *HeldChanges
	// KeyAt is set if the time of a row is part of its key, as the end of a session is, so that an
	// entry stands for one key after another. It returns key with another time.
	KeyAt func(key K, time int64) K

	task     *task.Task
	cfg      TableConfig[V]
	out      *task.Outlet[Change[K, V]]
	watchers *task.Outlet[Change[K, V]]
	buf      []byte
	heldKeys []K // of the changes in Held
}

// NewTable returns a table that emits to out. The step that owns it is opening.
//
//go:noinline
func NewTable[K, V any](t *task.Task, cfg TableConfig[V], out *task.Outlet[Change[K, V]]) *Table[K, V] {
	w := &Table[K, V]{Store: t.Store(cfg.Store), task: t, cfg: cfg, out: out, watchers: task.NewOutlet[Change[K, V]](t)}
	w.Held = newHeldChanges(t, w.Store, int(unsafe.Sizeof(*new(K))), w.emit, func() { w.heldKeys = nil })
	return w
}

// Row decodes a stored row, or nil.
func (w *Table[K, V]) Row(stored []byte) Row[V] { return ReadRow(w.task, w.cfg.Value, stored) }

// ReadRow decodes a stored row, or nil, or fails the step.
func ReadRow[V any](t *task.Task, serde Serde[V], stored []byte) Row[V] {
	row, err := DecodeRow(serde, stored)
	for t.AwaitSerde(err) {
		row, err = DecodeRow(serde, stored)
	}
	t.Check(err)
	return row
}

// DecodeRow decodes a stored row, or nil.
func DecodeRow[V any](serde Serde[V], stored []byte) (Row[V], error) {
	if stored == nil {
		return Row[V]{}, nil
	}
	value, err := serde.Decode(stored[state.TimeBytes:])
	if err != nil {
		return Row[V]{}, DecodeError[V]("stored value", err)
	}
	return Row[V]{value, state.ReadTime(stored), true}, nil
}

// AppendRow appends the stored form of a row that is OK.
func (w *Table[K, V]) AppendRow(dst []byte, row Row[V]) []byte {
	return Encode(w.task, w.cfg.Value, state.AppendTime(dst, row.Time), row.Value)
}

// encode returns the stored form of row, or nil if it is not OK. That is valid until the next call.
func (w *Table[K, V]) encode(row Row[V]) []byte {
	if !row.OK {
		return nil
	}
	w.buf = w.AppendRow(w.buf[:0], row)
	return w.buf
}

// Write stores a row in e, the entry of key. stored is its stored form, or nil to delete e. It emits
// the change now or at the next Flush.
func (w *Table[K, V]) Write(e *state.Entry, key K, row Row[V], stored []byte) {
	hold := w.out.Used() && w.task.Coalesce() && !w.cfg.EveryUpdate
	emit := w.out.Used() && !hold
	change := Change[K, V]{Key: key, New: row}
	if w.cfg.NeedOld && (emit || w.watchers.Used()) {
		change.Old = w.Row(e.Value())
	}
	if hold {
		w.hold(e, key, row.Time, stored)
	} else {
		w.Store.Set(e, stored)
	}
	if w.watchers.Used() {
		w.watchers.Emit(change)
	}
	if emit {
		w.out.Emit(change)
	}
}

// Watch gives the opening step every change at once, also while the table coalesces. A step that
// looks rows up needs that: a row that it has seen may come and go between two flushes.
func (w *Table[K, V]) Watch(receive func(Change[K, V])) { w.watchers.Subscribe(receive) }

func (w *Table[K, V]) hold(e *state.Entry, key K, time int64, stored []byte) {
	h := w.Held.write(e, time, stored)
	if !h.merged {
		if w.heldKeys == nil {
			w.heldKeys = make([]K, 0, cap(w.Held.changes))
		}
		w.heldKeys = append(w.heldKeys, key)
	} else if w.KeyAt != nil && stored == nil && w.task.Replaying() && (h.old == nil || h.moved()) {
		// A flush deletes only the committed key, so a replay deletes the keys in between at once.
		w.out.Emit(Change[K, V]{Key: key, New: Row[V]{Time: time}, Required: true})
	}
}

// emit emits the held change with the given index.
func (w *Table[K, V]) emit(index int, required bool) {
	h := &w.Held.changes[index]
	change := Change[K, V]{Key: w.heldKeys[index], New: w.Row(h.entry.Value()), Required: required}
	change.New.Time = h.time
	if w.cfg.NeedOld {
		change.Old = w.Row(h.old)
	}
	if w.KeyAt != nil {
		change.Key = w.KeyAt(change.Key, h.time)
		if h.moved() {
			oldTime := state.ReadTime(h.old)
			w.out.Emit(Change[K, V]{Key: w.KeyAt(change.Key, oldTime), New: Row[V]{Time: oldTime}, Old: change.Old, Required: required})
			if change.Old = (Row[V]{}); !change.New.OK {
				return
			}
		}
	}
	w.out.Emit(change)
}

// Announce emits a change at once, for a caller that writes its rows to the store itself.
func Announce[K, V any](w *Table[K, V], change Change[K, V]) {
	w.watchers.Emit(change)
	w.out.Emit(change)
}
