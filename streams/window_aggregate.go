package streams

import (
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
	"github.com/moldau/moldau/streams/internal/window"
)

// WindowedStream is a stream on its way into an aggregate for each key and window. The result is a
// table with [Windowed] keys. The time of a row is the highest of its records.
type WindowedStream[K, V any] struct {
	stream  Stream[K, V]
	windows Windows
}

// WindowBy groups the records of each key into windows.
func WindowBy[K, V any](s Stream[K, V], windows Windows) WindowedStream[K, V] {
	return WindowedStream[K, V]{s, windows}
}

// Count counts the records of each key and window.
func (s WindowedStream[K, V]) Count(name string, opts ...StoreOption) Table[Windowed[K], int64] {
	return aggregateWindows(Cogroup(counted(s.stream)), name, s.windows, func(a, b int64) int64 { return a + b }, opts)
}

// Reduce combines the values of each key and window: the first stands as it is, and fn adds each
// further one. fn also combines the totals of two sessions that merge.
func (s WindowedStream[K, V]) Reduce(name string, fn func(total, value V) V, opts ...StoreOption) Table[Windowed[K], V] {
	return aggregateWindows(Cogroup(reduced(s.stream, fn)), name, s.windows, fn, opts)
}

// AggregateWindows is [Aggregate] for each key and window. add must not change the value that it
// gets, which may be added to several windows. For sessions, use [AggregateSessions].
func AggregateWindows[K, V, A any](s WindowedStream[K, V], name string, add func(agg A, key K, value V) A, opts ...StoreOption) Table[Windowed[K], A] {
	return CogroupWindows(Cogroup(Part(s.stream, add)), name, s.windows, opts...)
}

// AggregateSessions is [Aggregate] for each key and session. When a record connects two sessions,
// merge combines their aggregates, and may change them, before add adds the record.
func AggregateSessions[K, V, A any](s WindowedStream[K, V], name string, add func(agg A, key K, value V) A,
	merge func(earlier, later A) A, opts ...StoreOption,
) Table[Windowed[K], A] {
	return CogroupSessions(Cogroup(Part(s.stream, add)), name, s.windows, merge, opts...)
}

// CogroupWindows is [AggregateWindows] for the parts of a [Cogroup]. They share one clock.
func CogroupWindows[K, A any](g Cogrouped[K, A], name string, windows Windows, opts ...StoreOption) Table[Windowed[K], A] {
	return aggregateWindows(g, name, windows, nil, opts)
}

// CogroupSessions is [AggregateSessions] for the parts of a [Cogroup]. They share one clock.
func CogroupSessions[K, A any](g Cogrouped[K, A], name string, sessions Windows, merge func(earlier, later A) A, opts ...StoreOption) Table[Windowed[K], A] {
	table := aggregateWindows(g, name, sessions, merge, opts)
	if sessions.kind != window.Sessions && sessions.kind != 0 {
		table.b.graph().Fail(name, "its windows are not Sessions; use AggregateWindows or CogroupWindows")
	}
	return table
}

func aggregateWindows[K, A any](g Cogrouped[K, A], name string, windows Windows, merge func(A, A) A, opts []StoreOption) Table[Windowed[K], A] {
	a := addAggregation(name, "aggregate-windows", streamsOf(g.parts))
	b, node, options := a.b, a.node, newStoreConfig(opts)
	options.check(b, node.Name, false)
	if err := windows.check(); err != nil {
		b.graph().Fail(node.Name, "%w", err)
	} else if windows.kind == window.Sessions && merge == nil {
		b.graph().Fail(node.Name, "sessions need a function that merges two aggregates; use AggregateSessions or CogroupSessions")
	}

	key, value := require[K](b, node.Name, a.key), require[A](b, node.Name, g.parts[0].value)
	cfg := window.Config[K, Windowed[K], A]{
		Spec: windows.spec(), Key: key, Join: joinWindowed[K], Split: splitWindowed[K], Merge: merge,
		Table: operator.TableConfig[A]{Store: node.Name, Value: value, EveryUpdate: options.everyUpdate},
	}
	cfg.Spec.Grace = max(cfg.Spec.Grace, b.graph().DisorderBefore(node))
	node.Keyed, node.Timed = true, true
	for _, part := range g.parts {
		node.LateInputs = append(node.LateInputs, part.stream.node)
	}
	node.Stores = []*topology.Store{windowCodec[K, A]{cfg.Spec, key, value}.store(node.Name, options)}
	node.Stores[0].EmitOnClose = cfg.Spec.OnClose

	result := Table[Windowed[K], A]{table: &table{
		b: b, node: node, types: recordTypeOf[Windowed[K], A](), key: WindowedSerde(key), value: value,
		needOld: func() { cfg.Table.NeedOld = true },
	}}
	aggregatorIn := func(t *task.Task) *window.Aggregator[K, Windowed[K], A] {
		return task.Local(t, node, func() *window.Aggregator[K, Windowed[K], A] {
			return window.NewAggregator(t, cfg, changesOf(t, result))
		})
	}
	node.Open = func(t *task.Task) { feedParts(t, a, g.parts, aggregatorIn(t).Add) }
	result.rows = func(t *task.Task) operator.Rows[Windowed[K], A] {
		aggregator := aggregatorIn(t)
		return operator.Rows[Windowed[K], A]{Get: aggregator.Get, Watch: aggregator.Watch}
	}
	return result
}
