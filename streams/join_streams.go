package streams

import (
	"time"

	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// JoinWindow says how far apart in event time two records may be to be joined. [Within] makes one,
// and its methods return changed copies.
//
// The window of a record closes when the join's event time, the highest that it has seen in the
// task on either side, is past the last time that a partner may have, plus the grace period. Behind
// a repartition topic, event time also waits for the slowest partition upstream.
type JoinWindow struct {
	before, after, grace, idle time.Duration
	closeWhenIdle              bool
}

// Within joins records whose times differ by at most d, in either direction. It has no grace period.
func Within(d time.Duration) JoinWindow { return JoinWindow{before: d, after: d} }

// Before sets how much earlier than a left record a right one may be. With 0, only right records at
// or after the left one are joined; a negative d asks for a gap between them.
func (w JoinWindow) Before(d time.Duration) JoinWindow {
	w.before = d
	return w
}

// After sets how much later than a left record a right one may be. It is the mirror of Before.
func (w JoinWindow) After(d time.Duration) JoinWindow {
	w.after = d
	return w
}

// Grace keeps windows open for d longer. A record that is at most d behind the join's event time
// finds all of its partners. After a left or outer join it is at least as long as that join holds
// records back.
func (w JoinWindow) Grace(d time.Duration) JoinWindow {
	w.grace = d
	return w
}

// CloseWhenIdle lets a left or outer join emit its waiting records when no further input comes.
// Once the join has had no record for d and its task has no lag, its event time advances with the
// wall clock, counted from the last record, until all windows have closed. Results then depend on
// when records arrive.
func (w JoinWindow) CloseWhenIdle(d time.Duration) JoinWindow {
	w.idle, w.closeWhenIdle = d, true
	return w
}

// check returns the window in milliseconds, and fails the node if it cannot work.
func (w JoinWindow) check(b *Builder, node string) join.Window {
	ms := join.Window{Before: w.before.Milliseconds(), After: w.after.Milliseconds(), Grace: w.grace.Milliseconds(), Idle: w.idle.Milliseconds()}
	for _, d := range []time.Duration{w.before, w.after, w.grace} {
		if d%time.Millisecond != 0 {
			b.graph().Fail(node, "its window has a duration of %v; use whole milliseconds", d)
		}
	}
	if ms.Before+ms.After < 0 {
		b.graph().Fail(node, "its window, from %v before to %v after, is empty; their sum must not be negative", w.before, w.after)
	}
	if w.grace < 0 {
		b.graph().Fail(node, "the grace period is %v; it must not be negative", w.grace)
	}
	if w.closeWhenIdle && ms.Idle < 1 {
		b.graph().Fail(node, "the time of CloseWhenIdle is %v; it must be at least 1ms", w.idle)
	}
	return ms
}

// Join emits a result for each pair of a left and a right record that have the same key and lie
// within the window. It does so when the second of them arrives, with the later of their times.
//
// Records are stored for the length of the window plus its grace period. One that arrives after its
// window has closed is counted as late, and is still joined with the partners that are left. If fn
// fails and the policy is to skip, only that pair is lost.
func Join[K, L, R, O any](left Stream[K, L], right Stream[K, R], name string, window JoinWindow,
	fn func(key K, left L, right R) O, opts ...StoreOption,
) Stream[K, O] {
	return joinStreams(left, right, name, window, innerJoiner(fn), opts)
}

// LeftJoin is [Join] with a result also for each left record that finds no partner, for which right
// is nil. That result has the record's time and no headers, and is emitted when the record's window
// closes. This takes a later record in the same task, or [JoinWindow.CloseWhenIdle]. A left record
// with a null key is emitted at once.
func LeftJoin[K, L, R, O any](left Stream[K, L], right Stream[K, R], name string, window JoinWindow,
	fn func(key K, left L, right *R) O, opts ...StoreOption,
) Stream[K, O] {
	return joinStreams(left, right, name, window, leftJoiner(fn), opts)
}

// OuterJoin is [LeftJoin] with a result also for each right record that finds no partner, for which
// left is nil.
func OuterJoin[K, L, R, O any](left Stream[K, L], right Stream[K, R], name string, window JoinWindow,
	fn func(key K, left *L, right *R) O, opts ...StoreOption,
) Stream[K, O] {
	return joinStreams(left, right, name, window, outerJoiner(fn), opts)
}

func joinStreams[K, L, R, O any](left Stream[K, L], right Stream[K, R], name string, window JoinWindow,
	j joiner[K, L, R, O], opts []StoreOption,
) Stream[K, O] {
	b, known := left.b, left.key
	if known == nil || left.rekeyed && !right.rekeyed {
		known = right.key
	}
	key := require[K](b, name, known)
	givenLeft, givenRight := left, right
	left, right = partition(left, name, name+"-left", key), partition(right, name, name+"-right", key)
	checkKeyFormats(b, name, left.key, right.key)
	leftValue, rightValue := require[L](b, name, left.value), require[R](b, name, right.value)

	cfg := newStoreConfig(opts)
	cfg.check(b, name, false)
	node := j.add(b, name, "stream", left.node, right.node)
	node.Timed, node.LateInputs = true, []*topology.Node{givenLeft.node, givenRight.node}
	node.Stores = []*topology.Store{cfg.store(node.Name, nil, "stream join",
		layoutOf("key", key), layoutOf("left value", leftValue), layoutOf("right value", rightValue))}
	step := join.Streams[K, L, R, O]{
		Store: node.Name, Kind: j.kind, Window: window.check(b, name), Key: key, Left: leftValue, Right: rightValue, Join: j.fn,
	}
	step.Window.Grace = max(step.Window.Grace, b.graph().DisorderBefore(node))
	node.Disorder = step.Window.Delay(j.kind)
	result := newStream[K, O](&stream{b: b, node: node, key: key, value: serdeFor[O](b, leftValue, rightValue)})
	node.Open = func(t *task.Task) {
		l := join.Side[K, L]{Records: recordsOf(t, left), Late: lateRecordsOf(t, givenLeft, name)}
		r := join.Side[K, R]{Records: recordsOf(t, right), Late: lateRecordsOf(t, givenRight, name)}
		step.Open(t, l, r, recordsOf(t, result))
	}
	return result
}
