//go:build manual && unix

package copy

import (
	"cmp"
	"fmt"
	"strings"
)

// A sqlType is a column's type with values to choose from.
type sqlType struct {
	name   string
	values []string // as text
	// awkward values are those that the connectors may refuse.
	awkward []string
	// show is an expression of @ whose text is the same for equal values, in a column of this type and
	// in the one that the sink creates for it. If it is empty, the value's own text is.
	show string
	// written is the expression for a value, in which @ is its quoted text. If it is empty, that is.
	written string
	// converted is a type that changes some values when a column is given it, or is empty.
	converted string
}

func (t sqlType) constant(text string) string {
	return strings.ReplaceAll(cmp.Or(t.written, "@"), "@", literal(text))
}

const (
	showNumber = "trim_scale(@::numeric)"
	showJSON   = "@::jsonb"
	showPoint  = `CASE jsonb_typeof(to_jsonb(@)) WHEN 'object' THEN point((to_jsonb(@)->>'x')::float8, (to_jsonb(@)->>'y')::float8)::text ELSE to_jsonb(@)#>>'{}' END`
)

// userTypes are created in the source.
const userTypes = `CREATE TYPE mood AS ENUM ('sad', 'ok', 'très bien', '1');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TYPE address AS (street text, number int);`

// largeText is stored outside its row, so that an update of another column does not send it.
var largeText = func() string {
	var b strings.Builder
	for i := uint64(1); b.Len() < 9000; i = i*6364136223846793005 + 1442695040888963407 {
		fmt.Fprintf(&b, "%x", i)
	}
	return b.String()
}()

func list(values ...string) []string { return values }

var (
	textValues      = list("", "a", "A", "a ", "NULL", `q'u"o\te`, "line\nbreak\ttab", "Žluťoučký 🐎", `\N`, "{x,y}", largeText)
	timestampValues = list("1970-01-01 00:00:00", "2024-02-29 23:59:59.999", "1899-12-31 12:00:00.5", "0044-03-15 12:00:00 BC", "12345-01-01 00:00:00", "infinity", "-infinity")
	jsonValues      = list(`{"b": 1.10, "a": [null, "é"]}`, `null`, `"text"`, `12345678901234567890.123456789`, `[]`, `{"large": "`+largeText+`"}`)
)

var scalarTypes = []sqlType{
	{name: "boolean", values: list("t", "f")},
	{name: "smallint", values: list("0", "-32768", "32767")},
	{name: "integer", values: list("0", "-2147483648", "2147483647", "42")},
	{name: "bigint", values: list("0", "-9223372036854775808", "9223372036854775807", "9007199254740993")},
	{name: "oid", values: list("0", "4294967295")},
	{name: "real", values: list("0", "0.1", "-3.4028235e38", "1e-45", "NaN", "Infinity")},
	{name: "double precision", values: list("0", "-0", "0.1", "1.7976931348623157e308", "5e-324", "NaN", "-Infinity")},
	{name: "numeric", values: list("0", "1.500", "-0.000000000000000000000001", "123456789012345678901234567890.5", "1000"), awkward: list("NaN"), show: showNumber},
	{name: "numeric(12,3)", values: list("0", "-999999999.999", "0.001", "12.5"), awkward: list("NaN"), show: showNumber},
	{name: "money", values: list("0", "-12.34", "92233720368547758.07"), show: showNumber},
	{name: "text", values: textValues},
	{name: "varchar(20)", values: textValues[:len(textValues)-1]},
	{name: "char(4)", values: list("", "a", "abcd", "é ")},
	{name: `"char"`, values: list("a", "Z")},
	{name: "name", values: list("a", "Some Name")},
	{name: "bytea", values: list(`\x`, `\x00`, `\xdeadbeef`, `\x`+largeText[:8000])},
	{name: "bit(1)", values: list("0", "1"), show: "@::int"},
	{name: "bit(10)", values: list("0000000000", "0000100001", "1111111111")},
	{name: "varbit", values: list("1", "101", "1000000000001"), awkward: list("", "0010")},
	{name: "date", values: list("1970-01-01", "2024-02-29", "1582-10-10", "0001-01-01 BC", "12345-06-07", "infinity")},
	{name: "time", values: list("00:00:00", "12:34:56.789012", "23:59:59.999999", "24:00:00")},
	{name: "time(2)", values: list("00:00:00", "12:34:56.78")},
	{name: "timetz", values: list("00:00:00+00", "12:34:56.5+05:30", "23:00:00-08")},
	{name: "timestamp", values: append(list("2000-01-01 00:00:00.000001"), timestampValues...)},
	{name: "timestamp(3)", values: timestampValues},
	{name: "timestamptz", values: append(list("2024-03-31 02:30:00.123456+02"), timestampValues...)},
	{name: "interval", values: list("0", "3 days 04:05:06.789", "-00:00:00.000001", "100000 hours"), awkward: list("1 mon"), show: "extract(epoch FROM @::interval)"},
	{name: "uuid", values: list("00000000-0000-0000-0000-000000000000", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11")},
	{name: "json", values: jsonValues, show: showJSON},
	{name: "jsonb", values: jsonValues},
	{name: "jsonpath", values: list("$.a[*] ? (@ > 1)")},
	{name: "xml", values: list("<a b='1'>é</a>", "text")},
	{name: "inet", values: list("10.0.0.1", "10.0.0.1/8", "::1")},
	{name: "cidr", values: list("10.0.0.0/8", "2001:db8::/32")},
	{name: "macaddr", values: list("08:00:2b:01:02:03")},
	{name: "macaddr8", values: list("08:00:2b:01:02:03:04:05")},
	{name: "point", values: list("(0,0)", "(-1.5,1e100)"), show: showPoint},
	{name: "line", values: list("{1,-1,0}")},
	{name: "lseg", values: list("[(0,0),(1,1.5)]")},
	{name: "box", values: list("(1,1),(0,0)")},
	{name: "path", values: list("[(0,0),(1,1)]", "((0,0),(1,1),(2,0))")},
	{name: "polygon", values: list("((0,0),(1,1),(2,0))")},
	{name: "circle", values: list("<(0,0),2.5>")},
	{name: "tsvector", values: list("", "a:1 fat:2A cat")},
	{name: "tsquery", values: list("fat & !(rat | cat)")},
	{name: "pg_lsn", values: list("0/0", "16/B374D848")},
	{name: "pg_snapshot", values: list("10:20:10,14,15")},
	{name: "xid8", values: list("12345678901")},
	{name: "tid", values: list("(1,2)")},
	{name: "regclass", values: list("pg_class")},
	{name: "int4range", values: list("empty", "[1,5)", "(,3]")},
	{name: "int8range", values: list("[1,9223372036854775806]")},
	{name: "numrange", values: list("(1.50,2.5]")},
	{name: "daterange", values: list("[2024-01-01,infinity)")},
	{name: "tsrange", values: list("[2024-01-01 10:00,2024-01-01 11:00)")},
	{name: "tstzrange", values: list("[2024-01-01 10:00+02,)")},
	{name: "mood", values: list("sad", "très bien", "1")},
	{name: "positive", values: list("1", "2147483647")},
	{name: "address", values: list("(,)", `("Main ""Street""",1)`)},
	{name: "numeric(6,2)[]", values: list("{}", "{1.25,NULL,-0.01}"), awkward: list("{NaN}")},
	{name: "jsonb[]", values: list("{}", `{"{\"a\": 1}","2"}`), show: "to_jsonb(@)"},
	{name: "integer[]", values: list("{}", "{1,2,3}"), awkward: list("{{1,2},{3,4}}", "[0:1]={1,2}")},
}

// multirangeTypes are in PostgreSQL 14 and later.
var multirangeTypes = []sqlType{
	{name: "int4multirange", values: list("{}", "{[1,3),[5,7)}")},
	{name: "int8multirange", values: list("{[1,3)}")},
	{name: "nummultirange", values: list("{(1.5,2.50]}")},
	{name: "datemultirange", values: list("{[2024-01-01,2024-02-01)}")},
	{name: "tsmultirange", values: list(`{["2024-01-01 10:00",)}`)},
	{name: "tstzmultirange", values: list(`{["2024-01-01 10:00+02",)}`)},
}

// array returns the type of arrays of t, if their text can be compared.
func (t sqlType) array() (_ sqlType, ok bool) {
	if t.show != "" || strings.HasSuffix(t.name, "]") || t.name == "jsonb" {
		return t, false
	}
	separator := ","
	if t.name == "box" {
		separator = ";"
	}
	elements := list("NULL")
	for _, value := range t.values {
		elements = append(elements, `"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value)+`"`)
	}
	return sqlType{name: t.name + "[]", values: list("{}", "{"+elements[1]+"}", "{"+strings.Join(elements, separator)+"}")}, true
}

// A keyType makes the nth value of a key's column. Different n give different values.
type keyType struct {
	sqlType
	nth func(n int) string
}

func keyOf(name, show string, nth func(n int) string) keyType {
	return keyType{sqlType: sqlType{name: name, show: show}, nth: nth}
}

// similarTexts differ only in what some collations ignore.
func similarTexts(n int) string {
	return fmt.Sprint(n/6, list("a", "A", "a ", "á", "a'\"\\", "я🐎")[n%6])
}

var integerKey = keyOf("integer", "", func(n int) string { return fmt.Sprint(n) })

var keyTypes = []keyType{
	integerKey,
	keyOf("bigint", "", func(n int) string { return fmt.Sprint(9007199254740900 + n) }),
	keyOf("smallint", "", func(n int) string { return fmt.Sprint(100 - n) }),
	keyOf("text", "", similarTexts),
	keyOf(`varchar(30) COLLATE "POSIX"`, "", similarTexts),
	keyOf("char(6)", "", func(n int) string { return fmt.Sprint("k", n) }),
	keyOf("uuid", "", func(n int) string { return fmt.Sprintf("%08x-0000-4000-8000-00000000000a", uint32(n*2654435761)) }),
	keyOf("numeric", showNumber, func(n int) string { return fmt.Sprintf("%d.%d0", n/10, n%10) }),
	keyOf("numeric(30,2)", showNumber, func(n int) string { return fmt.Sprintf("1234567890123456789%03d.5", n) }),
	keyOf("double precision", "", func(n int) string { return fmt.Sprint(float64(n) / 7) }),
	keyOf("date", "", func(n int) string { return fmt.Sprintf("%d-02-28", 1900+n) }),
	keyOf("timestamp", "", func(n int) string { return fmt.Sprintf("2024-01-01 00:00:00.%06d", n) }),
	keyOf("timestamptz", "", func(n int) string { return fmt.Sprintf("2024-10-27 02:30:00.%06d+02", n) }),
	keyOf("bytea", "", func(n int) string { return fmt.Sprintf(`\x00%04x`, n) }),
	keyOf("inet", "", func(n int) string { return fmt.Sprintf("10.0.%d.%d", n/256, n%256) }),
	keyOf("integer[]", "", func(n int) string { return fmt.Sprintf("{%d,%d}", n/10, n%10) }),
	keyOf("positive", "", func(n int) string { return fmt.Sprint(n + 1) }),
}
