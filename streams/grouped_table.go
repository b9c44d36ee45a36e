package streams

import (
	"bytes"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
)

// GroupedTable is the rows of a table, grouped by a new key. Its aggregates follow the table: when
// a row changes, its old value is subtracted from its old group, and its new value is added to its
// new group. A group that has lost all its rows keeps its aggregate, such as a count of 0.
type GroupedTable[K, V any] struct {
	deltas Stream[K, operator.Delta[V]]
	value  any // the serde of V
}

// GroupBy groups the rows of a table. fn returns a row's group and the value that it contributes,
// and must return the same for the same row each time.
func GroupBy[K, V, K2, V2 any](t Table[K, V], fn func(K, V) (K2, V2)) GroupedTable[K2, V2] {
	t.needOld()
	node := t.b.graph().Add("group-by", t.node)
	node.Helper = true
	key := require[K2](t.b, node.Name, serdeFor[K2](t.b, t.key))
	deltas := newStream[K2, operator.Delta[V2]](&stream{b: t.b, node: node, key: key, rekeyed: true})
	node.Open = func(tk *task.Task) {
		out := recordsOf(tk, deltas)
		var oldBytes, newBytes []byte
		changesOf(tk, t).Subscribe(func(c operator.Change[K, V]) {
			if c.Superseded {
				return
			}
			leave := operator.Record[K2, operator.Delta[V2]]{Time: c.New.Time}
			enter := leave
			// A row on which fn fails is in no group, also when it comes again as the old one.
			leave.Value.HasOld = c.Old.OK && tk.Attempt(func() {
				leave.Key, leave.Value.Old = fn(c.Key, c.Old.Value)
				oldBytes = operator.Encode(tk, key, oldBytes[:0], leave.Key)
			})
			if c.New.OK {
				tk.Try(func() {
					enter.Key, enter.Value.New = fn(c.Key, c.New.Value)
					newBytes = operator.Encode(tk, key, newBytes[:0], enter.Key)
					enter.Value.HasNew = true
				})
			}
			if leave.Value.HasOld && enter.Value.HasNew && bytes.Equal(oldBytes, newBytes) {
				// One record, so that the aggregate is never seen without the row.
				enter.Value.Old, enter.Value.HasOld = leave.Value.Old, true
			} else if leave.Value.HasOld {
				out.Emit(leave)
			}
			if enter.Value.HasNew {
				out.Emit(enter)
			}
		})
	}
	return GroupedTable[K2, V2]{deltas, serdeFor[V2](t.b, t.value)}
}

// Count counts the rows of each group.
func (g GroupedTable[K, V]) Count(name string, opts ...StoreOption) Table[K, int64] {
	return foldGroups(g, name, Int64, opts,
		func(n operator.Row[int64], _ K, _ V) int64 { return n.Value + 1 },
		func(n int64, _ K, _ V) int64 { return n - 1 })
}

// Reduce combines the values of each group: the first stands as it is, add adds each further one,
// and subtract takes one out.
func (g GroupedTable[K, V]) Reduce(name string, add, subtract func(total, value V) V, opts ...StoreOption) Table[K, V] {
	return foldGroups(g, name, g.value, opts,
		func(total operator.Row[V], _ K, value V) V {
			if !total.OK {
				return value
			}
			return add(total.Value, value)
		},
		func(total V, _ K, value V) V { return subtract(total, value) })
}

// AggregateTable folds the values of each group into an aggregate, which starts as the zero value.
// subtract undoes add.
func AggregateTable[K, V, A any](g GroupedTable[K, V], name string, add, subtract func(agg A, key K, value V) A, opts ...StoreOption) Table[K, A] {
	return foldGroups(g, name, serdeFor[A](g.deltas.b, g.value), opts,
		func(agg operator.Row[A], key K, value V) A { return add(agg.Value, key, value) }, subtract)
}

func foldGroups[K, V, A any](g GroupedTable[K, V], name string, serde any, opts []StoreOption,
	add func(operator.Row[A], K, V) A, subtract func(A, K, V) A,
) Table[K, A] {
	in := Stream[K, operator.Delta[V]]{stream: new(*g.deltas.stream)}
	in.value = operator.DeltaSerde[V]{Value: require[V](in.b, name, g.value)}
	in = partition(in, name, name, in.key)
	node := in.b.graph().AddNamed(name, "aggregate-table", in.node)
	return materialize(in.b, node, in.key, serde, opts, func(t *task.Task, rows *operator.KeyValues[K, A]) {
		fold := func(stored []byte, key K, d operator.Delta[V], ms int64) operator.Row[A] {
			row := rows.Table.Row(stored)
			if d.HasOld && row.OK {
				row.Value = subtract(row.Value, key, d.Old)
			}
			if d.HasNew {
				row.Value, row.OK = add(row, key, d.New), true
			}
			row.Time = t.Later(ms, row.Time)
			return row
		}
		recordsOf(t, in).Subscribe(func(r operator.Record[K, operator.Delta[V]]) {
			entry, d := rows.Entry(r.Key), r.Value
			var row operator.Row[A]
			if t.Attempt(func() { row = fold(entry.Value(), r.Key, d, r.Time) }) {
				rows.Write(entry, r.Key, row)
				return
			}
			// A value that fails must not take the other with it, or the aggregate stays wrong.
			for _, half := range []operator.Delta[V]{{Old: d.Old, HasOld: d.HasOld}, {New: d.New, HasNew: d.HasNew}} {
				if half.HasOld || half.HasNew {
					t.Try(func() { rows.Write(entry, r.Key, fold(entry.Value(), r.Key, half, r.Time)) })
				}
			}
		})
	})
}
