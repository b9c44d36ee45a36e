package streams

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Record is a whole record, as a processor sees it.
type Record[K, V any] struct {
	Key   K
	Value V
	// Time is the event time, in UTC.
	Time time.Time
	// Headers are shared with other steps: change a copy.
	Headers []Header
	// NullKey and NullValue say that Key or Value is null, and so has the zero value.
	NullKey, NullValue bool
}

// Header is a header of a record.
type Header = kgo.RecordHeader

func publicRecord[K, V any](t *task.Task, r operator.Record[K, V]) Record[K, V] {
	headers := t.Current.Headers
	// Without spare capacity, append copies.
	return Record[K, V]{r.Key, r.Value, timeOf(r.Time), headers[:len(headers):len(headers)], r.NullKey, r.NullValue}
}

func timeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

// Processor processes the records of one task, one at a time. An error fails the record.
type Processor[K, V any] func(Record[K, V]) error

// Store is a state store that processors can use, such as a [KeyValueStore] or a [TimerStore].
type Store interface {
	// attach checks the store and returns it for the topology.
	attach(b *Builder, node string) *topology.Store
}

// Process adds a step of your own. open is called for each task, when it starts in an instance. It
// gets the stores, sets up punctuators, and returns the task's processor. Whatever must survive a
// failure or a rebalance belongs in a store.
//
// If there are stores, the processor gets all records of a key in one task. Processors that are
// given the same store share it.
func Process[K, V, K2, V2 any](s Stream[K, V], name string, open func(*Context[K2, V2]) Processor[K, V], stores ...Store) Stream[K2, V2] {
	in, node := addProcessor(s.stream, name, stores)
	s.stream = in
	return openProcessor(s, withKeys[K2, V2](s, node), open)
}

// ProcessValues is Process for a processor that emits only keys that its task has received, so
// that its output needs no repartitioning.
func ProcessValues[K, V, R any](s Stream[K, V], name string, open func(*Context[K, R]) Processor[K, V], stores ...Store) Stream[K, R] {
	in, node := addProcessor(s.stream, name, stores)
	s.stream = in
	return openProcessor(s, withValues[R](s, node), open)
}

// addProcessor adds the node of a processor, and returns it with its input.
func addProcessor(s *stream, name string, stores []Store) (*stream, *topology.Node) {
	if len(stores) > 0 {
		s = withTimers(partitioned(s, name, name, s.key), name, stores)
	}
	node := s.b.graph().AddNamed(name, "process", s.node)
	node.Keyed = len(stores) > 0
	node.Timed = true
	for _, store := range stores {
		node.Stores = append(node.Stores, store.attach(s.b, name))
	}
	return s, node
}

func openProcessor[K, V, K2, V2 any](from Stream[K, V], to Stream[K2, V2], open func(*Context[K2, V2]) Processor[K, V]) Stream[K2, V2] {
	to.node.Open = func(t *task.Task) {
		c := &Context[K2, V2]{scope: scope{task: t, node: to.node, opening: true}, out: recordsOf(t, to)}
		process := open(c)
		if c.opening = false; process == nil {
			t.Check(errors.New("its open function returned no processor"))
		}
		receive := task.Retryable(t, func(r operator.Record[K, V]) {
			c.time = r.Time
			t.Check(process(publicRecord(t, r)))
		})
		if c.eventTimers != nil {
			receive = operator.FireByEventTime(t, c.eventTimers, typed[K](from.key), typed[V](from.value), receive)
		}
		recordsOf(t, from).Subscribe(receive)
	}
	return to
}

// Context connects a processor with its task. K and V are the types of its output. Only the
// processor, its punctuators and its timers may use it, while they run.
type Context[K, V any] struct {
	scope
	out *task.Outlet[operator.Record[K, V]]
}

// Scope is a [Context] of any types.
type Scope interface{ processorScope() *scope }

type scope struct {
	task    *task.Task
	node    *topology.Node
	opening bool
	time    int64 // of the record, punctuation or timer that is being processed

	eventTimers *operator.EventTimers // or nil
}

func (s *scope) processorScope() *scope { return s }

// Emit passes a record on, with the time and headers of the one that is being processed. In a
// punctuator it has the time of the punctuation.
func (c *Context[K, V]) Emit(key K, value V) {
	c.checkOpen()
	c.out.Emit(operator.Record[K, V]{Key: key, Value: value, Time: c.time})
}

// Forward passes r on. If r.Time is zero, it gets the time that Emit would give it.
func (c *Context[K, V]) Forward(r Record[K, V]) {
	c.checkOpen()
	next := operator.Record[K, V]{Time: c.time, NullKey: r.NullKey, NullValue: r.NullValue}
	if !r.NullKey {
		next.Key = r.Key
	}
	if !r.NullValue {
		next.Value = r.Value
	}
	if !r.Time.IsZero() {
		if next.Time = r.Time.UnixMilli(); next.Time < 0 {
			c.task.Check(fmt.Errorf("the time of a forwarded record, %v, is before 1970", r.Time))
		}
	}
	headers := c.task.Current.Headers
	c.task.Current.Headers = r.Headers
	c.out.Emit(next)
	c.task.Current.Headers = headers
}

func (s *scope) checkOpen() {
	if s.opening {
		s.task.Check(errors.New("a processor cannot emit before its open function has returned; emit from the processor or a punctuator"))
	}
}

// Clock is what a punctuator or a [TimerStore] goes by.
type Clock int

const (
	// StreamTime is the highest event time that the task has seen. It stands still without input.
	// Behind a repartition topic, what goes by it also waits for the slowest partition upstream.
	StreamTime Clock = iota
	// WallClock is the time of the machine.
	WallClock
)

// Every schedules a punctuator, which runs between records for as long as the task. By StreamTime
// it runs after the task's first record, and after each that reaches a new multiple of interval. By
// WallClock it runs after each interval, up to a tenth of a second late. Missed runs are left out.
// An error is handled like that of a record.
func (c *Context[K, V]) Every(interval time.Duration, clock Clock, punctuate func(now time.Time) error) {
	if interval < time.Millisecond {
		c.task.Check(fmt.Errorf("the interval of a punctuator is %v; it must be at least 1ms", interval))
	}
	fire := task.Retryable(c.task, func(now int64) {
		c.time = now
		c.task.Check(punctuate(timeOf(now)))
	})
	if clock == WallClock {
		c.task.EveryWallClock(interval.Milliseconds(), fire)
	} else {
		c.task.EveryStreamTime(interval.Milliseconds(), fire)
	}
}

// StreamTime returns the highest event time that the task has seen, or the zero time.
func (c *Context[K, V]) StreamTime() time.Time {
	if ms := c.task.StreamTime(); ms >= 0 {
		return timeOf(ms)
	}
	return time.Time{}
}

// Now returns the wall-clock time, to a tenth of a second. In a test it is the driver's.
func (c *Context[K, V]) Now() time.Time { return c.task.Now() }

// Partition returns the partition of the task.
func (c *Context[K, V]) Partition() int32 { return c.task.Partition() }

// Source returns the topic and offset of the input record behind the one that is being processed.
// If there is none, as in a punctuator, it returns "" and -1.
func (c *Context[K, V]) Source() (topic string, offset int64) {
	return c.task.Current.Topic(), c.task.Current.Offset
}

// Context returns a context that ends when the task is closed. Use it for calls to other services,
// and with context.AfterFunc to release what open has acquired. While a record is being processed,
// it has the values that a [Tracer] has added.
func (c *Context[K, V]) Context() context.Context { return c.task.RecordContext() }
