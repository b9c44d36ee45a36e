package transforms

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/values"
)

// A target is the place in a record that the Expression transform sets.
type target struct {
	root   string       // key, value, topic, timestamp or headers
	side   side         // if root is key or value
	path   []string     // the fields below side, or the name of a header
	castTo connect.Type // empty to leave the result as it is

	schemas values.Cache[schemaEdit, *connect.Schema]
}

// A schemaEdit is the schema of a struct with one field added or given another schema.
type schemaEdit struct {
	parent *connect.Schema
	field  connect.Field
}

// resultSchemas has the schemas of new values, by their type.
var resultSchemas = func() map[connect.Type]*connect.Schema {
	schemas := map[connect.Type]*connect.Schema{}
	for _, name := range castTypes {
		schemas[connect.Type(name)] = &connect.Schema{Type: connect.Type(name), Optional: true}
	}
	return schemas
}()

var resultTimestamp = &connect.Schema{Type: connect.TypeInt64, Name: connect.LogicalTimestamp, Version: 1, Optional: true}

func parseTarget(text string, castTo connect.Type) (t *target, err error) {
	root, rest, nested := strings.Cut(text, ".")
	t = &target{root: root, side: map[string]side{"key": keySide, "value": valueSide}[root], castTo: castTo}
	t.schemas.MaxEntries = 256
	switch {
	case t.side != nil && nested:
		if t.path, err = parsePath(rest); err != nil || !slices.Contains(t.path, "") {
			return t, err
		}
	case root == "headers" && rest != "":
		t.path = []string{rest}
		return t, nil
	case t.side != nil, text == "topic", text == "timestamp":
		return t, nil
	}
	return nil, fmt.Errorf("%q cannot be set; use value, key, topic, timestamp, headers.NAME, or a field such as value.total", text)
}

// skips reports whether the target is a field of null, so that a tombstone stays one.
func (t *target) skips(r *connect.Record) bool {
	return t.side != nil && len(t.path) > 0 && t.side(r).Value == nil
}

func (t *target) set(r *connect.Record, v any) (err error) {
	if t.castTo != "" {
		if v, err = cast(nil, v, t.castTo); err != nil {
			return err
		}
	}
	result := connect.Data{Schema: t.schemaOf(v), Value: v}
	switch t.root {
	case "topic":
		topic, _ := v.(string)
		if topic == "" {
			return fmt.Errorf("a topic must be a string that is not empty, but the expression gives %s", values.TypeName(v))
		}
		r.Topic = topic
	case "timestamp":
		return setTimestamp(r, v)
	case "headers":
		r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h connect.Header) bool { return h.Key == t.path[0] })
		r.Headers = append(r.Headers, connect.Header{Key: t.path[0], Value: result})
	default:
		if v == nil && len(t.path) == 0 {
			result.Schema = nil // with a schema, JsonConverter would not write a tombstone
		}
		if result, err = t.setIn(*t.side(r), t.path, result); err == nil {
			*t.side(r) = result
		}
	}
	return err
}

// schemaOf returns nil for an array, a map, and a null of unknown type.
func (t *target) schemaOf(v any) *connect.Schema {
	if _, ok := v.(time.Time); ok {
		return resultTimestamp
	}
	return resultSchemas[cmp.Or(t.castTo, values.TypeOf(v))]
}

func setTimestamp(r *connect.Record, v any) error {
	t, ok := v.(time.Time)
	if millis, isInt := values.Int(v); isInt {
		t, ok = time.UnixMilli(millis).UTC(), true
	}
	if !ok || t.UnixMilli() < 0 {
		return fmt.Errorf("a timestamp must be a time or a number of milliseconds, from 1970 on, but the expression gives %s", values.TypeName(v))
	}
	r.Timestamp = t
	return nil
}

// setIn returns d with result at path.
func (t *target) setIn(d connect.Data, path []string, result connect.Data) (connect.Data, error) {
	switch {
	case len(path) == 0 && result.Schema != nil && d.Schema != nil:
		return result, nil
	case len(path) == 0:
		return connect.Data{Value: timesAsMillis(result.Value)}, nil
	case d.Schema != nil:
		return t.setInStruct(d.Value, path, result)
	case d.Value == nil:
		d.Value = map[string]any{}
	}
	return editMap(d.Value, func(m map[string]any) error {
		field, err := t.setIn(connect.Data{Value: m[path[0]]}, path[1:], result)
		m[path[0]] = field.Value
		return values.InField(path[0], err)
	})
}

// timesAsMillis replaces the times in a result, which JsonConverter writes only with a schema. It may
// modify v, which no record refers to yet.
func timesAsMillis(v any) any {
	switch v := v.(type) {
	case time.Time:
		return v.UnixMilli()
	case []any:
		for i, element := range v {
			v[i] = timesAsMillis(element)
		}
	case map[string]any:
		for name, field := range v {
			v[name] = timesAsMillis(field)
		}
	}
	return v
}

func (t *target) setInStruct(v any, path []string, result connect.Data) (connect.Data, error) {
	if v == nil {
		return connect.Data{}, errors.New("the struct is null, so it has no field to set")
	}
	s, err := asStruct(v)
	if err != nil {
		return connect.Data{}, err
	}
	name, i := path[0], s.Schema.FieldIndex(path[0])
	switch nested := len(path) > 1; {
	case nested && i < 0:
		return connect.Data{}, noSuchField(name)
	case nested:
		result, err = t.setInStruct(values.DefaultsIfRequired.Field(s, i), path[1:], result)
	case i >= 0 && t.castTo == "":
		result.Schema = s.Schema.Fields[i].Schema
		result.Value, err = fit(result.Value, result.Schema)
	case result.Schema == nil:
		err = fmt.Errorf("the schema of a new field cannot be inferred from %s; set type", values.TypeName(result.Value))
	}
	if err != nil {
		return connect.Data{}, values.InField(name, err)
	}
	edited := connect.NewStruct(t.withField(s.Schema, i, connect.Field{Name: name, Schema: result.Schema}))
	copy(edited.Values, s.Values)
	return connect.Data{Schema: edited.Schema, Value: edited.Set(name, result.Value)}, nil
}

// withField returns parent with f at position i, or at the end if i is negative.
func (t *target) withField(parent *connect.Schema, i int, f connect.Field) *connect.Schema {
	if i >= 0 && parent.Fields[i] == f {
		return parent
	}
	schema, ok := t.schemas.Get(schemaEdit{parent, f})
	if !ok {
		schema = metadataOf(parent, connect.TypeStruct)
		schema.Optional, schema.Fields = parent.Optional || parent.Default != nil, slices.Clone(parent.Fields)
		if i < 0 {
			schema.Fields = append(schema.Fields, f)
		} else {
			schema.Fields[i] = f
		}
		t.schemas.Put(schemaEdit{parent, f}, schema, 0)
	}
	return schema
}

// fit returns a result as a value of a field's schema. It goes through JSON, because that is the form
// in which the expression saw the record.
func fit(v any, s *connect.Schema) (any, error) {
	text, err := converters.JSON(connect.Data{Value: v})
	if err != nil {
		return nil, err
	}
	switch v := v.(type) {
	case time.Time:
		if values.IsTemporal(s.Name) {
			return truncateTime(v, s.Name), nil
		}
	case float64:
		if scale, err := values.Scale(s); s.Name == connect.LogicalDecimal && err == nil {
			text = strconv.AppendFloat(nil, v, 'f', max(scale, 0), 64) // 0.1 + 0.2 is to fit a scale of 2
		}
	}
	if v, err = converters.FromJSON(s, text); err != nil {
		return nil, fmt.Errorf("the result does not fit the field's schema (%w); set type to change the schema", err)
	}
	return v, nil
}
