package transforms

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func dataOf(s *connect.Struct) connect.Data { return connect.Data{Schema: s.Schema, Value: s} }

// change returns an event of the row 1 of a table.
func change(topic, op string) connect.Record {
	row := structOf(topic+".Value", "id", "1")
	return connect.Record{
		Topic: topic,
		Key:   dataOf(structOf(topic+".Key", "id", "1")),
		Value: dataOf(structOf(topic+".Envelope", "before", row, "after", row, "op", op)),
	}
}

// routeAll routes the topics db.orders_N to db.orders.
func routeAll(t *testing.T, settings map[string]string, records []connect.Record) error {
	raw := map[string]string{"topic.regex": `(.*)_\d+`, "topic.replacement": "$1"}
	maps.Copy(raw, settings)
	cfg, _ := RouterSettings.Parse(raw)
	router, err := NewRouter(cfg)
	for i := 0; i < len(records) && err == nil; i++ {
		if _, err = router.Apply(t.Context(), &records[i]); records[i].Key.Validate() != nil || records[i].Value.Validate() != nil {
			t.Errorf("record %d does not fit its schemas", i)
		}
	}
	return err
}

func TestRouterKeepsTheKeysOfTablesApart(t *testing.T) {
	const one, two = "db.orders_1", "db.orders_2"
	type settings = map[string]string
	both := func() []connect.Record { return []connect.Record{change(one, "c"), change(two, "c")} }
	merged := settings{"key.enforce.uniqueness": "false"}
	for _, test := range []struct {
		settings settings
		records  []connect.Record
		want     string // of the last record
	}{
		{nil, both(), "db.orders Struct{id=1,__dbz__physicalTableIdentifier=db.orders_2}"},
		{nil, []connect.Record{change("db.users", "t")}, "db.users Struct{id=1}"},
		{nil, []connect.Record{{Topic: one, Key: change(one, "d").Key}}, "db.orders Struct{id=1,__dbz__physicalTableIdentifier=db.orders_1}"},
		{nil, []connect.Record{{Topic: one}}, "db.orders null"},
		{merged, both(), "db.orders Struct{id=1}"},
		{settings{"key.field.name": "shard", "key.field.regex": `.*_(\d+)`, "key.field.replacement": "$1"}, both(), "db.orders Struct{id=1,shard=2}"},
		{settings{"key.field.name": "t"}, []connect.Record{{Topic: one, Key: connect.Data{Value: map[string]any{"id": "1"}}}}, "{id=1, t=db.orders_1}"},
		{settings{"key.field.regex": `(.*)_\d+`, "key.field.replacement": "$1"}, both(), `both get the identifier "db.orders"`},
		{settings{"key.field.regex": ".*"}, nil, "key.field.replacement: set both"},
		{settings{"key.field.name": "id"}, both(), `has a field "id" already`},
		{settings{"topic.replacement": "$2"}, nil, "topic.replacement: "},
		{nil, []connect.Record{{Topic: one, Key: connect.Data{Value: "1"}}}, "the key is of type string"},
		{nil, []connect.Record{change(one, "t")}, "was truncated"},
		{merged, append(both(), change(one, "t")), "was truncated"},
		{merged, []connect.Record{change(one, "c"), change(one, "t")}, "db.orders Struct{id=1}"},
	} {
		err := routeAll(t, test.settings, test.records)
		got := fmt.Sprint(err)
		if err == nil {
			last := test.records[len(test.records)-1]
			got = last.Topic + " " + last.Key.String()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%v: got %s, want %s", test.settings, got, test.want)
		}
	}
}

// A registry would otherwise reject the second table's schemas as incompatible with the first's.
func TestRouterGivesTablesTheSameSchemas(t *testing.T) {
	records := []connect.Record{change("db.orders_1", "c"), change("db.orders_2", "c")}
	if err := routeAll(t, nil, records); err != nil {
		t.Fatal(err)
	}
	key, value := records[0].Key.Schema, records[0].Value.Schema
	names := fmt.Sprintln(key.Name, value.Name, value.Fields[0].Schema.Name)
	if !key.Equal(records[1].Key.Schema) || !value.Equal(records[1].Value.Schema) || names != "db.orders.Key db.orders.Envelope db.orders.Value\n" {
		t.Errorf("the schemas differ, or their names are wrong: %s", names)
	}
}

func TestRouterAdjustsNamesForAvro(t *testing.T) {
	records := []connect.Record{change("db-eu.orders_1", "c")}
	err := routeAll(t, map[string]string{"schema.name.adjustment.mode": "avro"}, records)
	if r := records[0]; err != nil || r.Topic != "db-eu.orders" || r.Key.Schema.Name != "db_eu.orders.Key" {
		t.Errorf("got %s and %s, %v", r.Topic, r.Key.Schema.Name, err)
	}
}
