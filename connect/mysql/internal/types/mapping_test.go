package types

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

func TestValueIsExactOrHasACause(t *testing.T) {
	unsigned := Column{Type: "bigint", Unsigned: true}
	for _, c := range []struct {
		column              Column
		setting, cell, want string
		cause               string
	}{
		{column: unsigned, cell: "9223372036854775807", want: "9223372036854775807"},
		{column: unsigned, cell: "18446744073709551615", want: "-1", cause: "handling.mode=precise"},
		{column: unsigned, setting: "bigint.unsigned.handling.mode=precise", cell: "18446744073709551615", want: "18446744073709551615"},
		{column: Column{Type: "decimal"}, setting: "decimal.handling.mode=double", cell: "9007199254740993", want: "9.007199254740992e+15", cause: "rounds"},
		{column: Column{Type: "float"}, cell: "1.2345677614212036", want: "1.2345678"},
		{column: Column{Type: "bit", Length: 17}, cell: "258", want: "[2 1 0]"},
		{column: Column{Type: "date"}, cell: "0001-01-01", want: "-719162"},
		{column: Column{Type: "date"}, setting: "enable.time.adjuster=true", cell: "0070-01-02", want: "1", cause: "changes its year"},
		{column: Column{Type: "date"}, cell: "0000-00-00", want: "<nil>", cause: "column.as.text.list"},
		{column: Column{Type: "date"}, cell: "2020-00-05", want: "<nil>", cause: "column.as.text.list"},
		{column: Column{Type: "date", NotNull: true}, cell: "2021-02-29", want: "0", cause: "column.as.text.list"},
		{column: Column{Type: "datetime", Scale: 3}, cell: "1969-12-31 23:59:59.999", want: "-1"},
		{column: Column{Type: "datetime"}, setting: "time.precision.mode=nanoseconds", cell: "9999-01-01 00:00:00", want: "<nil>", cause: "2261"},
		{column: Column{Type: "timestamp", Scale: 2}, cell: "2024-01-02 03:04:05.10", want: "2024-01-02T03:04:05.10Z"},
		{column: Column{Type: "time"}, cell: "-00:00:00.5", want: "-500000"},
		{column: Column{Type: "time"}, cell: "838:59:59", want: "3020399000000"},
		{column: Column{Type: "time"}, setting: "time.precision.mode=connect", cell: "-00:00:01", want: "<nil>", cause: "times of day"},
		{column: Column{Type: "time"}, setting: "time.precision.mode=isostring", cell: "24:00:00", want: "<nil>", cause: "times of day"},
		{column: Column{Type: "text"}, cell: "a\xed\xa0\x80", want: "a?", cause: "no Unicode character"},
		{column: Column{Type: "text", encoding: unicodeSets["utf16"]}, cell: "\xd8\x3d\xde\x00\xd8\x3d", want: "😀?", cause: "no Unicode character"},
		{column: Column{Type: "enum"}, cell: "2:a:b", want: "a:b"},
		{column: Column{Type: "enum", Members: []string{""}}, cell: "0:", cause: "empty member"},
		{column: Column{Type: "time"}, setting: "time.precision.mode=structured", cell: "-100:00:01.5", want: "[0 0 0 -100 0 -1 -500000000 <nil>]"},
		{column: Column{Type: "date"}, setting: "time.precision.mode=structured", cell: "2020-00-00", want: "[2020 0 0 <nil>]"},
		{column: Column{Type: "json"}, cell: `{"a \" b\\": [1, " "]}`, want: `{"a \" b\\":[1," "]}`},
		{column: Column{Type: "inet4"}, cell: "\x0a\x00\x00\x01", want: "10.0.0.1"},
		{column: Column{Type: "vector"}, cell: "\x00\x00\xc0\x3f", want: "[1.5]"},
	} {
		name, choice, _ := strings.Cut(c.setting, "=")
		cfg, err := Settings.Parse(map[string]string{name: choice})
		check(t, err)
		value, err := Load(cfg).field(c.column, cdc.Form{Optional: !c.column.NotNull}).Parse(c.cell)
		if s, ok := value.(*connect.Struct); ok {
			value = s.Values
		}
		if fmt.Sprint(value) != c.want || (err == nil) != (c.cause == "") || !strings.Contains(fmt.Sprint(err), c.cause) {
			t.Errorf("%s %q %s: got %v, %v, want %s, %q", c.column.Type, c.cell, c.setting, value, err, c.want, c.cause)
		}
	}
}

func TestDefaultIsExactOrAbsent(t *testing.T) {
	for _, c := range []struct {
		dataType, text, extra string
		mariaDB               bool
		form                  cdc.Form
		want                  any
	}{
		{dataType: "varchar", text: "'a'", want: "'a'"},
		{dataType: "varchar", text: "'a'", mariaDB: true, want: "a"},
		{dataType: "varchar", text: "a", form: cdc.Form{Optional: true}},
		{dataType: "varchar", text: "a", form: cdc.Form{Text: true, Hidden: true}},
		{dataType: "varchar", text: "uuid()", mariaDB: true},
		{dataType: "varchar", text: "uuid()", extra: "DEFAULT_GENERATED"},
		{dataType: "varchar", text: "?"},
		{dataType: "binary", text: "0x61"},
		{dataType: "binary", text: "0x6162", want: []byte("ab")},
	} {
		e := entry{dataType: c.dataType, length: 2, hasDefault: true, defaultText: c.text, extra: c.extra}
		column := e.column()
		column.preset = e.preset(column, c.mariaDB)
		if got := (Options{}).field(column, c.form).Schema.Default; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestLiteralHasNoForeignText(t *testing.T) {
	for name := range families {
		if sql, ok := (Column{Type: name}).Literal(cdc.Cell{Text: "1' OR 1"}); ok && strings.Contains(sql, " OR ") {
			t.Errorf("%s: %s", name, sql)
		}
	}
}
