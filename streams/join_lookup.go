package streams

import (
	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// JoinTable joins each record with the row that the table has for its key when the record is
// processed, and drops the record if there is none. A change of the table emits nothing.
//
// A task takes the oldest record of its topics first, and that of a table on a tie, so a record
// sees the rows up to its own time as long as both topics are in order. With a [Versioned] table, a
// record that is out of order finds the row of its time too; see also [JoinTableWithGrace].
func JoinTable[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, fn func(key K, left L, right R) O) Stream[K, O] {
	return joinTable(s, table, name, innerJoiner(fn))
}

// LeftJoinTable is [JoinTable] that keeps the records without a row, and those with a null key.
// right is nil for them.
func LeftJoinTable[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, fn func(key K, left L, right *R) O) Stream[K, O] {
	return joinTable(s, table, name, leftJoiner(fn))
}

func joinTable[K, L, R, O any](given Stream[K, L], table Table[K, R], name string, j joiner[K, L, R, O]) Stream[K, O] {
	s, result := j.addTableJoin(given, table, name)
	result.node.Open = func(t *task.Task) {
		var find rowFinder[K, L, R]
		if table.versioned {
			find = versionFinder(operator.VersionsOf(table.rows(t)), lateRecordsOf(t, given, name))
		} else {
			find = latestFinder[L](table.rows(t).Get)
		}
		if len(result.node.Repartitions()) > 0 {
			find = find.watchedBy(join.NewOrder(t, table.node.Repartitions()))
		}
		recordsOf(t, s).Subscribe(j.lookUp(t, find, result))
	}
	return result
}

func (find rowFinder[K, L, R]) watchedBy(order *join.Order) rowFinder[K, L, R] {
	return func(r operator.Record[K, L]) (row operator.Row[R], hasKey bool) {
		row, hasKey = find(r)
		order.Found(r.Time, row.Time)
		return row, hasKey
	}
}

// addTableJoin adds the named node of a join with a table, and returns its input and its result.
func (j joiner[K, L, R, O]) addTableJoin(given Stream[K, L], table Table[K, R], name string) (Stream[K, L], Stream[K, O]) {
	s := partition(given, name, name, table.key)
	checkKeyFormats(s.b, name, s.key, table.key)
	node := j.add(s.b, name, "stream-table", s.node, table.node)
	if table.versioned {
		node.Timed = true
		node.LateInputs = []*topology.Node{given.node}
	}
	return s, newStream[K, O](&stream{b: s.b, node: node, key: table.key, value: serdeFor[O](s.b, s.value, table.value)})
}

func latestFinder[L, K, R any](get func(K) operator.Row[R]) rowFinder[K, L, R] {
	return func(r operator.Record[K, L]) (row operator.Row[R], hasKey bool) {
		if r.NullKey {
			return row, false
		}
		return get(r.Key), true
	}
}

func versionFinder[K, L, R any](table operator.Versions[K, R], late *task.Outlet[operator.Record[K, L]]) rowFinder[K, L, R] {
	return func(r operator.Record[K, L]) (row operator.Row[R], hasKey bool) {
		if r.NullKey {
			return row, false
		}
		row, known := table.At(r.Key, r.Time)
		if !known {
			late.Emit(r)
		}
		return row, true
	}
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
	node := addChild(s.stream, "global-"+string(j.kind))
	node.Global = table.store
	result := newStream[K, O](&stream{b: s.b, node: node, key: s.key, value: serdeFor[O](s.b, s.value, table.codec.Value), rekeyed: s.rekeyed})
	node.Open = func(t *task.Task) {
		get := operator.Lookup(table.codec, t, t.Global(table.store.Name))
		find := func(r operator.Record[K, L]) (operator.Row[R], bool) { return get(tableKey(r.Key, r.Value)), true }
		recordsOf(t, s).Subscribe(j.lookUp(t, find, result))
	}
	return result
}

// rowFinder returns the row for a record that is no tombstone, and whether it has a key to look up.
type rowFinder[K, L, R any] func(operator.Record[K, L]) (row operator.Row[R], hasKey bool)

// lookUp returns the function with which the opening step joins a record, and emits to result.
func (j joiner[K, L, R, O]) lookUp(t *task.Task, find rowFinder[K, L, R], result Stream[K, O]) func(operator.Record[K, L]) {
	out, dropped := recordsOf(t, result), t.Counter(task.Dropped)
	return func(r operator.Record[K, L]) {
		if r.NullValue {
			dropped.Add(1)
			return
		}
		if row, hasKey := find(r); j.kind.Yields(true, row.OK) {
			out.Emit(operator.WithValue(r, j.fn(r.Key, operator.Row[L]{Value: r.Value, OK: true}, row)))
		} else if !hasKey {
			dropped.Add(1)
		}
	}
}
