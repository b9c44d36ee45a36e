package oracle

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

const (
	jsonConverter   = "json.JsonConverter"
	stringConverter = "storage.StringConverter"
	headerConverter = "storage.SimpleHeaderConverter"
)

func (g *gen) anyData() connect.Data {
	if g.oneIn(2) {
		return g.row()
	}
	return g.data()
}

func jsonEncodeCase(g *gen) testCase {
	c := config{"schemas.enable": pick(g, "true", "false"), "decimal.format": pick(g, "BASE64", "numeric")}
	d := g.anyData()
	if g.oneIn(12) { // a value that need not fit its schema
		s := g.schema(0)
		d = connect.Data{Schema: pick(g, g.schema(0), nil), Value: g.value(s)}
		if _, ok := d.Value.(connect.Decimal); ok {
			d.Value = nil
		}
	}
	return testCase{class: jsonConverter, config: g.withDefaults(c), data: &d}
}

func jsonDecodeCase(g *gen) testCase {
	c, d := g.withDefaults(config{}), g.anyData()
	schema, text := g.schemaJSON(d.Schema, ""), g.valueJSON(d.Schema, d.Value)
	members := []string{`"schema":` + schema, `"payload":` + text}
	switch {
	case d.Schema != nil && g.oneIn(5):
		c["schema.content"] = schema
	case g.oneIn(20):
		text = g.objectJSON(pick(g, members[:1], members[1:], append(members, `"more":1`)))
	default:
		text = g.objectJSON(members)
	}
	return testCase{class: jsonConverter, config: c, bytes: g.damage(text)}
}

func plainJSONCase(g *gen) testCase {
	text := g.valueJSON(nil, pick(g, g.schemaless(3), any(g.object(3, g.names(0, 5)))))
	if g.oneIn(8) {
		text = pick(g, "", " ", "007", "-0", "1E2", "1.50", "\ufeff{}", "[1,]", "{,}", `{"a" 1}`, "{a:1}", "'a'", "+1", "1.", ".5",
			"-", "1e", "nul", "True", "NaN", `"\x"`, `"\u12g4"`, "\"\n\"", "\"\xff\"", "[1 2]", "[}", "/**/1", "plain text")
	}
	return testCase{class: jsonConverter, config: config{"schemas.enable": "false"}, bytes: g.damage(text)}
}

// damage sometimes cuts the text short, or makes it null.
func (g *gen) damage(text string) []byte {
	switch {
	case g.oneIn(100):
		return nil
	case g.oneIn(15) && strings.HasPrefix(text, "{"):
		return []byte(text[:1+g.IntN(len(text)-1)])
	}
	return []byte(text)
}

func (g *gen) joinJSON(open string, elements []string, closer string) string {
	space := pick(g, "", "", "", " ", "\r\n\t")
	return open + space + strings.Join(elements, space+","+space) + space + closer
}

func (g *gen) objectJSON(members []string) string {
	if g.oneIn(3) {
		g.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	}
	return g.joinJSON("{", members, "}")
}

func (g *gen) stringJSON(text string) string {
	if !g.oneIn(5) {
		return marshal(text)
	}
	escaped := ""
	for _, unit := range utf16.Encode([]rune(text)) {
		escaped += fmt.Sprintf(pick(g, `\u%04x`, `\u%04X`), unit)
	}
	return `"` + escaped + `"`
}

func (g *gen) schemaJSON(s *connect.Schema, field string) string {
	if s == nil {
		return "null"
	}
	name := strings.NewReplacer("float32", "float", "float64", "double").Replace(string(s.Type))
	if g.oneIn(300) {
		name = "varchar"
	}
	members := []string{`"type":` + marshal(name)}
	add := func(name string, present bool, text func() string) {
		if present {
			members = append(members, marshal(name)+":"+text())
		}
	}
	for _, m := range []struct {
		name    string
		present bool
		value   any
	}{
		{"optional", s.Optional || g.oneIn(2), s.Optional}, {"name", s.Name != "", s.Name}, {"version", s.Version != 0, s.Version},
		{"doc", s.Doc != "", s.Doc}, {"parameters", s.Parameters != nil, s.Parameters}, {"field", field != "", field},
	} {
		add(m.name, m.present, func() string { return marshal(m.value) })
	}
	add("default", s.Default != nil, func() string { return g.valueJSON(s, s.Default) })
	add("items", s.Type == connect.TypeArray, func() string { return g.schemaJSON(s.Value, "") })
	add("keys", s.Type == connect.TypeMap, func() string { return g.schemaJSON(s.Key, "") })
	add("values", s.Type == connect.TypeMap, func() string { return g.schemaJSON(s.Value, "") })
	add("fields", s.Type == connect.TypeStruct, func() string { return g.fieldsJSON(s) })
	return g.objectJSON(members)
}

func (g *gen) fieldsJSON(s *connect.Schema) string {
	var fields []string
	for _, f := range s.Fields {
		fields = append(fields, g.schemaJSON(f.Schema, f.Name))
	}
	return g.joinJSON("[", fields, "]")
}

// valueJSON writes a value in one of its spellings, and now and then leaves out what is required.
func (g *gen) valueJSON(s *connect.Schema, v any) string {
	if g.oneIn(60) {
		return "null"
	}
	switch v := v.(type) {
	case string:
		return g.stringJSON(v)
	case float32:
		return g.floatJSON(float64(v), 32)
	case float64:
		return g.floatJSON(v, 64)
	case time.Time:
		n, _ := values.TimeNumber(s.Name, v)
		return fmt.Sprint(n)
	case connect.Decimal:
		if g.oneIn(2) {
			return v.String()
		}
		const size = 20 // more bytes than it needs, as in a column of fixed width
		b := new(big.Int).Mod(v.Unscaled, new(big.Int).Lsh(big.NewInt(1), 8*size)).FillBytes(make([]byte, size))
		return marshal(base64.StdEncoding.EncodeToString(b))
	case []any, map[string]any, []connect.Entry, *connect.Struct:
		return g.containerJSON(s, v)
	}
	return marshal(v)
}

func (g *gen) floatJSON(f float64, bits int) string {
	if math.IsNaN(f) || math.IsInf(f, 0) || f == 0 && math.Signbit(f) {
		f = 1.5
	}
	return strconv.FormatFloat(f, pick[byte](g, 'f', 'f', 'e', 'E'), -1, bits)
}

func (g *gen) containerJSON(s *connect.Schema, v any) string {
	if s == nil {
		s = new(connect.Schema)
	}
	var parts []string
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			parts = append(parts, g.valueJSON(s.Value, element))
		}
		return g.joinJSON("[", parts, "]")
	case []connect.Entry:
		for _, e := range v {
			parts = append(parts, g.joinJSON("[", []string{marshal(e.Key), g.valueJSON(s.Value, e.Value)}, "]"))
		}
		return g.joinJSON("[", parts, "]")
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, g.stringJSON(key)+":"+g.valueJSON(s.Value, v[key]))
		}
	case *connect.Struct:
		for i, f := range s.Fields {
			if v.Values[i] != nil || g.oneIn(2) {
				parts = append(parts, g.stringJSON(f.Name)+" : "+g.valueJSON(f.Schema, v.Values[i]))
			}
		}
		if g.oneIn(5) {
			parts = append(parts, `"unknown":`+g.valueJSON(nil, g.schemaless(2)))
		}
	}
	return g.objectJSON(parts)
}

func stringCase(g *gen) testCase {
	g.noBytes = true
	c := testCase{class: stringConverter, config: config{}}
	switch g.IntN(8) {
	case 0:
		c.bytes = pick(g, []byte(g.text()), []byte(g.text()), nil)
	case 1:
		c.config["converter.encoding"], c.bytes = pick(g, "ISO-8859-1", "latin1", "no-such-set"), g.bytes(g.IntN(8))
	case 2:
		c.config["converter.encoding"], c.data = pick(g, "UTF-16", "UTF-16LE", "utf-16be", "UTF8"), new(g.data())
	default:
		c.data = new(g.anyData())
	}
	return c
}

func binaryCase(g *gen) testCase {
	converter := pick(g, []struct {
		name string
		t    connect.Type
		size int
	}{
		{"ByteArray", connect.TypeBytes, 0}, {"Boolean", connect.TypeBoolean, 1}, {"Short", connect.TypeInt16, 2}, {"Integer", connect.TypeInt32, 4},
		{"Long", connect.TypeInt64, 8}, {"Float", connect.TypeFloat32, 4}, {"Double", connect.TypeFloat64, 8},
	}...)
	c := testCase{class: "converters." + converter.name + "Converter", config: config{}}
	switch s := g.decorate(&connect.Schema{Type: converter.t}); g.IntN(6) {
	case 0, 1:
		c.bytes = g.bytes(converter.size)
	case 2:
		c.bytes = pick(g, g.bytes(g.IntN(10)), nil)
	case 3:
		c.data = new(g.data())
	default:
		c.data = &connect.Data{Schema: pick(g, s, nil), Value: g.value(s)}
	}
	return c
}

func headerEncodeCase(g *gen) testCase {
	g.afterEpoch, g.noOptionalDefaults = true, true
	return testCase{class: headerConverter, config: config{}, data: new(g.anyData())}
}

func headerDecodeCase(g *gen) testCase {
	return testCase{class: headerConverter, config: config{}, bytes: []byte(g.headerText())}
}

// headerText returns text from which Kafka infers a value without losing any of it.
func (g *gen) headerText() string {
	whole := func() string { return fmt.Sprint(g.int(64)) }
	word := func() string { return marshal(pick(g, "a", "bc", "two words", "é")) }
	element := pick(g, whole, word, func() string { return pick(g, "true", "false") }, func() string { return pick(g, whole, word)() })
	var parts []string
	switch t := g.time(connect.LogicalTimestamp); g.IntN(8) {
	case 0:
		return pick(g, whole(), whole(), whole(), fmt.Sprintf("%d%d", g.int(64)|1, g.Uint64()))
	case 1:
		return fmt.Sprintf("%d.%d", g.IntN(2000)-1000, 1+g.IntN(9))
	case 2:
		return t.Format(pick(g, values.DateLayout, values.TimeLayout, values.TimestampLayout))
	case 3, 4:
		for range g.IntN(4) {
			parts = append(parts, element())
		}
		return "[" + strings.Join(parts, pick(g, ",", ", ")) + "]"
	case 5:
		for i, name := range g.names(0, 3) {
			parts = append(parts, pick(g, marshal(name), marshal(name), fmt.Sprint(i*200))+pick(g, ":", ": ")+element())
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	return pick(g, "", "true", "false", "True", "text", "application/json", "a:b", "a,b", `"quoted"`, "[unclosed", "[1,2", "{a}", "1.2.3", "12ab", "-",
		"550e8400-e29b-41d4-a716-446655440000", "https://example.com/a?b=1", "héllo wörld", "NaN")
}
