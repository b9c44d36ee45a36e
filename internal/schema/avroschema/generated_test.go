package avroschema

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// A generator makes random types, each with a function that gives the library a random value of it.
type generator struct {
	*rand.Rand
	names int
}

func (g *generator) name() string {
	g.names++
	return fmt.Sprintf("n%d.T%d", g.IntN(2), g.names)
}

// long returns a number of any magnitude.
func (g *generator) long() int64 { return int64(g.Uint64()) >> g.IntN(64) }

func (g *generator) bytes(size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(g.Uint32())
	}
	return b
}

func (g *generator) scalar() (string, func() any) {
	long, integer := func() any { return g.long() }, func() any { return int32(g.long()) }
	cents := func() any { return big.NewRat(g.long()%1e18, 100) }
	scalars := []struct {
		text  string
		value func() any
	}{
		{`"boolean"`, func() any { return g.IntN(2) == 0 }},
		{`"int"`, integer},
		{`"long"`, long},
		{`"float"`, func() any { return float32(math.Ldexp(g.NormFloat64(), g.IntN(300)-160)) }},
		{`"double"`, func() any { return math.Ldexp(g.NormFloat64(), g.IntN(2200)-1100) }},
		{`"string"`, func() any { return string([]rune{g.Int32N(128), g.Int32N(0x20000)}[g.IntN(3):]) }},
		{`"bytes"`, func() any { return g.bytes(g.IntN(100)) }},
		{`{"type":"fixed","name":"` + g.name() + `","size":3}`, func() any { return g.bytes(3) }},
		{`{"type":"enum","name":"` + g.name() + `","symbols":["A","B","C"]}`, func() any { return string('A' + g.Int32N(3)) }},
		{price, cents},
		{`{"type":"fixed","name":"` + g.name() + `","size":9,"logicalType":"decimal","precision":18,"scale":2}`, cents},
		{logicalType("int", "date"), integer},
		{logicalType("int", "time-millis"), integer},
		{logicalType("long", "time-micros"), long},
		{logicalType("long", "timestamp-millis"), long},
		{logicalType("long", "timestamp-nanos"), long},
		{logicalType("long", "local-timestamp-micros"), long},
	}
	s := scalars[g.IntN(len(scalars))]
	return s.text, s.value
}

// field returns a type that is optional half of the time, with null in either place.
func (g *generator) field(depth int) (string, func() any) {
	text, value := g.required(depth)
	if g.IntN(2) == 0 {
		return text, value
	}
	return fmt.Sprintf([]string{`["null",%s]`, `[%s,"null"]`}[g.IntN(2)], text), func() any { return []any{nil, value()}[g.IntN(2)] }
}

func (g *generator) required(depth int) (string, func() any) {
	switch g.IntN(3 + 3*depth*depth) {
	case 0:
		return g.record(depth + 1)
	case 1:
		text, value := g.field(depth + 1)
		return `{"type":"array","items":` + text + `}`, func() any { return []any{value(), value(), value()}[g.IntN(4):] }
	case 2: // with one entry, because the library writes entries in random order
		text, value := g.field(depth + 1)
		return `{"type":"map","values":` + text + `}`, func() any { return map[string]any{"é": value()} }
	}
	return g.scalar()
}

func (g *generator) record(depth int) (string, func() any) {
	fields, values := make([]string, 1+g.IntN(5)), []func() any{}
	for i := range fields {
		text, value := g.field(depth)
		fields[i], values = member(fmt.Sprint("f", i), text), append(values, value)
	}
	return record(g.name(), fields...), func() any {
		v := map[string]any{}
		for i, value := range values {
			v[fmt.Sprint("f", i)] = value()
		}
		return v
	}
}

// What the library writes is valid, no prefix of it is, and its JSON is encoded to the same bytes.
func TestGeneratedValuesAgreeWithTheLibrary(t *testing.T) {
	for seed := range uint64(300) {
		g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		text, value := g.record(1)
		s := mustParse(t, text)
		for range 10 {
			want, err := s.Avro().Encode(value())
			if err != nil {
				t.Fatalf("seed %d: %s: %v", seed, text, err)
			}
			if err := s.Validate(want); err != nil || s.Validate(want[:g.IntN(len(want))]) == nil {
				t.Fatalf("seed %d: %s: %x is invalid, or a prefix is valid: %v", seed, text, want, err)
			}
			json, err := s.AppendJSON(nil, want)
			if got, again := s.AppendPayload(nil, json, ""); err != nil || again != nil || !bytes.Equal(got, want) {
				t.Fatalf("seed %d: %s: %x becomes %s, %v, and then %x, %v", seed, text, want, json, err, got, again)
			}
		}
	}
}
