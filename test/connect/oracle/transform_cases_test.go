package oracle

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/moldau/moldau/connect"
)

var kinds = []struct {
	name string
	make func(*gen) testCase
}{
	{"JsonConverter.Encode", jsonEncodeCase}, {"JsonConverter.Decode", jsonDecodeCase}, {"JsonConverter.Decode.schemaless", plainJSONCase},
	{"StringConverter", stringCase}, {"ByteArrayAndNumberConverters", binaryCase},
	{"SimpleHeaderConverter.Encode", headerEncodeCase}, {"SimpleHeaderConverter.Decode", headerDecodeCase},
	{"Cast.fields", castFieldsCase}, {"Cast.whole", castWholeCase}, {"ExtractField", extractFieldCase}, {"Flatten", flattenCase},
	{"HeaderFrom", headerFromCase}, {"HoistField", hoistFieldCase}, {"InsertField", insertFieldCase}, {"MaskField", maskFieldCase},
	{"ReplaceField", replaceFieldCase}, {"SetSchemaMetadata", setSchemaMetadataCase}, {"ValueToKey", valueToKeyCase},
	{"TimestampConverter", timestampConverterCase}, {"TimestampConverter.parse", parseTimeCase},
	{"RegexRouter", regexRouterCase}, {"TimestampRouter", timestampRouterCase}, {"HeadersFilterAndPredicates", smallCase},
}

// generate returns count cases of each kind. Each kind has its own stream of random numbers.
func generate(seed uint64, count int) (cases []testCase) {
	for i, kind := range kinds {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		for range count {
			c := kind.make(&gen{Rand: random})
			c.kind = kind.name
			cases = append(cases, c)
		}
	}
	return cases
}

type config = map[string]string

// withDefaults sets replace.null.with.default, whose default is not Kafka's.
func (g *gen) withDefaults(c config) config {
	c["replace.null.with.default"] = pick(g, "false", "true", "true")
	return c
}

// onSide returns a case of a transform's $Key or $Value variant on d.
func (g *gen) onSide(name string, c config, d connect.Data) testCase {
	other := connect.Data{Value: g.schemaless(0)}
	if g.oneIn(2) {
		return testCase{class: "transforms." + name + "$Key", config: g.withDefaults(c), record: g.record(d, other)}
	}
	return testCase{class: "transforms." + name + "$Value", config: g.withDefaults(c), record: g.record(other, d)}
}

func (g *gen) onRecord(name string, c config) testCase {
	return testCase{class: "transforms." + name, config: c, record: g.record(connect.Data{}, connect.Data{Value: g.schemaless(0)})}
}

func (g *gen) list(least, most int) string {
	return strings.Join(g.names(least, most), pick(g, ",", ", "))
}

// castTarget also keeps the numbers within the range of the type that it returns.
func (g *gen) castTarget() string {
	to := pick(g, "int8", "int16", "int32", "int64", "INT64", "float32", "float64", "boolean", "string", "string", "string")
	if bits, ok := intBits[connect.Type(strings.ToLower(to))]; ok {
		g.limit = math.MaxInt64 >> (64 - bits)
	}
	if to == "float32" || to == "boolean" {
		g.limit = math.MaxInt64
	}
	g.afterEpoch, g.booleans = to == "string", to == "boolean"
	if g.oneIn(40) {
		return pick(g, "bytes", "struct", "integer", "int8,int16")
	}
	return to
}

func castFieldsCase(g *gen) testCase {
	to, pairs := g.castTarget(), g.names(1, 2)
	for i := range pairs {
		pairs[i] += ":" + to
	}
	return g.onSide("Cast", config{"spec": strings.Join(pairs, ",")}, g.row())
}

func castWholeCase(g *gen) testCase {
	to := g.castTarget()
	g.noLogical = true
	return g.onSide("Cast", config{"spec": to}, g.data())
}

func extractFieldCase(g *gen) testCase {
	c := config{"field": pick(g, fieldNames...)}
	d := g.row()
	if g.oneIn(2) {
		outer := pick(g, "p", "p.q", "p`q", "p`.q", "`")
		if s := d.Schema; s != nil {
			d.Schema = &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: outer, Schema: s}}}
			d.Value = &connect.Struct{Schema: d.Schema, Values: []any{d.Value}}
		} else {
			d.Value = map[string]any{outer: d.Value}
		}
		quoted := "`" + strings.ReplaceAll(outer, "`.", "\\`.") + "`"
		c["field"] = pick(g, outer, quoted, quoted, quoted) + "." + pick(g, c["field"], c["field"], "`"+c["field"]+"`", c["field"]+".a", "")
		c["field.syntax.version"] = pick(g, "V2", "V2", "V2", "v2", "V1")
	}
	return g.onSide("ExtractField", c, d)
}

func flattenCase(g *gen) testCase {
	g.noMaps = !g.oneIn(5)
	c := g.onSide("Flatten", pick(g, config{}, config{"delimiter": "_"}, config{"delimiter": "::"}), g.row())
	c.config["replace.null.with.default"] = "true" // Kafka's Flatten lacks the setting
	return c
}

func headerFromCase(g *gen) testCase {
	n := 1 + g.IntN(2)
	c := config{"fields": g.list(n, n), "headers": g.list(n, n), "operation": pick(g, "move", "copy")}
	if g.oneIn(20) {
		c[pick(g, "headers", "operation")] = "x,y,z"
	}
	return g.onSide("HeaderFrom", c, g.row())
}

func hoistFieldCase(g *gen) testCase {
	return g.onSide("HoistField", config{"field": pick(g, fieldNames...)}, g.data())
}

func insertFieldCase(g *gen) testCase {
	c := g.onSide("InsertField", config{}, g.row())
	for _, name := range []string{"topic", "partition", "offset", "timestamp", "static"} {
		if g.oneIn(2) {
			c.config[name+".field"] = pick(g, name, name+"?")
			if c.record.Partition != nil && !c.record.Timestamp.IsZero() && g.oneIn(2) {
				c.config[name+".field"] = name + "!"
			}
		}
	}
	if g.oneIn(15) && (c.record.Key.Schema != nil || c.record.Value.Schema != nil) {
		c.config["topic.field"] = "id"
	}
	if !g.oneIn(15) {
		c.config["static.value"] = pick(g, "", "fixed", "7")
	}
	return c
}

func maskFieldCase(g *gen) testCase {
	c := config{"fields": g.list(1, 2)}
	if g.oneIn(3) {
		c["replacement"] = pick(g, "***", "0", "100", "-1", "1.25", "1e2")
	}
	return g.onSide("MaskField", c, g.row())
}

func replaceFieldCase(g *gen) testCase {
	c, d, names := config{}, g.row(), g.names(2, 2)
	for _, name := range []string{"include", "exclude"} {
		if g.oneIn(2) {
			c[name] = g.list(0, 3)
		}
	}
	swap := names[0] + ":" + names[1] + "," + names[1] + ":" + names[0]
	if !g.oneIn(3) {
		c["renames"] = pick(g, names[0]+":x", names[0]+":x, "+names[1]+":y", swap, swap, pick(g, "a", "a:b:c", "missing:x", ""))
	}
	return g.onSide("ReplaceField", c, d)
}

func setSchemaMetadataCase(g *gen) testCase {
	c := pick(g, config{"schema.name": "com.example.Order"}, config{"schema.version": "7"}, config{"schema.name": "n", "schema.version": "2"})
	if g.oneIn(20) {
		c = pick(g, config{}, config{"schema.version": "two"})
	}
	return g.onSide("SetSchemaMetadata", c, g.row())
}

func valueToKeyCase(g *gen) testCase {
	fields, row := g.names(1, 3), g.row()
	if m, ok := row.Value.(map[string]any); ok && row.Schema == nil {
		m[fields[0]] = g.schemaless(1)
	}
	return testCase{class: "transforms.ValueToKey", config: g.withDefaults(config{"fields": strings.Join(fields, ",")}), record: g.record(g.data(), row)}
}

// datePattern returns a pattern with any of the letters, which is sometimes invalid.
func (g *gen) datePattern() string {
	var pattern strings.Builder
	for range 1 + g.IntN(5) {
		letter := pick(g, strings.Split("GyYMLwWDdFEuaHkKhmsSzZX", "")...)
		count := 1 + g.IntN(4)
		if letter == "S" {
			count = min(count, 3)
		}
		pattern.WriteString(strings.Repeat(letter, count) + pick(g, "-", "-", ":", ".", "'T'", "' o''clock '", "-''-", "é"))
	}
	if g.oneIn(30) {
		return pattern.String() + pick(g, "T", "'x", "b")
	}
	return pattern.String()
}

var targetTypes = []string{"string", "unix", "Date", "Time", "Timestamp"}

func timestampConverterCase(g *gen) testCase {
	c := config{"target.type": pick(g, targetTypes...), "unix.precision": pick(g, "seconds", "milliseconds", "microseconds", "nanoseconds")}
	if c["target.type"] == "string" && !g.oneIn(20) {
		c["format"] = g.datePattern()
	}
	g.limit = math.MaxInt64 / 1_000_000 // milliseconds that fit as nanoseconds
	s := pick(g, connect.TimestampSchema(), connect.TimeSchema(), &connect.Schema{Type: connect.TypeInt64}, &connect.Schema{Type: connect.TypeInt64})
	if g.oneIn(8) {
		s = pick(g, connect.DateSchema(), &connect.Schema{Type: connect.TypeInt32})
		g.limit = 100_000
	}
	d := connect.Data{Schema: g.decorate(s), Value: g.value(s)}
	if n, ok := d.Value.(int64); ok && c["unix.precision"] == "seconds" {
		d.Value = n / 1000
	}
	if d.Value != nil && g.oneIn(5) {
		s.Default, d.Value, s.Optional = d.Value, nil, true
	}
	return g.onSide("TimestampConverter", c, g.place(c, d))
}

// place returns d as it is or as a field, with or without its schema.
func (g *gen) place(c config, d connect.Data) connect.Data {
	switch g.IntN(4) {
	case 0:
		return d
	case 1:
		return connect.Data{Value: d.Value}
	case 2:
		c["field"] = "when"
		return connect.Data{Value: map[string]any{pick(g, "when", "when", "when", "other"): d.Value, "id": int64(1)}}
	}
	c["field"] = "when"
	s := g.structSchema(1, g.names(0, 2))
	row := g.present(s).(*connect.Struct)
	s.Fields, row.Values = append(s.Fields, connect.Field{Name: "when", Schema: d.Schema}), append(row.Values, d.Value)
	if s.Optional && g.oneIn(6) {
		return connect.Data{Schema: s}
	}
	return connect.Data{Schema: s, Value: row}
}

// timeForms pairs Java's patterns with Go's layouts. ZONE stands for a zone in one of several forms.
var timeForms = [][2]string{
	{"yyyy-MM-dd", "2006-01-02"}, {"yyyyMMdd", "20060102"}, {"yyyyMMddHHmmssSSS", "20060102150405123"},
	{"yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", "2006-01-02T15:04:05.000Z"}, {"yyyy-MM-dd'T'HH:mm:ssXXX", "2006-01-02T15:04:05ZONE"},
	{"yyyy-MM-dd HH:mm:ss.SSSX", "2006-01-02 15:04:05.000ZONE"}, {"yyyy-MM-dd HH:mm XX", "2006-01-02 15:04 ZONE"},
	{"dd/MMM/yyyy:HH:mm:ss Z", "02/Jan/2006:15:04:05 ZONE"}, {"EEE, d MMM yyyy HH:mm:ss z", "Mon, 2 Jan 2006 15:04:05 ZONE"},
	{"EEEE, MMMM d, yyyy h:mm a", "Monday, January 2, 2006 3:04 PM"}, {"M/d/yyyy K:mm:ss a", "1/2/2006 3:04:05 pm"},
	{"HH:mm:ss.S", "15:04:05.0"}, {"yyyy-DDD kk", "2006-002 15"}, {"MMM d yyyy G", "January _2 2006 AD"},
	{"yyyy-MM-dd", "2006-01-02 15:04:05"}, {"yyyy-MM-dd hh:mm", "2006-01-02 15:04"}, {"d.M.y", "2.1.2006"},
}

func parseTimeCase(g *gen) testCase {
	form := pick(g, timeForms...)
	t := g.time(connect.LogicalTimestamp)
	zone := pick(g, "Z", "+0530", "-0800", "+05:30", "-03:00", "+02", "UTC", "GMT", "GMT+02:00", "PST", "CEST", "+2500")
	if strings.HasSuffix(form[0], "SX") && strings.HasSuffix(zone, "30") { // Kafka reads no minutes for one X
		zone = "+05"
	}
	text := strings.Replace(t.Format(strings.Replace(form[1], "ZONE", "@", 1)), "@", zone, 1)
	if strings.HasSuffix(form[1], "123") {
		text = t.Format("20060102150405") + fmt.Sprintf("%03d", g.IntN(1000))
	}
	if g.oneIn(10) {
		text = pick(g, "", "yesterday", "x"+text, strings.Replace(text, "-", "/", 1), text[:1])
	}
	c := config{"target.type": pick(g, targetTypes...), "format": form[0]}
	if zone == "PST" || zone == "CEST" { // Kafka goes on to write in the zone whose name it has read
		c["target.type"] = "Timestamp"
	}
	d := connect.Data{Schema: &connect.Schema{Type: connect.TypeString}, Value: text}
	return g.onSide("TimestampConverter", c, g.place(c, d))
}

// regexes have two groups each, the first of which is called a where it has a name.
var regexes = []string{
	`(.*)()`, `(.*?)()`, `(.+)-(.+)`, `db\.(\w+)\.(.*)`, `([^.]+)\.[^.]+\.([^.]+)`, `(?i)(LOGS)_(\d{4})`, `(orders|orders-eu)(x)?`,
	`^(\p{Alpha}+)([\p{Punct}\p{Alnum}]*)$`, `\Qdb.\E(p|s)(.*)`, `(\u006frders)(\P{Digit}*)\Z`, `(?<a>[]a-z]+)(\b.*)`, `(\p{L}+)(.*)`, `(.*`, `*()()`,
}

func regexRouterCase(g *gen) testCase {
	c := config{"regex": pick(g, regexes...), "replacement": pick(g, "$1", "$2_$1", "x-$0", "$1x", "$12", "$01", `\$1\\$2`, "fixed", "é$1.$2")}
	if strings.Contains(c["regex"], "<a>") {
		c["replacement"] += "${a}"
	}
	return g.onRecord("RegexRouter", c)
}

func timestampRouterCase(g *gen) testCase {
	c := config{}
	if g.oneIn(2) {
		c["topic.format"] = pick(g, "${timestamp}", "${topic}", "x.${timestamp}.${topic}.${timestamp}", "$1-${other}")
	}
	if !g.oneIn(4) {
		c["timestamp.format"] = pick(g, "yyyy.MM.dd", "YYYY-'w'ww", "yyMMddHH", "YY-w-W-F-u", "yyyy-MMM")
	}
	return g.onRecord("TimestampRouter", c)
}

func smallCase(g *gen) testCase {
	switch g.IntN(9) {
	case 0:
		return g.onRecord("Filter", config{})
	case 1:
		return g.onRecord("predicates.RecordIsTombstone", config{})
	case 2:
		return g.onRecord("predicates.HasHeaderKey", config{"name": pick(g, "id", "ts", "ID", "")})
	case 3, 4:
		return g.onRecord("predicates.TopicNameMatches", config{"pattern": pick(g, regexes...)})
	case 5, 6:
		return g.onRecord("DropHeaders", config{"headers": g.list(0, 3)})
	}
	return g.onRecord("InsertHeader", config{"header": pick(g, fieldNames...), "value.literal": g.headerText()})
}
