package serde

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
)

// Avro returns a serde for a struct, a map[string]any or a primitive type. Package
// github.com/twmb/avro documents the struct tags and how Go types map to Avro's.
//
// With [WithSchema] it writes with that schema, and reads by Avro's rules of schema resolution.
//
// Without it, it writes with a schema inferred from T, and fills T's fields by name, whatever the
// record is called. Fields that T lacks are skipped. A top-level field that the record lacks must be a
// pointer or have a default. If T is a map or an interface, the serde reads all fields, and writes with
// the subject's latest version, which it fetches again when a map has a field that it does not know.
func Avro[T any](r *Registry, subject string, opts ...Option) *Serde[T] {
	o := newOptions(opts)
	c := avroCodec[T]{registry: r, schema: sr.Schema{Schema: o.text, References: o.references}, given: o.text != ""}
	c.context, _ = schema.SplitSubject(subject)
	var invalid error
	switch kind := reflect.TypeFor[T]().Kind(); {
	case c.given:
	case kind == reflect.Map || kind == reflect.Interface:
		o.useLatest = true
	default:
		if c.inferred, invalid = inferAvro[T](); invalid == nil {
			c.schema.Schema = c.inferred.String()
		}
	}
	return newSerde(r, subject, o, c, invalid)
}

type avroCodec[T any] struct {
	registry *Registry
	context  string    // of the references
	schema   sr.Schema // given or inferred
	given    bool
	inferred *avro.Schema // nil if the schema is given, or T has none
}

func (avroCodec[T]) format() sr.SchemaType { return sr.TypeAvro }

func (c avroCodec[T]) own(resolveFunc) (sr.Schema, error) { return c.schema, nil }

func (c avroCodec[T]) encoder(writer *Schema) (encodeFunc[T], error) {
	s := writer.Avro()
	root := s.Root()
	var known *knownFields // nil unless a map is written with the latest version
	if c.schema.Schema == "" {
		known = newKnownFields(root)
	}
	return func(dst []byte, v T) ([]byte, error) {
		if known != nil {
			if path := known.unknown(root, v, 0); path != "" {
				return dst, fmt.Errorf("schema id %d: field %q: %w", writer.id, path[1:], errUnknownField)
			}
		}
		prefixed := writer.AppendPrefix(dst)
		data, err := s.AppendEncode(prefixed, &v)
		if err != nil {
			return dst, fmt.Errorf("schema id %d: %w", writer.id, err)
		}
		if root.Type == "bytes" {
			data = avroschema.CutLength(data, len(prefixed))
		}
		return data, nil
	}, nil
}

func (c avroCodec[T]) decoder(ctx context.Context, writer *Schema) (decodeFunc[T], error) {
	s, err := c.resolve(ctx, writer)
	if err != nil {
		return nil, err
	}
	opts, bare := []avro.Opt{avro.SkipUnknown()}, writer.Avro().Root().Type == "bytes"
	return func(payload []byte) (v T, err error) {
		if bare {
			payload = avroschema.AddLength(payload)
		}
		rest, err := s.Decode(payload, &v, opts...)
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d bytes follow the value", len(rest))
		}
		return v, err
	}, nil
}

// resolve returns the schema that decodes the data of writer into a T.
func (c avroCodec[T]) resolve(ctx context.Context, writer *Schema) (*avro.Schema, error) {
	switch {
	case c.given:
		reader, err := c.registry.parse(ctx, c.context, 0, c.schema)
		if err != nil {
			return nil, failure{fmt.Errorf("the serde's own schema: %w", err)}
		}
		if err := checkUnits(reader, writer); err != nil {
			return nil, err
		}
		return avro.Resolve(writer.Avro(), reader.Avro())
	case c.inferred != nil:
		return resolveByName(writer.Avro(), c.inferred)
	}
	return writer.Avro(), nil
}

// checkUnits returns an error if resolution would keep a number, but change its unit or its scale.
func checkUnits(reader, writer *Schema) error {
	for _, found := range reader.parsed.(*avroschema.Schema).ExactIncompatibilities(writer.parsed) {
		if found.Kind == avroschema.UnitChange {
			return errors.New(strings.NewReplacer(schema.Reader, "serde's", schema.Writer, "record's").Replace(found.Message))
		}
	}
	return nil
}

// resolveByName resolves writer against itself plus the fields that only the inferred schema has. The
// inferred schema is no use as the reader's, because Go's type names are rarely those of the writer.
func resolveByName(writer, inferred *avro.Schema) (*avro.Schema, error) {
	root := writer.Root()
	if root.Type != "record" {
		return writer, nil
	}
	changed := false
	for _, want := range inferred.Root().Fields {
		if slices.ContainsFunc(root.Fields, func(f avro.SchemaField) bool { return f.Name == want.Name }) {
			continue
		}
		changed = true
		if i := slices.IndexFunc(root.Fields, func(f avro.SchemaField) bool { return slices.Contains(want.Aliases, f.Name) }); i >= 0 {
			root.Fields[i].Aliases, root.Fields[i].Name = []string{root.Fields[i].Name}, want.Name
			continue
		}
		switch {
		case !want.HasDefault:
			return nil, fmt.Errorf("the record has no field %q; make it a pointer, or give it a default in its tag", want.Name)
		case want.Default != nil: // null leaves the zero value
			root.Fields = append(root.Fields, want)
		}
	}
	if !changed {
		return writer, nil
	}
	reader, err := root.Schema()
	if err != nil {
		return nil, err
	}
	return avro.Resolve(writer, reader)
}
