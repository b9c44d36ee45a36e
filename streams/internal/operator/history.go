package operator

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// History makes a KeyValues versioned: the row of a key is the one with the highest time, and the
// rows before it are kept until the table's event time has passed their end by the retention.
type History struct {
	task      *task.Task
	store     *state.Store
	retention int64
	clock     *task.Clock
	timers    *state.Timers

	start    int64          // as stored in spaceHistoryStart
	readers  []func() int64 // how far the records of each step that looks rows up have arrived
	expiring *task.Outlet[int64]

	keyBuf, valueBuf []byte
}

// newHistory returns the history of the opening step's table.
func newHistory(t *task.Task, store *state.Store, retention int64) *History {
	h := &History{
		task: t, store: store, retention: retention,
		timers: state.NewTimers(store, spaceExpiry), start: HistoryStart(store), expiring: task.NewOutlet[int64](t),
	}
	h.store.OrderWrites(writeRank)
	if h.store.Time() == state.NoTime && h.hasRows() {
		// These rows were written before the table was versioned.
		h.setStart(t.StreamTime())
	}
	h.clock = t.NewClock(task.ClockConfig{Store: h.store, Advance: h.advance})
	t.OnTick(h.expire)
	return h
}

func (h *History) hasRows() bool {
	for range h.store.Scan([]byte{state.SpaceData}, []byte{state.SpaceData + 1}) {
		return true
	}
	return false
}

// Versions is a versioned table, for a step that looks rows up by time.
type Versions[K, V any] struct {
	// At is that of Rows.
	At func(key K, ms int64) (row Row[V], known bool)
	// Start returns the earliest time for which all rows are known. The rows before it are final.
	Start func() int64
	// Expiring emits each new Start, while the rows before it can still be read.
	Expiring *task.Outlet[int64]
}

// VersionsOf returns a versioned table for the opening step. No version expires while records that
// may need it are still on their way through that step's repartition topics.
func VersionsOf[K, V any](rows Rows[K, V]) Versions[K, V] {
	h := rows.History
	h.readers = append(h.readers, h.task.Arrived())
	return Versions[K, V]{At: rows.At, Start: func() int64 { return h.start }, Expiring: h.expiring}
}

// at is RowAt, but counts the step's record as late if the row has expired.
func (h *History) at(storeKey []byte, ms int64) (stored []byte, known bool) {
	stored, known = RowAt(h.store, storeKey, ms)
	if !known {
		h.task.CountExpired("a record is older than the history of the table that it is joined with, so it finds no row; "+
			"lengthen the history with Versioned, or take such records with LateRecords", ms, h.start)
	}
	return stored, known
}

// Late reports whether the update that is being processed, with the time ms, is too old to be kept.
func (h *History) Late(ms int64) bool { return ms < h.oldestUpdate(ms) }

func (h *History) oldestUpdate(ms int64) int64 {
	return max(h.start, h.clock.Judge(ms)-h.retention)
}

// admit moves the clock to an update with the time ms, and reports whether that is to be kept.
func (h *History) admit(ms int64) bool {
	if h.task.IsFuture(ms) {
		h.task.Check(fmt.Errorf("the update's time, %v, is in the future, so in a versioned table it would hide all later updates of its key; "+
			"pass the record with an error policy, or allow it with MaxFutureTime", time.UnixMilli(ms).UTC()))
	}
	if h.Late(ms) {
		h.task.CountExpired("an update is older than the history of its table, and is dropped; lengthen the history with Versioned",
			ms, h.oldestUpdate(ms))
		return false
	}
	h.clock.Observe(ms)
	h.expireSome()
	return true
}

// add records an update of e to a stored row, or nil. It reports whether that is the latest
// version, which the caller must then write to e.
func (h *History) add(e *state.Entry, ms int64, stored []byte) (isLatest bool) {
	next := version{start: ms, row: stored}
	state.CheckSize(len(e.Key()) + len(stored) + versionOverhead)
	latest, found := h.latest(e)
	if found && next.start < latest.start {
		h.insert(e.Key()[1:], next, latest.start)
		return false
	}
	h.supersede(e.Key()[1:], latest, found, next)
	return true
}

// latest returns the latest version of an entry in state.SpaceData, without an end.
func (h *History) latest(e *state.Entry) (v version, found bool) {
	if e.Value() != nil {
		return version{start: state.ReadTime(e.Value()), row: e.Value()}, true
	}
	if deleted := h.store.Get(h.deletionKey(e.Key()[1:])); deleted != nil {
		return version{start: state.ReadTime(deleted)}, true
	}
	return v, false
}

// supersede ends the latest version of key, if one was found, at the start of next.
func (h *History) supersede(key []byte, latest version, found bool, next version) {
	if found && latest.start < next.start {
		latest.end = next.start
		h.put(key, latest)
	}
	switch {
	case next.row == nil:
		h.store.Put(h.deletionKey(key), state.AppendTime(nil, next.start))
		h.timers.Set(next.start, h.deletionKey(key))
	case found && latest.row == nil:
		h.store.Put(h.deletionKey(key), nil)
	}
}

// insert adds a version that starts before the latest one, and cuts short the one that it falls in.
func (h *History) insert(key []byte, v version, latestStart int64) {
	other, found := versionAfter(h.store, key, v.start)
	switch {
	case !found:
		v.end = latestStart
	case other.start > v.start:
		v.end = other.start
	default:
		v.end = other.end
		if other.start < v.start {
			other.end = v.start
			h.put(key, other)
		}
	}
	h.put(key, v)
}

func (h *History) put(key []byte, v version) {
	h.keyBuf = appendVersionKey(h.keyBuf[:0], key, v.end)
	h.valueBuf = v.appendValue(h.valueBuf[:0])
	h.store.Put(h.keyBuf, h.valueBuf)
	h.timers.Set(v.end, h.keyBuf)
}

// deletionKey returns a key that is valid until the next call, or the next put.
func (h *History) deletionKey(key []byte) []byte {
	h.keyBuf = append(append(h.keyBuf[:0], spaceDeletions), key...)
	return h.keyBuf
}

// advance moves the start of the history as far as event time and the readers allow.
func (h *History) advance(now int64) {
	for _, arrived := range h.readers {
		now = min(now, arrived())
	}
	if start := now - h.retention; start > h.start {
		h.expiring.Emit(start)
		h.setStart(start)
	}
}

func (h *History) setStart(ms int64) {
	h.start = ms
	h.store.Put(historyStartKey, state.AppendTime(nil, ms))
}

// expireSome deletes more versions than an update can add, so that expiry keeps up with a backlog.
func (h *History) expireSome() {
	left := 8
	h.timers.Take(h.start, func(ms int64, storeKey, _ []byte) bool {
		h.remove(ms, storeKey)
		left--
		return left > 0
	})
}

// expire deletes the versions that no lookup can reach.
func (h *History) expire() {
	h.advance(h.clock.Now())
	began := time.Now()
	h.timers.Take(h.start, func(ms int64, storeKey, _ []byte) bool {
		h.remove(ms, storeKey)
		return !h.task.ShouldYield(began)
	})
}

// remove handles a timer. A key may have been deleted again since it was set.
func (h *History) remove(ms int64, storeKey []byte) {
	if storeKey[0] == spaceDeletions {
		if deleted := h.store.Get(storeKey); deleted == nil || state.ReadTime(deleted) > ms {
			return
		}
	}
	h.store.Put(storeKey, nil)
}
