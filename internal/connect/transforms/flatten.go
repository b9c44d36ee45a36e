package transforms

import (
	"errors"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func flattenPlugins() []connect.Plugin {
	return keyAndValue("Flatten", "Moves the nested fields of the SIDE to its top level, joining their names. Arrays stay as they are.",
		connect.Settings{{Name: "delimiter", Default: ".", Doc: "The text between the names."}, values.DefaultsSetting}, newFlatten)
}

// A flattener is the delimiter of a Flatten.
type flattener string

func newFlatten(cfg connect.Config) (edit, error) {
	f, defaults := flattener(cfg["delimiter"]), values.DefaultsOf(cfg)
	schemas := bySchema(func(from *connect.Schema) (*connect.Schema, error) {
		flat := metadataOf(from, connect.TypeStruct)
		if err := f.addFields(flat, "", from); err != nil {
			return nil, err
		}
		return flat, distinctFields(flat)
	})
	return func(_ *connect.Record, d connect.Data) (connect.Data, error) {
		if d.Value == nil {
			return d, nil
		}
		if d.Schema == nil {
			m, err := asMap(d.Value)
			if err != nil {
				return d, err
			}
			flat := make(map[string]any, len(m))
			return connect.Data{Value: flat}, f.addEntries(flat, "", m)
		}
		s, err := asStruct(d.Value)
		if err != nil {
			return d, err
		}
		schema, err := schemas(s.Schema)
		if err != nil {
			return d, err
		}
		flat := appendLeaves(make([]any, 0, len(schema.Fields)), s.Schema, s, defaults)
		return connect.Data{Schema: schema, Value: &connect.Struct{Schema: schema, Values: flat}}, nil
	}, nil
}

func (f flattener) join(prefix, name string) string {
	if prefix == "" {
		return name
	}
	return prefix + string(f) + name
}

func (f flattener) addEntries(flat map[string]any, prefix string, m map[string]any) error {
	for name, v := range m {
		name = f.join(prefix, name)
		switch v := v.(type) {
		case map[string]any:
			if err := f.addEntries(flat, name, v); err != nil {
				return err
			}
		case *connect.Struct, []connect.Entry:
			return values.InField(name, errors.New("without a schema, only maps with string keys can be flattened"))
		default:
			if _, taken := flat[name]; taken {
				return values.InField(name, errDuplicateField)
			}
			flat[name] = v
		}
	}
	return nil
}

// addFields adds the leaves of parent to flat. A leaf inherits being optional, and its default, from
// the structs around it.
func (f flattener) addFields(flat *connect.Schema, prefix string, parent *connect.Schema) error {
	for _, field := range parent.Fields {
		name, schema := f.join(prefix, field.Name), *field.Schema
		schema.Optional = schema.Optional || parent.Optional
		if defaults, ok := parent.Default.(*connect.Struct); ok && schema.Default == nil {
			schema.Default = defaults.Get(field.Name)
		}
		switch schema.Type {
		case connect.TypeMap:
			return values.InField(name, errors.New("a map with a schema cannot be flattened; exclude it with ReplaceField first"))
		case connect.TypeStruct:
			if err := f.addFields(flat, name, &schema); err != nil {
				return err
			}
		default:
			flat.Fields = append(flat.Fields, connect.Field{Name: name, Schema: &schema})
		}
	}
	return nil
}

// appendLeaves appends the values in the order of addFields. s may be nil.
func appendLeaves(flat []any, schema *connect.Schema, s *connect.Struct, defaults values.Defaults) []any {
	for i, field := range schema.Fields {
		nested := field.Schema.Type == connect.TypeStruct
		var v any
		if s != nil && nested {
			v = s.Values[i]
		} else if s != nil {
			v = defaults.Field(s, i)
		}
		if nested {
			inner, _ := v.(*connect.Struct)
			flat = appendLeaves(flat, field.Schema, inner, defaults)
		} else {
			flat = append(flat, v)
		}
	}
	return flat
}
