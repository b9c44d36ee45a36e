package streams

import (
	"context"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Stream is an unbounded sequence of records, each an event of its own. [From] starts one.
type Stream[K, V any] struct {
	_ [0]*Pair[K, V] // forbids conversions between streams of different types
	*stream
}

// stream is a Stream of any type. It does not change once a step has returned it. It has no
// methods, because Stream would inherit them.
type stream struct {
	b          *Builder
	node       *topology.Node
	types      *recordType
	key, value any // the serdes
	// rekeyed says that the records of a key may be in different tasks.
	rekeyed bool
}

// newStream gives s its types.
func newStream[K, V any](s *stream) Stream[K, V] {
	s.types = recordTypeOf[K, V]()
	return Stream[K, V]{stream: s}
}

// recordsOf returns the outlet of s in a task.
func recordsOf[K, V any](t *task.Task, s Stream[K, V]) *task.Outlet[operator.Record[K, V]] {
	return task.OutletOf[operator.Record[K, V]](t, &s.node.Step)
}

// step is a stateless step: it gets a record, and emits any number.
type step[K, V, K2, V2 any] func(t *task.Task, r operator.Record[K, V], out *task.Outlet[operator.Record[K2, V2]])

// connect makes the node of to run fn on the records of from, and returns to.
//
//go:noinline
func connect[K, V, K2, V2 any](from Stream[K, V], to Stream[K2, V2], fn step[K, V, K2, V2]) Stream[K2, V2] {
	to.node.Open = func(t *task.Task) {
		out := recordsOf(t, to)
		recordsOf(t, from).Subscribe(task.Retryable(t, func(r operator.Record[K, V]) { fn(t, r, out) }))
	}
	return to
}

// streamAt returns the stream of a node that keeps the keys and the value type of s.
//
//go:noinline
func streamAt(s *stream, node *topology.Node) *stream {
	next := *s
	next.node = node
	return &next
}

// withValues returns the stream of a node that keeps the keys of s.
func withValues[R, K, V any](s Stream[K, V], node *topology.Node) Stream[K, R] {
	return newStream[K, R](&stream{b: s.b, node: node, key: s.key, value: serdeFor[R](s.b, s.value), rekeyed: s.rekeyed})
}

// withKeys returns the stream of a node that makes new keys and values from those of s.
func withKeys[K2, V2, K, V any](s Stream[K, V], node *topology.Node) Stream[K2, V2] {
	return newStream[K2, V2](&stream{b: s.b, node: node, key: serdeFor[K2](s.b, s.key), value: serdeFor[V2](s.b, s.value), rekeyed: true})
}

//go:noinline
func addChild(s *stream, kind string) *topology.Node { return s.b.graph().Add(kind, s.node) }

// Filter keeps the records for which keep returns true, and tombstones.
func (s Stream[K, V]) Filter(keep func(K, V) bool) Stream[K, V] {
	to := Stream[K, V]{stream: streamAt(s.stream, addChild(s.stream, "filter"))}
	return connect(s, to, func(_ *task.Task, r operator.Record[K, V], out *task.Outlet[operator.Record[K, V]]) {
		if r.NullValue || keep(r.Key, r.Value) {
			out.Emit(r)
		}
	})
}

// Peek calls fn with each record but tombstones, and passes all on. After a failure fn sees
// records again, also under exactly-once.
func (s Stream[K, V]) Peek(fn func(K, V)) Stream[K, V] {
	to := Stream[K, V]{stream: streamAt(s.stream, addChild(s.stream, "peek"))}
	return connect(s, to, func(_ *task.Task, r operator.Record[K, V], out *task.Outlet[operator.Record[K, V]]) {
		if !r.NullValue {
			fn(r.Key, r.Value)
		}
		out.Emit(r)
	})
}

// ForEach calls fn with each record. After a failure fn sees records again, also under
// exactly-once. The context ends when the task is closed.
func (s Stream[K, V]) ForEach(fn func(context.Context, Record[K, V]) error) {
	addChild(s.stream, "for-each").Open = func(t *task.Task) {
		recordsOf(t, s).Subscribe(task.Retryable(t, func(r operator.Record[K, V]) { t.Check(fn(t.RecordContext(), publicRecord(t, r))) }))
	}
}

// Branch splits the stream into one for each condition, and a last one. A record goes to the first
// whose condition holds. The last gets all others, and tombstones.
func (s Stream[K, V]) Branch(conditions ...func(K, V) bool) []Stream[K, V] {
	split, nodes := addSplit(s.stream, len(conditions)+1)
	split.Open = func(t *task.Task) {
		outs := make([]*task.Outlet[operator.Record[K, V]], len(nodes))
		for i, node := range nodes {
			outs[i] = task.OutletOf[operator.Record[K, V]](t, &node.Step)
		}
		recordsOf(t, s).Subscribe(task.Retryable(t, func(r operator.Record[K, V]) {
			i := 0
			for i < len(conditions) && (r.NullValue || !conditions[i](r.Key, r.Value)) {
				i++
			}
			outs[i].Emit(r)
		}))
	}
	branches := make([]Stream[K, V], len(nodes))
	for i, node := range nodes {
		branches[i].stream = streamAt(s.stream, node)
	}
	return branches
}

// addSplit adds a node that emits into the outlets of count branches.
func addSplit(s *stream, count int) (split *topology.Node, branches []*topology.Node) {
	split = addChild(s, "split")
	split.Helper = true
	for range count {
		branch := s.b.graph().Add("branch", split)
		branch.Open = func(*task.Task) {}
		branches = append(branches, branch)
	}
	return split, branches
}

// Merge returns the records of s and of the others as one stream. A task takes the oldest record
// of its topics first.
func (s Stream[K, V]) Merge(others ...Stream[K, V]) Stream[K, V] {
	merged := Stream[K, V]{stream: addMerge(s.stream)}
	for _, other := range others {
		mergeInto(merged.stream, other.stream)
	}
	parents := merged.node.Parents
	merged.node.Open = func(t *task.Task) {
		for _, parent := range parents {
			task.OutletOf[operator.Record[K, V]](t, &parent.Step).Subscribe(recordsOf(t, merged).Emit)
		}
	}
	return merged
}

//go:noinline
func addMerge(first *stream) *stream {
	merged := streamAt(first, first.b.graph().Add("merge"))
	mergeInto(merged, first)
	return merged
}

//go:noinline
func mergeInto(merged, in *stream) {
	merged.node.Parents = append(merged.node.Parents, in.node)
	merged.rekeyed = merged.rekeyed || in.rekeyed
}

// MapValues replaces each value.
func MapValues[K, V, R any](s Stream[K, V], fn func(V) R) Stream[K, R] {
	return TryMapValues(s, func(_ K, v V) (R, error) { return fn(v), nil })
}

// TryMapValues replaces each value with the result of a function that sees the key, and can fail
// the record.
func TryMapValues[K, V, R any](s Stream[K, V], fn func(K, V) (R, error)) Stream[K, R] {
	to := withValues[R](s, addChild(s.stream, "map-values"))
	return connect(s, to, func(t *task.Task, r operator.Record[K, V], out *task.Outlet[operator.Record[K, R]]) {
		if r.NullValue {
			out.Emit(operator.Tombstone[R](r))
			return
		}
		value, err := fn(r.Key, r.Value)
		t.Check(err)
		out.Emit(operator.WithValue(r, value))
	})
}

// FlatMapValues replaces each record with one for each value that fn returns.
func FlatMapValues[K, V, R any](s Stream[K, V], fn func(V) []R) Stream[K, R] {
	to := withValues[R](s, addChild(s.stream, "flat-map-values"))
	return connect(s, to, func(_ *task.Task, r operator.Record[K, V], out *task.Outlet[operator.Record[K, R]]) {
		if r.NullValue {
			out.Emit(operator.Tombstone[R](r))
			return
		}
		for _, value := range fn(r.Value) {
			out.Emit(operator.WithValue(r, value))
		}
	})
}

// KeyBy gives each record a new key.
func KeyBy[K, V, K2 any](s Stream[K, V], fn func(K, V) K2) Stream[K2, V] {
	return rekey(s, "key-by", func(r operator.Record[K, V], out *task.Outlet[operator.Record[K2, V]]) {
		out.Emit(operator.Record[K2, V]{Key: fn(r.Key, r.Value), Value: r.Value, Time: r.Time})
	})
}

// Map replaces each key and value. If the key stays, MapValues saves a repartition topic.
func Map[K, V, K2, V2 any](s Stream[K, V], fn func(K, V) (K2, V2)) Stream[K2, V2] {
	return rekey(s, "map", func(r operator.Record[K, V], out *task.Outlet[operator.Record[K2, V2]]) {
		key, value := fn(r.Key, r.Value)
		out.Emit(operator.Record[K2, V2]{Key: key, Value: value, Time: r.Time})
	})
}

// Pair is a key with its value.
type Pair[K, V any] struct {
	Key   K
	Value V
}

// FlatMap replaces each record with one for each pair that fn returns.
func FlatMap[K, V, K2, V2 any](s Stream[K, V], fn func(K, V) []Pair[K2, V2]) Stream[K2, V2] {
	return rekey(s, "flat-map", func(r operator.Record[K, V], out *task.Outlet[operator.Record[K2, V2]]) {
		for _, p := range fn(r.Key, r.Value) {
			out.Emit(operator.Record[K2, V2]{Key: p.Key, Value: p.Value, Time: r.Time})
		}
	})
}

// rekey adds a step that computes keys from values, and so drops tombstones.
func rekey[K, V, K2, V2 any](s Stream[K, V], kind string, fn func(operator.Record[K, V], *task.Outlet[operator.Record[K2, V2]])) Stream[K2, V2] {
	return connect(s, withKeys[K2, V2](s, addChild(s.stream, kind)), func(t *task.Task, r operator.Record[K, V], out *task.Outlet[operator.Record[K2, V2]]) {
		if r.NullValue {
			t.Counter(task.Dropped).Add(1)
			return
		}
		fn(r, out)
	})
}

// maxConcurrency limits the calls of one MapConcurrent.
const maxConcurrency = 10_000

// MapConcurrent is TryMapValues for slow functions, such as calls to other services. Up to limit
// calls run at a time in each instance. The calls for one key run one after the other, in order,
// and results are emitted in the order of the input.
//
// A commit waits for the calls under way, so a task takes in only as many records as it can finish
// in about a second. After a failure fn sees records again, also under exactly-once. Its context
// ends when the task is closed.
func MapConcurrent[K, V, R any](s Stream[K, V], name string, limit int, fn func(context.Context, K, V) (R, error)) Stream[K, R] {
	key := require[K](s.b, name, s.key)
	s = partition(s, name, name, key)
	to := withValues[R](s, s.b.graph().AddNamed(name, "map-concurrent", s.node))
	if limit < 1 || limit > maxConcurrency {
		s.b.graph().Fail(name, "the limit is %d; use 1 to %d", limit, maxConcurrency)
		return to
	}
	calls := operator.NewCallLimit(limit)
	to.node.Open = func(t *task.Task) {
		recordsOf(t, s).Subscribe(operator.NewConcurrent(t, key, calls, fn, recordsOf(t, to)).Process)
	}
	return to
}
