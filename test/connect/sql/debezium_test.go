//go:build manual

package sql

import (
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

func named(t connect.Type, name string) *connect.Schema {
	return &connect.Schema{Type: t, Name: name, Optional: true}
}

func arrayOf(element *connect.Schema) *connect.Schema {
	return &connect.Schema{Type: connect.TypeArray, Value: element, Optional: true}
}

type member struct {
	name   string
	schema *connect.Schema
	value  any
}

func structOf(name string, members ...member) *connect.Struct {
	s := &connect.Struct{Schema: named(connect.TypeStruct, name)}
	for _, m := range members {
		s.Schema.Fields, s.Values = append(s.Schema.Fields, connect.Field{Name: m.name, Schema: m.schema}), append(s.Values, m.value)
	}
	return s
}

var textSchema, bytesSchema, intSchema = named(connect.TypeString, ""), named(connect.TypeBytes, ""), named(connect.TypeInt32, "")

func event(op string, id int32, columns ...member) connect.Record {
	key, source := structOf("db.t.Key", member{"id", intSchema, id}), structOf("Source", member{"connector", textSchema, "postgresql"})
	row := structOf("db.t.Value", append([]member{{"id", intSchema, id}}, columns...)...)
	value := structOf("db.t.Envelope", member{"before", row.Schema, nil}, member{"after", row.Schema, nil},
		member{"source", source.Schema, source}, member{"op", textSchema, op})
	if op != "d" && op != "t" {
		value.Set("after", row)
	}
	record := connect.Record{Value: connect.Data{Schema: value.Schema, Value: value}}
	if op != "t" {
		record.Key = connect.Data{Schema: key.Schema, Value: key}
	}
	return record
}

var replica = settings{"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true", "auto.create": "true", "auto.evolve": "true"}

func TestChangeEvents(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		const unchanged = "__debezium_unavailable_value"
		d.run("CREATE TABLE t (id int PRIMARY KEY, body text NOT NULL)")
		row := func(op string, id int32, body string, n any) connect.Record {
			return event(op, id, member{"body", textSchema, body}, member{"raw", bytesSchema, []byte(body)},
				member{"n", &connect.Schema{Type: connect.TypeInt32, Optional: true, Default: int32(9)}, n})
		}
		s := d.open(replica)
		s.put(row("r", 1, "large", int32(1)), row("c", 2, "b", nil), row("c", 3, "c", nil), row("u", 1, unchanged, int32(2)),
			row("u", 1, unchanged, int32(2)), event("d", 2), plain(`{"id": 2}`, ""), row("u", 4, unchanged, nil), event("t", 0),
			plain(`{"id": 3}`, `{"op": "u", "source": {"connector": "postgresql"}, "before": null, "after": {"id": 3, "body": "d"}}`))
		s.expectRejected("8: ...truncate.enabled", "7: ...marked as unchanged")
		d.expect("SELECT id, body, raw, n FROM t ORDER BY id", d.pick(`1|large|\x6c61726765|2`, "1|large|large|2"), d.pick(`3|d|\x63|NULL`, "3|d|c|NULL"))

		s = d.open(with(replica, settings{"truncate.enabled": "true"}))
		s.put(row("c", 5, "e", nil), event("t", 0), row("c", 6, "f", nil))
		d.expect("SELECT id FROM t", "6")
		s.put(row("r", 6, unchanged, nil))
		d.expect("SELECT body FROM t", unchanged)
	})
}

// TestColumnsAsText has values as capture writes them for column.as.text.list.
func TestColumnsAsText(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	s := d.open(replica)
	for i, c := range []struct{ column, text, rejected string }{
		{"int[]", "[0:1][1:2]={{1,2},{3,NULL}}", ""},
		{"box[]", "{(1,1),(0,0);(2,2),(0,0)}", ""},
		{"numeric(3,1)[]", "{1.5,NaN}", ""},
		{"numeric(3,1)[]", "{1.55}", "rounded"},
		{"bytea", `\x00ff`, ""},
		{"bytea", "AP8=", "binary.handling.mode"},
		{"varbit", "001", ""},
		{"timestamp", "0044-03-15 12:00:00.5 BC", ""},
		{"timestamptz", "294276-01-01 00:00:00+00", ""},
		{"date", "0001-02-29 BC", ""},
		{"timetz", "24:00:00-05:30:15", ""},
		{"interval", "1 year 2 mons -3 days +04:05:06.7", ""},
		{"numeric", "NaN", ""},
	} {
		record := event("c", 1, member{"v", textSchema, c.text})
		record.Topic = fmt.Sprint("t", i)
		d.run(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, v %s)", record.Topic, c.column))
		if s.put(record); c.rejected != "" {
			s.expectRejected(c.rejected)
			continue
		}
		s.expectRejected()
		d.expect("SELECT v FROM "+record.Topic, c.text)
	}
}

func TestLogicalTypes(t *testing.T) {
	debezium := func(t connect.Type, name string) *connect.Schema { return named(t, "io.debezium."+name) }
	variable := structOf("io.debezium.data.VariableScaleDecimal", member{"scale", intSchema, int32(1)}, member{"value", bytesSchema, []byte{0xf1}})
	bits := &connect.Schema{Type: connect.TypeBytes, Name: "io.debezium.data.Bits", Parameters: map[string]string{"length": "10"}}
	noon := time.Date(2024, 5, 1, 12, 0, 0, 1e6, time.UTC)
	cases := []struct {
		schema            *connect.Schema
		value             any
		postgres, mariaDB string
	}{
		{named(connect.TypeFloat32, ""), float32(0.1), "0.1", "0.1"},
		{connect.DecimalSchema(2), connect.Decimal{Unscaled: big.NewInt(-1230), Scale: 2}, "-12.30", "-12.30"},
		{variable.Schema, variable, "-1.5", "-1.500000000000000000000000000000"},
		{connect.DateSchema(), noon.Truncate(24 * time.Hour), "2024-05-01", "2024-05-01"},
		{connect.TimeSchema(), time.UnixMilli(1500), "00:00:01.5", "00:00:01.500000"},
		{connect.TimestampSchema(), noon, "2024-05-01 12:00:00.001", "2024-05-01 12:00:00.001000"},
		{debezium(connect.TypeInt32, "time.Date"), int32(-1), "1969-12-31", "1969-12-31"},
		{debezium(connect.TypeInt64, "time.MicroTime"), int64(86400e6), "24:00:00", "24:00:00.000000"},
		{debezium(connect.TypeInt64, "time.MicroTimestamp"), int64(-1), "1969-12-31 23:59:59.999999", "1969-12-31 23:59:59.999999"},
		{debezium(connect.TypeInt64, "time.Timestamp"), noon.UnixMilli(), "2024-05-01 12:00:00.001", "2024-05-01 12:00:00.001000"},
		{debezium(connect.TypeString, "time.ZonedTimestamp"), "2024-05-01T12:00:00+02:00", "2024-05-01 10:00:00+00", "2024-05-01 10:00:00.000000"},
		{debezium(connect.TypeString, "time.ZonedTime"), "10:00:00Z", "10:00:00+00", "10:00:00Z"},
		{debezium(connect.TypeInt64, "time.MicroDuration"), int64(-3601_000_001), "-01:00:01.000001", "PT-1H-1.000001S"},
		{debezium(connect.TypeString, "time.Interval"), "P1Y2M3DT4H5M6.5S", "1 year 2 mons 3 days 04:05:06.5", "P1Y2M3DT4H5M6.5S"},
		{debezium(connect.TypeString, "data.Json"), `{"a": 1}`, `{"a": 1}`, `{"a": 1}`},
		{bits, []byte{0x01, 0x01}, "0100000001", "0100000001"},
		{arrayOf(debezium(connect.TypeInt32, "time.Date")), []any{int32(1), nil}, "{1970-01-02,NULL}", `["1970-01-02",null]`},
		{arrayOf(bytesSchema), []any{[]byte{1}}, `{"\\x01"}`, `["AQ=="]`},
	}
	onAll(t, func(t *testing.T, d *target) {
		var columns []member
		for i, c := range cases {
			columns = append(columns, member{fmt.Sprint("c", i), c.schema, c.value})
		}
		s := d.open(replica)
		s.put(event("c", 1, columns...))
		s.expectRejected()
		for i, c := range cases {
			if d.mySQL && c.schema.Type == connect.TypeArray { // it formats JSON anew
				c.mariaDB = strings.ReplaceAll(c.mariaDB, ",", ", ")
			}
			d.expect(fmt.Sprintf("SELECT c%d FROM t", i), d.pick(c.postgres, c.mariaDB))
		}
	})
}
