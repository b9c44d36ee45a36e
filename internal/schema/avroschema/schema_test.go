package avroschema

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/schema"
)

func mustParse(t testing.TB, text string, imports ...schema.Import) *Schema {
	t.Helper()
	s, err := Parse(text, imports)
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

func wantError(t *testing.T, input string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%.200q:\n got %.300v\nwant %q", input, err, want)
	}
}

func record(name string, fields ...string) string {
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(fields, ",") + `]}`
}

func member(name, typ string, attributes ...string) string {
	return `{` + strings.Join(append([]string{`"name":"` + name + `","type":` + typ}, attributes...), ",") + `}`
}

func TestCanonicalAndNormalized(t *testing.T) {
	const text = `{ // an order
	"aliases": ["z.Old", "shop.Was"], "z": {"b": 1.50, "a": 1e10}, "doc": "caf\u00e9", "a": true,
	"name": "shop.Order", "type": "record", /* its fields */ "fields": [
		{"default": 1, "type": {"type": "double"}, "name": "weight", "order": "ascending", "aliases": ["w", "mass"]},
		{"name": "price", "type": {"type": "bytes", "a": 1, "scale": 2, "precision": 9, "logicalType": "decimal"}},
		{"name": "next", "type": ["null", "shop.Order"]}
	]
}
`
	const canonical = `{"type":"record","name":"Order","namespace":"shop","doc":"café","fields":[` +
		`{"name":"weight","type":"double","default":1,"aliases":["w","mass"]},` +
		`{"name":"price","type":{"type":"bytes","a":1,"scale":2,"precision":9,"logicalType":"decimal"}},` +
		`{"name":"next","type":["null","Order"]}],"z":{"b":1.5,"a":1.0E10},"a":true,"aliases":["z.Old","Was"]}`
	const normalized = `{"type":"record","name":"Order","namespace":"shop","doc":"café","fields":[` +
		`{"name":"weight","type":"double","default":1.0,"aliases":["mass","w"]},` +
		`{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2,"a":1}},` +
		`{"name":"next","type":["null","Order"]}],"a":true,"z":{"a":1.0E10,"b":1.5},"aliases":["Was","z.Old"]}`
	for _, text := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), canonical} {
		if s := mustParse(t, text); s.Canonical() != canonical || s.Normalized() != normalized {
			t.Errorf("%q gives\n%s\n%s", text, s.Canonical(), s.Normalized())
		}
	}
}

func TestImports(t *testing.T) {
	const currency = `{"type":"enum","name":"pay.Currency","symbols":["EUR"]}`
	money := record("pay.Money", member("currency", `"Currency"`))
	imports := []schema.Import{{Name: "pay.Currency", Text: currency}, {Name: "pay.Money", Text: money}}
	byName := record("Order", member("total", `"pay.Money"`))
	// Java's serializer sends the schema with the referenced types defined in it.
	inline := record("Order", member("total", record("pay.Money", member("currency", currency))))
	for _, text := range []string{byName, inline} {
		s := mustParse(t, text, imports...)
		if s.Canonical() != byName {
			t.Errorf("got %s", s.Canonical())
		}
		if got, err := s.AppendJSON(nil, []byte{0}); err != nil || string(got) != `{"total":{"currency":"EUR"}}` {
			t.Errorf("got %s, %v", got, err)
		}
		if got := s.Avro().String(); !strings.Contains(got, "EUR") {
			t.Errorf("the library's form lacks the imports: %s", got)
		}
	}
	_, err := Parse(byName, imports[1:])
	wantError(t, "missing import", err, `reference "pay.Money": line 1, column 73: unknown type "pay.Currency"`)
}

func TestSchemasThatRegistriesHold(t *testing.T) {
	for _, text := range []string{
		record("R", member("a", `["string","null"]`, `"default":null`)),
		record("R", member("a", `"int"`, `"default":"none"`)),
		record("R", member("a", `{"type":"bytes","logicalType":"decimal"}`)),
		record("R", member("a", `{"type":"string","logicalType":"date"}`)),
		record("R", member("a", `"int"`, `"aliases":["b"]`), member("b", `"int"`)),
		record("R", member("a", `"Later"`), member("b", record("Later"))),
		record("R", member("a", record("Twice")), member("b", record("Twice"))),
		record("db-server.1public.Größe", member("länge", `"double"`, `"default":"NaN"`)),
		`{"type":"error","name":"E","fields":[],"items":1,"doc":null}`,
		`[]`,
		chain(60, "a", "b"), // its defaults double in size with each level
	} {
		checkInvariants(t, mustParse(t, text))
	}
	// One invalid default does not cost the library's form its other attributes.
	s := mustParse(t, record("R", member("a", `"int"`, `"default":"none"`), member("b", `"int"`, `"default":7`, `"x":"y"`)))
	if got := s.Avro().String(); !strings.Contains(got, `"default":7,"x":"y"`) {
		t.Errorf("got %s", got)
	}
}

// chain returns a union of records of which each has fields of the type of the next.
func chain(length int, fields ...string) string {
	var records []string
	for i := range length {
		var members []string
		for _, name := range fields {
			members = append(members, member(name, fmt.Sprintf(`"R%d"`, i+1), `"default":{}`))
		}
		records = append(records, record(fmt.Sprint("R", i), members...))
	}
	return "[" + strings.Join(append(records, record(fmt.Sprint("R", length))), ",") + "]"
}

func TestParseErrors(t *testing.T) {
	var aliases strings.Builder
	for i := range 40_000 {
		fmt.Fprintf(&aliases, `"a%d",`, i)
	}
	for _, c := range [][2]string{
		{"", "line 1, column 1: invalid JSON: expected a value"},
		{"{\"type\": \"record\", \"name\": \"R\",\r\n \"fields\": [{\"name\": \"a\", \"type\": \"strng\"}]}", `line 2, column 35: unknown type "strng"`},
		{`7`, "expected a type"},
		{`{"type":{"type":"int"}}`, `"type" must be a string, not an object`},
		{`{"type":"record","name":"R"}`, `"fields" is missing`},
		{`{"type":"array"}`, `"items" is missing`},
		{record("a-b"), `invalid name "a-b"`},
		{record("int"), `cannot be named "int"`},
		{record("R", member("1a", `"int"`)), `invalid name "1a"`},
		{record("R", member("a", `"int"`), member("a", `"int"`)), `two fields named "a"`},
		{record("R", member("a", `"int"`, `"order":"up"`)), `"order" must be`},
		{record("R", member("a", record("R"))), `"R" already has a different definition`},
		{`["int",{"type":"int","logicalType":"date"}]`, `line 1, column 8: the union contains "int" twice`},
		{`[["int"]]`, "cannot directly contain a union"},
		{`{"type":"enum","name":"E","symbols":["A","A"]}`, `the symbol "A" twice`},
		{`{"type":"enum","name":"E","symbols":["A"],"default":"B"}`, `the default "B" is not a symbol`},
		{`{"type":"fixed","name":"F","size":-1}`, `"size" must be an integer`},
		{strings.Repeat("[", 1_000_000), "brackets nest more than 256 deep"},
		{chain(100, "a"), "brackets nest more than 256 deep"},
		{record("R", member("a", record("X")), member("b", record("n.X", member("c", `["null",".X"]`)))), `"X" is hidden here by "n.X"`},
		{`{"type":"fixed","size":1,"name":"` + strings.Repeat("n", 1000) + `.F","aliases":[` + aliases.String() + `"a"]}`, "more than 32 MiB"},
		{chain(1000, "a"), "the types nest more than 900 deep"},
	} {
		_, err := Parse(c[0], nil)
		wantError(t, c[0], err, c[1])
	}
}

func TestIncompatibilities(t *testing.T) {
	order := func(id, status, hash, address, line string, more ...string) *Schema {
		return mustParse(t, record("Order", append([]string{
			member("id", id),
			member("status", `{"type":"enum","name":"Status","symbols":`+status+`}`),
			member("hash", `{"type":"fixed",`+hash+`}`),
			member("address", `["null",`+record("Address", member("zip", address))+`]`),
			member("lines", `{"type":"array","items":`+record("Line", member("count", line))+`}`),
		}, more...)...))
	}
	before := order(`"string"`, `["NEW","PAID"]`, `"name":"MD5","size":16`, `"string"`, `"long"`)
	after := order(`"long"`, `["NEW"]`, `"name":"SHA1","size":20`, `"int"`, `"int"`, member("email", `"string"`))
	var got []string
	for _, in := range after.Incompatibilities(before) {
		got = append(got, in.Kind+" "+in.Path+": "+strings.NewReplacer(schema.Reader, "new", schema.Writer, "old").Replace(in.Message))
	}
	want := []string{
		"TYPE_MISMATCH /fields/0/type: the field 'id' is long in the new schema, which cannot read the string of the old schema",
		"MISSING_ENUM_SYMBOLS /fields/1/type/symbols: the field 'status' can be PAID in the old schema, but enum Status in the new schema has no such symbol and no default",
		"NAME_MISMATCH /fields/2/type/name: the field 'hash' is fixed SHA1 in the new schema and fixed MD5 in the old schema; keep the name, or add an alias",
		"FIXED_SIZE_MISMATCH /fields/2/type/size: the field 'hash' has 20 bytes in the new schema and 16 in the old schema",
		"MISSING_UNION_BRANCH /fields/3/type/1: the field 'address' can be record Address in the old schema, which no branch of [null, Address] in the new schema can read",
		"TYPE_MISMATCH /fields/3/type/1/fields/0/type: the field 'address.zip' is int in the new schema, which cannot read the string of the old schema",
		"TYPE_MISMATCH /fields/4/type/items/fields/0/type: the field 'lines[].count' is int in the new schema, which cannot read the long of the old schema",
		"READER_FIELD_MISSING_DEFAULT_VALUE /fields/5: the field 'email' has no default in the new schema and is missing from the old schema",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

func TestCompatibilityIsBounded(t *testing.T) {
	doubling := chain(60, "a", "b")
	if got := mustParse(t, doubling).Incompatibilities(mustParse(t, doubling)); got != nil {
		t.Errorf("got %v", got)
	}
	// Rings of 101 and 103 records return to their first pair only after 10,403 levels.
	ring := func(n int) *Schema {
		text := ""
		for i := range n {
			text += "," + record(fmt.Sprint("n", i, ".R"), member("a", fmt.Sprintf(`"n%d.R"`, (i+n-1)%n)))
		}
		return mustParse(t, `"n0.R"`, schema.Import{Text: "[" + text[1:] + "]"}, schema.Import{Text: `"n0.R"`})
	}
	if got := ring(101).Incompatibilities(ring(103)); len(got) != 1 || got[0].Kind != "TOO_COMPLEX" {
		t.Errorf("got %v", got)
	}
}

// checkInvariants checks what holds for every schema.
func checkInvariants(t *testing.T, s *Schema) {
	t.Helper()
	if got := mustParse(t, s.Canonical()).Canonical(); got != s.Canonical() {
		t.Errorf("the canonical form %s becomes %s", s.Canonical(), got)
	}
	if n := mustParse(t, s.Normalized()); n.Canonical() != s.Normalized() || n.Normalized() != s.Normalized() {
		t.Errorf("the normal form %s becomes %s", s.Normalized(), n.Normalized())
	}
	if s.Avro() == nil {
		t.Errorf("the library rejects %s", s.Canonical())
	}
}

func FuzzParse(f *testing.F) {
	f.Add(everything)
	f.Add(chain(3, "a", "b"))
	f.Add(`{"type":"enum","name":"E","namespace":"a.b","symbols":["A"],"default":"A","aliases":["c.F"],"p":[1.0e3]}`)
	f.Add(record("a.R", member("b", `{"type":"fixed","name":"F","namespace":"","size":1}`), member("c", `"F"`, `"default":"x"`)))
	other := mustParse(f, everything)
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text, nil); err == nil {
			checkInvariants(t, s)
			s.Incompatibilities(other)
			other.Incompatibilities(s)
		}
	})
}
