package streams

import (
	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/topology"
)

// joiner is a user's join function, with the kind of join that its signature stands for.
type joiner[K, L, R, O any] struct {
	kind join.Kind
	fn   join.Func[K, L, R, O]
}

func innerJoiner[K, L, R, O any](fn func(K, L, R) O) joiner[K, L, R, O] {
	return joiner[K, L, R, O]{join.Inner, func(key K, l operator.Row[L], r operator.Row[R]) O {
		return fn(key, l.Value, r.Value)
	}}
}

func leftJoiner[K, L, R, O any](fn func(K, L, *R) O) joiner[K, L, R, O] {
	return joiner[K, L, R, O]{join.Left, func(key K, l operator.Row[L], r operator.Row[R]) O {
		return fn(key, l.Value, r.Pointer())
	}}
}

func outerJoiner[K, L, R, O any](fn func(K, *L, *R) O) joiner[K, L, R, O] {
	return joiner[K, L, R, O]{join.Outer, func(key K, l operator.Row[L], r operator.Row[R]) O {
		return fn(key, l.Pointer(), r.Pointer())
	}}
}

// add adds the named node of a join, whose inputs must be co-partitioned.
func (j joiner[K, L, R, O]) add(b *Builder, name, inputs string, parents ...*topology.Node) *topology.Node {
	node := b.graph().AddNamed(name, inputs+"-"+string(j.kind), parents...)
	node.Keyed = true
	return node
}

// checkKeyFormats fails the named join if its sides are known to write their keys differently.
func checkKeyFormats(b *Builder, name string, left, right any) {
	l, leftKnown := left.(interface{ format() string })
	r, rightKnown := right.(interface{ format() string })
	if leftKnown && rightKnown && l.format() != r.format() {
		b.graph().Fail(name, "its left keys are written as %s and its right keys as %s, so equal keys are on different partitions; "+
			"use one key serde, or pass one side through KeyBy to have it repartitioned", l.format(), r.format())
	}
}
