package streams

import (
	"time"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Table is the latest value of each key, and the stream of its updates. Each task has the keys of
// its partition.
type Table[K, V any] struct {
	*table
	// rows returns the table in a task.
	rows func(*task.Task) operator.Rows[K, V]
}

// table is a Table of any type. It has no methods, because Table would inherit them.
type table struct {
	b          *Builder
	node       *topology.Node
	types      *recordType
	key, value any // the serdes
	// needOld makes the table's changes carry their old values, which costs a decode.
	needOld func()
	// A versioned table keeps its earlier rows for history. The steps that read them must be Timed.
	versioned bool
	history   time.Duration
}

// changesOf returns the outlet of t in a task.
func changesOf[K, V any](tk *task.Task, t Table[K, V]) *task.Outlet[operator.Change[K, V]] {
	return task.OutletOf[operator.Change[K, V]](tk, &t.node.Step)
}

// materialize gives the named node a key-value store, and returns its table. In each task, open
// subscribes to the node's parents and writes the rows.
func materialize[K, V any](b *Builder, node *topology.Node, key, value any, opts []StoreOption,
	open func(*task.Task, *operator.KeyValues[K, V]),
) Table[K, V] {
	t, cfg := addKeyValues(b, node, recordTypeOf[K, V](), key, value, opts)
	codec := operator.KeyValueCodec[K, V]{Key: typed[K](t.key), Value: typed[V](t.value), Versioned: t.versioned}
	node.Stores[0].Query = codec
	node.Open = func(tk *task.Task) { open(tk, keyValuesIn(tk, t, cfg, &codec)) }
	return Table[K, V]{t, func(tk *task.Task) operator.Rows[K, V] { return operator.RowsOf(keyValuesIn(tk, t, cfg, &codec)) }}
}

//go:noinline
func keyValuesIn[K, V any](tk *task.Task, t *table, cfg *operator.KeyValuesConfig, codec *operator.KeyValueCodec[K, V]) *operator.KeyValues[K, V] {
	return task.Local(tk, t.node, func() *operator.KeyValues[K, V] {
		return operator.NewKeyValues(tk, cfg, codec.Key, codec.Value, changesOf(tk, Table[K, V]{table: t}))
	})
}

// addKeyValues is the part of materialize that needs no types.
func addKeyValues(b *Builder, node *topology.Node, types *recordType, key, value any, opts []StoreOption) (*table, *operator.KeyValuesConfig) {
	options := newStoreConfig(opts)
	options.checkTable(b, node.Name)
	cfg := &operator.KeyValuesConfig{
		Store: node.Name, EveryUpdate: options.everyUpdate || options.versioned, TTL: options.ttl.Milliseconds(),
		Versioned: options.versioned, History: options.history.Milliseconds(),
	}
	t := &table{
		b: b, node: node, types: types, key: types.key.require(b, node.Name, key), value: types.value.require(b, node.Name, value),
		needOld: func() { cfg.NeedOld = true }, versioned: options.versioned, history: options.history,
	}
	node.Keyed = true
	node.Timed = node.Timed || options.ttl > 0 || options.versioned
	node.Stores = []*topology.Store{keyValueStore(node.Name, options, types, t.key, t.value)}
	return t, cfg
}

// keyValueStore describes a store, but for its Query.
func keyValueStore(name string, cfg storeConfig, types *recordType, key, value any) *topology.Store {
	return cfg.store(name, nil, "key-value", types.key.layout("key", key), types.value.layout("value", value))
}

// TableFrom reads a topic as a table: a record sets its key, and a tombstone deletes it.
func TableFrom[K, V any](b *Builder, topic Topic[K, V], name string, opts ...StoreOption) Table[K, V] {
	specOf(topic).checkWhole(b, name)
	return from(b, topic, true).ToTable(name, opts...)
}

// ToTable keeps the last value of each key, in the order of offsets unless it is [Versioned]. A
// tombstone deletes its key.
func (s Stream[K, V]) ToTable(name string, opts ...StoreOption) Table[K, V] {
	in, node := addToTable(s.stream, name, opts)
	return materialize(in.b, node, in.key, in.value, opts, func(t *task.Task, rows *operator.KeyValues[K, V]) {
		dropped, late := t.Counter(task.Dropped), lateRecordsOf(t, s, name)
		recordsOf(t, Stream[K, V]{stream: in}).Subscribe(func(r operator.Record[K, V]) {
			if r.NullKey {
				dropped.Add(1)
				return
			}
			if rows.History != nil && rows.History.Late(r.Time) {
				late.Emit(r)
			}
			rows.Put(r.Key, operator.Row[V]{Value: r.Value, Time: r.Time, OK: !r.NullValue})
		})
	})
}

// addToTable adds the node of ToTable, and returns it with its input.
func addToTable(s *stream, name string, opts []StoreOption) (in *stream, node *topology.Node) {
	in = partitioned(s, name, name, s.key)
	node = s.b.graph().AddNamed(name, "table", in.node)
	if newStoreConfig(opts).versioned {
		node.LateInputs = []*topology.Node{s.node}
	}
	return in, node
}

// Stream returns the table's updates. A deletion is a tombstone.
func (t Table[K, V]) Stream() Stream[K, V] {
	s := Stream[K, V]{stream: addToStream(t.table)}
	s.node.Open = func(tk *task.Task) {
		out := recordsOf(tk, s)
		changesOf(tk, t).Subscribe(func(c operator.Change[K, V]) {
			out.Emit(operator.Record[K, V]{Key: c.Key, Value: c.New.Value, Time: c.New.Time, NullValue: !c.New.OK})
		})
	}
	return s
}

//go:noinline
func addToStream(t *table) *stream {
	return &stream{b: t.b, node: t.b.graph().Add("to-stream", t.node), types: t.types, key: t.key, value: t.value}
}

// Filter returns the rows for which keep returns true. A row that stops passing is deleted. The
// result has no store, so keep is called again for old values and lookups, and must give the same
// answer each time.
func (t Table[K, V]) Filter(keep func(K, V) bool) Table[K, V] {
	t.needOld()
	// A versioned reader needs each deletion, which hides older updates that are still to come.
	return view(t, "table-filter", t.value, !t.versioned, func(key K, value V) (V, bool) { return value, keep(key, value) })
}

// MapTable replaces the value of each row. The result has no store, so fn is called again for old
// values and lookups, and must give the same result each time. To query the result, store it with
// Stream and ToTable.
func MapTable[K, V, R any](t Table[K, V], fn func(K, V) R) Table[K, R] {
	return view(t, "map-table", serdeFor[R](t.b, t.value), false, func(key K, value V) (R, bool) { return fn(key, value), true })
}

// view returns a table that is computed from t row by row. If quiet is set, it drops the changes
// of keys that it had no row for, and has none for.
func view[K, V, R any](t Table[K, V], kind string, value any, quiet bool, fn func(K, V) (R, bool)) Table[K, R] {
	v := Table[K, R]{table: addView(t.table, kind, recordTypeOf[K, R](), value)}
	v.rows = func(tk *task.Task) operator.Rows[K, R] { return operator.ViewRows(tk, t.rows(tk), fn, quiet) }
	v.node.Open = func(tk *task.Task) {
		changesOf(tk, t).Subscribe(operator.ViewChanges(tk, fn, quiet, changesOf(tk, v).Emit))
	}
	return v
}

//go:noinline
func addView(t *table, kind string, types *recordType, value any) *table {
	v := *t
	v.node = t.b.graph().Add(kind, t.node)
	v.types, v.value = types, value
	return &v
}

// GlobalTable is a table of which every instance has all keys, so that a stream can look up any of
// them without being repartitioned. It is read to its end before processing starts, and follows its
// topic from then on, without regard to the event time of other topics.
type GlobalTable[K, V any] struct {
	store *topology.Store
	codec operator.KeyValueCodec[K, V]
}

// GlobalTableFrom reads a topic as a global table. It has no changelog but the topic itself, which
// should be compacted.
func GlobalTableFrom[K, V any](b *Builder, topic Topic[K, V], name string, opts ...StoreOption) GlobalTable[K, V] {
	if cfg := newStoreConfig(opts); cfg.hasTTL || cfg.versioned {
		cfg.check(b, name, false)
	}
	specOf(topic).checkWhole(b, name)
	source := From(b, topic)
	node := source.ToTable(name, opts...).node
	// The one task gets all partitions, so it does not matter where a key is.
	node.Keyed, node.Stores[0].Global = false, true
	return GlobalTable[K, V]{node.Stores[0], operator.KeyValueCodec[K, V]{Key: typed[K](source.key), Value: typed[V](source.value)}}
}
