package streams

import (
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
)

// JoinTable joins each record with the row that the table has for its key when the record is
// processed, and drops the record if there is none. A change of the table emits nothing.
//
// A task takes the oldest record of its topics first, and that of a table on a tie, so a record
// sees the rows up to its own time as long as both topics are in order.
func JoinTable[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, fn func(key K, left L, right R) O) Stream[K, O] {
	return joinTable(s, table, name, innerJoiner(fn))
}

// LeftJoinTable is [JoinTable] that keeps the records without a row, and those with a null key.
// right is nil for them.
func LeftJoinTable[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, fn func(key K, left L, right *R) O) Stream[K, O] {
	return joinTable(s, table, name, leftJoiner(fn))
}

func joinTable[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, j joiner[K, L, R, O]) Stream[K, O] {
	s = s.partitioned(name, name, table.key)
	checkKeyFormats(s.b, name, s.key, table.key)
	node := j.add(s.b, name, "stream-table", s.node, table.node)
	result := Stream[K, O]{b: s.b, node: node, key: table.key, value: serdeFor[O](s.b, s.value, table.value)}
	return j.lookUp(s, result, func(t *task.Task) rowFinder[K, L, R] {
		get := table.lookup(t)
		return func(r operator.Record[K, L]) (row operator.Row[R], hasKey bool) {
			if r.NullKey {
				return row, false
			}
			return get(r.Key), true
		}
	})
}

// JoinGlobal joins each record with the row that a global table has for the key that tableKey
// returns, and drops the record if there is none. The stream keeps its keys, null ones too, and is
// not repartitioned.
func JoinGlobal[K, L, G, R, O any](s Stream[K, L], table GlobalTable[G, R], tableKey func(K, L) G,
	fn func(key K, left L, right R) O,
) Stream[K, O] {
	return joinGlobal(s, table, tableKey, innerJoiner(fn))
}

// LeftJoinGlobal is [JoinGlobal] that keeps the records without a row. right is nil for them.
func LeftJoinGlobal[K, L, G, R, O any](s Stream[K, L], table GlobalTable[G, R], tableKey func(K, L) G,
	fn func(key K, left L, right *R) O,
) Stream[K, O] {
	return joinGlobal(s, table, tableKey, leftJoiner(fn))
}

func joinGlobal[K, L, G, R, O any](s Stream[K, L], table GlobalTable[G, R], tableKey func(K, L) G, j joiner[K, L, R, O]) Stream[K, O] {
	node := s.child("global-" + string(j.kind))
	node.Global = table.store
	result := Stream[K, O]{s.b, node, s.key, serdeFor[O](s.b, s.value, table.codec.Value), s.rekeyed}
	return j.lookUp(s, result, func(t *task.Task) rowFinder[K, L, R] {
		get := table.codec.Lookup(t, t.Global(table.store.Name))
		return func(r operator.Record[K, L]) (operator.Row[R], bool) { return get(tableKey(r.Key, r.Value)), true }
	})
}

// rowFinder returns the row for a record that is no tombstone, and whether it has a key to look up.
type rowFinder[K, L, R any] func(operator.Record[K, L]) (row operator.Row[R], hasKey bool)

// lookUp makes the node of result join the records of s with rows, and returns result.
func (j joiner[K, L, R, O]) lookUp(s Stream[K, L], result Stream[K, O], open func(*task.Task) rowFinder[K, L, R]) Stream[K, O] {
	result.node.Open = func(t *task.Task) {
		find, out, dropped := open(t), result.outlet(t), t.Counter(task.Dropped)
		s.outlet(t).Subscribe(func(r operator.Record[K, L]) {
			if r.NullValue {
				dropped.Add(1)
				return
			}
			if row, hasKey := find(r); j.kind.Yields(true, row.OK) {
				out.Emit(operator.WithValue(r, j.fn(r.Key, operator.Row[L]{Value: r.Value, OK: true}, row)))
			} else if !hasKey {
				dropped.Add(1)
			}
		})
	}
	return result
}
