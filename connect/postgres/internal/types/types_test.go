package types

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

var defaults = Options{Decimal: "precise", Time: "adaptive", Hstore: "json", MoneyScale: 2, Placeholder: "ab"}

func plain(name string) *Type { return &Type{Name: name, Modifier: -1} }

// The suite with a server compares the common values with Debezium's. These are the odd ones.
func TestOddValues(t *testing.T) {
	for _, c := range []struct {
		t          *Type
		text, want string
	}{
		{&Type{Name: "numeric", Modifier: 3<<16 | -2&0x7ff + 4}, "1200", "1.2E+3"},
		{plain("numeric"), "-128", "Struct{scale=0,value=gA==}"},
		{plain("numeric"), "128.0", "Struct{scale=0,value=AIA=}"},
		{plain("numeric"), "0.00", "Struct{scale=0,value=AA==}"},
		{plain("numeric"), "Infinity", "error: decimal.handling.mode"},
		{plain("money"), "(1.234,56 €)", "-1234.56"},
		{plain("date"), "infinity", "2147483647"},
		{plain("date"), "10000-01-01", "2932897"},
		{plain("timestamptz"), "20222-01-01 10:00:00+00", "+20222-01-01T10:00:00.000000Z"},
		{plain("timestamptz"), "0044-03-15 00:00:00+00 BC", "-0043-03-15T00:00:00.000000Z"},
		{plain("time"), "24:00:00", "86400000000"},
		{plain("timetz"), "24:00:00+05:30", "24:00:00+05:30"},
		{plain("timetz"), "01:02:03.5-08", "01:02:03.5-08:00"},
		{plain("timetz"), "01:02:03+00", "01:02:03Z"},
		{plain("timestamp"), "0001-12-31 00:00:00 BC", "-62135683200000000"},
		{plain("timestamp"), "294276-12-31 00:00:00", "error: time.precision.mode"},
		{plain("interval"), "2 days -100:00:00.5", "-187200500000"},
		{plain("interval"), "-1 mons +2 days", "error: interval.handling.mode"},
		{plain("interval"), "-infinity", "error: interval.handling.mode"},
		{&Type{Name: "money", Modifier: 0}, "¥1,234", "error: money.fraction.digits=0"},
		{plain("varbit"), "101", "BQ=="},
		{plain("varbit"), "0101", "error: column.as.text.list"},
		{plain("varbit"), "", "error: column.as.text.list"},
		{&Type{Name: "varbit", Modifier: 4}, "0101", "BQ=="},
		{&Type{Name: "varbit", Modifier: 4}, "101", "error: column.as.text.list"},
		{plain("int4multirange"), "{[1,3),[5,7)}", "{[1,3),[5,7)}"},
		{&Type{Element: plain("circle")}, `{"<(1,2),3>",NULL}`, "[<(1,2),3>, null]"},
		{&Type{Element: plain("box")}, "{(1,1),(0,0);(2,2),(0,0)}", "{(1,1),(0,0);(2,2),(0,0)}"},
		{&Type{Element: plain("interval")}, `{"1 mon",infinity}`, "error: too long"},
		{plain("interval"), "178000000 years", "error: interval.handling.mode"},
		{plain("hstore"), `"b"=>"<", "a"=>NULL`, `{"a":null,"b":"<"}`},
		{&Type{Element: plain("int4")}, "{1,NULL}", "[1, null]"},
		{&Type{Element: plain("int4")}, "[0:1]={1,NULL}", "error: column.as.text.list"},
		{&Type{Element: plain("int4")}, "{{1},{2}}", "error: several dimensions"},
	} {
		m := defaults.Map(c.t)
		value, err := m.Parse(c.text)
		d := connect.Data{Schema: m.Schema, Value: value}
		if hint, fails := strings.CutPrefix(c.want, "error: "); fails {
			if err == nil || !strings.Contains(err.Error(), hint) {
				t.Errorf("%s: got %v, %v", c.text, d, err)
			}
		} else if err != nil || d.String() != c.want || d.Validate() != nil {
			t.Errorf("%s: got %v, %v, want %s", c.text, d, err, c.want)
		}
	}
}

func TestZerosAndPlaceholdersFitTheirSchemas(t *testing.T) {
	other := Options{Decimal: "string", Time: "connect", Binary: "hex", Interval: "string", Hstore: "map", Placeholder: "ab"}
	for name := range strings.FieldsSeq("bool int2 int4 oid float4 float8 numeric money varbit text uuid bytea hstore point date time timetz timestamp timestamptz interval") {
		for _, m := range []*Mapping{defaults.Map(plain(name)), other.Map(plain(name)), defaults.Map(&Type{Element: plain(name)})} {
			for _, value := range []any{m.Zero, m.Placeholder, m.Default("f()")} {
				if err := (connect.Data{Schema: m.Schema, Value: value}).Validate(); err != nil && value != nil || m.Zero == nil {
					t.Errorf("%s: %v: %v", name, value, err)
				}
			}
		}
	}
}
