package streams

import (
	"time"

	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// JoinTableWithGrace is [JoinTable] for a [Versioned] table whose updates may come after the records
// that need them. Each record waits in a store until the highest event time of the stream has passed
// it by grace, or the table's has by its history. Records leave in the order of their times.
//
// Behind a repartition topic, on either side, they also wait for the slowest partition upstream,
// even if grace is 0. The table's history must be at least as long as grace.
func JoinTableWithGrace[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, grace time.Duration,
	fn func(key K, left L, right R) O, opts ...StoreOption,
) Stream[K, O] {
	return joinTableWithGrace(s, table, name, grace, innerJoiner(fn), opts)
}

// LeftJoinTableWithGrace is [LeftJoinTable] with the grace period of [JoinTableWithGrace]. Records
// with a null key do not wait.
func LeftJoinTableWithGrace[K, L, R, O any](s Stream[K, L], table Table[K, R], name string, grace time.Duration,
	fn func(key K, left L, right *R) O, opts ...StoreOption,
) Stream[K, O] {
	return joinTableWithGrace(s, table, name, grace, leftJoiner(fn), opts)
}

func joinTableWithGrace[K, L, R, O any](given Stream[K, L], table Table[K, R], name string, grace time.Duration,
	j joiner[K, L, R, O], opts []StoreOption,
) Stream[K, O] {
	b, cfg := given.b, newStoreConfig(opts)
	cfg.check(b, name, false)
	switch {
	case grace < 0:
		b.graph().Fail(name, "its grace period is %v; it must not be negative", grace)
	case !table.versioned:
		b.graph().Fail(name, "a grace period needs a versioned table; give the table the option Versioned")
	case table.history < grace:
		b.graph().Fail(name, "its grace period, %v, is longer than the table's history, %v", grace, table.history)
	}

	s, result := j.addTableJoin(given, table, name)
	node := result.node
	step := join.Grace[K, L, R]{Store: node.Name, Period: grace.Milliseconds(), Key: typed[K](table.key), Value: require[L](b, name, s.value)}
	node.Stores = []*topology.Store{cfg.store(node.Name, nil, "waiting records", layoutOf("key", step.Key), layoutOf("value", step.Value))}
	node.Open = func(t *task.Task) {
		rows := operator.VersionsOf(table.rows(t))
		find := versionFinder(rows, lateRecordsOf(t, given, name))
		recordsOf(t, s).Subscribe(step.Open(t, rows, j.lookUp(t, find, result)))
	}
	return result
}
