package serde

import "github.com/twmb/franz-go/pkg/sr"

// An Option configures a Serde.
type Option func(*options)

type options struct {
	text           string
	references     []sr.SchemaReference
	noAutoRegister bool
	useLatest      bool
}

// WithSchema gives the schema of an Avro or JSON serde, with the registered schemas that it refers to.
func WithSchema(text string, references ...sr.SchemaReference) Option {
	return func(o *options) { o.text, o.references = text, references }
}

// NoAutoRegister makes a serde look its schema up, and fail if the subject lacks it. Confluent's
// serializers call this auto.register.schemas=false.
func NoAutoRegister() Option { return func(o *options) { o.noAutoRegister = true } }

// UseLatest makes a serde register nothing, and write with the version that is the subject's latest
// at its first Encode. Confluent's serializers call this use.latest.version=true.
func UseLatest() Option { return func(o *options) { o.useLatest = true } }

func newOptions(opts []Option) (o options) {
	for _, opt := range opts {
		opt(&o)
	}
	return o
}
