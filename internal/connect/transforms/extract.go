package transforms

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func extractFieldPlugins() []connect.Plugin {
	return keyAndValue("ExtractField", "Replaces the SIDE with one of its fields.", connect.Settings{
		{Name: "field", Required: true, Doc: "The field to extract."},
		{
			Name: "field.syntax.version", Default: "V1", OneOf: []string{"V1", "V2"},
			Doc: "With V1, field is a name. With V2 it is a path such as address.city, in which a name that has dots goes between backticks.",
		},
		values.DefaultsSetting,
	}, newExtractField)
}

func newExtractField(cfg connect.Config) (_ edit, err error) {
	path := []string{cfg["field"]}
	if cfg["field.syntax.version"] == "V2" {
		if path, err = parsePath(cfg["field"]); err != nil {
			return nil, &connect.SettingError{Name: "field", Err: err}
		}
	}
	defaults := values.DefaultsOf(cfg)
	return func(_ *connect.Record, d connect.Data) (_ connect.Data, err error) {
		for i, name := range path {
			applied := defaults
			if i < len(path)-1 && defaults == values.DefaultsNever {
				applied = values.DefaultsAlways // in Kafka, the setting is about the last field only
			}
			if d, err = fieldOf(d, name, applied); err != nil {
				return d, err
			}
		}
		return d, nil
	}, nil
}

// fieldOf returns a field of a struct, or of a map without a schema. A field of null is null.
func fieldOf(d connect.Data, name string, defaults values.Defaults) (connect.Data, error) {
	if d.Schema == nil {
		if d.Value == nil {
			return d, nil
		}
		m, err := asMap(d.Value)
		return connect.Data{Value: m[name]}, err
	}
	i := d.Schema.FieldIndex(name)
	if d.Value == nil && i >= 0 {
		return connect.Data{Schema: d.Schema.Fields[i].Schema}, nil
	}
	s, err := asStruct(d.Value)
	switch {
	case err != nil && d.Value != nil:
		return d, err
	case i < 0:
		return d, noSuchField(name)
	}
	return connect.Data{Schema: d.Schema.Fields[i].Schema, Value: defaults.Field(s, i)}, nil
}

// parsePath splits a path of syntax V2 into names. A name that starts with a backtick ends at the
// first backtick before a dot or the end, unless a backslash precedes that backtick.
func parsePath(path string) (names []string, err error) {
	parts := strings.Split(path, ".")
	for len(parts) > 0 {
		name := parts[0]
		parts = parts[1:]
		name, quoted := strings.CutPrefix(name, "`")
		for quoted {
			before, escaped := strings.CutSuffix(name, "\\`")
			if !escaped && strings.HasSuffix(name, "`") {
				name = name[:len(name)-1]
				break
			}
			if len(parts) == 0 {
				return nil, fmt.Errorf("the path %q opens a backtick and does not close it", path)
			}
			if escaped {
				name = before + "`"
			}
			name, parts = name+"."+parts[0], parts[1:]
		}
		names = append(names, name)
	}
	return names, nil
}

func hoistFieldPlugins() []connect.Plugin {
	return keyAndValue("HoistField", "Wraps the SIDE in a struct with one field, or in a map if it has no schema.", connect.Settings{
		{Name: "field", Required: true, Doc: "The name of the field."},
	}, newHoistField)
}

func newHoistField(cfg connect.Config) (edit, error) {
	name := cfg["field"]
	schemas := bySchema(func(s *connect.Schema) (*connect.Schema, error) {
		return &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: name, Schema: s}}}, nil
	})
	return func(_ *connect.Record, d connect.Data) (connect.Data, error) {
		switch {
		case d.Schema == nil:
			return connect.Data{Value: map[string]any{name: d.Value}}, nil
		case d.Value == nil && !d.Schema.Optional:
			return d, values.ErrRequired
		}
		schema, err := schemas(d.Schema)
		return connect.Data{Schema: schema, Value: &connect.Struct{Schema: schema, Values: []any{d.Value}}}, err
	}, nil
}

func valueToKeyPlugin() connect.Plugin {
	return connect.Plugin{
		Class:        kafka + "ValueToKey",
		Doc:          "Replaces the key with a struct or map of some of the value's fields.",
		Settings:     connect.Settings{requiredList("fields", "The fields of the value that make up the key."), values.DefaultsSetting},
		NewTransform: newValueToKey,
	}
}

func newValueToKey(cfg connect.Config) (connect.Transform, error) {
	fields, defaults := distinct(cfg.List("fields")), values.DefaultsOf(cfg)
	plans := projections(func(from *connect.Schema) (*projection, error) {
		p := &projection{schema: &connect.Schema{Type: connect.TypeStruct}}
		for _, name := range fields {
			i := from.FieldIndex(name)
			if i < 0 {
				return nil, noSuchField(name)
			}
			p.add(name, from.Fields[i].Schema, source{index: i})
		}
		return p, nil
	})
	return edit(func(r *connect.Record, _ connect.Data) (connect.Data, error) {
		if r.Value.Schema != nil {
			return project(r.Value.Value, plans, defaults)
		}
		return keyOfMap(r.Value.Value, fields)
	}).on(keySide), nil
}

// keyOfMap reads a missing field as null, unless all are missing, as after a misspelling.
func keyOfMap(v any, fields []string) (connect.Data, error) {
	m, err := asMap(v)
	if err != nil {
		return connect.Data{}, err
	}
	key, found := make(map[string]any, len(fields)), false
	for _, name := range fields {
		field, ok := m[name]
		key[name], found = field, found || ok
	}
	if !found {
		return connect.Data{}, fmt.Errorf("the value has none of the fields %q, and all such records would get one key; correct fields", fields)
	}
	return connect.Data{Value: key}, nil
}

// distinct returns the names without repetitions, in their order.
func distinct(names []string) (result []string) {
	for _, name := range names {
		if !slices.Contains(result, name) {
			result = append(result, name)
		}
	}
	return result
}
