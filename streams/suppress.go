package streams

import (
	"time"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Suppress limits the rate of updates. The first update of a key starts a wait, which ends when the
// highest event time of the table's updates has passed it by limit. Then only the key's last update
// is emitted. Until then, joins see the row from before. Event time stands still without input.
//
// The updates wait in a store, so their number is not limited by memory. A versioned table cannot be
// suppressed. For the final results of windows, use [Windows.EmitOnClose].
func (t Table[K, V]) Suppress(name string, limit time.Duration, opts ...StoreOption) Table[K, V] {
	result := addSuppress(t.table, name, limit, opts)
	// It takes every update, so that its results do not depend on when the task commits.
	result.node.Open = func(tk *task.Task) { t.rows(tk).Watch(suppressorIn(tk, t, result, limit).Update) }
	return Table[K, V]{result, func(tk *task.Task) operator.Rows[K, V] {
		return operator.Rows[K, V]{Get: suppressorIn(tk, t, result, limit).Get, Watch: changesOf(tk, Table[K, V]{table: result}).Subscribe}
	}}
}

//go:noinline
func suppressorIn[K, V any](tk *task.Task, parent Table[K, V], result *table, limit time.Duration) *operator.Suppressor[K, V] {
	return task.Local(tk, result.node, func() *operator.Suppressor[K, V] {
		cfg := operator.SuppressConfig[K, V]{Store: result.node.Name, Limit: limit.Milliseconds(), Key: typed[K](result.key), Value: typed[V](result.value)}
		return operator.NewSuppressor(tk, cfg, parent.rows(tk).Get, changesOf(tk, Table[K, V]{table: result}))
	})
}

// addSuppress adds the node of Suppress, with its store.
func addSuppress(t *table, name string, limit time.Duration, opts []StoreOption) *table {
	b, options := t.b, newStoreConfig(opts)
	options.check(b, name, false)
	if limit < 0 {
		b.graph().Fail(name, "its limit is %v; it must not be negative", limit)
	}
	if t.versioned {
		b.graph().Fail(name, "a versioned table cannot be suppressed, because its readers need every version; "+
			"suppress a table without Versioned")
	}
	t.needOld()

	node := b.graph().AddNamed(name, "suppress", t.node)
	value := t.types.value.require(b, name, t.value)
	node.Keyed, node.Timed = true, true
	node.Stores = []*topology.Store{options.store(node.Name, nil, "suppression", t.types.key.layout("key", t.key), t.types.value.layout("value", value))}
	return &table{b: b, node: node, types: t.types, key: t.key, value: value, needOld: t.needOld}
}
