package streams

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// TimerStore describes a store with at most one timer for each key. Pass it to one [Process], and
// get a task's part of it with In. For several timers of one key, use a key type with a further field.
//
// Timers are state: they survive restarts and rebalances, and with [ExactlyOnce] each takes effect once.
type TimerStore[K any] struct {
	store *topology.Store
	cfg   storeConfig
	key   Serde[K]
	clock Clock
}

// NewTimerStore describes a store of timers.
//
// By WallClock, a timer fires up to a tenth of a second after its time, or when its task runs again.
//
// By StreamTime, it fires when the highest event time of the processor's records reaches its time,
// before the record that gets there. Behind a repartition topic, records and timers both wait for
// the slowest partition upstream, and come in the order of their times, so that a replay gives the
// results of a live run. The stream needs serdes for that. A processor can have one such store.
func NewTimerStore[K any](name string, key Serde[K], clock Clock, opts ...StoreOption) TimerStore[K] {
	kind := "event-time timers"
	if clock == WallClock {
		kind = "wall-clock timers"
	}
	cfg := newStoreConfig(opts)
	return TimerStore[K]{store: cfg.store(name, nil, kind, layoutOf("key", key)), cfg: cfg, key: key, clock: clock}
}

func (s TimerStore[K]) attach(b *Builder, node string) *topology.Store {
	s.cfg.check(b, node, false)
	if s.key == nil {
		b.graph().Fail(node, "store %q lacks a serde", s.store.Name)
	}
	return s.store
}

// timerStore is a TimerStore of any type.
type timerStore interface{ byEventTime() bool }

func (s TimerStore[K]) byEventTime() bool { return s.clock != WallClock }

// withTimers returns the input of the named processor, with the serdes that its timers need.
func withTimers(s *stream, name string, stores []Store) *stream {
	byEventTime := slices.DeleteFunc(slices.Clone(stores), func(store Store) bool {
		timers, ok := store.(timerStore)
		return !ok || !timers.byEventTime()
	})
	if len(byEventTime) > 1 {
		s.b.graph().Fail(name, "it has %d timer stores by StreamTime; use one, with a key type that tells the timers apart", len(byEventTime))
	}
	if len(byEventTime) > 0 {
		s = new(*s)
		s.key = s.types.key.require(s.b, name, s.key)
		s.value = s.types.value.require(s.b, name, s.value)
	}
	return s
}

// In returns the timers of the processor's task. Call it once, in the open function. fire is called
// with each timer that is due, which is removed before. It may use stores, set timers, and emit
// records, which get the timer's time. Its error is handled like that of a record.
func (s TimerStore[K]) In(c Scope, fire func(key K, at time.Time) error) *Timers[K] {
	scope := c.processorScope()
	t := scope.use(s.store)
	opened := task.Local(t, s.store, func() *bool { return new(bool) })
	if *opened || !scope.opening || fire == nil {
		t.Check(fmt.Errorf("timer store %q belongs to one processor, whose open function calls In once, with a function", s.store.Name))
	}
	*opened = true

	call := task.Retryable(t, func(key K) { t.Check(fire(key, timeOf(scope.time))) })
	timers := operator.NewKeyTimers(t, t.Store(s.store.Name), s.key, func(key K, ms int64) {
		scope.time = ms
		call(key)
	})
	if s.byEventTime() {
		scope.eventTimers = timers.Untyped()
	} else {
		timers.FireByWallClock()
	}
	return &Timers[K]{task: t, timers: timers}
}

// Timers is a task's part of a [TimerStore]. Timers fire in the order of their times, and then of
// their keys' bytes. If a method cannot encode its key, it does not return, and the record fails.
type Timers[K any] struct {
	task   *task.Task
	timers *operator.KeyTimers[K]
}

// Set sets the timer of key, in place of any that it has. A time that has passed is due at once, so
// a timer that sets itself again must choose a later time.
func (t *Timers[K]) Set(key K, at time.Time) {
	if at.UnixMilli() < 0 {
		t.task.Check(errors.New("the time of a timer is zero or before 1970"))
	}
	t.timers.Set(key, at.UnixMilli())
}

// Cancel removes the timer of key, if it has one.
func (t *Timers[K]) Cancel(key K) { t.timers.Cancel(key) }

// Get returns the time of the timer of key, and whether it has one.
func (t *Timers[K]) Get(key K) (time.Time, bool) {
	if ms, ok := t.timers.Get(key); ok {
		return timeOf(ms), true
	}
	return time.Time{}, false
}
