package mask

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rulesOf parses one rule for topic t.
func rulesOf(t testing.TB, rule string) *Rules {
	t.Helper()
	rules, err := Parse("m.yaml", []byte("version: 1\nrules:\n- {topics: t, "+rule+"}"))
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func maskOf(t testing.TB, rule string) Mask { return Policy(rulesOf(t, rule).All).Mask() }

// apply writes # for Text.
func apply(p Part, data string) string {
	shown, _ := p.Apply([]byte(data))
	return strings.ReplaceAll(string(shown), Text, "#")
}

func quoted(text string) string {
	b, _ := json.Marshal(text)
	return string(b)
}

func TestValues(t *testing.T) {
	encoded := base64.StdEncoding.EncodeToString([]byte(`{"email":"x"}`))
	for _, c := range []struct{ name, field, data, want string }{
		{"nothing selected keeps its bytes", "email", `{ "emails": 1.50, "note": "my email is"}`, `{ "emails": 1.50, "note": "my email is"}`},
		{"any type", "a", `[{"a":null},{"a":1},{"a":{"b":[2]}},{"n":12345678901234567890123}]`, `[{"a":"#"},{"a":"#"},{"a":"#"},{"n":12345678901234567890123}]`},
		{"spellings", "card_no", `{"cardNo":1,"CARD-NO":2,"c\u0061rd no":3,"ｃardno":4}`, `{"cardNo":"#","CARD-NO":"#","card no":"#","ｃardno":"#"}`},
		{"other scripts", "příjmení, почта", "{\"ПОЧТА\":1,\"pr\u030cíjmení\":2}", "{\"ПОЧТА\":\"#\",\"pr\u030cíjmení\":\"#\"}"},
		{"pattern", `"*mail*"`, `{"e_mails":1,"mai":2}`, `{"e_mails":"#","mai":2}`},
		{"path", "card.no", `{"no":1,"card":[[{"no":2,"b":3}]]}`, `{"no":1,"card":[[{"no":"#","b":3}]]}`},
		{"Avro union", "card.no", `{"card":{"shop.Visa":{"no":{"string":"x"}}}}`, `{"card":{"shop.Visa":{"no":"#"}}}`},
		{"flattened", "card.no", `{"a.card.no":1,"card_no":2}`, `{"a.card.no":"#","card_no":"#"}`},
		{"Protobuf extension", "email", `{"[shop.email]":"x"}`, `{"[shop.email]":"#"}`},
		{"packed Any", "email", `{"a":{"@type":"x/U","value":"CgF4"}}`, `{"a":{"@type":"x/U","value":"#"}}`},
		{"change event", "payload.after.email", `{"before":{"email":1},"after":{"email":2}}`, `{"before":{"email":"#"},"after":{"email":"#"}}`},
		{"whole row", "after.*", `{"before":{},"after":{},"op":"u"}`, `{"before":"#","after":"#","op":"u"}`},
		{"pairs", "email", `[{"value":1,"name":"Email"},{"key":"n","value":2}]`, `[{"value":"#","name":"Email"},{"key":"n","value":2}]`},
		{"marked names", "email", `{"$email":1,"@email":2,"ns:email":3,"u[email]":4}`, `{"$email":"#","@email":"#","ns:email":"#","u[email]":"#"}`},
		{"patches", "email", `[{"path":"/u/email","value":1},{"field":"email","old":1,"n":2}]`, `[{"path":"/u/email","value":"#"},{"field":"email","old":"#","n":2}]`},
		{"columns", "email", `{"columnnames":["id","email"],"columnvalues":[1,2]}`, `{"columnnames":["id","email"],"columnvalues":"#"}`},
		{"tuples", "email", `[["email",1],["a@email.com",2]]`, `[["email","#"],["a@email.com",2]]`},
		{"index", "a.0.b", `{"a":[{"b":1},{"b":2}]}`, `{"a":[{"b":"#"},{"b":"#"}]}`},
		{"more labels", "card.no", `["card%5Bno%5D=1","Card(a=b, no=1)","INSERT INTO card (id,no) VALUES (1,2)"]`, `["#","#","#"]`},
		{"JSON in a string", "u.email", `{"u":"{\"email\":1,\"n\":2}"}`, `{"u":"{\"email\":\"#\",\"n\":2}"}`},
		{"damaged JSON in a string", "email", `["{\"email\":\"x", "{\"em\\u0061il\":\"x", "[INFO] a: b"]`, `["#","#","[INFO] a: b"]`},
		{"labels", "e mail", `["/a?email=x","<email>x","<email kind='home'>x","sent {'e mail' : x}"]`, `["#","#","#","#"]`},
		{"base64", "email", `["` + encoded + `","eyes"]`, `["#","eyes"]`},
		{"byte order mark", "a", "\ufeff{\"a\":1}\r\n", `{"a":"#"}`},
		{"repeated key", "email", `{"u":{"email":"x"},"u":1}`, "#"},
		{"two documents", "email", `{} {"email":1}`, "#"},
		{"text", "email", "ann,x@example.com", "#"},
		{"scalar", "email", `"x@example.com"`, "#"},
		{"not UTF-8", "email", "{\"em\xffail\":1}", "#"},
		{"deep", "email", strings.Repeat("[", 500) + strings.Repeat("]", 500), "#"},
	} {
		if got := apply(maskOf(t, "fields: ["+c.field+"]").Value(), c.data); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestKeysAndHeaders(t *testing.T) {
	m := maskOf(t, `fields: email, headers: "x-user-*"`)
	for data, want := range map[string]string{
		"order-1": "order-1", "17": "17", "\x00\x00\x00\x07": "\x00\x00\x00\x07",
		`{"email":1}`: `{"email":"#"}`, "Struct{email=x}": "#", "\x0a\x09x@example": "#",
	} {
		if key, header := apply(m.Key(), data), apply(m.Header("h"), data); key != want || header != want {
			t.Errorf("%q is %q as a key and %q as a header, want %q", data, key, header, want)
		}
	}
	for _, name := range []string{"X-User-Id", "__email", "__connect.errors.exception.message", "kafka_dlt-exception-stacktrace"} {
		if got := apply(m.Header(name), "x"); got != "#" {
			t.Errorf("header %s is %q", name, got)
		}
	}
	if got := apply(maskOf(t, "fields: card.no").Header("card"), `{"no":1}`); got != `{"no":"#"}` {
		t.Errorf("below the name of a header: %s", got)
	}
	m = maskOf(t, "hide: key")
	if null, _ := m.Key().Apply(nil); null != nil || apply(m.Key(), "k") != "#" || apply(m.Value(), "text") != "text" {
		t.Error("hide must replace the key, unless that is null, and nothing else")
	}
}

func TestRulesFollowDeadLetters(t *testing.T) {
	p := Policy(rulesOf(t, "hide: value").All)
	for header, want := range map[string]int{"__dlq.errors.topic=t": 1, "__dlq.errors.earlier.topics=a,t": 1, "__connect.errors.topic=t": 1, "__dlq.errors.topic=tt": 0, "topic=t": 0} {
		name, value, _ := strings.Cut(header, "=")
		headers := []kgo.RecordHeader{{Key: name, Value: []byte(value)}, {Key: name, Value: []byte("other")}}
		if got := len(p.Of("dead", headers)); got != want {
			t.Errorf("%s: %d rules, want %d", header, got, want)
		}
	}
}

// FuzzHiddenValue buries a field in layers that the input chooses. What is shown must not depend on its value.
func FuzzHiddenValue(f *testing.F) {
	for a := range byte(8) {
		for b := range byte(8) {
			f.Add([]byte{a, b, 0}, "name")
		}
	}
	f.Add([]byte{2, 2, 2, 2, 2, 2, 1}, "")
	m := maskOf(f, "fields: e_mail")
	f.Fuzz(func(t *testing.T, layers []byte, name string) {
		bury := func(secret string) string {
			doc := `{"eMail":` + secret + "}"
			for _, layer := range layers[:min(len(layers), 10)] {
				doc = []string{
					fmt.Sprintf(`{%s:%s}`, quoted(name), doc),
					fmt.Sprintf(`[%s, %s]`, quoted(name), doc),
					quoted(doc),
					fmt.Sprintf(`{"a":%s,"a":0}`, doc),
					fmt.Sprintf(`{"name":%s,"value":%s}`, quoted(name), doc),
					strings.ReplaceAll(doc, `"eMail`, `"\u0065Mail`),
					quoted(name + " " + doc),
					"[" + doc,
				}[layer%8]
			}
			return doc
		}
		for _, p := range []Part{m.Key(), m.Value()} {
			if one, other := apply(p, bury(`"ann"`)), apply(p, bury("[1234567]")); one != other {
				t.Errorf("%s differs from %s", one, other)
			}
		}
	})
}

// FuzzApply checks with another parser that a value which is shown has no selected field left.
func FuzzApply(f *testing.F) {
	f.Add([]byte(`{"a":[{"Id":1},"{\"id\":2}","eyJpZCI6MX0="],"i\u0064":{"@type":"x","value":""}}`))
	p := maskOf(f, "fields: id").Value()
	f.Fuzz(func(t *testing.T, data []byte) {
		original := string(data)
		shown, outcome := p.Apply(data)
		if string(data) != original || outcome == Unchanged && string(shown) != original || outcome == Unreadable && string(shown) != Text {
			t.Fatalf("outcome %d with %q", outcome, shown)
		}
		if outcome == Unreadable || len(data) == 0 {
			return
		}
		var doc any
		decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(string(shown), "\ufeff")))
		decoder.UseNumber()
		if err := decoder.Decode(&doc); err != nil || showsID(doc) {
			t.Fatalf("%s, %v", shown, err)
		}
	})
}

func showsID(v any) (found bool) {
	switch v := v.(type) {
	case map[string]any:
		for name, member := range v {
			found = found || strings.EqualFold(name, "id") && member != Text || showsID(member)
		}
	case []any:
		for _, element := range v {
			found = found || showsID(element)
		}
	case string:
		var inner any
		return json.Unmarshal([]byte(v), &inner) == nil && showsID(inner)
	}
	return found
}
