package window

import (
	"fmt"
	"math"
	"slices"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// Config describes an aggregation of records with keys of type K into aggregates of type A. Its
// result is a table with keys of type W, each a K and a Span.
type Config[K, W, A any] struct {
	Spec  Spec
	Table operator.TableConfig[A]
	Key   operator.Serde[K]
	Join  func(K, Span) W
	Split func(W) (K, Span)
	// Merge combines the aggregates of two sessions.
	Merge func(earlier, later A) A
}

// Aggregator is a windowed aggregation in one task.
//
// A record may change several windows. All new rows are staged before any is written, so that a
// record on which a function fails changes none.
type Aggregator[K, W, A any] struct {
	cfg    Config[K, W, A]
	task   *task.Task
	store  *state.Store
	table  *operator.Table[W, A]
	expiry *expiry
	clock  *operator.IdleClock

	closed      int64         // the windows that end up to here are closed
	unemitted   cursor        // for fixed and sliding windows that are emitted on close
	closeTimers *state.Timers // for sessions

	// The record that is being added.
	update  operator.Update[K, A]
	tooLate int64 // it is late for the windows that end up to here
	missed  bool  // it was late for a window
	key     []byte
	staged  []staged[A]
	encoded []byte // backs the staged rows
	nearby  []Row  // for sliding windows

	buf []byte // for one key of the store at a time
}

// staged is a write that is yet to be made.
type staged[A any] struct {
	entry  *state.Entry
	span   Span
	row    operator.Row[A]
	stored []byte // nil for a deletion
}

// NewAggregator returns the aggregator of the opening step, which emits to out.
func NewAggregator[K, W, A any](t *task.Task, cfg Config[K, W, A], out *task.Outlet[operator.Change[W, A]]) *Aggregator[K, W, A] {
	table := operator.NewTable(t, cfg.Table, out)
	a := &Aggregator[K, W, A]{cfg: cfg, task: t, store: table.Store, table: table, closed: math.MinInt64}
	if emitted := a.store.Get([]byte{spaceEmitted}); emitted != nil {
		// This is kept apart from the clock so that a change of the grace period neither skips
		// windows nor emits them twice.
		a.closed = state.ReadTime(emitted)
	}
	a.unemitted = newCursor(a.store, cfg.Spec.timeSpace(), a.closed)
	if cfg.Spec.Kind == Sessions {
		a.closeTimers = state.NewTimers(a.store, spaceCloseTimers)
		table.KeyAt = a.sessionEndingAt
		a.store.OrderWrites(deletionsLast)
	}
	// Before the expiry's ticks, so that no window is deleted before it is emitted.
	t.OnTick(func() { a.advance(a.clock.Now()) })
	clock := task.ClockConfig{Store: a.store, Advance: a.advance, Next: a.nextClosing}
	a.clock = operator.NewIdleClock(t, clock, cfg.Spec.Idle, cfg.Spec.timeToClose())
	a.expiry = newExpiry(t, cfg.Spec, a.store, table.Held.Release)
	return a
}

// Add adds a record to its windows.
func (a *Aggregator[K, W, A]) Add(u operator.Update[K, A]) {
	checkTime(a.task, u.Time)
	a.clock.Observe(u.Time)

	a.tooLate, a.missed = max(a.closed, a.cfg.Spec.closedThrough(a.clock.Judge(u.Time))), false
	a.update, a.key = u, operator.Encode(a.task, a.cfg.Key, a.key[:0], u.Key)
	a.staged, a.encoded = a.staged[:0], a.encoded[:0]
	switch a.cfg.Spec.Kind {
	case Fixed:
		a.stageFixed()
	case Sliding:
		a.stageSliding()
	default:
		a.stageSession()
	}
	if a.missed && !a.tookRecord() {
		u.Late()
	}
	for i := range a.staged {
		a.write(&a.staged[i])
	}
}

// tookRecord reports whether a staged window has the record.
func (a *Aggregator[K, W, A]) tookRecord() bool {
	return slices.ContainsFunc(a.staged, func(s staged[A]) bool {
		return s.row.OK && s.span.Start <= a.update.Time && a.update.Time <= s.span.End
	})
}

func checkTime(t *task.Task, ms int64) {
	if ms > maxTime {
		t.Check(fmt.Errorf("the time %d is too large for a window; it must be in milliseconds since 1970", ms))
	}
}

// Get returns the row of a window, for a join. If windows are emitted on close, the table has only
// closed ones.
func (a *Aggregator[K, W, A]) Get(window W) operator.Row[A] {
	key, span := a.cfg.Split(window)
	if a.cfg.Spec.OnClose && span.End > max(a.closed, a.cfg.Spec.closedThrough(a.store.Time())) {
		return operator.Row[A]{}
	}
	return a.table.Row(a.reader().Get(operator.Encode(a.task, a.cfg.Key, nil, key), span))
}

// Watch is operator.Table.Watch.
func (a *Aggregator[K, W, A]) Watch(receive func(operator.Change[W, A])) { a.table.Watch(receive) }

func (a *Aggregator[K, W, A]) reader() Reader { return Reader{a.cfg.Spec, a.store, a.store.Time()} }

// stageFixed adds the record to the open fixed windows that contain it. None starts before 1970.
func (a *Aggregator[K, W, A]) stageFixed() {
	size, advance, ms := a.cfg.Spec.Size, a.cfg.Spec.Advance, a.update.Time
	for start := max(0, ms-size+advance) / advance * advance; start <= ms; start += advance {
		if span := (Span{start, start + size}); a.accepts(span) {
			e := a.entry(span)
			a.stage(e, span, a.withRecord(a.table.Row(e.Value())))
		}
	}
}

// accepts reports whether a window is open, and counts the record as late if not.
func (a *Aggregator[K, W, A]) accepts(span Span) bool {
	if span.End <= a.tooLate {
		a.clock.CountLate(a.update.Time)
		a.missed = true
		return false
	}
	return true
}

// entry returns the record's entry for a window in spaceRows.
func (a *Aggregator[K, W, A]) entry(span Span) *state.Entry {
	a.buf = a.cfg.Spec.rowKey(a.buf, a.key, span)
	return a.store.Entry(a.buf)
}

// withRecord returns row with the record added.
func (a *Aggregator[K, W, A]) withRecord(row operator.Row[A]) operator.Row[A] {
	return operator.Row[A]{Value: a.update.Apply(row), Time: max(row.Time, a.update.Time), OK: true}
}

func (a *Aggregator[K, W, A]) stage(e *state.Entry, span Span, row operator.Row[A]) {
	s := staged[A]{entry: e, span: span, row: row}
	if row.OK {
		start := len(a.encoded)
		a.encoded = a.table.AppendRow(a.encoded, row)
		s.stored = a.encoded[start:]
		state.CheckSize(len(e.Key()) + len(s.stored))
	}
	a.staged = append(a.staged, s)
}

func (a *Aggregator[K, W, A]) write(s *staged[A]) {
	isNew := s.entry.Value() == nil
	if a.cfg.Spec.OnClose {
		a.store.Set(s.entry, s.stored)
	} else {
		a.table.Write(s.entry, a.cfg.Join(a.update.Key, s.span), s.row, s.stored)
	}
	if isNew && a.cfg.Spec.Kind != Sessions {
		a.unemitted.added(s.span.End)
		a.expiry.add(a.key, s.span)
	}
}

// nextClosing returns a time before which advance emits and writes nothing.
func (a *Aggregator[K, W, A]) nextClosing() int64 {
	end := int64(math.MaxInt64)
	switch {
	case a.cfg.Spec.Kind == Sessions:
		end = a.closeTimers.Next()
	case a.cfg.Spec.OnClose:
		end = a.unemitted.due
	}
	return state.AddTime(end, -a.cfg.Spec.closedThrough(0))
}

// advance closes the windows that the clock has passed.
func (a *Aggregator[K, W, A]) advance(now int64) {
	through := a.cfg.Spec.closedThrough(now)
	if through <= a.closed {
		return
	}
	a.closed = through
	switch {
	case a.cfg.Spec.Kind == Sessions:
		a.closeTimers.Fire(through, a.closeSession)
	case a.cfg.Spec.OnClose && a.unemitted.due <= through:
		a.unemitted.walk(through, math.MaxInt, func(timeKey, value []byte) { a.emitFinal(a.reader().rowAt(timeKey, value)) })
		a.store.Put([]byte{spaceEmitted}, state.AppendTime(nil, through))
	}
}

// emitFinal emits a window that has closed. A failure is not that of the record that closed it, so
// a dead letter has the window's key and aggregate.
func (a *Aggregator[K, W, A]) emitFinal(row Row) {
	current := a.task.Current
	a.task.Current = task.Current{Origin: current.Origin, Key: row.Key, Value: row.Stored[state.TimeBytes:]}
	a.task.Try(func() {
		key := operator.Decode(a.task, a.cfg.Key, row.Key, "stored key")
		operator.Announce(a.table, operator.Change[W, A]{Key: a.cfg.Join(key, row.Span), New: a.table.Row(row.Stored)})
	})
	a.task.Current = current
}
