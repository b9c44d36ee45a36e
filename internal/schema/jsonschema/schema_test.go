package jsonschema

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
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

// wantError checks that err contains want, or is nil if want is empty.
func wantError(t *testing.T, input string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%.200s:\n got %v\nwant %q", input, err, want)
	}
}

// doubling returns a schema whose every level leads to the next in two ways.
func doubling(keyword string, levels int, last string) string {
	var b strings.Builder
	for i := range levels {
		ref := fmt.Sprintf(`{"$ref":"#/definitions/d%d"}`, i+1)
		fmt.Fprintf(&b, `"d%d":%s,`, i, of(keyword, ref, of("allOf", ref)))
	}
	return fmt.Sprintf(`{"$ref":"#/definitions/d0","definitions":{%s"d%d":%s}}`, &b, levels, last)
}

func TestCanonicalAndNormalized(t *testing.T) {
	const canonical = `{"type":"object","properties":{"b":{"maximum":1.50},"a":{"title":"é<\n","enum":[2,1e3]}}}`
	const normalized = `{"properties":{"a":{"enum":[2,1e3],"title":"é<\n"},"b":{"maximum":1.50}},"type":"object"}`
	saved := "\ufeff" + strings.NewReplacer(",", ",\r\n\t", ":", " : ", "é", `\u00e9`).Replace(canonical) + "\r\n"
	for _, text := range []string{canonical, saved} {
		if s := mustParse(t, text); s.Canonical() != canonical || s.Normalized() != normalized {
			t.Errorf("%q gives\n%s\n%s", text, s.Canonical(), s.Normalized())
		}
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"{\n  \"type\": \"object\",\n}":                  "line 3, column 1: invalid JSON",
		"{\"properties\":\n{\"a\":{\"type\":\"text\"}}}": "line 2, column 14: invalid schema at #/properties/a/type",
		`[]`:                                  "line 1, column 1: invalid schema at #",
		`{"pattern":"("}`:                     "invalid schema at #/pattern",
		`{"$ref":"#/definitions/missing"}`:    "#/definitions/missing",
		`{"$ref":"other.json"}`:               `$ref "other.json" is not among the schema's references`,
		`{"maximum":1e999999999}`:             "line 1, column 12: the number has more than 1000 digits",
		`{"$ref":"#"}`:                        "circular",
		`{"anyOf":[{"not":{"$ref":"#"}}]}`:    "circular",
		`{"dependencies":{"a":{"$ref":"#"}}}`: "circular",
		`{` + draft2020 + `,"$dynamicAnchor":"a","allOf":[{"$dynamicRef":"#a"}]}`:           "circular",
		`{` + draft2020 + `,"$ref":"#/definitions/a","definitions":{"a":{"multipleOf":0}}}`: "multipleOf",
		`{"pattern":"` + strings.Repeat("a{1000}", 1000) + `"}`:                             "patterns have more than",
		doubling("allOf", 100, str):                            "more than 256 subschemas apply to one value",
		strings.Repeat(`{"not":`, 1_000_000):                   "brackets nest more than 256 deep",
		of("anyOf", strings.Repeat("{},", subschemasMax)+"{}"): "more than 20000 subschemas",
	} {
		_, err := Parse(text, nil)
		wantError(t, text, err, want)
	}
	_, err := Parse(`{"$ref":"a.json"}`, []schema.Import{{Name: "a.json", Text: `{"type":}`}})
	wantError(t, "bad import", err, `reference "a.json": line 1, column 9`)
	_, err = Parse(`{"$ref":"a.json"}`, []schema.Import{{Name: "a.json", Text: `{"type":1}`}})
	wantError(t, "invalid import", err, `invalid schema at a.json#/type`)
}

func TestRefsResolveToImports(t *testing.T) {
	const definitions = `{"definitions":{"n":` + integer + `}}`
	for _, c := range []struct{ id, ref, name, text string }{
		{"", "n.json", "n.json", integer},
		{"", "./n.json", "n.json", integer},
		{"", "../common/n.json", "../common/n.json", integer},
		{"", "com.example.N", "com.example.N", integer},
		{"", "my types.json#/definitions/n", "my types.json", definitions},
		{"", "https://example.test/n.json", "https://example.test/n.json", integer},
		{"", "urn:example:n", "urn:example:n", integer},
		{"", "https://example.test/n", "n", typed("integer", `"$id":"https://example.test/n"`)},
		{"https://example.test/a/root.json", "n.json", "n.json", integer},
		{"https://example.test/a/root.json", "n.json", "https://example.test/a/n.json", integer},
		{"https://example.test/a/root.json", "https://example.test/a/n.json", "n.json", integer},
		{"urn:example:root", "n.json#/definitions/n", "n.json", definitions},
		{"", "outer.json", "n.json", integer},
	} {
		text := object(`"$id":"`+c.id+`"`, propertyA(`{"$ref":"`+c.ref+`"}`))
		outer := schema.Import{Name: "outer.json", Text: `{"$id":"https://other.test/outer.json","allOf":[{"$ref":"n.json"}]}`}
		s := mustParse(t, text, schema.Import{Name: c.name, Text: c.text}, outer)
		wantError(t, text, s.Validate([]byte(`{"a":1}`)), "")
		wantError(t, text, s.Validate([]byte(`{"a":"x"}`)), "at /a: got string, want integer")
	}
}

func TestRefsNeverOpenFilesOrURLs(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, integer)
	}))
	defer server.Close()
	dir := t.TempDir()
	t.Chdir(dir)
	path := filepath.ToSlash(filepath.Join(dir, "n.json"))
	if err := os.WriteFile(path, []byte(integer), 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "is not among the schema's references"
	for _, target := range []string{server.URL + "/n.json", "file://" + path, path, "n.json"} {
		for _, text := range []string{
			`{"$ref":"` + target + `"}`,
			`{` + draft2020 + `,"$dynamicRef":"` + target + `"}`,
			`{` + draft2019 + `,"$recursiveRef":"` + target + `"}`,
			`{"$id":"` + target + `.root","allOf":[{"$ref":"n.json"}]}`,
		} {
			_, err := Parse(text, nil)
			wantError(t, text, err, want)
			_, err = Parse(`{"$ref":"import"}`, []schema.Import{{Name: "import", Text: text}})
			wantError(t, text, err, want)
		}
		mustParse(t, `{"$schema":"`+target+`"}`)
		// An import of that name is used instead of what is there.
		s := mustParse(t, `{"$ref":"`+target+`"}`, schema.Import{Name: target, Text: str})
		wantError(t, target, s.Validate([]byte(`"x"`)), "")
	}
	if n := requests.Load(); n != 0 {
		t.Errorf("the server got %d requests", n)
	}
}

func TestValidate(t *testing.T) {
	password := typed("string", `"pattern":"^(?=.*\\d)(?!admin).+$"`)
	for _, c := range []struct{ schema, payload, want string }{
		{object(propertyA(array(`"items":` + integer))), `{"a":[1,2.0]}`, ""},
		{object(propertyA(array(`"items":` + integer))), `{"a":[1,"2"]}`, "at /a/1: got string, want integer"},
		{object(requiredA), `{}`, "missing property 'a'"},
		{object(closed), `{"b":1}`, "additional properties 'b' not allowed"},
		{object(`"propertyNames":{"maxLength":1}`), `{"bb":1}`, "'bb'"},
		{of("oneOf", typed("null"), object(requiredA)), `{}`, "missing property 'a'"},
		{typed("integer", `"maximum":9007199254740992`), `9007199254740993`, "maximum"},
		{typed("string", `"format":"date"`), `"2030-02-30"`, "date"},
		{password, `"secret1"`, ""},
		{password, `"admin1"`, "does not match pattern"},
		{`{"enum":["a",1,{"b":[2]}]}`, `{"b":[2.0]}`, ""},
		{`{"enum":["a",1]}`, `"1"`, "value must be one of 'a', 1"},
		{`{` + draft2020 + `,"items":{"enum":[1]}}`, `[1,2]`, "at /1"},
		{`{` + draft4 + `,"not":{"enum":[1]}}`, `1`, "not"},
		{`{"enum":[1e30,-0.5,0]}`, `10000000000000000000000000000000e-1`, ""},
		{`{"items":{"enum":[1e-30,-0.05,0,12.5]}}`, `[0.1e-29,-5e-2,-0.0,125e-1]`, ""},
		{array(`"uniqueItems":true`), `[1,"1",[1],10,0.1,-1,[[]],[[],[]],{"a":1},{"a":[1]}]`, ""},
		{array(`"uniqueItems":true`), `[{"a":1,"b":2},3,{"b":2.0,"a":1}]`, "items at 0 and 2 are equal"},
		{typed("string", `"format":"regex"`), `"(?=a)b{3}"`, ""},
		{typed("string", `"format":"regex"`), `"("`, "not valid regex"},
		{typed("string", `"pattern":"^[a-z]{1,100}$"`), `"abc"`, ""},
		{typed("string", `"pattern":"^[a-z]{1,100}$"`), `"ab1"`, "does not match pattern"},
		{`false`, `1`, "false schema"},
		{`{}`, `{} x`, "line 1, column 4"},
		{`{}`, ``, "expected a value"},
		{`{}`, `{"a":1,"a":2}`, `the key "a" appears twice`},
		{`{}`, strings.Repeat("[", 100_000), "nest more than 256 deep"},
		{typed("number", `"minimum":0`), `1e999999999`, "more than 1000 digits"},
		{array(`"items":{"$ref":"#"}`), strings.Repeat("[", 256) + strings.Repeat("]", 256), ""},
		// Drafts. In the default, draft 7, what is beside a $ref is ignored and "items" can be a list.
		{`{"$ref":"#/definitions/a","type":"null","definitions":{"a":{}}}`, `1`, ""},
		{`{` + draft2019 + `,"$ref":"#/$defs/a","type":"null","$defs":{"a":{}}}`, `1`, "want null"},
		{`{"$schema":"https://example.test/unknown","items":[` + str + `]}`, `[1]`, "at /0"},
		{`{` + draft4 + `,"maximum":1,"exclusiveMaximum":true}`, `1`, "exclusiveMaximum"},
		{`{"$schema":"http://json-schema.org/draft-06/schema#","const":1}`, `2`, "value must be 1"},
		{`{` + draft2020 + `,"prefixItems":[` + str + `],"unevaluatedItems":false}`, `["a",1]`, "at /1"},
		{`{"$ref":"http://json-schema.org/draft-07/schema#"}`, `{"minLength":-1}`, "at /minLength"},
		{`{"$ref":"https://json-schema.org/draft/2020-12/schema"}`, `{"not":{"minLength":-1}}`, "at /not/minLength"},
		{`{"$ref":"https://json-schema.org/draft/2019-09/schema"}`, `{"not":{"minLength":1}}`, ""},
	} {
		wantError(t, c.schema+" "+c.payload, mustParse(t, c.schema).Validate([]byte(c.payload)), c.want)
	}
}

// trees returns a list of different arrays to which the validator's own hash gives one value.
func trees(count int) string {
	items := make([]string, count)
	for i := range items {
		for bit := 1; bit < count; bit <<= 1 {
			items[i] += []string{"[[]],", "[],[],"}[min(1, i&bit)]
		}
		items[i] = "[" + items[i] + "0]"
	}
	return "[" + strings.Join(items, ",") + "]"
}

func TestValidationIsBounded(t *testing.T) {
	// Here it is the payload that makes the work double with each level.
	twice := of("allOf", array(`"items":{"$ref":"#"}`), array(`"items":{"$ref":"#"}`))
	for _, c := range []struct{ schema, payload, want string }{
		{doubling("anyOf", 60, str), `1`, "too many steps"},
		{twice, strings.Repeat("[", 60) + strings.Repeat("]", 60), "too many steps"},
		{typed("string", `"pattern":"^(?=a)(a+)+$"`), `"` + strings.Repeat("a", 60) + `b"`, "takes more than 1s"},
		{typed("string", `"pattern":"`+strings.Repeat("[a-z]{1000}", 20)+`!"`), `"` + strings.Repeat("a", 1<<20) + `"`, "takes more than 1s"},
		{array(`"items":` + of("anyOf", strings.Repeat(`{"const":2},`, 200)+"true")), "[" + strings.Repeat("1e999,", 200) + "1]", "too many steps"},
		{`{` + draft2020 + `,"anyOf":[` + strings.Repeat(`{"type":"null","unevaluatedItems":false},`, 500) + `true]}`, "[" + strings.Repeat("1,", 10_000) + "1]", "too many steps"},
		{array(`"uniqueItems":true`), trees(1 << 14), ""},
		{`{}`, "[" + strings.Repeat("1,", 1<<20) + "1]", "more than 1048576 values"},
	} {
		wantError(t, c.schema, mustParse(t, c.schema).Validate([]byte(c.payload)), c.want)
	}
}

func TestCodec(t *testing.T) {
	s := mustParse(t, object(propertyA(integer)))
	got, err := s.AppendPayload([]byte("id"), []byte("\ufeff{ \"b\": 1.50,\r\n\"a\": 9007199254740993 }\r\n"), "")
	if want := `id{"b":1.50,"a":9007199254740993}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	_, err = s.AppendPayload(nil, []byte(`{"a":"x"}`), "")
	wantError(t, "invalid value", err, "at /a")
	if got, err := s.AppendJSON([]byte("="), []byte(`{"a": "x"}`)); err != nil || string(got) != `={"a":"x"}` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestConcurrentUse(t *testing.T) {
	const patterns = `"patternProperties":{"^(?=a)":{"$ref":"n.json"}}`
	n := schema.Import{Name: "n.json", Text: integer}
	s, other := mustParse(t, object(patterns), n), mustParse(t, object(patterns, propertyA(integer)), n)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 50 {
				wantError(t, "valid", s.Validate([]byte(`{"a":1}`)), "")
				wantError(t, "invalid", s.Validate([]byte(`{"a":null}`)), "at /a")
				if got := s.Incompatibilities(other); got != nil {
					t.Error(got)
				}
			}
		})
	}
	wg.Wait()
}

func FuzzSchema(f *testing.F) {
	f.Add(object(propertyA(of("oneOf", str, array(`"items":{"$ref":"#"}`))), requiredA, closed), `{"a":[{"a":"x"}]}`)
	f.Add(array(draft2020, list("prefixItems", `{"enum":[1,{}]}`), `"$dynamicAnchor":"a"`, `"contains":{"$dynamicRef":"#a"}`), `[1,[1]]`)
	f.Add(typed("number", draft4, `"multipleOf":0.5`, `"not":{"maximum":3}`), `4.5`)
	other := mustParse(f, object(propertyA(str), `"patternProperties":{"b":false}`))
	f.Fuzz(func(t *testing.T, text, payload string) {
		s, err := Parse(text, nil)
		if err != nil {
			return
		}
		if got := mustParse(t, s.Normalized()).Incompatibilities(s); got != nil && got[0].Kind != "TOO_COMPLEX" {
			t.Errorf("incompatible with itself: %v", got)
		}
		s.Incompatibilities(other)
		other.Incompatibilities(s)
		_ = s.Validate([]byte(payload))
	})
}

func BenchmarkValidate(b *testing.B) {
	s := mustParse(b, object(`"properties":{"id":`+integer+`,"name":`+str+`,"tags":`+array(`"items":`+str)+`}`))
	payload := []byte(`{"id":123456,"name":"Ada Lovelace","tags":["one","two","three"]}`)
	b.ReportAllocs()
	for b.Loop() {
		if err := s.Validate(payload); err != nil {
			b.Fatal(err)
		}
	}
}
