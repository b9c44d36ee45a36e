package operator

import (
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// Lifetimes expires the rows of a KeyValues, if that has a time to live.
//
// Every row then has a timer. An update leaves the timer alone, which saves two writes: when it
// fires early, it is set again.
type Lifetimes struct {
	task   *task.Task
	store  *state.Store
	ttl    int64
	timers *state.Timers // nil without a time to live, as is clock
	clock  *task.Clock
	remove func(e *state.Entry, deadline int64)
}

// open prepares l for the opening step. It calls remove for each row that expires.
func (l *Lifetimes) open(t *task.Task, store *state.Store, ttl int64, remove func(e *state.Entry, deadline int64)) {
	*l = Lifetimes{task: t, store: store, ttl: ttl, remove: remove}
	if ttl <= 0 {
		return
	}
	l.timers = state.NewTimers(store, state.SpaceTimers)
	store.OrderWrites(writeRank)
	expire := l.expire
	l.clock = t.NewStreamClock(task.ClockConfig{
		Advance: func(now int64) { l.timers.Fire(now, expire) },
		Next:    l.timers.Next,
	})
}

// begin is called before a row with the time ms is written to e.
func (l *Lifetimes) begin(e *state.Entry, ms int64) {
	if e.Value() == nil || ms < state.ReadTime(e.Value()) {
		l.timers.Set(state.AddTime(ms, l.ttl), e.Key())
	}
}

func (l *Lifetimes) expire(_ int64, storeKey []byte) {
	e := l.store.Entry(storeKey)
	if e.Value() == nil {
		return
	}
	deadline := l.deadline(e.Value())
	if deadline > l.clock.Now() {
		l.timers.Set(deadline, storeKey)
		return
	}
	l.task.Try(func() { l.remove(e, deadline) })
}

// Now returns the time from which the life of a row counts that has none of its own.
func (l *Lifetimes) Now() int64 {
	if ms, held := l.atRecord(); held {
		return ms
	}
	return l.task.StreamTime()
}

// Expired reports whether a stored row has expired for the record that is being processed. Behind a
// repartition topic such a row stays until the watermark has passed it too.
func (l *Lifetimes) Expired(stored []byte) bool {
	ms, held := l.atRecord()
	return held && l.deadline(stored) <= ms
}

// meetsExpired is Expired for a row, or nil, of the record's own key. It reports a row that is so
// much later that the record should have had another.
func (l *Lifetimes) meetsExpired(stored []byte) bool {
	ms, held := l.atRecord()
	if !held || stored == nil {
		return false
	}
	if row := state.ReadTime(stored); row-ms >= l.ttl && !l.task.IsFuture(row) {
		l.task.CountUnordered("a record has arrived after one of its key that is more than the TTL later, from another partition; "+
			"for the order of time, use a window, or a processor with timers", ms, row)
	}
	return l.Expired(stored)
}

func (l *Lifetimes) atRecord() (ms int64, held bool) {
	if l.clock == nil {
		return 0, false
	}
	return l.clock.AtRecord()
}

func (l *Lifetimes) deadline(stored []byte) int64 {
	return state.AddTime(state.ReadTime(stored), l.ttl)
}
