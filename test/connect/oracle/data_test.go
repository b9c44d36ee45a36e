package oracle

import (
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// A gen makes one case. Its fields steer it clear of the deliberate differences.
type gen struct {
	*rand.Rand
	limit              int64 // if not 0, the bound of all numbers
	noBytes            bool
	noMaps             bool // with a schema
	noLogical          bool
	afterEpoch         bool
	booleans           bool // only text that is true or false, and no fractions
	noOptionalDefaults bool
}

func pick[T any](g *gen, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *gen) oneIn(n int) bool { return g.IntN(n) == 0 }

var (
	javaNaN    = math.Float64frombits(0x7ff8 << 48)
	fieldNames = []string{"id", "name", "ts", "a", "é b"}
	intTypes   = []connect.Type{connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64}
	intBits    = map[connect.Type]int{connect.TypeInt8: 8, connect.TypeInt16: 16, connect.TypeInt32: 32, connect.TypeInt64: 64}
)

// names returns from least to most distinct field names.
func (g *gen) names(least, most int) []string {
	names := slices.Clone(fieldNames)
	g.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:least+g.IntN(most-least+1)]
}

func (g *gen) schema(depth int) *connect.Schema {
	var s *connect.Schema
	switch n := g.IntN(16); {
	case n < 2 && depth > 0:
		return g.structSchema(depth-1, g.names(0, 3))
	case n == 2 && depth > 0:
		s = &connect.Schema{Type: connect.TypeArray, Value: g.schema(depth - 1)}
	case n == 3 && depth > 0 && !g.noMaps:
		key := &connect.Schema{Type: pick(g, connect.TypeString, connect.TypeString, connect.TypeInt32)}
		s = &connect.Schema{Type: connect.TypeMap, Key: key, Value: g.schema(depth - 1)}
	case n < 7 && !g.noLogical:
		s = pick(g, connect.DecimalSchema(pick(g, 0, 2, 2, 9, -2)), connect.DateSchema(), connect.TimeSchema(), connect.TimestampSchema())
	case n == 7 && !g.noBytes:
		s = &connect.Schema{Type: connect.TypeBytes}
	case n < 11:
		s = &connect.Schema{Type: connect.TypeString}
	default:
		s = &connect.Schema{Type: pick(g, append(slices.Clone(intTypes), connect.TypeBoolean, connect.TypeFloat32, connect.TypeFloat64)...)}
	}
	if s.Value == nil && g.oneIn(5) {
		s.Default = g.present(s)
	}
	return g.decorate(s)
}

func (g *gen) structSchema(depth int, names []string) *connect.Schema {
	s := &connect.Schema{Type: connect.TypeStruct}
	for _, name := range names {
		s.Fields = append(s.Fields, connect.Field{Name: name, Schema: g.schema(depth)})
	}
	return g.decorate(s)
}

func (g *gen) decorate(s *connect.Schema) *connect.Schema {
	s.Optional = g.oneIn(2) && !(g.noOptionalDefaults && s.Default != nil)
	if s.Name == "" && g.oneIn(5) {
		s.Name, s.Version, s.Doc = "com.example.Thing", g.IntN(3), pick(g, "", `a "thing"`)
		if g.oneIn(2) {
			s.Parameters = map[string]string{"b": "2", "a": "1"}
		}
	}
	return s
}

func (g *gen) value(s *connect.Schema) any {
	if s.Optional && g.oneIn(6) {
		return nil
	}
	return g.present(s)
}

func (g *gen) present(s *connect.Schema) any {
	switch s.Name {
	case connect.LogicalDecimal:
		scale, _ := strconv.Atoi(s.Parameters["scale"])
		return g.decimal(scale)
	case connect.LogicalDate, connect.LogicalTime, connect.LogicalTimestamp:
		return g.time(s.Name)
	}
	switch s.Type {
	case connect.TypeBoolean:
		return g.oneIn(2)
	case connect.TypeFloat32:
		return float32(g.float(6))
	case connect.TypeFloat64:
		return g.float(15)
	case connect.TypeString:
		return g.text()
	case connect.TypeBytes:
		return g.bytes(g.IntN(7))
	case connect.TypeArray, connect.TypeMap, connect.TypeStruct:
		return g.container(s)
	}
	v, _ := values.Narrow(g.int(intBits[s.Type]), s.Type)
	return v
}

func (g *gen) container(s *connect.Schema) any {
	list, entries, m := []any{}, []connect.Entry{}, map[string]any{}
	for _, f := range s.Fields {
		if f.Schema.Default != nil && g.oneIn(6) {
			list = append(list, nil)
		} else {
			list = append(list, g.value(f.Schema))
		}
	}
	if s.Type == connect.TypeStruct {
		return &connect.Struct{Schema: s, Values: list}
	}
	for i, name := range g.names(0, 3) {
		v := g.value(s.Value)
		list, entries, m[name] = append(list, v), append(entries, connect.Entry{Key: int32(i * 1000), Value: v}), v
	}
	switch {
	case s.Type == connect.TypeArray:
		return list
	case s.Key.Type == connect.TypeString:
		return m
	}
	return entries
}

func (g *gen) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = pick(g, 0, 1, byte(g.Uint32()), byte(g.Uint32()))
	}
	return b
}

func (g *gen) int(bits int) int64 {
	n := int64(g.Uint64()) >> (64 - 1 - g.IntN(bits))
	if g.oneIn(10) {
		n = pick(g, int64(math.MinInt64), math.MaxInt64) >> (64 - bits)
	}
	if g.limit != 0 {
		n %= g.limit
	}
	return n
}

// float keeps to few digits and modest sizes, because before version 19 Java writes some other floats
// with more digits than they need.
func (g *gen) float(digits int) float64 {
	if g.limit == 0 && g.oneIn(12) {
		return pick(g, 0, 1e7, 9999999, 0.001, 0.00099, math.Copysign(0, -1), javaNaN, math.Inf(1), math.Inf(-1))
	}
	n := g.int(64) % int64(math.Pow10(1+g.IntN(digits)))
	f, _ := strconv.ParseFloat(strconv.FormatInt(n, 10)+"e-"+strconv.Itoa(pick(g, 0, 1, 2, g.IntN(12))), 64)
	if g.booleans {
		return math.Trunc(f)
	}
	return f
}

func (g *gen) decimal(scale int) connect.Decimal {
	n := big.NewInt(g.int(64))
	switch {
	case g.limit != 0:
		n.Quo(n, big.NewInt(100))
	case g.oneIn(4):
		n.Mul(n, big.NewInt(g.int(64)))
	}
	if g.booleans && scale > 0 {
		n.Mul(n, big.NewInt(int64(math.Pow10(scale))))
	}
	return connect.Decimal{Unscaled: n, Scale: scale}
}

// time is from 1600 to 2340, since Java's calendar is Julian before 1582.
func (g *gen) time(logical string) time.Time {
	const day = values.MillisPerDay
	days := pick(g, g.Int64N(270_000)-135_000, 18_000+g.Int64N(4000), 365*g.Int64N(60)+g.Int64N(20))
	if g.afterEpoch {
		days = max(days, -days)
	}
	n := days
	switch logical {
	case connect.LogicalTime:
		n = g.Int64N(day)
	case connect.LogicalTimestamp:
		n = days*day + pick(g, 0, day/2, g.Int64N(day), g.Int64N(day), g.Int64N(day))
	}
	if g.limit != 0 {
		n %= g.limit
	}
	t, _ := values.TimeFromNumber(logical, n)
	return t
}

func (g *gen) text() string {
	if g.booleans {
		return pick(g, "true", "TRUE", "false", "no", "0")
	}
	if g.oneIn(2) {
		return pick(g, "", "0", "12", "-7", "+5", "007", "300", "1.5", " 2.5 ", "1e3", "2.5f", ".5", "1_0", "inf", "NaN", "-Infinity",
			"true", "TRUE", "false", "yes", "null", "9223372036854775807", "9223372036854775808")
	}
	var text strings.Builder
	for range g.IntN(6) {
		text.WriteString(pick(g, "a", "order", "plain text of some length", " ", `"`, `\`, "/", "\n", "\t", "\b", "\x00", "\x1f", "\x7f", "é", "€", "\u2028", "😀", "<&>"))
	}
	return text.String()
}

// schemaless returns a value as JSON gives it.
func (g *gen) schemaless(depth int) any {
	switch n := g.IntN(10); {
	case n < 2 && depth > 0:
		return g.object(depth-1, g.names(0, 3))
	case n == 2 && depth > 0:
		list := []any{}
		for range g.IntN(4) {
			list = append(list, g.schemaless(depth-1))
		}
		return list
	case n == 3:
		return nil
	}
	return g.present(&connect.Schema{Type: pick(g, connect.TypeString, connect.TypeString, connect.TypeInt64, connect.TypeFloat64, connect.TypeBoolean)})
}

func (g *gen) object(depth int, names []string) map[string]any {
	m := map[string]any{}
	for _, name := range names {
		m[name] = g.schemaless(depth)
	}
	return m
}

// data returns data of any shape.
func (g *gen) data() connect.Data {
	if g.oneIn(3) {
		return connect.Data{Value: g.schemaless(2)}
	}
	s := g.schema(2)
	return connect.Data{Schema: s, Value: g.value(s)}
}

// row returns data that nearly always has fields.
func (g *gen) row() connect.Data {
	switch {
	case g.oneIn(12):
		return g.data()
	case g.oneIn(3):
		return connect.Data{Value: g.object(2, g.names(2, 5))}
	}
	s := g.structSchema(2, g.names(4, 5))
	return connect.Data{Schema: s, Value: g.value(s)}
}

var topics = []string{"orders", "orders-eu", "db.public.users", "db.sales.order_items", "Logs_2024", "a"}

func (g *gen) record(key, value connect.Data) *connect.Record {
	r := &connect.Record{Topic: pick(g, topics...), Key: key, Value: value}
	if !g.oneIn(8) {
		r.Timestamp = (&gen{Rand: g.Rand, afterEpoch: true}).time(connect.LogicalTimestamp)
	}
	if !g.oneIn(8) {
		r.Partition = new(g.Int32N(100))
		if !g.oneIn(4) {
			r.Origin = connect.Origin{TopicPartition: connect.TopicPartition{Topic: r.Topic, Partition: *r.Partition}, Offset: g.Int64()}
		}
	}
	for range g.IntN(4) {
		r.Headers = append(r.Headers, connect.Header{Key: pick(g, fieldNames...), Value: connect.Data{Value: g.schemaless(0)}})
	}
	return r
}
