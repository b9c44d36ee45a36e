package confluent

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// A generator makes schemas and values. For Protobuf it leaves out what that cannot hold: defaults,
// and collections that are null, or that are or hold null in an array.
type generator struct {
	*rand.Rand
	protobuf bool
	structs  int
}

func (g *generator) scalar() *connect.Schema {
	all := []*connect.Schema{
		of(connect.TypeBoolean), of(int8s), of(int16s), of(int32s), of(int64s), of(connect.TypeFloat32), of(connect.TypeFloat64), of(texts),
		of(connect.TypeBytes), connect.DecimalSchema(g.IntN(8) - 2), connect.DateSchema(), connect.TimeSchema(), connect.TimestampSchema(),
	}
	return all[g.IntN(len(all))]
}

func (g *generator) structure(depth int) *connect.Schema {
	s := of(connect.TypeStruct)
	if g.structs++; g.IntN(2) == 0 {
		s.Name = fmt.Sprint("a.b.S", g.structs)
	}
	for i := range 1 + g.IntN(5) {
		s.Fields = append(s.Fields, connect.Field{Name: fmt.Sprint("f", 9-i), Schema: g.schema(depth-1, false)})
	}
	return s
}

func (g *generator) schema(depth int, element bool) (s *connect.Schema) {
	switch kind := g.IntN(8); {
	case depth > 0 && kind < 2:
		s = g.structure(depth)
	case depth == 0 || kind > 3 || element && g.protobuf:
		s = g.scalar()
	case kind == 2:
		s = arrayOf(g.schema(depth-1, true))
	default:
		s = mapOf(of([]connect.Type{texts, int32s}[g.IntN(2)]), g.schema(depth-1, true))
	}
	s.Optional = g.IntN(3) == 0 && !(g.protobuf && (element || s.Value != nil))
	if !g.protobuf && s.Type != connect.TypeStruct && s.Value == nil && g.IntN(4) == 0 {
		s.Default = g.present(s)
	}
	return s
}

func (g *generator) value(s *connect.Schema) any {
	if s.Optional && g.IntN(3) == 0 {
		return nil
	}
	return g.present(s)
}

func (g *generator) present(s *connect.Schema) any {
	n := int64(g.Uint64()) >> g.IntN(64)
	switch s.Name {
	case connect.LogicalDecimal:
		return decimal(n, must(values.Scale(s)))
	case connect.LogicalDate:
		return time.UnixMilli(n % 100_000 * values.MillisPerDay)
	case connect.LogicalTime:
		return time.UnixMilli(g.Int64N(values.MillisPerDay))
	case connect.LogicalTimestamp:
		return time.UnixMilli(n % 1e13)
	}
	text := []string{"", "a", "é\"\n😀", strconv.Itoa(int(n))}[g.IntN(4)]
	if v, ok := map[connect.Type]any{
		connect.TypeBoolean: n&1 == 0, int8s: int8(n), int16s: int16(n), int32s: int32(n), int64s: n,
		connect.TypeFloat32: float32(n) / 8, connect.TypeFloat64: float64(n) / 7, texts: text, connect.TypeBytes: []byte(text),
	}[s.Type]; ok {
		return v
	}
	return g.container(s)
}

func (g *generator) container(s *connect.Schema) any {
	if s.Type == connect.TypeStruct {
		v := connect.NewStruct(s)
		for i, f := range s.Fields {
			v.Values[i] = g.value(f.Schema)
		}
		return v
	}
	elements, entries := []any{}, []connect.Entry{}
	for range g.IntN(4) {
		elements = append(elements, g.value(s.Value))
		if s.Key != nil {
			entries = append(entries, connect.Entry{Key: g.present(s.Key), Value: elements[len(elements)-1]})
		}
	}
	if s.Key != nil {
		return must(values.MapOf(s.Key, entries))
	}
	return elements
}

func TestRoundTrips(t *testing.T) {
	for _, c := range [][2]string{
		{avroClass, "connect.meta.data=true"}, {jsonClass, "decimal.format=BASE64"}, {jsonClass, "decimal.format=NUMERIC"},
		{protobufClass, "optional.for.nullables=true"}, {protobufClass, "wrapper.for.nullables=true"},
	} {
		t.Run(c[0]+"/"+c[1], func(t *testing.T) {
			r := newRig(t)
			converter := r.converter(c[0], c[1], "ignore.default.for.nullables=true")
			for seed := range uint64(60) {
				g := generator{Rand: rand.New(rand.NewPCG(seed, 0)), protobuf: c[0] == protobufClass}
				s := g.structure(3)
				for range 5 {
					if err := r.roundTrip(converter, fmt.Sprint("t", seed), connect.Data{Schema: s, Value: g.present(s)}, &g); err != nil {
						t.Fatalf("seed %d: %v\n%s", seed, err, show(s))
					}
				}
			}
		})
	}
}

func (r *rig) roundTrip(c *converter, topic string, d connect.Data, g *generator) error {
	written, err := c.Encode(r.Context(), topic, d)
	if err != nil {
		return err
	}
	s, payload, _ := r.registry.Open(r.Context(), "", written)
	if err := s.Validate(payload); err != nil {
		return fmt.Errorf("the library rejects the payload: %w", err)
	}
	if g.protobuf {
		descriptor, encoded, _ := s.CutMessageIndexes(payload)
		m := dynamicpb.NewMessage(descriptor)
		if err := proto.Unmarshal(encoded, m); err != nil || proto.Size(m) != len(encoded) {
			return fmt.Errorf("the library writes %d bytes for %x (%v)", proto.Size(m), encoded, err)
		}
	}
	got, err := c.Decode(r.Context(), topic, written)
	switch {
	case err != nil || got.Validate() != nil:
		return fmt.Errorf("reading: %v, %v", err, got.Validate())
	case !(connect.Data{Value: got.Value}).Equal(connect.Data{Value: d.Value}):
		return fmt.Errorf("wrote %v\nread %v", d, got)
	case !g.protobuf && !got.Schema.Equal(d.Schema):
		return fmt.Errorf("read the schema\n%s", show(got.Schema))
	}
	damaged := slices.Clone(written)
	damaged[5+g.IntN(len(damaged)-5)] = byte(g.Uint32())
	if got, err := c.Decode(r.Context(), topic, damaged); err == nil {
		return got.Validate()
	}
	return nil
}

// Whatever a payload holds, the result is an error or valid data.
func FuzzDecode(f *testing.F) {
	f.Add(uint64(1), []byte("\x00\x0a\x02\x08\x01"))
	f.Add(uint64(2), []byte(`{"f9":null}`))
	f.Fuzz(func(t *testing.T, seed uint64, payload []byte) {
		r := newRig(t)
		for _, class := range classes {
			g := generator{Rand: rand.New(rand.NewPCG(seed, 0)), protobuf: class == protobufClass}
			s, converter := g.structure(3), r.converter(class)
			prefix := must(converter.Encode(t.Context(), class, connect.Data{Schema: s, Value: g.present(s)}))[:5]
			if d, err := converter.Decode(t.Context(), class, append(prefix, payload...)); err == nil {
				equal(t, "validation", d.Validate(), nil)
			}
		}
	})
}
