package transforms

import (
	"errors"
	"fmt"
	"maps"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

var errNull = errors.New("the transform needs fields, but got null; to let tombstones pass, give it the predicate RecordIsTombstone with negate=true")

func asStruct(v any) (*connect.Struct, error) {
	s, ok := v.(*connect.Struct)
	if !ok {
		return nil, noFields(v, "a struct")
	}
	return s, nil
}

func asMap(v any) (map[string]any, error) {
	m, ok := v.(map[string]any)
	if !ok {
		return nil, noFields(v, "a map with string keys")
	}
	return m, nil
}

func noFields(v any, want string) error {
	switch v.(type) {
	case nil:
		return errNull
	case string, []byte:
		return fmt.Errorf("the transform needs %s, but got %s; if that is JSON, read it with JsonConverter, or else wrap it with HoistField", want, values.TypeName(v))
	}
	return fmt.Errorf("the transform needs %s, but got %s", want, values.TypeName(v))
}

func noSuchField(name string) error {
	return values.InField(name, errors.New("the schema has no such field"))
}

// editMap returns a copy of a value without a schema, changed by f.
func editMap(v any, f func(map[string]any) error) (connect.Data, error) {
	m, err := asMap(v)
	if err != nil {
		return connect.Data{}, err
	}
	edited := maps.Clone(m)
	if edited == nil {
		edited = map[string]any{}
	}
	return connect.Data{Value: edited}, f(edited)
}

// metadataOf returns a required schema of type t with the name, version, doc and parameters of s.
func metadataOf(s *connect.Schema, t connect.Type) *connect.Schema {
	return &connect.Schema{Type: t, Name: s.Name, Version: s.Version, Doc: s.Doc, Parameters: s.Parameters}
}

// bySchema returns derive with a cache.
func bySchema[V any](derive func(*connect.Schema) (V, error)) func(*connect.Schema) (V, error) {
	// The cache keeps the schemas alive, and their size is not known, so it holds few.
	cache := values.Cache[*connect.Schema, V]{MaxEntries: 256}
	return func(s *connect.Schema) (V, error) {
		if v, ok := cache.Get(s); ok {
			return v, nil
		}
		v, err := derive(s)
		if err == nil {
			cache.Put(s, v, 0)
		}
		return v, err
	}
}

// A projection builds structs of one schema from those of another.
type projection struct {
	schema  *connect.Schema
	sources []source // one for each of schema.Fields
}

// A source says where a field's value comes from.
type source struct {
	index   int                    // in the original struct, or -1 for a new field
	convert func(any) (any, error) // nil to copy the value; never called with nil
}

var newField = source{index: -1}

func (p *projection) add(name string, schema *connect.Schema, from source) {
	p.schema.Fields = append(p.schema.Fields, connect.Field{Name: name, Schema: schema})
	p.sources = append(p.sources, from)
}

// projections returns plan with a cache. plan is called for the schemas of structs only.
func projections(plan func(from *connect.Schema) (*projection, error)) func(*connect.Schema) (*projection, error) {
	return bySchema(func(from *connect.Schema) (*projection, error) {
		if from.Type != connect.TypeStruct {
			return nil, fmt.Errorf("the transform needs a struct, but the schema is of type %s", from.Type)
		}
		p, err := plan(from)
		if err != nil {
			return nil, err
		}
		return p, distinctFields(p.schema)
	})
}

var errDuplicateField = errors.New("the result would have two fields of this name")

func distinctFields(s *connect.Schema) error {
	seen := make(map[string]bool, len(s.Fields))
	for _, f := range s.Fields {
		if seen[f.Name] {
			return values.InField(f.Name, errDuplicateField)
		}
		seen[f.Name] = true
	}
	return nil
}

// apply returns the projection of s. New fields are nil.
func (p *projection) apply(s *connect.Struct, defaults values.Defaults) (_ *connect.Struct, err error) {
	result := connect.NewStruct(p.schema)
	for i, from := range p.sources {
		if from.index < 0 {
			continue
		}
		v := defaults.Field(s, from.index)
		switch {
		case v == nil && !p.schema.Fields[i].Schema.Optional:
			err = values.ErrRequired
		case v != nil && from.convert != nil:
			v, err = from.convert(v)
		}
		if err != nil {
			return nil, values.InField(p.schema.Fields[i].Name, err)
		}
		result.Values[i] = v
	}
	return result, nil
}

// keepDefault gives the projection's schema the projected default of the original one.
func (p *projection) keepDefault(from *connect.Schema, defaults values.Defaults) (err error) {
	if s, ok := from.Default.(*connect.Struct); ok {
		p.schema.Default, err = p.apply(s, defaults)
	}
	return err
}

// project applies to a value, which must be a struct, the projection for its schema.
func project(v any, plans func(*connect.Schema) (*projection, error), defaults values.Defaults) (connect.Data, error) {
	s, err := asStruct(v)
	if err != nil {
		return connect.Data{}, err
	}
	p, err := plans(s.Schema)
	if err != nil {
		return connect.Data{}, err
	}
	result, err := p.apply(s, defaults)
	return connect.Data{Schema: p.schema, Value: result}, err
}

// projectOrNull is project for transforms that change the schema of a null too.
func projectOrNull(d connect.Data, plans func(*connect.Schema) (*projection, error), defaults values.Defaults) (connect.Data, error) {
	if d.Value != nil {
		return project(d.Value, plans, defaults)
	}
	p, err := plans(d.Schema)
	if err != nil {
		return connect.Data{}, err
	}
	return connect.Data{Schema: p.schema}, nil
}
