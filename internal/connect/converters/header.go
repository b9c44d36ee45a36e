package converters

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// headerConverter writes values as text that resembles JSON, and infers their types from it.
type headerConverter struct{}

func (headerConverter) Encode(_ context.Context, _ string, d connect.Data) ([]byte, error) {
	switch d.Value.(type) {
	case nil:
		return nil, nil
	case string, []byte:
		return []byte(d.String()), nil
	}
	return appendHeader(nil, d.Value, 0)
}

func (headerConverter) Decode(_ context.Context, _ string, b []byte) (connect.Data, error) {
	switch {
	case b == nil:
		return connect.Data{}, nil
	case !utf8.Valid(b):
		return connect.Data{Schema: primitives[connect.TypeBytes], Value: b}, nil
	}
	return ParseText(string(b)), nil
}

// ParseText infers the type of a header's text. It chooses another type than string only if that
// loses nothing, so an ID such as 007 or 12e4 stays what it is.
func ParseText(text string) connect.Data {
	p := headerParser{rest: text}
	if d, ok := p.value(0); ok && p.rest == "" && d.Value != nil && text[0] != '"' {
		return d
	}
	return typed(text)
}

var headerEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func appendHeader(b []byte, v any, depth int) (_ []byte, err error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	switch v := v.(type) {
	case string:
		return append(append(append(b, '"'), headerEscaper.Replace(v)...), '"'), nil
	case []byte:
		return appendBase64(b, v), nil
	case time.Time:
		return v.UTC().AppendFormat(b, values.Layout(v)), nil
	case []any:
		b = append(b, '[')
		for i, element := range v {
			if b, err = appendHeader(comma(b, i), element, depth+1); err != nil {
				return nil, err
			}
		}
		return append(b, ']'), nil
	case map[string]any, []connect.Entry, *connect.Struct:
		return appendHeaderEntries(b, entriesOf(v), depth+1)
	case nil, bool, int8, int16, int32, int64, float32, float64, connect.Decimal:
		return append(b, connect.Data{Value: v}.String()...), nil
	}
	return nil, fmt.Errorf("a value cannot be of %s", values.TypeName(v))
}

func appendHeaderEntries(b []byte, entries []connect.Entry, depth int) (_ []byte, err error) {
	b = append(b, '{')
	for i, e := range entries {
		if b, err = appendHeader(comma(b, i), e.Key, depth); err != nil {
			return nil, err
		}
		if b, err = appendHeader(append(b, ':'), e.Value, depth); err != nil {
			return nil, err
		}
	}
	return append(b, '}'), nil
}

func entriesOf(v any) (entries []connect.Entry) {
	switch v := v.(type) {
	case []connect.Entry:
		return v
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			entries = append(entries, connect.Entry{Key: key, Value: v[key]})
		}
	case *connect.Struct:
		for i, f := range v.Schema.Fields {
			entries = append(entries, connect.Entry{Key: f.Name, Value: values.DefaultsIfRequired.Field(v, i)})
		}
	}
	return entries
}
