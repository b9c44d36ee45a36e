package streams

import (
	"slices"
	"time"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// defaultIdleTimeout is the default of IdleTimeout.
const defaultIdleTimeout = 5 * time.Second

// IdleTimeout sets when a quiet input partition stops holding back event time behind a repartition
// topic: once all of its records are processed, and none has moved its time for d. Make d longer than
// the delay between your producers, or the records of the slowest can be late. The default is 5 seconds.
func IdleTimeout(d time.Duration) Option {
	return func(c *config) {
		c.require(d > 0, "IdleTimeout is %v; it must be positive", d)
		c.IdleTimeout = d
	}
}

// MaxFutureTime makes an input record fail if its event time is more than d after the wall clock,
// or after its own Kafka timestamp. The error policy then decides on it, and it changes nothing.
//
// By default no record fails for that. One that is more than an hour after the wall clock is
// processed, counted in [Stats] and logged, but does not move event time.
func (b *Builder) MaxFutureTime(d time.Duration) {
	if d < time.Millisecond {
		b.graph().Fail("MaxFutureTime", "it is %v; it must be at least 1ms", d)
	}
	b.graph().SetMaxFuture(d)
}

// LateRecords returns the records of s that came too late for the named step, which was added
// before and has s itself as an input. For a windowed aggregation, those are the records that no
// window took. For a join of streams, they are those whose window had closed, so that they may have
// missed partners. For a [Versioned] table from [Stream.ToTable], and a join of a stream with a
// versioned table, they are those that were older than its history.
func LateRecords[K, V any](s Stream[K, V], step string) Stream[K, V] {
	owner := s.b.graph().Named(step)
	if owner == nil || !slices.Contains(owner.LateInputs, s.node) {
		s.b.graph().Fail(step, "LateRecords finds no step with this name that reads its stream and can have late records; "+
			"call it after that step, with the stream that was passed to WindowBy, Part, ToTable or the join")
		owner = s.node
	}
	late := Stream[K, V]{stream: streamAt(s.stream, s.b.graph().Add("late-records", owner))}
	late.node.Open = func(t *task.Task) { lateRecordsOf(t, s, step).Subscribe(recordsOf(t, late).Emit) }
	return late
}

// lateKey identifies an outlet of lateRecordsOf.
type lateKey struct {
	input *topology.Node
	step  string
}

// lateRecordsOf returns the outlet for the records of s that the named step finds late.
func lateRecordsOf[K, V any](t *task.Task, s Stream[K, V], step string) *task.Outlet[operator.Record[K, V]] {
	return task.OutletOf[operator.Record[K, V]](t, lateKey{input: s.node, step: step})
}
