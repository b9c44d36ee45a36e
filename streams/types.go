package streams

import (
	"fmt"
	"reflect"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// A program compiles all methods of Stream, Table and Topic, and all the generic code that they
// reach, for each of its pairs of key and value types, whether it calls them or not. So those types
// are thin:
//
//   - The graph is built by functions without type parameters, on stream, table and topicSpec.
//     There a serde is an any, which is nil if none is known.
//   - Only what touches a key or a value is generic. It is typed, so records are never boxed.
//   - Helpers are functions, because a method is compiled up to four times. Those that the methods
//     call are not inlined, because each caller would get a copy of them and of their closures.

// dataType is the type of a key or a value.
type dataType struct {
	typ reflect.Type
	// fits reports whether a serde is a Serde of the type, and usesRegistry whether a registrySerde.
	fits, usesRegistry func(serde any) bool
}

//go:noinline
func dataTypeOf[T any]() *dataType {
	return &dataType{typ: reflect.TypeFor[T](), fits: is[Serde[T]], usesRegistry: is[registrySerde[T]]}
}

func is[T any](value any) bool {
	_, ok := value.(T)
	return ok
}

// serde returns the serde for values that a step has made: the registered one, or the first of the
// step's input serdes that fits, or a built-in one, or nil.
func (d *dataType) serde(b *Builder, inherited ...any) any {
	candidates := append([]any{b.graph().Serde(d.typ)}, inherited...)
	for _, c := range append(candidates, String, Bytes, Int, Int32, Int64, Float64) {
		if d.fits(c) {
			return c
		}
	}
	return nil
}

// require returns the serde that the named node needs. If there is none, the topology fails.
func (d *dataType) require(b *Builder, node string, known any) any {
	serde := known
	if serde == nil {
		serde = d.serde(b)
	}
	checkStorable(b, node, serde)
	if serde == nil {
		b.graph().Fail(node, "there is no serde for %[1]v; before this step, call streams.Register, "+
			"for example with streams.JSON[%[1]v]()", d.typ)
	}
	return serde
}

// layout describes stored values by their type and their format.
func (d *dataType) layout(what string, serde any) string {
	return fmt.Sprintf("%s %v as %s", what, d.typ, formatOf(serde))
}

// serdeFor is dataType.serde for T.
func serdeFor[T any](b *Builder, inherited ...any) any { return dataTypeOf[T]().serde(b, inherited...) }

// require is dataType.require for T.
func require[T any](b *Builder, node string, known any) Serde[T] {
	return typed[T](dataTypeOf[T]().require(b, node, known))
}

// layoutOf is dataType.layout for T.
func layoutOf[T any](what string, serde Serde[T]) string { return dataTypeOf[T]().layout(what, serde) }

// typed returns a serde of T, or nil, with its type.
//
//go:noinline
func typed[T any](serde any) Serde[T] {
	s, _ := serde.(Serde[T])
	return s
}

// recordType is the type of the records of a stream, or of the rows of a table.
type recordType struct {
	key, value *dataType
	// openSource makes node, the opening step, emit the records of a topic.
	openSource func(t *task.Task, topic *topicSpec, node *topology.Node, cfg task.SourceConfig)
	// openSink makes the opening step send the records of s.
	openSink func(s *stream, topic *topicSpec, out *sender)
}

//go:noinline
func recordTypeOf[K, V any]() *recordType {
	return &recordType{key: dataTypeOf[K](), value: dataTypeOf[V](), openSource: openSource[K, V], openSink: openSink[K, V]}
}
