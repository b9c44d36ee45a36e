package converters

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// typeNames has the names of the types in an envelope.
var typeNames = map[connect.Type]string{
	connect.TypeBoolean: "boolean", connect.TypeString: "string", connect.TypeBytes: "bytes",
	connect.TypeInt8: "int8", connect.TypeInt16: "int16", connect.TypeInt32: "int32", connect.TypeInt64: "int64",
	connect.TypeFloat32: "float", connect.TypeFloat64: "double",
	connect.TypeArray: "array", connect.TypeMap: "map", connect.TypeStruct: "struct",
}

// logicalTypes has the type that underlies each logical type.
var logicalTypes = map[string]connect.Type{
	connect.LogicalDecimal: connect.TypeBytes, connect.LogicalTimestamp: connect.TypeInt64,
	connect.LogicalDate: connect.TypeInt32, connect.LogicalTime: connect.TypeInt32,
}

// parseSchema parses the schema of an envelope. It returns nil for null.
func parseSchema(text string, defaults values.Defaults) (*connect.Schema, error) {
	r := jsonReader{scanner: scanner{text: text}, defaults: defaults}
	s, _, err := r.schema()
	if err != nil {
		return nil, err
	}
	return s, r.end()
}

// schemaParts holds the members of a schema's object. They can come in any order, so nothing is
// interpreted until all are read.
type schemaParts struct {
	nested    map[string]*connect.Schema // items, keys and values
	fields    []connect.Field            // nil if absent
	other     map[string]any
	defaultAt int // 0 if absent
}

// schema reads a schema, and the member that names it if it is a struct's field.
func (r *jsonReader) schema() (s *connect.Schema, field any, err error) {
	switch r.peek() {
	case 'n':
		return nil, nil, r.literal("null")
	case '{':
	default:
		return nil, nil, r.expected("a schema, which is an object,")
	}
	parts := schemaParts{nested: map[string]*connect.Schema{}, other: map[string]any{}}
	if err := r.object(func(name string) error { return r.schemaMember(name, &parts) }); err != nil {
		return nil, nil, err
	}
	if s, err = parts.build(); err == nil && parts.defaultAt != 0 {
		at := *r
		at.pos = parts.defaultAt
		if s.Default, err = at.value(s); err != nil {
			err = fmt.Errorf("invalid default: %w", err)
		}
	}
	if name, ok := parts.other["field"].(string); ok {
		err = values.InField(name, err)
	}
	return s, parts.other["field"], err
}

func (r *jsonReader) schemaMember(name string, parts *schemaParts) (err error) {
	switch {
	case name == "items" || name == "keys" || name == "values":
		parts.nested[name], _, err = r.schema()
	case name == "default":
		parts.defaultAt = r.pos
		return r.skip()
	case name == "fields" && r.peek() == '[':
		parts.fields = []connect.Field{}
		seen := map[string]bool{}
		return r.sequence(']', func() error {
			s, field, err := r.schema()
			name, named := field.(string)
			switch {
			case err != nil:
				return err
			case !named || name == "":
				return errors.New(`each of a struct's "fields" needs its name in "field"`)
			case seen[name]:
				return values.InField(name, errors.New("the struct has two fields of this name"))
			}
			seen[name] = true
			parts.fields = append(parts.fields, connect.Field{Name: name, Schema: s})
			return nil
		})
	default:
		parts.other[name], err = r.value(nil)
	}
	return err
}

func (p *schemaParts) build() (*connect.Schema, error) {
	s := &connect.Schema{Optional: p.other["optional"] == true}
	for t, name := range typeNames {
		if p.other["type"] == name {
			s.Type = t
		}
	}
	s.Name, _ = p.other["name"].(string)
	s.Doc, _ = p.other["doc"].(string)
	if version, ok := p.other["version"].(int64); ok {
		s.Version = int(int32(version))
	}
	parameters, _ := p.other["parameters"].(map[string]any)
	for name, value := range parameters {
		text, ok := value.(string)
		if !ok {
			return nil, errors.New(`the values of "parameters" must be strings`)
		}
		if s.Parameters == nil {
			s.Parameters = map[string]string{}
		}
		s.Parameters[name] = text
	}
	if want, ok := logicalTypes[s.Name]; ok && s.Type != want {
		return nil, fmt.Errorf(`%s needs the "type" %s`, s.Name, want)
	}
	return s, p.addContents(s)
}

func (p *schemaParts) addContents(s *connect.Schema) error {
	switch s.Type {
	case "":
		return fmt.Errorf(`"type" must be one of %v`, slices.Sorted(maps.Values(typeNames)))
	case connect.TypeArray:
		if s.Value = p.nested["items"]; s.Value == nil {
			return errors.New(`an array needs "items"`)
		}
	case connect.TypeMap:
		if s.Key, s.Value = p.nested["keys"], p.nested["values"]; s.Key == nil || s.Value == nil {
			return errors.New(`a map needs "keys" and "values"`)
		}
	case connect.TypeStruct:
		if s.Fields = p.fields; s.Fields == nil {
			return errors.New(`a struct needs "fields", an array`)
		}
	}
	return nil
}

// schema appends a schema with its members in Kafka's order, so that equal keys have equal bytes.
func (w *jsonWriter) schema(b []byte, s *connect.Schema, depth int) (_ []byte, err error) {
	if s == nil {
		return append(b, "null"...), nil
	}
	if b, err = w.schemaType(b, s, depth); err != nil {
		return nil, err
	}
	b = strconv.AppendBool(append(b, `,"optional":`...), s.Optional)
	if s.Name != "" {
		b = appendString(append(b, `,"name":`...), s.Name)
	}
	if s.Version != 0 {
		b = strconv.AppendInt(append(b, `,"version":`...), int64(s.Version), 10)
	}
	if s.Doc != "" {
		b = appendString(append(b, `,"doc":`...), s.Doc)
	}
	if len(s.Parameters) > 0 {
		b = appendParameters(append(b, `,"parameters":`...), s.Parameters)
	}
	if s.Default != nil {
		if b, err = w.value(append(b, `,"default":`...), s, s.Default, depth); err != nil {
			return nil, fmt.Errorf("invalid default: %w", err)
		}
	}
	return append(b, '}'), nil
}

// schemaType appends the start of a schema: its type and the schemas of its contents.
func (w *jsonWriter) schemaType(b []byte, s *connect.Schema, depth int) (_ []byte, err error) {
	name, ok := typeNames[s.Type]
	switch {
	case !ok:
		return nil, fmt.Errorf("unknown type %q", s.Type)
	case depth >= maxDepth:
		return nil, errTooDeep
	}
	b = appendString(append(b, `{"type":`...), name)
	switch s.Type {
	case connect.TypeArray:
		return w.schema(append(b, `,"items":`...), s.Value, depth+1)
	case connect.TypeMap:
		if b, err = w.schema(append(b, `,"keys":`...), s.Key, depth+1); err != nil {
			return nil, err
		}
		return w.schema(append(b, `,"values":`...), s.Value, depth+1)
	case connect.TypeStruct:
		b = append(b, `,"fields":[`...)
		for i, f := range s.Fields {
			if f.Schema == nil {
				return nil, values.InField(f.Name, errors.New("it has no schema"))
			}
			if b, err = w.schema(comma(b, i), f.Schema, depth+2); err != nil {
				return nil, values.InField(f.Name, err)
			}
			b = append(appendString(append(b[:len(b)-1], `,"field":`...), f.Name), '}')
		}
		b = append(b, ']')
	}
	return b, nil
}

// appendParameters puts a decimal's scale first, where Java's schemas have it, and sorts the rest.
func appendParameters(b []byte, parameters map[string]string) []byte {
	names := slices.Sorted(maps.Keys(parameters))
	if i := slices.Index(names, "scale"); i > 0 {
		names = slices.Insert(slices.Delete(names, i, i+1), 0, "scale")
	}
	b = append(b, '{')
	for i, name := range names {
		b = appendString(append(appendString(comma(b, i), name), ':'), parameters[name])
	}
	return append(b, '}')
}
