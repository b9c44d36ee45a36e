package serde

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/schema"
)

// A Serde converts between values of type T and the keys or values of records. It implements
// streams.Serde, and is safe for concurrent use.
//
// It reads records of any registered schema, and writes with one schema of its subject. It calls the
// registry at its first Encode and for each schema that it has not read before. A call that fails is
// not retried: the error wraps [ErrUnavailable] if a later one may succeed, and Streams then waits.
type Serde[T any] struct {
	registry *Registry
	subject  string
	options  options
	codec    codec[T]
	invalid  error // a mistake in the constructor's arguments, which every call returns

	encoder  atomic.Pointer[encodeFunc[T]]
	loading  cache[*encodeFunc[T], *encodeFunc[T]] // shares the load of the encoder that replaces a key
	decoders cache[schema.Tag, decodeFunc[T]]
}

// A codec is the part of a Serde that depends on the format.
type codec[T any] interface {
	format() sr.SchemaType
	// own returns the schema of T.
	own(resolveFunc) (sr.Schema, error)
	encoder(writer *Schema) (encodeFunc[T], error)
	decoder(ctx context.Context, writer *Schema) (decodeFunc[T], error)
}

type (
	// An encodeFunc appends the prefix and the payload.
	encodeFunc[T any] func(dst []byte, v T) ([]byte, error)
	decodeFunc[T any] func(payload []byte) (T, error)
	// A resolveFunc registers or looks up a schema that another refers to.
	resolveFunc func(subject string, s sr.Schema) (version int, err error)
)

// A failure is an error that no record is to blame for. Streams recognizes it by its method.
type failure struct{ error }

func (f failure) Unwrap() error                  { return f.error }
func (f failure) SerdeFailure() (temporary bool) { return errors.Is(f.error, ErrUnavailable) }

// errUnknownField is wrapped by the error for a value that a newer version of the schema may fit.
var errUnknownField = errors.New("the schema has no such field")

func newSerde[T any](r *Registry, subject string, o options, c codec[T], invalid error) *Serde[T] {
	if _, name := schema.SplitSubject(subject); name == "" {
		invalid = errors.New(`the subject is empty; the usual one is the topic's name with "-key" or "-value"`)
	} else if r == nil {
		invalid = errors.New("the registry is nil")
	}
	s := &Serde[T]{registry: r, subject: subject, options: o, codec: c}
	if invalid != nil {
		s.invalid = failure{fmt.Errorf("serde for %q: %w", subject, invalid)}
	}
	return s
}

// Encode appends the schema's id and v to dst.
func (s *Serde[T]) Encode(dst []byte, v T) ([]byte, error) {
	encode := s.encoder.Load()
	if encode != nil {
		if data, err := (*encode)(dst, v); !errors.Is(err, errUnknownField) {
			return data, err
		}
	}
	encode, err := s.replaceEncoder(encode)
	if err != nil {
		return dst, err
	}
	return (*encode)(dst, v)
}

// replaceEncoder loads the encoder that follows old, which is nil at first.
func (s *Serde[T]) replaceEncoder(old *encodeFunc[T]) (*encodeFunc[T], error) {
	if s.invalid != nil {
		return nil, s.invalid
	}
	next, err := s.loading.get(context.Background(), old, func(ctx context.Context, _ *encodeFunc[T]) (*encodeFunc[T], int, error) {
		writer, err := s.writerSchema(ctx)
		if err != nil {
			return nil, 0, err
		}
		encode, err := s.codec.encoder(writer)
		return &encode, 0, err
	})
	if err != nil {
		return nil, failure{err}
	}
	s.encoder.CompareAndSwap(old, next)
	if old != nil {
		s.loading.remove(old) // or a run of bad values would fill the cache
	}
	return next, nil
}

func (s *Serde[T]) writerSchema(ctx context.Context) (*Schema, error) {
	if s.options.useLatest {
		latest, err := s.registry.Version(ctx, s.subject, Latest)
		if err != nil {
			return nil, err
		}
		return latest, s.checkFormat(latest)
	}
	own, err := s.codec.own(func(subject string, imported sr.Schema) (int, error) { return s.reference(ctx, subject, imported) })
	switch {
	case err != nil:
		return nil, err
	case s.options.noAutoRegister:
		return s.registry.Lookup(ctx, s.subject, own)
	}
	return s.registry.Register(ctx, s.subject, own)
}

// reference returns the version of an imported schema, which is in the context of the serde's subject.
func (s *Serde[T]) reference(ctx context.Context, subject string, imported sr.Schema) (version int, err error) {
	in, _ := schema.SplitSubject(s.subject)
	subject = schema.Qualify(in, subject)
	if !s.options.noAutoRegister {
		if _, err := s.registry.Register(ctx, subject, imported); err != nil {
			return 0, err
		}
	}
	found, err := s.registry.client.LookupSchema(ctx, subject, imported)
	if err != nil {
		return 0, fmt.Errorf("subject %s: %w", subject, classify(err))
	}
	return found.Version, nil
}

func (s *Serde[T]) checkFormat(writer *Schema) error {
	if want := s.codec.format(); writer.format != want {
		return fmt.Errorf("schema id %d is %s, but the serde is for %s", writer.id, writer.format, want)
	}
	return nil
}

// Decode returns the value of a record's key or value. It keeps no reference to data. A null has no
// schema, so it gives [ErrNoSchema].
func (s *Serde[T]) Decode(data []byte) (v T, err error) {
	if s.invalid != nil {
		return v, s.invalid
	}
	tag, payload, ok := schema.CutTag(data)
	if !ok {
		return v, ErrNoSchema
	}
	decode, ok := s.decoders.peek(tag)
	if !ok {
		if decode, err = s.decoders.get(context.Background(), tag, s.newDecoder); err != nil {
			return v, err
		}
	}
	if v, err = decode(payload); err != nil {
		return v, fmt.Errorf("%s: %w", tag, err)
	}
	return v, nil
}

func (s *Serde[T]) newDecoder(ctx context.Context, tag schema.Tag) (decodeFunc[T], int, error) {
	writer, err := s.registry.tagged(ctx, s.subject, tag)
	if err != nil {
		// A record is to blame for an unknown id, but not for an outage or a rejected login.
		if _, rejected := errors.AsType[*sr.ResponseError](err); rejected && !errors.Is(err, ErrNotFound) || errors.Is(err, ErrUnavailable) {
			err = failure{err}
		}
		return nil, 0, err
	}
	if err := s.checkFormat(writer); err != nil {
		return nil, 0, err
	}
	decode, err := s.codec.decoder(ctx, writer)
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", tag, err)
	}
	return decode, writer.size, nil
}

// DecodeKey is Decode for the key of a record, whose schema may also be named by a header.
func (s *Serde[T]) DecodeKey(record *kgo.Record) (T, error) {
	return s.Decode(withHeader(record, schema.KeyHeader, record.Key))
}

// DecodeValue is Decode for the value of a record, whose schema may also be named by a header.
func (s *Serde[T]) DecodeValue(record *kgo.Record) (T, error) {
	return s.Decode(withHeader(record, schema.ValueHeader, record.Value))
}

// ForState returns the *Serde[T] with which a Streams application stores and repartitions what it has
// read with s. It registers under APP-SUBJECT, so that reading a topic never changes that topic's
// subject. Streams calls it.
func (s *Serde[T]) ForState(app string) any {
	if s.invalid != nil || s.options.useLatest || s.options.noAutoRegister {
		return s
	}
	in, name := schema.SplitSubject(s.subject)
	return newSerde(s.registry, schema.Qualify(in, app+"-"+name), s.options, s.codec, nil)
}
