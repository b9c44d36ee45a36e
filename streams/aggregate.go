package streams

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Count counts the records of each key.
func (s Stream[K, V]) Count(name string, opts ...StoreOption) Table[K, int64] {
	return aggregate(name, opts, counted(s))
}

// Reduce combines the values of each key: the first stands as it is, and fn adds each further one.
func (s Stream[K, V]) Reduce(name string, fn func(total, value V) V, opts ...StoreOption) Table[K, V] {
	return aggregate(name, opts, reduced(s, fn))
}

// Aggregate folds the values of each key into an aggregate, which starts as the zero value. add may
// change the aggregate that it gets, and returns the new one. The time of a result is the highest
// of its records; a time from the future lasts only until the next record.
func Aggregate[K, V, A any](s Stream[K, V], name string, add func(agg A, key K, value V) A, opts ...StoreOption) Table[K, A] {
	return aggregate(name, opts, Part(s, add))
}

//go:noinline
func counted[K, V any](s Stream[K, V]) CogroupPart[K, int64] {
	part := newPart(s, func(n operator.Row[int64], _ K, _ V) int64 { return n.Value + 1 })
	part.value = Int64
	return part
}

//go:noinline
func reduced[K, V any](s Stream[K, V], fn func(total, value V) V) CogroupPart[K, V] {
	return newPart(s, func(total operator.Row[V], _ K, value V) V {
		if !total.OK {
			return value
		}
		return fn(total.Value, value)
	})
}

// CogroupPart is a stream, and how its records are added to an aggregate of type A.
type CogroupPart[K, A any] struct {
	stream *stream
	value  any // the serde of A
	// feed subscribes the opening step, named owner, to the updates from in, which is the stream
	// after any repartitioning.
	feed func(t *task.Task, in *stream, owner string, receive func(operator.Update[K, A]))
}

// Part makes a stream a part of a [Cogroup]. add is as for [Aggregate].
func Part[K, V, A any](s Stream[K, V], add func(agg A, key K, value V) A) CogroupPart[K, A] {
	return newPart(s, func(agg operator.Row[A], key K, value V) A { return add(agg.Value, key, value) })
}

//go:noinline
func newPart[K, V, A any](s Stream[K, V], add func(operator.Row[A], K, V) A) CogroupPart[K, A] {
	part := CogroupPart[K, A]{stream: s.stream, value: serdeFor[A](s.b, s.value)}
	part.feed = func(t *task.Task, in *stream, owner string, receive func(operator.Update[K, A])) {
		dropped := t.Counter(task.Dropped)
		// One closure for all records saves an allocation for each.
		var current operator.Record[K, V]
		apply := func(agg operator.Row[A]) A { return add(agg, current.Key, current.Value) }
		lateOutlet := lateRecordsOf(t, s, owner)
		late := func() { lateOutlet.Emit(current) }
		recordsOf(t, Stream[K, V]{stream: in}).Subscribe(func(r operator.Record[K, V]) {
			if r.NullKey || r.NullValue {
				dropped.Add(1)
				return
			}
			current = r
			receive(operator.Update[K, A]{Key: r.Key, Time: r.Time, Apply: apply, Late: late})
		})
	}
	return part
}

// Cogrouped is several streams with the same keys, on their way into one aggregate.
type Cogrouped[K, A any] struct{ parts []CogroupPart[K, A] }

// Cogroup brings streams of different types together, to aggregate them in one store. The
// repartition topic of a part is named after its position, so add new parts at the end.
func Cogroup[K, A any](first CogroupPart[K, A], others ...CogroupPart[K, A]) Cogrouped[K, A] {
	return Cogrouped[K, A]{append([]CogroupPart[K, A]{first}, others...)}
}

// aggregation is the node of an aggregate, before it has a store.
type aggregation struct {
	b      *Builder
	name   string
	node   *topology.Node
	key    any       // the serde
	inputs []*stream // those of the parts, partitioned alike
}

// addAggregation adds the named node.
func addAggregation(name, kind string, parts []*stream) *aggregation {
	a := &aggregation{b: parts[0].b, name: name, key: parts[0].key}
	if i := slices.IndexFunc(parts, func(s *stream) bool { return !s.rekeyed }); i >= 0 {
		a.key = parts[i].key
	}
	var parents []*topology.Node
	for i, part := range parts {
		topic := name
		if i > 0 {
			topic = fmt.Sprintf("%s-%d", name, i+1)
		}
		in := partitioned(part, name, topic, a.key)
		a.inputs = append(a.inputs, in)
		parents = append(parents, in.node)
	}
	a.node = a.b.graph().AddNamed(name, kind, parents...)
	return a
}

func streamsOf[K, A any](parts []CogroupPart[K, A]) []*stream {
	streams := make([]*stream, len(parts))
	for i, part := range parts {
		streams[i] = part.stream
	}
	return streams
}

// feedParts subscribes the opening step, which is that of a, to the updates of its parts.
func feedParts[K, A any](t *task.Task, a *aggregation, parts []CogroupPart[K, A], receive func(operator.Update[K, A])) {
	for i, part := range parts {
		part.feed(t, a.inputs[i], a.name, receive)
	}
}

// Aggregate folds the records of all parts into one aggregate for each key.
func (g Cogrouped[K, A]) Aggregate(name string, opts ...StoreOption) Table[K, A] {
	return aggregate(name, opts, g.parts...)
}

func aggregate[K, A any](name string, opts []StoreOption, parts ...CogroupPart[K, A]) Table[K, A] {
	a := addAggregation(name, "aggregate", streamsOf(parts))
	return materialize(a.b, a.node, a.key, parts[0].value, opts, func(t *task.Task, rows *operator.KeyValues[K, A]) {
		feedParts(t, a, parts, func(u operator.Update[K, A]) {
			entry := rows.Entry(u.Key)
			old := rows.Table.Row(entry.Value())
			rows.Write(entry, u.Key, operator.Row[A]{Value: u.Apply(old), Time: t.Later(u.Time, old.Time), OK: true})
		})
	})
}
