package transforms

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
)

func TestExpressionFilter(t *testing.T) {
	asText := order(t, nil)
	asText.Value = connect.Data{Value: orderJSON}
	for expression, want := range map[string]bool{
		`value.count > 2 && value.user.name == "ann" && value.price < 0.2`: true,
		`value.id == 9007199254740993`:                                     true,
		`value.id == 9007199254740992`:                                     false,
		`value.no.such.field == nil`:                                       true,
		`key == "k1" && headers.region == "eu" && headers.try == "2"`:      true,
		`topic == "orders" && partition == 4 && offset == 17`:              true,
		`timestamp_ms == 86400500 && timestamp.Day() == 2`:                 true,
		`value == nil`: false,
	} {
		for i, r := range []*connect.Record{order(t, orderSchema), order(t, nil), asText} {
			if keep, err := mustOpen(t, "ExpressionFilter", "expression="+expression).Apply(t.Context(), r); keep != want || err != nil {
				t.Errorf("%s on record %d: got %v, %v", expression, i, keep, err)
			}
		}
	}
}

func TestExpressionFilterFailsRatherThanDrops(t *testing.T) {
	for _, expression := range []string{"value.missing > 1", "value.user.name"} {
		if _, err := mustOpen(t, "ExpressionFilter", "expression="+expression).Apply(t.Context(), order(t, nil)); err == nil {
			t.Errorf("%s gave no error", expression)
		}
	}
}

func TestExpressionOnASourcesRecord(t *testing.T) {
	filter := mustOpen(t, "ExpressionFilter", "expression=partition == -1 && offset == -1 && timestamp_ms == -1 && key == nil && value.a == nil")
	if keep, err := filter.Apply(t.Context(), &connect.Record{Topic: "t"}); !keep || err != nil {
		t.Errorf("got %v, %v", keep, err)
	}
}

// summary returns the parts of a record as text.
func summary(t *testing.T, r *connect.Record) string {
	value, err := converters.JSON(r.Value)
	if err != nil || r.Value.Validate() != nil {
		t.Fatalf("invalid value: %v, %v", err, r.Value.Validate())
	}
	return fmt.Sprintf("topic=%s ts=%d key=%s value=%s headers=%v", r.Topic, r.Timestamp.UnixMilli(), r.Key, value, r.Headers)
}

func TestExpressionSets(t *testing.T) {
	for _, test := range []struct {
		schema         *connect.Schema
		settings, want string
	}{
		{nil, "target=value.total;expression=value.count * 2", `"price":0.1,"total":6,"user"`},
		{nil, "target=value.a.`b.c`;expression=timestamp", `{"a":{"b.c":86400500},`},
		{nil, "target=value;expression={id: value.id, parts: split(topic, 'd')}", `value={"id":9007199254740993,"parts":["or","ers"]} `},
		{nil, "target=topic;expression=topic + '-' + headers.region", "topic=orders-eu "},
		{nil, "target=key;expression=value.user.name", "key=ann "},
		{nil, "target=timestamp;expression=date('1970-01-01T00:00:01Z')", "ts=1000 "},
		{nil, "target=headers.region;expression=upper(headers.region)", "headers=[{try 2} {region EU}]"},
		{orderSchema, "target=value;expression=nil", "value=null "},
		{orderSchema, "target=value.count;expression=value.count + 1", `"count":4,`},
		{orderSchema, "target=value.count;expression=value.count / 2;type=float32", `"count":1.5,`},
		{orderSchema, "target=value.price;expression=value.price * value.count", `"price":0.30,`},
		{orderSchema, "target=value.day;expression=timestamp", `"day":1,`},
		{orderSchema, "target=value.user;expression={name: 'bo'}", `"user":{"name":"bo"}}`},
		{orderSchema, "target=value.user.adult;expression=true", `"user":{"name":"ann","adult":true}}`},
		{orderSchema, "target=value.note;expression=value.missing;type=string", `"note":null}`},
	} {
		r := order(t, test.schema)
		original := *r
		before := summary(t, r)
		keep, err := mustOpen(t, "Expression", strings.Split(test.settings, ";")...).Apply(t.Context(), r)
		if got := summary(t, r); !keep || err != nil || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, %v; want %s", test.settings, got, err, test.want)
		}
		if summary(t, &original) != before {
			t.Errorf("%s modified its input", test.settings)
		}
	}
}

func TestExpressionErrors(t *testing.T) {
	for settings, want := range map[string]string{
		"target=value.count;expression=value.count * 100": "outside the range of int8",
		"target=value.count;expression=value.count / 2":   "a fraction",
		"target=value.id;expression=nil":                  "not optional",
		"target=value.note;expression=value.missing":      "set type",
		"target=value.a.b;expression=1":                   "no such field",
		"target=key.a;expression=1":                       "got string",
		"target=topic;expression=value.missing":           "a topic must be a string",
		"target=timestamp;expression=-5":                  "from 1970 on",
		"target=value;expression=timestamp.Location()":    "a record cannot hold",
	} {
		_, err := mustOpen(t, "Expression", strings.Split(settings, ";")...).Apply(t.Context(), order(t, orderSchema))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", settings, err, want)
		}
	}
}

func TestExpressionDoesNotCopyANumberRounded(t *testing.T) {
	for settings, refused := range map[string]bool{
		"expression=value.long": true, "expression={a: [value.long]}": true, "expression=value.short": false, "expression=value.long;type=float64": false,
	} {
		r := &connect.Record{Value: connect.Data{Value: `{"long":12345678901234567.89,"short":0.1}`}}
		_, err := mustOpen(t, "Expression", strings.Split("target=key;"+settings, ";")...).Apply(t.Context(), r)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "rounded") {
			t.Errorf("%s: got %v, %v", settings, r.Key, err)
		}
	}
}

func TestExpressionLeavesATombstone(t *testing.T) {
	r := &connect.Record{Topic: "t"}
	keep, err := mustOpen(t, "Expression", "target=value.total", "expression=value.count * 2").Apply(t.Context(), r)
	if !keep || err != nil || r.Value.Value != nil {
		t.Errorf("got %v, %v, %v", r.Value, keep, err)
	}
}
