package avroschema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"
)

func logicalType(base, name string) string {
	return `{"type":"` + base + `","logicalType":"` + name + `"}`
}

const (
	price      = `{"type":"bytes","logicalType":"decimal","precision":22,"scale":2}`
	fixedPrice = `{"type":"fixed","name":"P","size":4,"logicalType":"decimal","precision":9,"scale":3}`
	suit       = `{"type":"enum","name":"Suit","symbols":["CLUBS","HEARTS"]}`
	nulls      = `{"type":"array","items":"null"}`
)

var (
	linkedList = record("Node", member("next", `["null","Node"]`))
	everything = record("x.All", member("id", `"long"`), member("name", `["null","string"]`, `"default":null`),
		member("ok", `"boolean"`), member("suit", suit), member("price", price), member("at", logicalType("long", "timestamp-micros")),
		member("scores", `{"type":"map","values":{"type":"array","items":"float"}}`), member("raw", `"bytes"`), member("next", `["null","All"]`))
)

const everythingJSON = `{"id":1234567,"name":"Ada","ok":true,"suit":"HEARTS","price":-12.50,"at":"2030-01-02T03:04:05.000006Z",` +
	`"scores":{"a":[1.5,2]},"raw":"\u0000ÿ","next":null}`

// The library encodes each native value independently of this package.
func TestCodecAgreesWithTheLibrary(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 678_000_000, time.UTC)
	for _, c := range []struct {
		schema, json string
		native       any
	}{
		{`"null"`, `null`, nil},
		{`"boolean"`, `true`, true},
		{`"int"`, `-2147483648`, int32(math.MinInt32)},
		{`"long"`, `9223372036854775807`, int64(math.MaxInt64)},
		{`"float"`, `0.1`, float32(0.1)},
		{`"double"`, `1e+100`, 1e100},
		{`"double"`, `"-Infinity"`, math.Inf(-1)},
		{`"string"`, `"<é\"\n😀>"`, "<é\"\n😀>"},
		{`"bytes"`, `"a\u0000ÿ"`, []byte{'a', 0, 0xff}},
		{`{"type":"fixed","name":"F","size":2}`, `"ab"`, []byte("ab")},
		{suit, `"HEARTS"`, "HEARTS"},
		{`{"type":"array","items":"int"}`, `[1,2]`, []int32{1, 2}},
		{`{"type":"map","values":"int"}`, `{"a":1}`, map[string]int32{"a": 1}},
		{nulls, `[]`, []any{}},
		{`["null","string"]`, `"a"`, "a"},
		{`["int","long"]`, `2147483648`, int64(1 << 31)},
		{`["double","long"]`, `9007199254740993`, int64(1<<53 + 1)},
		{`["float","double"]`, `0.123456789012`, 0.123456789012},
		{record("R", member("z", `"int"`), member("a", `"int"`)), `{"z":1,"a":2}`, map[string]any{"z": 1, "a": 2}},
		{price, `92233720368547758080.01`, ratOf("92233720368547758080.01")},
		{price, `-1.28`, ratOf("-1.28")},
		{price, `1.28`, ratOf("1.28")},
		{price, `0.00`, ratOf("0")},
		{fixedPrice, `-0.005`, ratOf("-0.005")},
		{logicalType("int", "date"), `"1969-12-31"`, int32(-1)},
		{logicalType("int", "date"), `2147483647`, int32(math.MaxInt32)},
		{logicalType("int", "time-millis"), `"03:04:05.678"`, at.Sub(at.Truncate(24 * time.Hour))},
		{logicalType("long", "time-micros"), `-1`, int64(-1)},
		{logicalType("long", "timestamp-millis"), `"2030-01-02T03:04:05.678Z"`, at},
		{logicalType("long", "timestamp-millis"), `"1969-12-31T23:59:59.999Z"`, int64(-1)},
		{logicalType("long", "timestamp-millis"), `-9223372036854775808`, int64(math.MinInt64)},
		{logicalType("long", "timestamp-nanos"), `"1677-09-21T00:12:43.145224192Z"`, int64(math.MinInt64)},
		{logicalType("long", "local-timestamp-micros"), `"2030-01-02T03:04:05.678"`, at},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, `"01000000-0000-0000-0000-0000000000ff"`, [16]byte{0: 1, 15: 0xff}},
		{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`, `{"months":1,"days":2,"milliseconds":3}`, avro.Duration{Months: 1, Days: 2, Milliseconds: 3}},
	} {
		s := mustParse(t, c.schema)
		want, err := s.Avro().Encode(c.native)
		if err != nil {
			t.Fatalf("%s: %v", c.schema, err)
		}
		if s.root.kind == kindBytes { // Confluent's wire format leaves out the length, here of one byte
			want = want[1:]
		}
		if got, err := s.AppendPayload([]byte("id"), []byte(c.json), ""); err != nil || string(got) != "id"+string(want) {
			t.Errorf("%s: %s is encoded as %x, %v; want %x after the prefix", c.schema, c.json, got, err, want)
		}
		if got, err := s.AppendJSON([]byte("="), want); err != nil || string(got) != "="+c.json {
			t.Errorf("%s: %x is decoded as %s, %v; want %s", c.schema, want, got, err, c.json)
		}
		if err := s.Validate(want); err != nil {
			t.Errorf("%s: %v", c.schema, err)
		}
	}
}

func ratOf(s string) *big.Rat {
	r, _ := new(big.Rat).SetString(s)
	return r
}

func TestOtherSpellingsOfValues(t *testing.T) {
	pets := `["null",` + record("a.Cat", member("lives", `"int"`)) + `,` + record("a.Dog", member("bones", `"int"`)) + `]`
	defaults := record("R", member("price", price, `"default":"\u0001"`), member("note", `["null","string"]`),
		member("inner", record("I", member("a", `"int"`, `"default":1`)), `"default":{}`))
	for _, c := range [][3]string{
		{`["null","string"]`, `{"string":"a"}`, `"a"`},
		{`["null",{"type":"map","values":"string"}]`, `{"map":{"a":"b"}}`, `{"a":"b"}`},
		{`["string",{"type":"map","values":"string"}]`, `{"string":"a"}`, `{"string":"a"}`},
		{pets, `{"bones":1}`, `{"bones":1}`},
		{pets, `{"a.Dog":{"bones":1}}`, `{"bones":1}`},
		{pets, `{"Cat":{"lives":9}}`, `{"lives":9}`},
		{`["null","float"]`, `0.123456789012`, `0.12345679`},
		{`"int"`, "\ufeff1.0e3\r\n", `1000`},
		{price, `"1.5"`, `1.50`},
		{price, `15e-1`, `1.50`},
		{logicalType("int", "date"), `1`, `"1970-01-02"`},
		{logicalType("long", "timestamp-millis"), `"2030-01-01T01:00:00+01:00"`, `"2030-01-01T00:00:00Z"`},
		{defaults, `{}`, `{"price":0.01,"note":null,"inner":{"a":1}}`},
	} {
		s := mustParse(t, c[0])
		payload, err := s.AppendPayload(nil, []byte(c[1]), "")
		if got, _ := s.AppendJSON(nil, payload); err != nil || string(got) != c[2] {
			t.Errorf("%s: %s becomes %s, %v; want %s", c[0], c[1], got, err, c[2])
		}
	}
}

func TestInvalidJSONValues(t *testing.T) {
	line := record("Line", member("count", `"int"`))
	order := record("Order", member("lines", `["null",{"type":"array","items":`+line+`}]`))
	// Either branch fits each level, until the innermost value.
	twins := record("A", member("x", `["A",`+record("B", member("x", `["A","B"]`))+`]`))
	for _, c := range [][3]string{
		{order, `{"lines":[{"count":1},{"count":"2"}]}`, `field lines[1].count: expected int, found "2"`},
		{order, `{"lines":[{"count":1,"cuont":1}]}`, `field lines[0]: record Line has no field "cuont"`},
		{order, `{"lines":[{}]}`, `field lines[0].count: it is missing and has no default`},
		{order, `{"lines":null,"lines":[]}`, `the key "lines" appears twice`},
		{order, "{\n\"lines\":}", `line 2, column 9`},
		{`["null",` + line + `]`, `{"Line":{"cuont":1}}`, `record Line has no field "cuont"`},
		{`["null","int","string"]`, `true`, `expected [null, int, string], found true`},
		{`["int","string"]`, `null`, `expected [int, string], found null`},
		{`"int"`, `2147483648`, `expected int`},
		{`"long"`, `1.5`, `expected long`},
		{`"long"`, `1e999999999`, `expected long`},
		{`"float"`, `1e39`, `expected float`},
		{`"double"`, `"1"`, `expected double`},
		{`"double"`, `""`, `expected double`},
		{`"bytes"`, `"€"`, `up to U+00FF`},
		{`{"type":"fixed","name":"F","size":2}`, `"a"`, `a string of 2 characters`},
		{suit, `"SPADES"`, `expected a symbol of enum Suit, found "SPADES"`},
		{price, `1.234`, `at most 20 digits before the point and 2 after it`},
		{fixedPrice, `1000000`, `at most 6 digits before the point`},
		{logicalType("long", "timestamp-millis"), `"2030-01-01T00:00:00.0001Z"`, `such as "2030-12-31T23:59:59Z"`},
		{logicalType("long", "timestamp-nanos"), `"9999-01-01T00:00:00Z"`, `expected a timestamp-nanos`},
		{record("R", member("a", `"int"`, `"default":"x"`)), `{}`, `field a: it is missing, and its default is invalid`},
		{record("R", member("a", `"R"`, `"default":{}`)), `{}`, `nests more than 1000 deep`},
		{chain(60, "a", "b"), `{}`, `too many parts`},
		{twins, strings.Repeat(`{"x":`, 60) + "1" + strings.Repeat("}", 60), `too many parts`},
	} {
		got, err := mustParse(t, c[0]).AppendPayload([]byte("id"), []byte(c[1]), "")
		if wantError(t, c[1], err, c[2]); string(got) != "id" {
			t.Errorf("%s left %q", c[1], got)
		}
	}
}

func longs(values ...int64) (b []byte) {
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func TestInvalidPayloads(t *testing.T) {
	const ints = `{"type":"array","items":"int"}`
	for _, c := range []struct {
		schema  string
		payload []byte
		want    string
	}{
		{`"int"`, longs(1, 2, 3), "2 bytes follow the end of the value"},
		{`"int"`, nil, "ends too early"},
		{`"int"`, longs(1 << 31), "out of range"},
		{`"long"`, bytes.Repeat([]byte{0xff}, 11), "more than 64 bits"},
		{`"boolean"`, []byte{2}, "not a boolean"},
		{`"string"`, longs(-1), "negative"},
		{`"string"`, longs(math.MaxInt64), "ends too early"},
		{suit, longs(2), "enum Suit has no index 2"},
		{record("R", member("m", `{"type":"map","values":["null"]}`)), append(longs(1, 1), 'k', 2), `field m["k"]: [null] has no index 1`},
		{price, make([]byte, 2000), "the decimal has 2000 bytes"},
		{ints, longs(-1, 2, 7, 0), "a block declares 2 bytes and has 1"},
		{nulls, longs(math.MaxInt64, 0), "too many"},
		{nulls, longs(math.MinInt64, 0, 0), "too many"},
		{nulls, bytes.Repeat(longs(100_000), 1000), "too many"},
		{chain(60, "a", "b"), longs(0), "too many parts"},
		{record("R", member("a", `"R"`)), nil, "nests more than 1000 deep"},
		{linkedList, bytes.Repeat(longs(1), 1_000_000), "nests more than 1000 deep"},
	} {
		s := mustParse(t, c.schema)
		wantError(t, c.schema, s.Validate(c.payload), c.want)
		_, err := s.AppendJSON(nil, c.payload)
		wantError(t, c.schema, err, c.want)
	}
}

func TestOutputIsBounded(t *testing.T) {
	s := mustParse(t, `{"type":"array","items":{"type":"enum","name":"E","symbols":["`+strings.Repeat("A", 1<<16)+`"]}}`)
	_, err := s.AppendJSON(nil, append(longs(10_000), make([]byte, 10_001)...))
	wantError(t, "long symbols", err, "expands to more than 64 times its length")
}

func TestBlocksWithSizes(t *testing.T) {
	got, err := mustParse(t, `{"type":"array","items":"int"}`).AppendJSON(nil, longs(-2, 2, 7, 8, 1, 9, 0))
	if err != nil || string(got) != "[7,8,9]" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestStringThatIsNotUTF8(t *testing.T) {
	s, payload := mustParse(t, `"string"`), append(longs(2), 'a', 0xff)
	wantError(t, "Validate", s.Validate(payload), "not UTF-8")
	if got, err := s.AppendJSON(nil, payload); err != nil || string(got) != "\"a\ufffd\"" {
		t.Errorf("got %s, %v", got, err)
	}
}

func sample(t testing.TB) (*Schema, []byte) {
	s := mustParse(t, everything)
	payload, err := s.AppendPayload(nil, []byte(everythingJSON), "")
	if err != nil {
		t.Fatal(err)
	}
	return s, payload
}

func TestValidateDoesNotAllocate(t *testing.T) {
	s, payload := sample(t)
	allocations := testing.AllocsPerRun(100, func() {
		if err := s.Validate(payload); err != nil {
			t.Fatal(err)
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func FuzzPayload(f *testing.F) {
	s, payload := sample(f)
	f.Add(payload)
	f.Fuzz(func(t *testing.T, payload []byte) {
		text, err := s.AppendJSON(nil, payload)
		if s.Validate(payload) != nil {
			return
		}
		if err != nil || !json.Valid(text) {
			t.Fatalf("a valid payload is decoded as %s, %v", text, err)
		}
		// A repeated key of a map and a decimal beyond its precision are read but not written.
		if again, err := s.AppendPayload(nil, text, ""); err == nil {
			if got, _ := s.AppendJSON(nil, again); !bytes.Equal(got, text) {
				t.Fatalf("%s becomes %s", text, got)
			}
		}
	})
}

func FuzzJSON(f *testing.F) {
	s, _ := sample(f)
	f.Add([]byte(everythingJSON))
	f.Fuzz(func(t *testing.T, text []byte) {
		if payload, err := s.AppendPayload(nil, text, ""); err == nil {
			var native any
			if rest, err := s.Avro().Decode(payload, &native); err != nil || len(rest) > 0 || s.Validate(payload) != nil {
				t.Fatalf("%s is encoded as %x: %v", text, payload, err)
			}
		}
	})
}

func BenchmarkValidate(b *testing.B) {
	s, payload := sample(b)
	b.SetBytes(int64(len(payload)))
	b.ReportAllocs()
	for b.Loop() {
		if err := s.Validate(payload); err != nil {
			b.Fatal(err)
		}
	}
}
