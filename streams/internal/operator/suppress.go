package operator

import (
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// spaceEmittedRows has, for a key with a pending update, the row that was emitted last, if any.
const spaceEmittedRows = state.SpaceOperator

// SuppressConfig describes a Suppressor.
type SuppressConfig[K, V any] struct {
	Store string
	Limit int64
	Key   Serde[K]
	Value Serde[V]
}

// Suppressor holds the last update of each key back until event time has passed the first by a limit.
type Suppressor[K, V any] struct {
	cfg     SuppressConfig[K, V]
	task    *task.Task
	parent  func(K) Row[V]
	out     *task.Outlet[Change[K, V]]
	pending *pendingUpdates

	keyBuf, valueBuf []byte
}

// NewSuppressor returns the suppressor of the opening step. parent reads the table whose changes,
// with their old rows, the step passes to Update.
//
//go:noinline
func NewSuppressor[K, V any](t *task.Task, cfg SuppressConfig[K, V], parent func(K) Row[V], out *task.Outlet[Change[K, V]]) *Suppressor[K, V] {
	s := &Suppressor[K, V]{cfg: cfg, task: t, parent: parent, out: out}
	s.pending = newPendingUpdates(t, cfg.Store, cfg.Limit, s.emit)
	return s
}

// Update holds a change back, and then emits those that are due, which may include this one.
func (s *Suppressor[K, V]) Update(c Change[K, V]) {
	var value []byte
	if c.New.OK {
		s.valueBuf = Encode(s.task, s.cfg.Value, s.valueBuf[:0], c.New.Value)
		value = s.valueBuf
	}
	e := s.pending.stage(s.pendingKey(c.Key), c.New.Time, value)
	var emitted []byte
	if e.Value() == nil && c.Old.OK {
		s.valueBuf = Encode(s.task, s.cfg.Value, state.AppendTime(s.valueBuf[:0], c.Old.Time), c.Old.Value)
		emitted = s.valueBuf
	}
	s.pending.hold(e, c.New.Time, emitted)
}

// Get returns the row that was emitted last for key.
func (s *Suppressor[K, V]) Get(key K) Row[V] {
	if emitted, isPending := s.pending.lastEmitted(s.pendingKey(key)); isPending {
		return ReadRow(s.task, s.cfg.Value, emitted)
	}
	return s.parent(key)
}

func (s *Suppressor[K, V]) emit(key []byte, ms int64, value, old []byte) {
	c := Change[K, V]{Key: Decode(s.task, s.cfg.Key, key, "stored key"), Required: s.task.Replaying()}
	c.New = Row[V]{Time: ms, OK: value != nil}
	if c.New.OK {
		c.New.Value = Decode(s.task, s.cfg.Value, value, "stored value")
	}
	c.Old = ReadRow(s.task, s.cfg.Value, old)
	s.out.Emit(c)
}

func (s *Suppressor[K, V]) pendingKey(key K) []byte {
	s.keyBuf = Encode(s.task, s.cfg.Key, append(s.keyBuf[:0], state.SpaceData), key)
	return s.keyBuf
}

// pendingUpdates is the store of a Suppressor. A pending update is in state.SpaceData, and has a
// timer at the time of the first.
type pendingUpdates struct {
	task   *task.Task
	store  *state.Store
	timers *state.Timers
	clock  *task.Clock
	// emit gets an update that is due, with the stored row that was emitted before it.
	emit   func(key []byte, ms int64, value, old []byte)
	staged []byte
}

func newPendingUpdates(t *task.Task, store string, limit int64, emit func(key []byte, ms int64, value, old []byte)) *pendingUpdates {
	p := &pendingUpdates{task: t, store: t.Store(store), emit: emit}
	p.store.OrderWrites(writeRank)
	p.timers = state.NewTimers(p.store, state.SpaceTimers)
	p.clock = t.NewClock(task.ClockConfig{
		Store:   p.store,
		Advance: func(now int64) { p.timers.Fire(now-limit, p.fire) },
		Next:    func() int64 { return state.AddTime(p.timers.Next(), limit) },
	})
	return p
}

// stage prepares an update for hold, and returns its entry. A nil value is a deletion.
func (p *pendingUpdates) stage(pendingKey []byte, ms int64, value []byte) *state.Entry {
	kept := keptRecord{time: ms, value: value, headers: p.task.OutputHeaders()}
	p.staged = kept.append(p.staged[:0])
	e := p.store.Entry(pendingKey)
	state.CheckSize(len(e.Key()) + len(p.staged))
	return e
}

// hold writes the staged update to e. If e had none, its wait begins, and emitted is the stored row
// that readers see meanwhile.
func (p *pendingUpdates) hold(e *state.Entry, ms int64, emitted []byte) {
	if e.Value() == nil {
		p.store.Put(emittedKey(e.Key()), emitted)
		since := ms
		if p.task.IsFuture(since) {
			since = p.clock.Highest()
		}
		p.timers.Set(since, e.Key())
	}
	p.store.Set(e, p.staged)
	p.clock.Observe(ms)
}

// lastEmitted returns the stored row that was emitted last for a key with a pending update.
func (p *pendingUpdates) lastEmitted(pendingKey []byte) (stored []byte, isPending bool) {
	if p.store.Get(pendingKey) == nil {
		return nil, false
	}
	return p.store.Get(emittedKey(pendingKey)), true
}

func (p *pendingUpdates) fire(_ int64, pendingKey []byte) {
	pending := p.store.Entry(pendingKey)
	if pending.Value() == nil {
		return // see writeRank
	}
	emitted := p.store.Entry(emittedKey(pendingKey))
	kept, old := readKeptRecord(pending.Value()), emitted.Value()
	p.store.Set(pending, nil)
	p.store.Set(emitted, nil)
	p.task.Detached(pendingKey[1:], kept.value, kept.headers, func() { p.emit(pendingKey[1:], kept.time, kept.value, old) })
}

func emittedKey(pendingKey []byte) []byte { return append([]byte{spaceEmittedRows}, pendingKey[1:]...) }
