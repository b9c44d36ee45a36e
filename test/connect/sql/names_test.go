//go:build manual

package sql

import (
	"fmt"
	"slices"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestKeysThatCompareAsEqual(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		type keyCase struct {
			definition string
			others     []string // keys that the table takes for "a"
		}
		cases := []keyCase{
			{"id varchar(9) COLLATE utf8mb4_general_ci PRIMARY KEY", []string{"A", "á", "a "}},
			{"id varchar(9) CHARACTER SET latin1 PRIMARY KEY", []string{"A"}},
			{"id varchar(9) COLLATE utf8mb4_bin PRIMARY KEY", []string{"a "}},
			{"id varchar(9), PRIMARY KEY (id(1))", []string{"ab"}},
		}
		if d.postgres {
			d.run("CREATE EXTENSION citext")
			cases = []keyCase{{"id citext PRIMARY KEY", []string{"A"}}}
			if d.run("SELECT count(*) > 0 FROM pg_collation WHERE collprovider = 'i'")[0] == "t" { // ICU is an option of the build
				d.run("CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level1', deterministic = false)")
				cases = append(cases, keyCase{"id text COLLATE loose PRIMARY KEY", []string{"A", "á"}})
			}
		}
		for i, c := range cases {
			table := fmt.Sprint("t", i)
			d.run(fmt.Sprintf("CREATE TABLE %s (n int, %s)", table, c.definition))
			s := d.open(with(keyed, settings{"table.name.format": table}))
			s.put(plain(`"a"`, `{"n": 0}`), plain(`"a"`, `{"n": 1}`), plain(`"é"`, `{"n": 1}`), plain(`"é"`, ""))
			for _, key := range c.others {
				s.put(plain(`"`+key+`"`, `{"n": 2}`), plain(`"`+key+`"`, ""))
			}
			s.expectRejected(slices.Repeat([]string{"unique"}, len(c.others))...)
			d.expect("SELECT id, n FROM "+table, "a|1")
		}

		d.run("CREATE TABLE t (id char(3) PRIMARY KEY, n int)")
		s := d.open(keyed)
		s.put(plain(`"a"`, `{"n": 1}`), plain(`"a "`, `{"n": 2}`), plain(`"b  "`, `{"n": 3}`), plain(`"b  "`, ""))
		s.expectRejected("ends in a space")
		d.expect("SELECT n FROM t", "1")
	})
}

func TestKeyAndValueShareAField(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (id int PRIMARY KEY, n int)")
		s := d.open(keyed)
		s.put(plain(`"1"`, `{"id": 1, "n": 1}`), plain(`"2"`, `{"id": 3, "n": 2}`))
		s.expectRejected(`1: field "id" differs`)
		d.open(with(keyed, settings{"fields.whitelist": "n"})).put(plain(`"2"`, `{"id": 3, "n": 2}`))
		d.expect("SELECT * FROM t ORDER BY id", "1|1", "2|2")
	})
}

func TestDebeziumClass(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		config := settings{
			"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "connection.username": d.config(nil)["connection.user"], "connection.user": "",
			"insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", "schema.evolution": "basic", "topics": "shop.items",
		}
		if err := d.validate(config); err != nil {
			t.Fatal(err)
		}
		d.open(config).put(created("shop.items", 1, `, "Name": "a"`))
		d.expect("SELECT id, name FROM shop_items", "1|a")
		d.open(with(config, settings{"collection.name.format": "of_${source.table}"})).put(created("x", 1, ""), created("x", 2, ""), deleted("x", 1), plain(`{"id": 1}`, ""))
		d.expect("SELECT id FROM of_x", "2")

		expectError(t, d.validate(with(config, settings{"topics": "shop.items,shop_items"})), "both become table")
		other := d.openPartition(config, connect.TopicPartition{Topic: "shop_items"}, connect.TopicInfo{Partitions: 1})
		expectError(t, other.try(created("shop_items", 2, "")), "both become table")
	})
}
