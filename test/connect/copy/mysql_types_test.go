//go:build manual && unix

package copy

import (
	"fmt"
	"math"
	"strings"
)

const (
	showDecimal  = "CAST(@ AS DECIMAL(65,30))"
	showMoment   = "CAST(@ AS DATETIME(6))"
	showTime     = "CAST(@ AS TIME(6))"
	showFloat    = "@ + 0e0"
	showInteger  = "@ + 0"
	showBits     = "CAST(@ AS UNSIGNED)"
	showBytes    = "HEX(@)"
	showGeometry = "HEX(SUBSTRING(CAST(@ AS BINARY), 5))"
	// asExpression is for the types whose default must be one.
	asExpression = "(@)"
)

// shownFromText replaces a type's show for the column of text or JSON that the sink creates for it.
var shownFromText = map[string]string{
	showBits:     "CONV(@, 2, 10)",
	showGeometry: "HEX(FROM_BASE64(JSON_UNQUOTE(JSON_EXTRACT(@, '$.wkb'))))",
}

var mysqlTypes = []sqlType{
	{name: "boolean", values: list("0", "1", "-7")},
	{name: "tinyint unsigned", values: list("0", "255", "128")},
	{name: "smallint", values: list("0", "-32768", "32767")},
	{name: "mediumint", values: list("0", "-8388608", "8388607")},
	{name: "mediumint(8) unsigned zerofill", values: list("7", "16777215"), show: showInteger},
	{name: "int", values: list("0", "-2147483648", "2147483647"), converted: "bigint"},
	{name: "int unsigned", values: list("0", "4294967295")},
	{name: "bigint", values: list("0", "-9223372036854775808", "9223372036854775807", "9007199254740993")},
	{name: "bigint unsigned", values: list("0", "18446744073709551615", "9223372036854775808")},
	{name: "float", values: list("0", "0.5", "0.1", "-3.4028e38", "16777215", "1.2345678"), show: showFloat},
	{name: "double", values: list("0", "0.1", "-2.5", "1.7976931348623157e308", "2.2250738585072014e-308")},
	{name: "decimal(12,3)", values: list("0", "-99999999.999", "0.001", "12.55"), show: showDecimal, converted: "decimal(12,1)"},
	{name: "decimal(65,30)", values: list("1.5", "-0.000000000000000000000000000001", "12345678901234567890123456789012345.5"), show: showDecimal, converted: "decimal(40,0)"},
	{name: "bit(1)", values: list("0", "1"), show: showBits, written: "b@"},
	{name: "bit(10)", values: list("0", "100001", "1111111111"), show: showBits, written: "b@"},
	{name: "bit(64)", values: list("1", strings.Repeat("1", 64)), show: showBits, written: "b@"},
	{name: "char(4)", values: list("", "a", "abcd", "é ")},
	{name: "varchar(20)", values: textValues[:len(textValues)-1], converted: "char(20)"},
	{name: "varchar(300) CHARACTER SET latin1", values: list("", "é€", "ÿ"), converted: "varchar(300)"},
	{name: "varchar(9) CHARACTER SET cp1251", values: list("a", "жук")},
	{name: "varchar(9) CHARACTER SET sjis", values: list("a", "名前", "表")},
	{name: "char(9) CHARACTER SET utf16", values: list("", "a", "я", "🐎")},
	{name: "text", values: textValues, written: asExpression, converted: "longtext"},
	{name: "binary(4)", values: list("61626364", "", "61", "00ff0020"), show: showBytes, written: "x@"},
	{name: "varbinary(9)", values: list("", "61", "6120", "00", "deadbeef"), show: showBytes, written: "x@", converted: "binary(9)"},
	{name: "mediumblob", values: list("61", "00", "deadbeef", "", largeText[:8000]), show: showBytes, written: "(x@)"},
	{name: "enum('sad','très bien','1','a,b')", values: list("sad", "très bien", "1", "a,b"), converted: "enum('a,b','1','sad','très bien')"},
	{name: "set('a','b','é')", values: list("", "a", "é,a", "a,b,é")},
	{name: "year", values: list("1901", "2155", "0000"), show: showInteger},
	{name: "date", values: list("1970-01-01", "2024-02-29", "1582-10-10", "1000-01-01", "9999-12-31"), awkward: list("0000-00-00", "2024-00-10", "0069-01-01")},
	{name: "time", values: list("00:00:00", "-838:59:59", "838:59:59"), show: showTime},
	{name: "time(4)", values: list("12:34:56.7891", "-00:00:01.0001", "24:00:00"), show: showTime, converted: "time(1)"},
	{name: "datetime", values: list("1970-01-01 00:00:00", "9999-12-31 23:59:59"), awkward: list("0000-00-00 00:00:00"), show: showMoment},
	{name: "datetime(6)", values: list("2024-02-29 23:59:59.999999", "1899-12-31 12:00:00.5"), show: showMoment, converted: "datetime"},
	{name: "timestamp(3)", values: list("1970-01-01 00:00:01", "2024-03-31 02:30:00.123", "2038-01-19 03:14:07"), awkward: list("0000-00-00 00:00:00"), show: showMoment},
	{name: "json", values: list(`[]`, `null`, `1.5`, `"text"`, `{"b": 1.10, "a": [null, "é", 18446744073709551615]}`, `{"large": "`+largeText+`"}`), written: asExpression},
	{name: "geometry", values: list("POINT(1 -2.5)", "LINESTRING(0 0,1 1)", "POLYGON((0 0,1 1,2 0,0 0))"), show: showGeometry, written: "(ST_GeomFromText(@))"},
}

// In most collations some similarTexts are equal, so that an update can change only the spelling of a key.
var mysqlKeyTypes = []keyType{
	integerKey,
	keyOf("bigint unsigned", "", func(n int) string { return fmt.Sprint(math.MaxUint64 - uint64(n)) }),
	keyOf("tinyint", "", func(n int) string { return fmt.Sprint(60 - n) }),
	keyOf("varchar(30)", "", similarTexts),
	keyOf("varchar(30) COLLATE utf8mb4_bin", "", similarTexts),
	keyOf("char(6) CHARACTER SET latin1", "", func(n int) string { return fmt.Sprint(list("z", "Ä", "é")[n%3], n) }),
	keyOf("decimal(30,2)", showDecimal, func(n int) string { return fmt.Sprintf("1234567890123456789%03d.5", n) }),
	keyOf("double", "", func(n int) string { return fmt.Sprint(float64(n) / 7) }),
	keyOf("float", showFloat, func(n int) string { return fmt.Sprint(float32(n) / 7) }),
	keyOf("year", showInteger, func(n int) string { return fmt.Sprint(1950 + n) }),
	keyOf("date", "", func(n int) string { return fmt.Sprintf("%d-02-28", 1900+n) }),
	keyOf("time(2)", showTime, func(n int) string { return fmt.Sprintf("%d:00:00.5", 3*n-100) }),
	keyOf("datetime(6)", showMoment, func(n int) string { return fmt.Sprintf("2024-01-01 00:00:00.%06d", n) }),
	keyOf("timestamp(3)", showMoment, func(n int) string { return fmt.Sprintf("2024-10-27 02:30:00.%03d", n) }),
	keyOf("enum('z','y','x','3','2','1','c','b','a')", "", func(n int) string { return string("abc123xyz"[n%9]) }),
	{sqlType: sqlType{name: "binary(3)", show: showBytes, written: "x@"}, nth: func(n int) string { return fmt.Sprintf("00%02x", 2*n) }},
	{sqlType: sqlType{name: "bit(9)", show: showBits, written: "b@"}, nth: func(n int) string { return fmt.Sprintf("%b", 4*n) }},
}
