package filter

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const order = ` {"id": 9007199254740993, "whole": 9007199254740993.0, "serial": 18446744073709551615, "amount": 120.5, "paid": true, "note": null, "a.b*": 1, "@this": 2, "": 3,
	"user": {"name": "Zo\u00eb", "id": 9007199254740993}, "items": [{"sku": "tea", "n": 2}, {"sku": "cup", "n": 1}], "inner": "{\"x\":5}"}`

func record(key, value string) *kgo.Record {
	return &kgo.Record{Topic: "orders", Partition: 2, Offset: 40, Timestamp: time.UnixMilli(1_700_000_000_000), Key: []byte(key), Value: []byte(value),
		Headers: []kgo.RecordHeader{{Key: "region", Value: []byte("us")}, {Key: "region", Value: []byte("eu")}, {Key: "trace-id"}}}
}

func compile(t testing.TB, source string) *Filter {
	t.Helper()
	f, err := Compile(source)
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return f
}

func TestMatch(t *testing.T) {
	for source, want := range map[string]bool{
		`topic == "orders" && partition == 2 && offset >= 40`:             true,
		`timestamp_ms == 1700000000000 && timestamp < date("2024-01-01")`: true,
		`timestamp > now() - duration("1h")`:                              false,
		`key == "7" && int(key) == 7 && json(key) == 7`:                   true,
		`value contains "tea" && value matches "sku.: .cup"`:              true,
		`headers.region == "eu" && headers.none == nil`:                   true,
		`"trace-id" in headers && headers["trace-id"] == nil`:             true,
		`value.amount > 100 && value.paid`:                                true,
		`value.user.name == "Zoë" && value?.user?.name != nil`:            true,
		`value["a.b*"] == 1 && value["@this"] == 2 && value[""] == 3`:     true,
		`value.items[1].sku == "cup" && value.items[-1].n == 1`:           true,
		`value.items["#"] == nil && value.items[2] == nil`:                true,
		`any(value.items, .sku == "tea" && .n > 1)`:                       true,
		`all(value.items, .n > 1)`:                                        false,
		`sum(value.items, .n) == 3 && count(value.items, .n > 0) > 1`:     true,
		`value.note == nil && value.no.such.field == nil`:                 true,
		`value.missing`:            false,
		`(value.missing ?? 0) < 1`: true,
		`value.inner.x == nil && json(value.inner).x == 5`: true,
		`"note" in json(value) && value[lower("PAID")]`:    true,

		// As float64, each pair would be equal.
		`value.id == 9007199254740993`:                          true,
		`value.id == 9007199254740992`:                          false,
		`value.id in [9007199254740992]`:                        false,
		`value.id == 9007199254740992.0`:                        false,
		`"ё" != "" && value.id == 9_007_199_254_740_993.0`:      true,
		`value.id in [1.5, 9.007199254740992e15]`:               false,
		`value.id not in [9007199254740992.0]`:                  true,
		`-value.id < -9007199254740992.0`:                       true,
		`value.whole == 9007199254740992`:                       false,
		`value.whole == value.id && value.whole * 10000 > 9e19`: true,
		`value.id > 9007199254740992`:                           true,
		`get(value.user, "id") == 9007199254740992`:             false,
		`json(value).user.id == 9007199254740993`:               true,
		`value.serial == "18446744073709551615"`:                true,
		`value.serial == "18446744073709551614"`:                false,
	} {
		if got, err := compile(t, source).Match(record("7", order)); got != want || err != nil {
			t.Errorf("%s: %v, %v; want %v", source, got, err, want)
		}
	}
}

func TestNullAndEmpty(t *testing.T) {
	tombstone, empty := &kgo.Record{Key: []byte(`{"id":1}`)}, record("", "")
	for source, r := range map[string]*kgo.Record{
		`value == nil && value.a == nil && !(value contains "a") && key.id == 1`: tombstone,
		`value == "" && key != nil`: empty,
	} {
		if got, err := compile(t, source).Match(r); !got || err != nil {
			t.Errorf("%s: %v, %v", source, got, err)
		}
	}
}

func TestJSONIsParsedOnlyWhenNeeded(t *testing.T) {
	for source, want := range map[string]bool{`value contains "plain"`: true, `key == "other" && value.id == 1`: false, `key == "k" || value.id == 1`: true} {
		if got, err := compile(t, source).Match(record("k", "plain text")); got != want || err != nil {
			t.Errorf("%s: %v, %v; want %v", source, got, err, want)
		}
	}
}

func TestRecordThatCannotBeEvaluated(t *testing.T) {
	for _, tt := range []struct{ source, value, want string }{
		{`value.id == 1`, "plain text", "the value is not JSON"},
		{`value.id != 1`, "", "the value is not JSON"},
		{`value.id == 1`, `{"id":1,"cut`, "the value is not JSON"},
		{`value.id == 1`, strings.Repeat("[", 1<<20) + strings.Repeat("]", 1<<20), "the value is not JSON"},
		{`key.id == 1`, "{}", "the key is not JSON"},
		{`value.n > 1`, "{}", "a field is missing or null (invalid operation: <nil> > int); test it with != nil first"},
		{`value.n > 1`, `{"n":"2"}`, "invalid operation: string > int"},
		{`value.n > 1`, `{"n":99999999999999999999}`, "invalid operation: string > int"},
		{`value.n`, `{"n":2}`, "bool"},
		{`int(value) > 1`, strings.Repeat("x\n", 1000), "..."},
		{`len(1..value.n) > 0`, `{"n":1000000000}`, "memory budget exceeded"},
		{`all(1..900, all(1..900, !(value contains "y")))`, strings.Repeat("x", 1<<20), "the loops of the expression took over 10ms"},
	} {
		f := compile(t, tt.source)
		f.loopTime = 10 * time.Millisecond
		got, err := f.Match(record("k", tt.value))
		if got || err == nil || !strings.Contains(err.Error(), tt.want) || len(err.Error()) > 2*maxMessageBytes {
			t.Errorf("%s: %v, %v; want %q", tt.source, got, err, tt.want)
		}
	}
}

func TestCompileErrors(t *testing.T) {
	for source, want := range map[string]string{
		" ":                                "the expression is empty",
		`value.id ==`:                      "unexpected token EOF at character 11",
		`value.id = 1`:                     "; compare with ==",
		`key == ann`:                       "unknown name ann at character 8; a record has key, value, headers",
		`offset + 1`:                       "the expression must be a condition",
		`key == 7`:                         "key is text and is compared with a number; put the number in quotes, or write int(key)",
		`headers.n in [1, 2]`:              "headers.n is text",
		`value.id == 18446744073709551615`: "put an integer beyond 64 bits in quotes",
		`value matches "("`:                "missing closing )",
		`value matches key`:                "the pattern of matches must be text in quotes",
		`$field(1, 2).a`:                   "unknown name $field",
		`let a = 1; a == 1`:                "let is not available",
		`reduce(1..99, [#acc, #acc]) == 1`: "reduce",
		`len(uniq(1..999999)) > 0`:         "unknown name uniq",
		`any(1..2, any(1..2, any(1..2, any(1..2, true))))`: "loops are nested more than 3 deep",
		strings.Repeat("1+", maxNodes) + "1 > 0":           "exceeds maximum allowed nodes",
		strings.Repeat(" ", maxSourceBytes) + "true":       "longer than 16384 bytes",
	} {
		if _, err := Compile(source); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%.40s: %v; want %q", source, err, want)
		}
	}
}

func BenchmarkMatch(b *testing.B) {
	value := "{"
	for i := range 25 {
		value += fmt.Sprintf(`"field%d":"some text of ordinary size",`, i)
	}
	r, f := record("7", value+`"user":{"id":5}}`), compile(b, `value.user.id == 5`)
	b.SetBytes(int64(len(r.Value)))
	for b.Loop() {
		if ok, err := f.Match(r); !ok {
			b.Fatal(err)
		}
	}
}
