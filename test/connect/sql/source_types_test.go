//go:build manual

package sql

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

// A sourceValue is a column's type and value, a setting, and parts of the field or of its error.
type sourceValue struct{ column, literal, setting, want string }

const asText = "column.as.text.list=v"

var postgresSourceValues = []sourceValue{
	{"boolean", "true", "", "bool true"},
	{"bit(1)", "'1'", "", "bool true"},
	{"bit(9)", "'100000001'", "", "string 100000001"},
	{"smallint", "-32768", "", "int16 -32768"},
	{"real", "'NaN'", "", "float32 NaN"},
	{"float8", "0.1::float8 + 0.2", "", "float64 0.30000000000000004"},
	{"numeric(30,2)", "-12345678901234567890.1", "", "Decimal -12345678901234567890.10"},
	{"numeric", "1.5", "numeric.mapping=best_fit", "Decimal 1.5" + strings.Repeat("0", 126)},
	{"numeric", "'NaN'", "", "does not fit a decimal"},
	{"numeric(4)", "9999", "numeric.precision.mapping=true", "int16 9999"},
	{"numeric(18,2)", "10.10", "numeric.mapping=best_fit", "float64 10.1"},
	{"numeric(18,2)", "9999999999999999.99", "numeric.mapping=best_fit", "more digits than the double"},
	{"bytea", `'\x00ff'`, "", "[]uint8 [0 255]"},
	{"jsonb", `'{"a":1}'`, "", `string {"a": 1}`},
	{"int[]", "'{1,2}'", "", "string {1,2}"},
	{"interval", "'1 month'", "", "string 1 mon"},
	{"date", "'2020-02-29'", "db.timezone=Asia/Tokyo", "2020-02-29T00:00:00Z"},
	{"date", "'0044-03-15 BC'", "", "is no date"},
	{"time", "'24:00'", "", "is no time of day"},
	{"timestamp", "'infinity'", "", "is no date...column.as.text.list"},
	{"timestamp", "'infinity'", asText, "string infinity"},
	{"timestamp", "'2020-01-01 00:00:00.001999'", "", "2020-01-01T00:00:00.001Z...cut to milliseconds"},
	{"timestamp", "'9999-01-01'", "timestamp.granularity=nanos_long", "outside the years"},
	{"timestamptz", "'2020-01-01 00:00:00.000001Z'", "timestamp.granularity=micros_long", "int64 1577836800000001"},
	{"timestamptz", "'1800-01-01 00:00:00Z'", "connection.options=-c TimeZone=Asia/Kolkata -c DateStyle=German", "1800-01-01T00:00:00Z"},
}

var mysqlSourceValues = []sourceValue{
	{"tinyint(1)", "2", "", "int8 2"},
	{"tinyint unsigned", "255", "", "int16 255"},
	{"int unsigned", "4294967295", "", "int64 4294967295"},
	{"bigint unsigned", "18446744073709551615", "", "does not fit an int64"},
	{"bigint unsigned", "18446744073709551615", asText, "string 18446744073709551615"},
	{"bit(1)", "1", "", "int8 1"},
	{"bit(16)", "258", "", "does not fit an int8"},
	{"bit(16)", "258", asText, "string 258"},
	{"float", "1.2345678", "", "float32 1.2345678"},
	{"decimal(5,2)", "-0.5", "numeric.mapping=best_fit", "Decimal -0.50"},
	{"varchar(9) CHARACTER SET cp1251 COLLATE cp1251_bin", "'Жук'", "", "string Жук"},
	{"varbinary(9)", "''", "", "[]uint8 []"},
	{"enum('x','y')", "'y'", "", "string y"},
	{"json", "'[1]'", "", "string [1]"},
	{"year", "2020", "", "2020-01-01T00:00:00Z"},
	{"time(3)", "'01:02:03.004'", "", "1970-01-01T01:02:03.004Z"},
	{"time", "'-100:00:00'", "", "is no time of day"},
	{"date", "'2020-00-00'", "connection.zeroDateTimeBehavior=convertToNull", "is no date"},
	{"datetime", "'0000-00-00'", "", "is a zero date...CONVERT_TO_NULL"},
	{"datetime", "'0000-00-00'", "connection.zeroDateTimeBehavior=CONVERT_TO_NULL", "<nil> <nil>"},
	{"datetime(6)", "'2020-01-01 00:00:00.000001'", "timestamp.granularity=nanos_iso_datetime_string", "string 2020-01-01T00:00:00.000001000"},
	{"timestamp", "'2020-01-01 00:00:00'", "db.timezone=Asia/Tokyo", "2020-01-01T00:00:00Z"},
}

func describeValue(r connect.Record) string {
	if err, failed := r.Value.Value.(error); failed {
		return err.Error()
	}
	if err := r.Value.Validate(); err != nil {
		return err.Error()
	}
	if t, ok := field(r, "v").(time.Time); ok {
		return t.Format(time.RFC3339Nano)
	}
	return fmt.Sprintf("%T %[1]v", field(r, "v"))
}

func TestSourceValuesAreRightOrRefused(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		values := mysqlSourceValues
		if d.postgres {
			values = postgresSourceValues
		}
		for _, v := range values {
			d.run("CREATE TABLE t (v " + v.column + " NOT NULL)")
			d.run("INSERT INTO t VALUES (" + v.literal + ")")
			name, value, _ := strings.Cut(v.setting, "=")
			p := d.poller("bulk", settings{name: value})
			p.until("the row", func() bool { return len(p.records) > 0 })
			p.restart(nil)
			if got := describeValue(p.records[0]) + p.log.String(); !hasParts(got, v.want) {
				t.Errorf("%v: got %s", v, got)
			}
			d.run("DROP TABLE t")
		}
	})
}

func TestSourceResumesAfterATimestampThatIsNone(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		for i, column := range []string{d.pick("timestamptz", "datetime"), "timestamp"} {
			table := fmt.Sprint("t", i)
			d.run("CREATE TABLE " + table + " (id int PRIMARY KEY, at " + column + " NOT NULL)")
			d.run(fmt.Sprintf("INSERT INTO %s VALUES (1, '2020-01-01'), (2, %[2]s), (3, %[2]s)", table, d.pick("'-infinity'", "'0000-00-00'")))
			p := d.poller("timestamp", settings{"table.whitelist": table, "column.as.text.list": "at", "batch.max.rows": "1"})
			p.until("a row", func() bool { return len(p.records) > 0 })
			p.restart(nil)
			p.reads(2, 3, 1)
		}
	})
}
