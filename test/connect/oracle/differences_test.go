package oracle

import (
	"encoding/hex"
	"math/big"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

// A difference is a case in which Moldau deliberately departs from Kafka. Its name is the first cell
// of a row in docs/reference/connect-differences.md. kafka and moldau are parts of the results.
type difference struct {
	name          string
	call          testCase
	kafka, moldau string
}

const (
	fails   = `"error"`
	invalid = `"invalid config"`
)

func decodePlain(text string) testCase {
	return testCase{class: jsonConverter, config: config{"schemas.enable": "false"}, bytes: []byte(text)}
}

func decodeEnvelope(schema, payload string) testCase {
	return testCase{class: jsonConverter, config: config{}, bytes: []byte(`{"schema":` + schema + `,"payload":` + payload + `}`)}
}

func decode(class, text string) testCase {
	return testCase{class: class, config: config{}, bytes: []byte(text)}
}

func encode(class string, c config, v any) testCase {
	return testCase{class: class, config: c, data: &connect.Data{Value: v}}
}

func transform(name string, c config, s *connect.Schema, v any) testCase {
	return testCase{class: "transforms." + name, config: c, record: &connect.Record{Topic: "t", Value: connect.Data{Schema: s, Value: v}}}
}

func convertTime(c config, v any) testCase { return transform("TimestampConverter$Value", c, nil, v) }

func inHex(text string) string { return hex.EncodeToString([]byte(text)) }

var (
	emptyStruct = &connect.Schema{Type: connect.TypeStruct}
	withDefault = &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{
		{Name: "n", Schema: &connect.Schema{Type: connect.TypeInt8, Optional: true, Default: int8(7)}},
	}}
	year1500 = time.Date(1500, 3, 10, 0, 0, 0, 0, time.UTC)
	year1960 = time.Date(1960, 1, 2, 3, 4, 5, 0, time.UTC)
)

var differences = []difference{
	{"Number with more digits than 64 bits hold, without a schema", decodePlain("18446744073709551617"), `["int64","1"]`, `["decimal","18446744073709551617","0"]`},
	{"Number with more digits than 64 bits hold, without a schema", decodePlain("12345678901234567.89"), `"float64"`, `["decimal","1234567890123456789","2"]`},
	{"Null in an optional field that has a default", decodeEnvelope(`{"type":"int8","optional":true,"default":7}`, "null"), `},["int8","7"]]`, `},null]`},
	{"Null in an optional field that has a default", transform("ExtractField$Value", config{"field": "n"}, withDefault, connect.NewStruct(withDefault)), `},["int8","7"]]`, `},null]`},
	{"Null in an optional field that has a default", transform("Flatten$Value", config{}, withDefault, connect.NewStruct(withDefault)), `["struct",[["int8","7"]]]`, `["struct",[null]]`},
	{"Null in an optional field that has a default", testCase{class: headerConverter, config: config{}, data: &connect.Data{Schema: withDefault, Value: connect.NewStruct(withDefault)}}, inHex(`"n":7`), inHex(`"n":null`)},
	{"Negative zero in JSON", decodePlain("-0.0"), `["float64","0"]`, `["float64","8000000000000000"]`},
	{"JSON object with a name twice", decodePlain(`{"a":1,"a":2}`), `["int64","2"]`, fails},
	{"JSON object with a name twice", decodeEnvelope(`{"type":"struct","fields":[{"field":"a","type":"int8","optional":true}]}`, `{"a":null,"a":2}`), `["int8","2"]`, fails},
	{"Number that does not fit its type", decodePlain("1e-400"), `["float64","0"]`, fails},
	{"Number that does not fit its type", transform("Cast$Value", config{"spec": "float32"}, nil, 1e39), `["float32","7f800000"]`, fails},
	{"Number that does not fit its type", transform("Cast$Value", config{"spec": "float32"}, nil, 1e-50), `["float32","0"]`, fails},
	{"Number that does not fit its type", transform("Cast$Value", config{"spec": "float64"}, nil, "1e999"), `["float64","7ff0000000000000"]`, fails},
	{"`Cast` to a boolean", transform("Cast$Value", config{"spec": "boolean"}, nil, "yes"), "false", "true"},
	{"`Cast` to a boolean", transform("Cast$Value", config{"spec": "boolean"}, nil, 0.5), "false", "true"},
	{"`Cast` to a boolean", transform("Cast$Value", config{"spec": "boolean"}, nil, "maybe"), "false", fails},
	{"Two fields of one name, without a schema", transform("ReplaceField$Value", config{"renames": "a:b"}, nil, map[string]any{"a": true, "b": false}), `"b"`, fails},
	{"Two fields of one name, without a schema", transform("InsertField$Value", config{"topic.field": "a"}, nil, map[string]any{"a": []any{}}), `"a"`, fails},
	{"`ValueToKey` finds none of its fields, without a schema", transform("ValueToKey", config{"fields": "ID"}, nil, map[string]any{"id": true}), `"ID"`, fails},
	{"Date or time that does not exist", convertTime(config{"target.type": "unix", "format": "yyyy-MM-dd"}, "1969-12-32"), `["int64","0"]`, fails},
	{"Offset from UTC that `format` does not read", convertTime(config{"target.type": "unix", "format": "HH:mm"}, "02:00:00+02:00"), `"7200000"`, fails},
	{"Offset from UTC that `format` does not read", convertTime(config{"target.type": "unix", "format": "HH:mmX"}, "05:30+05:30"), `"1800000"`, `["int64","0"]`},
	{"Other than three digits of a second", convertTime(config{"target.type": "unix", "format": "ss.SSS"}, "01.5"), `"1005"`, `"1500"`},
	{"Text that is not Unicode, as JSON", decodeEnvelope(`{"type":"struct","fields":[]}`, `{"a":"\ud800"}`), `["struct",[]]`, fails},
	{"Number that does not fit its type", decodeEnvelope(`{"type":"int8"}`, "300"), `["int8","44"]`, fails},
	{"Number that does not fit its type", decodeEnvelope(`{"type":"int32"}`, "1.5"), `["int32","1"]`, fails},
	{"Number that does not fit its type", decodePlain("1e999"), `["float64","7ff0000000000000"]`, fails},
	{"JSON of another type than its schema's", decodeEnvelope(`{"type":"int32"}`, `"12"`), `["int32","0"]`, fails},
	{"JSON of another type than its schema's", decodeEnvelope(`{"type":"string","optional":true}`, "12"), `},null]`, fails},
	{"Text after the JSON value", decodePlain(`{"a":1}{"a":2}`), `["int64","1"]`, fails},
	{"`\"NaN\"` or `\"Infinity\"` for a float", decodeEnvelope(`{"type":"double"}`, `"Infinity"`), `["float64","0"]`, `["float64","7ff0000000000000"]`},
	{"Default of a struct", decodeEnvelope(`{"type":"struct","fields":[],"default":{}}`, "null"), fails, `["struct",[]]`},
	{"JSON in UTF-16 or UTF-32", decodePlain("\x001\x002"), `["int64","12"]`, fails},
	{"Decimal or time without a schema", encode(jsonConverter, config{}, connect.Decimal{Unscaled: big.NewInt(15), Scale: 1}), fails, inHex("1.5")},
	{"Decimal or time without a schema", transform("Cast$Value", config{"spec": "int64"}, nil, time.UnixMilli(5)), fails, `["int64","5"]`},
	{"Decimal or time without a schema", transform("Flatten$Value", config{}, nil, map[string]any{"a": time.UnixMilli(5)}), fails, `["time","5"]`},
	{"Invalid UTF-8 in `StringConverter`", decode(stringConverter, "\xff\xfe"), "\"\ufffd\ufffd\"", `"\ufffd\ufffd"`},
	{"Character that the encoding lacks", encode(stringConverter, config{"converter.encoding": "ISO-8859-1"}, "€"), inHex("?"), fails},
	{"Multi-byte encodings other than UTF-8 and UTF-16", encode(stringConverter, config{"converter.encoding": "Shift_JIS"}, "a"), inHex("a"), invalid},
	{"Bytes in `StringConverter`", encode(stringConverter, config{}, []byte("abc")), inHex("[B@"), inHex("YWJj")},
	{"Header whose type would lose text", decode(headerConverter, "007"), `["int8","7"]`, `["string","007"]`},
	{"Header whose type would lose text", decode(headerConverter, "12:34"), `["int8","12"]`, `["string","12:34"]`},
	{"Header whose type would lose text", decode(headerConverter, "null"), `[null,null]`, `["string","null"]`},
	{"Header whose type would lose text", decode(headerConverter, "1.23456789"), `"float32"`, `"float64"`},
	{"Header that is not UTF-8", decode(headerConverter, "\xff"), `"string"`, `["bytes","ff"]`},
	{"Array or map in a header", decode(headerConverter, `["a\"b"]`), `"a\\\"b"`, `"a\"b"`},
	{"Array or map in a header", decode(headerConverter, `[1,2.5]`), `["float32","3f800000"]`, `["int8","1"]`},
	{"Time before 1970 as text", encode(headerConverter, config{}, year1960), `"` + inHex("03:04:05.000Z"), inHex("1960-01-02T03:04:05.000Z")},
	{"Date before 15 October 1582", convertTime(config{"target.type": "string", "format": "yyyy-MM-dd"}, year1500), "1500-02-29", "1500-03-10"},

	{"Number that does not fit its type", transform("Cast$Value", config{"spec": "int8"}, nil, int64(300)), `["int8","44"]`, fails},
	{"Number that does not fit its type", convertTime(config{"target.type": "unix", "unix.precision": "nanoseconds"}, year1500), "-9223372036854775808", fails},
	{"`Cast` of a whole decimal or time", transform("Cast$Value", config{"spec": "string"}, connect.DateSchema(), time.UnixMilli(0)), connect.LogicalDate, `[{"type":"string"},`},
	{"Two fields of one name, without a schema", transform("Flatten$Value", config{}, nil, map[string]any{"a.b": true, "a": map[string]any{"b": false}}), `"a.b"`, fails},
	{"Required field that `InsertField` has no value for", transform("InsertField$Value", config{"partition.field": "p!"}, emptyStruct, connect.NewStruct(emptyStruct)), `["struct",[null]]`, fails},
	{"`blacklist` and `whitelist` in `ReplaceField`", transform("ReplaceField$Value", config{"blacklist": "pin"}, nil, map[string]any{"pin": "1234"}), "1234", `["map",[]]`},
	{"Lookaround, backreferences, possessive quantifiers", transform("RegexRouter", config{"regex": "(?!_).*", "replacement": "x"}, nil, nil), `["x",`, invalid},
	{"Invalid `replacement` or `timestamp.format`", transform("RegexRouter", config{"regex": "t", "replacement": "$1"}, nil, nil), fails, invalid},
	{"Invalid `replacement` or `timestamp.format`", transform("TimestampRouter", config{"timestamp.format": "T"}, nil, nil), fails, invalid},
	{"Other than three digits of a second", convertTime(config{"target.type": "unix", "format": "ss.SSSSSS"}, "01.500000"), `"501000"`, `"1500"`},
	{"Other than three digits of a second", convertTime(config{"target.type": "string", "format": "ss.SSSSSS"}, int64(1500)), "01.000500", "01.500000"},
	{"Other than three digits of a second", convertTime(config{"target.type": "string", "format": "ss.SSSSSS", "unix.precision": "microseconds"}, int64(-1)), "00.000000", "59.999999"},
	{"Other than three digits of a second", convertTime(config{"target.type": "unix", "format": "ss.SSSSSS", "unix.precision": "microseconds"}, "01.000007"), `"1007000"`, `"1000007"`},
	{"Reading a date by its week", convertTime(config{"target.type": "unix", "format": "YYYY-MM-dd"}, "1970-06-01"), `"-345600000"`, invalid},
	{"Name of a time zone", convertTime(config{"target.type": "string", "format": "HH z"}, "01 PST"), "01 PST", "09 UTC"},
	{"Name of a time zone", convertTime(config{"target.type": "unix", "format": "HH z"}, "12 NZST"), `"int64"`, fails},
}

func TestDifferences(t *testing.T) {
	var cases []testCase
	for _, d := range differences {
		cases = append(cases, d.call)
		if got, err := d.call.run(t); !strings.Contains(got, d.moldau) || strings.Contains(got, d.kafka) {
			t.Errorf("%s: Moldau gives %s (error: %v), want %s and not %s", d.name, got, err, d.moldau, d.kafka)
		}
	}
	if *kafkaScript == "" {
		return
	}
	for i, got := range askKafka(t, cases) {
		if d := differences[i]; !strings.Contains(got, d.kafka) {
			t.Errorf("%s: Kafka gives %s, want %s", d.name, got, d.kafka)
		}
	}
}

func TestDifferencesAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/connect-differences.md")
	check(t, err)
	_, section, _ := strings.Cut(string(page), "## Converters and transforms")
	section, _, _ = strings.Cut(section, "\n## ")
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(section, -1) {
		listed = append(listed, row[1])
		if row[1] != "Case" && !slices.ContainsFunc(differences, func(d difference) bool { return d.name == row[1] }) {
			t.Errorf("no case shows the difference %q", row[1])
		}
	}
	for _, d := range differences {
		if !slices.Contains(listed, d.name) {
			t.Errorf("the manual does not list the difference %q", d.name)
		}
	}
}
