package streams

import (
	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// JoinTables returns a table with a row for each key that both tables have. It follows the changes
// of both, and a row has the later of their times. If fn fails and the policy is to skip, the key
// keeps its previous result until the next change.
func JoinTables[K, L, R, O any](left Table[K, L], right Table[K, R], name string,
	fn func(key K, left L, right R) O, opts ...StoreOption,
) Table[K, O] {
	return joinTables(left, right, name, innerJoiner(fn), opts)
}

// LeftJoinTables is [JoinTables] with a row for each key of the left table. right is nil if the
// right table lacks the key.
func LeftJoinTables[K, L, R, O any](left Table[K, L], right Table[K, R], name string,
	fn func(key K, left L, right *R) O, opts ...StoreOption,
) Table[K, O] {
	return joinTables(left, right, name, leftJoiner(fn), opts)
}

// OuterJoinTables is [JoinTables] with a row for each key of either table. The side that lacks the
// key is nil.
func OuterJoinTables[K, L, R, O any](left Table[K, L], right Table[K, R], name string,
	fn func(key K, left *L, right *R) O, opts ...StoreOption,
) Table[K, O] {
	return joinTables(left, right, name, outerJoiner(fn), opts)
}

func joinTables[K, L, R, O any](left Table[K, L], right Table[K, R], name string, j joiner[K, L, R, O], opts []StoreOption) Table[K, O] {
	b := left.b
	checkKeyFormats(b, name, left.key, right.key)
	node := j.add(b, name, "table", left.node, right.node)
	step := join.Tables[K, L, R, O]{Kind: j.kind, Join: j.fn}
	return materialize(b, node, left.key, serdeFor[O](b, left.value, right.value), opts,
		func(t *task.Task, rows *operator.KeyValues[K, O]) { step.Open(t, left.rows(t), right.rows(t), rows) })
}

// JoinForeignKey returns a table with the keys of the left table, in which each left row is joined
// with the right row that it refers to. foreignKey returns the key of that row, or false if there
// is none. The result follows the changes of both tables, which need not be co-partitioned.
//
// Changes travel through two internal topics, so the result trails its inputs and may leave out
// intermediate values. If a function fails and the policy is to skip, the key keeps its previous
// result until the next change.
func JoinForeignKey[K, L, F, R, O any](left Table[K, L], right Table[F, R], name string,
	foreignKey func(K, L) (F, bool), fn func(key K, left L, right R) O, opts ...StoreOption,
) Table[K, O] {
	return joinForeignKey(left, right, name, foreignKey, innerJoiner(fn), opts)
}

// LeftJoinForeignKey is [JoinForeignKey] with a row for each key of the left table. right is nil if
// the left row has no foreign key, or the right table lacks it.
func LeftJoinForeignKey[K, L, F, R, O any](left Table[K, L], right Table[F, R], name string,
	foreignKey func(K, L) (F, bool), fn func(key K, left L, right *R) O, opts ...StoreOption,
) Table[K, O] {
	return joinForeignKey(left, right, name, foreignKey, leftJoiner(fn), opts)
}

func joinForeignKey[K, L, F, R, O any](left Table[K, L], right Table[F, R], name string,
	foreignKey func(K, L) (F, bool), j joiner[K, L, R, O], opts []StoreOption,
) Table[K, O] {
	b := left.b
	step := join.ForeignKey[K, L, F, R, O]{
		ResultStore: name, SubscriptionStore: name + "-subscriptions", Kind: j.kind,
		LeftKey: typed[K](left.key), RightKey: typed[F](right.key), Right: require[R](b, name, right.value),
		Reference: foreignKey, Join: j.fn,
	}
	subscriber := b.graph().Add("foreign-key-subscribe", left.node)
	sent := newStream[F, join.Subscription](&stream{b: b, node: subscriber, key: right.key, value: join.SubscriptionSerde{}, rekeyed: true})
	local := newStream[K, join.Response](&stream{node: subscriber})
	subscriber.Open = func(t *task.Task) { step.OpenSubscriber(t, left.rows(t), recordsOf(t, sent), recordsOf(t, local)) }

	subscriptions := partition(sent, name, name+"-subscriptions", right.key)
	responder := b.graph().Add("foreign-key-respond", subscriptions.node, right.node)
	responder.Keyed = true
	subscriber.Helper, responder.Helper = true, true
	responder.Stores = []*topology.Store{storeConfig{inMemory: newStoreConfig(opts).inMemory}.store(step.SubscriptionStore, nil,
		"subscriptions", layoutOf("foreign key", step.RightKey), layoutOf("left key", step.LeftKey))}
	answered := newStream[K, join.Response](&stream{b: b, node: responder, key: left.key, value: join.ResponseSerde{}, rekeyed: true})
	responder.Open = func(t *task.Task) {
		step.OpenResponder(t, right.rows(t), recordsOf(t, subscriptions), recordsOf(t, answered))
	}

	responses := partition(answered, name, name+"-responses", left.key)
	node := j.add(b, name, "foreign-key", subscriber, responses.node)
	result := materialize(b, node, left.key, serdeFor[O](b, left.value, right.value), opts,
		func(t *task.Task, rows *operator.KeyValues[K, O]) {
			step.OpenResolver(t, left.rows(t), rows, recordsOf(t, local), recordsOf(t, responses))
		})
	subscriber.Stores = node.Stores
	return result
}
