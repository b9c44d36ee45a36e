package serde

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"
)

// JSON returns a serde that uses package encoding/json, and checks what it writes against a JSON
// Schema: that of [WithSchema], or else the subject's latest. It does not check what it reads.
func JSON[T any](r *Registry, subject string, opts ...Option) *Serde[T] {
	o := newOptions(opts)
	o.useLatest = o.useLatest || o.text == ""
	return newSerde(r, subject, o, jsonCodec[T]{sr.Schema{Type: sr.TypeJSON, Schema: o.text, References: o.references}}, nil)
}

type jsonCodec[T any] struct{ schema sr.Schema }

func (jsonCodec[T]) format() sr.SchemaType { return sr.TypeJSON }

func (c jsonCodec[T]) own(resolveFunc) (sr.Schema, error) { return c.schema, nil }

func (jsonCodec[T]) encoder(writer *Schema) (encodeFunc[T], error) {
	return func(dst []byte, v T) ([]byte, error) {
		// Through a pointer, so that a MarshalJSON method on *T is used, as UnmarshalJSON is.
		payload, err := json.Marshal(&v)
		if err != nil {
			return dst, err
		}
		if err := writer.Validate(payload); err != nil {
			return dst, fmt.Errorf("schema id %d: %w", writer.id, err)
		}
		return append(writer.AppendPrefix(dst), payload...), nil
	}, nil
}

func (jsonCodec[T]) decoder(context.Context, *Schema) (decodeFunc[T], error) {
	return func(payload []byte) (v T, err error) {
		err = json.Unmarshal(payload, &v)
		return v, err
	}, nil
}
