package avrodata

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/avro"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
	"github.com/moldau/moldau/internal/connect/values"
)

// A value without a schema is a record with an optional field for each type, at most one of them set.
const (
	anythingName   = namespace + ".Anything"
	anythingSchema = `{"type":"record","name":"Anything","namespace":"` + namespace + `","fields":[` +
		`{"name":"boolean","type":["null","boolean"],"default":null},` +
		`{"name":"bytes","type":["null","bytes"],"default":null},` +
		`{"name":"double","type":["null","double"],"default":null},` +
		`{"name":"float","type":["null","float"],"default":null},` +
		`{"name":"int","type":["null","int"],"default":null},` +
		`{"name":"long","type":["null","long"],"default":null},` +
		`{"name":"string","type":["null","string"],"default":null},` +
		`{"name":"array","type":["null",{"type":"array","items":"Anything"}],"default":null},` +
		`{"name":"map","type":["null",{"type":"array","items":{"type":"record","name":"MapEntry","fields":[` +
		`{"name":"key","type":"Anything"},{"name":"value","type":"Anything"}]}}],"default":null}]}`
)

// The fields of anythingSchema.
const (
	anyBoolean = iota
	anyBytes
	anyDouble
	anyFloat
	anyInt
	anyLong
	anyString
	anyArray
	anyMap
	anyFields
)

var errTooDeep = fmt.Errorf("the value is nested more than %d levels deep", mapping.DepthMax)

func isAnything(s *avro.Schema) bool {
	return slices.Equal(s.Canonical(), avro.MustParse(anythingSchema).Canonical())
}

func appendAnything(b []byte, v any, depth int) (_ []byte, err error) {
	if depth > mapping.DepthMax {
		return nil, errTooDeep
	}
	var nulls [anyFields]byte
	field := -1
	set := func(f int) []byte { field = f; return append(append(b, nulls[:f]...), 2) }
	inner := func(b []byte, v any) ([]byte, error) { return appendAnything(b, v, depth+1) }
	switch typed := v.(type) {
	case nil:
	case bool:
		b = appendBool(set(anyBoolean), typed)
	case []byte:
		b = appendBytes(set(anyBytes), typed)
	case float64:
		b = appendDouble(set(anyDouble), typed)
	case float32:
		b = appendFloat(set(anyFloat), typed)
	case int8, int16, int32:
		n, _ := values.Int(v)
		b = binary.AppendVarint(set(anyInt), n)
	case int64:
		b = binary.AppendVarint(set(anyLong), typed)
	case string:
		b, err = encodeString(set(anyString), v)
	case []any:
		b, err = arrayEncoder(inner)(set(anyArray), v)
	case map[string]any, []connect.Entry:
		b, err = mapEncoder(inner, inner)(set(anyMap), v)
	default:
		return nil, fmt.Errorf("a value of type %s needs a schema", values.TypeName(v))
	}
	return append(b, nulls[field+1:]...), err
}

func (r *reader) anything(depth int) (v any) {
	if depth > mapping.DepthMax {
		r.fail(errTooDeep)
	}
	for field := range anyFields {
		if branch, ok := r.index(2); ok && branch == 1 {
			v = r.anythingField(field, func(r *reader) any { return r.anything(depth + 1) })
		}
	}
	return v
}

func (r *reader) anythingField(field int, inner read) any {
	switch field {
	case anyBoolean:
		return readBool(r)
	case anyBytes:
		return r.bytes()
	case anyDouble:
		return readDouble(r)
	case anyFloat:
		return readFloat(r)
	case anyInt:
		return r.keep(values.Narrow(r.long(), connect.TypeInt32))
	case anyLong:
		return r.long()
	case anyString:
		return r.string()
	case anyArray:
		return r.array(inner)
	}
	entries := r.entries(inner, inner)
	if m, err := values.MapOf(&connect.Schema{Type: connect.TypeString}, entries); err == nil {
		return m
	}
	return entries
}
