package transforms

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func structOf(name string, pairs ...any) *connect.Struct {
	s := &connect.Struct{Schema: &connect.Schema{Type: connect.TypeStruct, Name: name, Optional: true}}
	for i := 0; i < len(pairs); i += 2 {
		schema := &connect.Schema{Type: connect.TypeString, Optional: true}
		if nested, ok := pairs[i+1].(*connect.Struct); ok {
			schema = nested.Schema
		}
		s.Schema.Fields, s.Values = append(s.Schema.Fields, connect.Field{Name: pairs[i].(string), Schema: schema}), append(s.Values, pairs[i+1])
	}
	return s
}

// apply describes what a transform makes of an event, and of the tombstone after a delete.
func apply(t *testing.T, settings connect.Settings, open func(connect.Config) (connect.Transform, error), config, op, payload string) string {
	raw := map[string]string{}
	for entry := range strings.FieldsSeq(config) {
		name, value, _ := strings.Cut(entry, "=")
		raw[name] = value
	}
	cfg, _ := settings.Parse(raw)
	transform, err := open(cfg)
	if err != nil {
		return err.Error()
	}
	row := structOf("t.Value", "id", "1", "aggregatetype", "order", "aggregateid", "7", "payload", payload)
	envelope := structOf("t.Envelope", "before", row, "after", row, "source", structOf("Source", "table", "t"), "op", op)
	records := []connect.Record{{Topic: "t", Value: connect.Data{Schema: envelope.Schema, Value: envelope}}}
	if op == "d" {
		envelope.Set("after", nil)
		records = append(records, connect.Record{Topic: "t"})
	}
	var kept []string
	for _, r := range records {
		if keep, err := transform.Apply(t.Context(), &r); err != nil {
			return err.Error()
		} else if err := r.Value.Validate(); err != nil {
			t.Errorf("%s: %v", config, err)
		} else if keep && r.Partition != nil {
			kept = append(kept, fmt.Sprint(r.Topic, "/", *r.Partition))
		} else if keep {
			kept = append(kept, r.Topic+" "+r.Value.String())
		}
	}
	return fmt.Sprint(kept)
}

func TestUnwrap(t *testing.T) {
	for _, c := range [][3]string{
		{"", "d", "[t null]"},
		{"delete.tombstone.handling.mode=drop", "d", "[]"},
		{"delete.tombstone.handling.mode=rewrite", "d", "payload=p,__deleted=true}]"},
		{"delete.tombstone.handling.mode=rewrite-with-tombstone", "d", "__deleted=true} t null]"},
		{"route.by.field=aggregatetype", "d", "[order null]"},
		{"add.fields=op,table:from add.fields.prefix=_", "u", "payload=p,_op=u,_from=t}]"},
		{"add.fields=op:id add.fields.prefix=", "u", `two fields "id"`},
		{"add.headers=absent", "u", `no field "absent"; correct add.headers`},
		{"drop.tombstones=false", "d", "[t null]"},
		{"drop.tombstones=true", "d", "[]"},
		{"delete.handling.mode=none", "d", "[t null]"},
		{"delete.handling.mode=none drop.tombstones=false", "d", "[t null t null]"},
		{"delete.handling.mode=rewrite", "d", "__deleted=true}]"},
		{"delete.handling.mode=rewrite", "c", "__deleted=false}]"},
		{"delete.handling.mode=rewrite drop.tombstones=false", "d", "__deleted=true} t null]"},
		{"delete.handling.mode=rewrite delete.tombstone.handling.mode=drop", "d", "[]"},
		{"drop.tombstones=false route.by.field=aggregatetype", "d", "[order null]"},
		{"drop.fields.header.name=h", "u", "drop.fields.header.name: this setting of Debezium is not supported"},
	} {
		if got := apply(t, UnwrapSettings, NewUnwrap, c[0], c[1], "p"); !strings.Contains(got, c[2]) {
			t.Errorf("%s: got %s, want %s", c[0], got, c[2])
		}
	}
}

func TestUnwrapKeepsATombstoneWhoseDeleteWasCompacted(t *testing.T) {
	unwrap, _ := NewUnwrap(nil)
	if keep, err := unwrap.Apply(t.Context(), &connect.Record{Topic: "t", Key: connect.Data{Value: "1"}}); !keep || err != nil {
		t.Errorf("got %v, %v", keep, err)
	}
}

func TestUnwrapKeepsNull(t *testing.T) {
	for setting, want := range map[string]any{"": nil, "true": "basic"} {
		row := structOf("t.Value", "tier", nil)
		row.Schema.Fields[0].Schema.Default = "basic"
		envelope := structOf("t.Envelope", "after", row, "op", "c")
		r := connect.Record{Value: connect.Data{Schema: envelope.Schema, Value: envelope}}
		unwrap, _ := NewUnwrap(connect.Config{"replace.null.with.default": setting})
		if _, err := unwrap.Apply(t.Context(), &r); err != nil || r.Value.Value.(*connect.Struct).Values[0] != want {
			t.Errorf("%q: got %v, %v", setting, r.Value, err)
		}
	}
}

func TestOutbox(t *testing.T) {
	const expand = "table.expand.json.payload=true"
	for _, c := range [][4]string{
		{"", "c", "p", "[outbox.event.order p]"},
		{"", "d", "p", "[]"},
		{"table.op.invalid.behavior=fatal", "u", "p", "was updated"},
		{"route.topic.regex=o(.*) route.topic.replacement=$1_x", "c", "p", "[rder_x p]"},
		{"route.topic.replacement=${absent}", "c", "p", "route.topic.replacement: "},
		{"table.field.event.key=absent", "c", "p", "correct table.field.event.key"},
		{placementSetting + "=aggregateid:partition", "c", "p", "[outbox.event.order/7]"},
		{placementSetting + "=payload:partition", "c", "-1", "not the number of a partition"},
		{placementSetting + "=id:footer", "c", "p", placementSetting + ": "},
		{"route.tombstone.on.empty.payload=true", "c", "", "order null]"},
		{expand, "c", `{"a":`, `order {"a":]`},
		{expand, "c", `{"n":[1,2.5,null],"e":[],"o":[{"e":[]},null,{"e":[1]}]}`, "Struct{n=[1.0, 2.5, null],e=[],o=[Struct{e=[]}, null, Struct{e=[1]}]}"},
		{placementSetting + "=id:envelope:payload", "c", "p", `two fields "payload"`},
		{expand, "c", `{"a":{"b":12345678901234567.89}}`, `field "a.b": the number would be rounded`},
		{expand, "c", `{"a":[9007199254740993,0.5]}`, "would be rounded"},
		{expand, "c", `{"a":1,"a":null}`, `has the name "a" twice`},
		{expand, "c", `{"a":[1,"x"]}`, "payload.a mixes the types int32 and string"},
		{expand, "c", `{"a":12345678901234567890}`, "more than 64 bits"},
		{expand, "c", strings.Repeat(`{"a":`, 200) + "1" + strings.Repeat("}", 200), "nested more than 100 deep"},
	} {
		if got := apply(t, OutboxSettings, NewOutbox, c[0], c[1], c[2]); !strings.Contains(got, c[3]) {
			t.Errorf("%s: got %.200s, want %s", c[0], got, c[3])
		}
	}
}
