package oracle

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// Cases and results cross between Go and Java as JSON in which all scalars are strings, and which
// owes nothing to the converters under test. A value is [type, contents], with floats as their bits.
// Data is [schema, value], and a record is [topic, partition, timestamp, key, value, headers].

func noteRecord(r *connect.Record) []any {
	var partition, timestamp any
	if r.Partition != nil {
		partition = fmt.Sprint(*r.Partition)
	}
	if !r.Timestamp.IsZero() {
		timestamp = fmt.Sprint(r.Timestamp.UnixMilli())
	}
	headers := []any{}
	for _, h := range r.Headers {
		headers = append(headers, []any{h.Key, noteData(h.Value)})
	}
	return []any{r.Topic, partition, timestamp, noteData(r.Key), noteData(r.Value), headers}
}

func noteData(d connect.Data) any { return []any{noteSchema(d.Schema), noteValue(d.Value)} }

func noteSchema(s *connect.Schema) any {
	if s == nil {
		return nil
	}
	m := map[string]any{"type": string(s.Type)}
	put := func(name string, present bool, v any) {
		if present {
			m[name] = v
		}
	}
	fields := []any{}
	for _, f := range s.Fields {
		fields = append(fields, []any{f.Name, noteSchema(f.Schema)})
	}
	put("optional", s.Optional, "true")
	put("default", s.Default != nil, noteValue(s.Default))
	put("name", s.Name != "", s.Name)
	put("version", s.Version != 0, strconv.Itoa(s.Version))
	put("doc", s.Doc != "", s.Doc)
	put("parameters", len(s.Parameters) > 0, s.Parameters)
	put("fields", s.Type == connect.TypeStruct, fields)
	put("key", s.Key != nil, noteSchema(s.Key))
	put("value", s.Value != nil, noteSchema(s.Value))
	return m
}

func noteValue(v any) any {
	kind := string(values.TypeOf(v))
	switch v := v.(type) {
	case nil:
		return nil
	case float32:
		if v != v {
			return []any{kind, "7fc00000"}
		}
		return []any{kind, fmt.Sprintf("%x", math.Float32bits(v))}
	case float64:
		if v != v {
			return []any{kind, "7ff8000000000000"}
		}
		return []any{kind, fmt.Sprintf("%x", math.Float64bits(v))}
	case []byte:
		return []any{kind, hex.EncodeToString(v)}
	case connect.Decimal:
		return []any{"decimal", v.Unscaled.String(), strconv.Itoa(v.Scale)}
	case time.Time:
		return []any{"time", fmt.Sprint(v.UnixMilli())}
	case []any, map[string]any, []connect.Entry, *connect.Struct:
		return []any{kind, noteContents(v)}
	}
	return []any{kind, fmt.Sprint(v)}
}

func noteContents(v any) []any {
	contents := []any{}
	switch v := v.(type) {
	case *connect.Struct:
		return noteContents(v.Values)
	case []any:
		for _, element := range v {
			contents = append(contents, noteValue(element))
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			contents = append(contents, []any{noteValue(key), noteValue(v[key])})
		}
	case []connect.Entry:
		for _, e := range v {
			contents = append(contents, []any{noteValue(e.Key), noteValue(e.Value)})
		}
	}
	return contents
}

// canonical returns a result as text, with the entries of maps sorted.
func canonical(result any) string {
	sortMaps(result)
	return marshal(result)
}

func sortMaps(node any) {
	switch node := node.(type) {
	case map[string]any:
		for _, child := range node {
			sortMaps(child)
		}
	case []any:
		for _, child := range node {
			sortMaps(child)
		}
		if len(node) == 2 && node[0] == "map" {
			slices.SortFunc(node[1].([]any), func(a, b any) int { return strings.Compare(marshal(a), marshal(b)) })
		}
	}
}

func marshal(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}
