package streams

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
)

// registrySerde is what the serdes of package serde have beyond Serde. That package is not imported,
// so that an application without schemas does not link their parsers.
type registrySerde[T any] interface {
	DecodeKey(*kgo.Record) (T, error)
	DecodeValue(*kgo.Record) (T, error)
	ForState(app string) any
}

// forState returns the serde with which the values of an input topic are stored and repartitioned.
func (d *dataType) forState(b *Builder, serde any) any {
	if s, ok := serde.(interface{ ForState(app string) any }); ok && d.usesRegistry(serde) {
		if own := s.ForState(b.graph().App()); d.fits(own) {
			return own
		}
	}
	return serde
}

// decodeRecord is operator.Decode for a serde that looks at headers.
func decodeRecord[T any](t *task.Task, decode func(*kgo.Record) (T, error), r *kgo.Record, what string) T {
	v, err := decode(r)
	for t.AwaitSerde(err) {
		v, err = decode(r)
	}
	if err != nil {
		t.Check(operator.DecodeError[T](what, err))
	}
	return v
}

const valueSchemaHeader = "__value_schema_id"

// staleHeaders names the headers that must not be copied to the topic. They identify the schema of an
// input record, and readers would prefer them to the id that the topic's serde writes.
func (t topicSpec) staleHeaders(types *recordType) (names []string) {
	if types.key.usesRegistry(t.key) {
		names = append(names, "__key_schema_id")
	}
	if types.value.usesRegistry(t.value) {
		names = append(names, valueSchemaHeader)
	}
	return names
}

func without(headers []kgo.RecordHeader, names []string) []kgo.RecordHeader {
	named := func(h kgo.RecordHeader) bool { return slices.Contains(names, h.Key) }
	if len(names) == 0 || !slices.ContainsFunc(headers, named) {
		return headers
	}
	return slices.DeleteFunc(slices.Clone(headers), named)
}
