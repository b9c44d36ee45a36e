//go:build manual

package sql

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestOrderWithinKey(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		s, random, model := d.open(with(keyed, settings{"auto.create": "true"})), rand.New(rand.NewPCG(1, 2)), map[int64]string{}
		var records []connect.Record
		for n := range 3000 {
			id := int64(1<<60) + random.Int64N(40) // neighbours that a float cannot tell apart
			if n == 0 || random.IntN(4) == 0 {
				records = append(records, plain(fmt.Sprint(id), ""))
				delete(model, id)
			} else {
				records, model[id] = append(records, plain(fmt.Sprint(id), `{"n": %d}`, n)), fmt.Sprint(id, "|", n)
			}
		}
		for part := range slices.Chunk(records, 700) {
			s.put(part...)
		}
		s.expectRejected()
		d.expect("SELECT id, n FROM t ORDER BY id", slices.Sorted(maps.Values(model))...)
	})
}

func TestCreateAndEvolve(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		s := d.open(with(keyed, settings{"auto.create": "true", "auto.evolve": "true"}))
		s.put(plain(`"a"`, `{"n": 1, "later": null}`), plain(`"A"`, `{"n": 2, "ok": true, "tags": ["x", 1]}`),
			plain(`"a "`, `{"later": 0.5}`), plain(`"a"`, `{"later": 1.5}`), plain("", `{"n": 3}`), plain(`"b"`, `7`))
		s.expectRejected("4: ...no key", "5: ...a number")
		first := d.pick(`A|2|NULL|t|["x", 1]`, `A|2|NULL|1|["x",1]`)
		if d.mySQL {
			first = `A|2|NULL|1|["x", 1]`
		}
		d.expect("SELECT id, n, later, ok, tags FROM t ORDER BY id", first, "a|1|1.5|NULL|NULL", "a |NULL|0.5|NULL|NULL")
	})
}

func TestExistingTable(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		expectError(t, d.open(nil).try(item(0)), "does not exist...auto.create")
		d.run("CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 7, twice int GENERATED ALWAYS AS (n * 2) STORED)")
		s := d.open(nil)
		s.put(plain("", `{"ID": 1, "twice": 0}`))
		d.run("ALTER TABLE t ADD COLUMN added int")
		s.put(plain("", `{"id": 2, "added": 5}`), plain("", `{"id": 3, "other": 5}`), plain("", `{"id": 4, "n": 1, "N": 2}`), plain("1", ""))
		s.expectRejected(`2: field "other" has no column`, `3: ...both belong`, "4: ...delete.enabled")

		s = d.open(settings{"insert.mode": "update", "pk.mode": "record_value", "pk.fields": "id", "fields.whitelist": "n"})
		s.put(plain("", `{"id": 2, "n": 8, "other": 1}`), plain("", `{"id": 9, "n": 8}`))
		d.expect("SELECT * FROM t ORDER BY id", "1|7|14|NULL", "2|8|16|5")
		s.flush()
		d.expectLogged("no row")

		s = d.open(with(keyed, settings{"pk.fields": "n"}))
		s.put(plain("7", ""))
		s.expectRejected("no primary or unique key")

		d.open(settings{"pk.mode": "kafka", "auto.create": "true", "table.name.format": "log"}).put(item(5))
		d.expect("SELECT __connect_topic, __connect_partition, __connect_offset, n FROM log", "t|0|8|5")
	})
}

func TestUpsertLeavesOtherRows(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (id " + d.pick("int GENERATED ALWAYS AS IDENTITY", "int AUTO_INCREMENT") + " PRIMARY KEY, mail varchar(9) UNIQUE, n int)")
		s := d.open(keyed)
		s.put(plain("0", `{"mail": "a", "n": 1}`), plain("2", `{"mail": "a", "n": 2}`), plain("0", `{"mail": "a", "n": 3}`))
		s.expectRejected("1: ...unique")
		d.expect("SELECT * FROM t", "0|a|3")
	})
}

func TestTextStaysText(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		const text = "a\"`'); DROP TABLE x; -- ?$1\\N\t\r\n\\.\né"
		quote := func(name string) string {
			mark := d.pick(`"`, "`")
			return mark + strings.ReplaceAll(name, mark, mark+mark) + mark
		}
		record := func(topic, field string, n int) connect.Record {
			return connect.Record{Topic: topic, Key: connect.Data{Value: fmt.Sprint(text, n)}, Value: connect.Data{Value: map[string]any{field: text}}}
		}
		s := d.open(settings{"pk.mode": "record_key", "pk.fields": "id", "delete.enabled": "true", "auto.create": "true", "auto.evolve": "true"})
		var records []connect.Record
		for n := range 10 {
			records = append(records, record(text, text, n))
		}
		long := strings.Repeat("x", 65)
		s.put(append(records, connect.Record{Topic: text, Key: records[0].Key}, record("a.b", "n", 0), record(text, text, 0),
			record(long, "n", 0), record("a.b", long, 1), record("a.b", "", 2), record("moldau_sink_offsets", "next_offset", 0))...)
		s.expectRejected("13: ...allows 6", "14: ...allows 6", "15: ...empty", "16: ...offsets table")
		d.expect("SELECT count(*), min(id), min("+quote(text)+"), max("+quote(text)+") FROM "+quote(text), "10|"+text+"0|"+text+"|"+text)
		d.expect("SELECT n FROM "+quote("a.b"), text)
	})
}

// A valueCase is a column's type, a JSON value that it holds, how that reads back, and values that
// it must reject.
type valueCase struct {
	column, good, want string
	bad                []string
}

var (
	commonValues = []valueCase{
		{"smallint", `3.0`, "3", []string{`1.5`, `"1.5"`, `40000`, `"x"`, `{}`}},
		{"decimal(5,2)", `"1.100"`, "1.10", []string{`1.005`, `1000`, `"1e-3"`}},
		{"float4", `0.1`, "0.1", []string{`16777217`, `0.123456789012`, `1e300`}},
		{"float8", `0.1`, "0.1", []string{`9007199254740993`}},
		{"varchar(3)", `"ééé"`, "ééé", []string{`"abcd"`, `"abc "`, `1234`}},
		{"text NOT NULL", `""`, "", []string{`null`}},
		{"date", `"2024-02-29"`, "2024-02-29", []string{`"2024-02-29T10:00:00"`, `"2023-02-29"`, `"today"`, `20240229`}},
		{"time(1)", `"10:00:00.50"`, "10:00:00.5", []string{`"10:00:00.55"`, `"10:00:00+02:00"`, `"900:00:00"`}},
	}
	postgresValues = []valueCase{
		{"timestamp(0)", `"2024-05-01T12:00:00+02:00"`, "2024-05-01 10:00:00", []string{`"2024-05-01T12:00:00.5Z"`, `"now"`, `1714564800000`}},
		{"timestamptz", `"2024-05-01 12:00:00.000001"`, "2024-05-01 12:00:00.000001+00", []string{`"2024-05-01T12:00:00.0000001Z"`}},
		{"text", `{"a": "<"}`, `{"a":"<"}`, []string{`"\u0000"`}},
		{"jsonb", `"a"`, `"a"`, []string{`"\u0000"`}},
		{"uuid", `"00000000-0000-0000-0000-000000000001"`, "00000000-0000-0000-0000-000000000001", []string{`"x"`}},
		{"bytea", `"AP8="`, `\x00ff`, []string{`"!"`}},
		{"varchar(4)[]", `["a\"\\", null, "NULL"]`, `{"a\"\\",NULL,"NULL"}`, []string{`["abcd "]`, `"a"`}},
		{"price[]", `[[1.5], [2]]`, "{{1.5},{2.0}}", []string{`[1.55]`}},
		{"interval(0)", `"PT1S"`, "00:00:01", []string{`"PT1.5S"`}},
		{"bit(2)", `"01"`, "01", []string{`"1"`, `"011"`, `"22"`}},
		{"boolean", `1`, "t", []string{`2`, `"maybe"`}},
	}
	mariaDBValues = []valueCase{
		{"datetime", `"2024-05-01T12:00:00+02:00"`, "2024-05-01 10:00:00", []string{`"2024-05-01T12:00:00.5Z"`, `"0000-01-01"`}},
		{"timestamp NOT NULL", `"2024-05-01T12:00:00Z"`, "2024-05-01 12:00:00", []string{`null`, `"1960-01-01"`}},
		{"varchar(9) CHARACTER SET latin1", `"é"`, "é", []string{`"😀"`}},
		{"enum('a','5')", `"5"`, "5", []string{`"1"`, `"b"`}},
		{"binary(2)", `"AP8="`, "\x00\xff", []string{`"AA=="`, `"AAAA"`}},
		{"bit(1)", `true`, "\x01", []string{`"10"`}},
		{"year", `1999`, "1999", []string{`99`}},
		{"float(5,1)", `1.5`, "1.5", []string{`1.25`}},
		{"longtext", `"a"`, "a", []string{`"` + strings.Repeat("a", 5<<20) + `"`}},
	}
)

func TestValuesThatDoNotFit(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		cases := slices.Concat(commonValues, mariaDBValues)
		if d.postgres {
			d.run("CREATE DOMAIN price AS numeric(3,1)")
			cases = slices.Concat(commonValues, postgresValues)
			if d.run("SELECT current_setting('server_version_num')::int >= 150000")[0] == "t" {
				cases = append(cases, valueCase{"numeric(5,-2)", `1200`, "1200", []string{`1250`}})
			}
		}
		for i, c := range cases {
			table := fmt.Sprint("t", i)
			d.run(fmt.Sprintf("CREATE TABLE %s (id int, amount %s)", table, c.column))
			s, good := d.open(settings{"table.name.format": table}), plain("", `{"id": 1, "amount": %s}`, c.good)
			records := slices.Repeat([]connect.Record{good}, 10)
			for _, bad := range c.bad {
				records = append(records, plain("", `{"id": 2, "amount": %s}`, bad), good)
			}
			s.put(records...)
			s.expectRejected(slices.Repeat([]string{"amount"}, len(c.bad))...)
			d.expect("SELECT id, amount FROM "+table, slices.Repeat([]string{"1|" + c.want}, 10+len(c.bad))...)
			s.Close()
		}
	})
}

func TestPrecisionIsReduced(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (n decimal(5,2))")
		s := d.open(nil)
		s.put(plain("", `{"n": 1.5}`))
		d.run(d.pick("ALTER TABLE t ALTER n TYPE decimal(5,1)", "ALTER TABLE t MODIFY n decimal(5,1)"))
		s.put(plain("", `{"n": 1.25}`), plain("", `{"n": 2.5}`))
		s.expectRejected("1: ...rounded")
		d.expect("SELECT n FROM t ORDER BY n", "1.5", "2.5")
	})
}

func TestErrorAtCommit(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.run("CREATE TABLE t (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	s := d.open(nil)
	s.put(item(1), item(2), item(1), item(3))
	s.expectRejected("2: ...(n)=(1)")
	d.expect("SELECT n FROM t ORDER BY n", "1", "2", "3")
}
