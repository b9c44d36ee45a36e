package datagen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/moldau/moldau/connect"
)

// Quickstart takes the class name and the settings of Confluent's Datagen connector, which tutorials
// use. Its records have that connector's fields, with values of our own.
var Quickstart = connect.Plugin{
	Class: "io.confluent.kafka.connect.datagen.DatagenConnector",
	Doc:   "Writes made-up records with the fields of a quickstart of Confluent's Datagen connector.",
	Settings: connect.Settings{
		{Name: "kafka.topic", Required: true, Doc: "The topic to write to."},
		{Name: "quickstart", OneOf: slices.Sorted(maps.Keys(quickstarts)), Doc: "The kind of data."},
		{Name: "schema.keyfield", Doc: "The field whose text is the key. Each quickstart has a default."},
		{Name: "max.interval", Type: connect.SettingLong, Default: "500", Doc: "Twice the mean pause between a task's records, in milliseconds. 0 means no pause."},
		{Name: "iterations", Type: connect.SettingInt, Default: "-1", Doc: "The number of records of each task, after which it idles. Less than 1 means no limit."},
		{Name: "random.seed", Type: connect.SettingLong, Default: "0", Doc: "Another seed gives other data."},
	},
	NewSource:   newQuickstart,
	ExactlyOnce: true,
	Validate: func(_ context.Context, c *connect.Connector) error {
		_, err := quickstartKind(c.Config)
		return err
	},
	ValidateOffset: func(_ connect.Config, o connect.SourceOffset) error {
		return validateOffset(connect.Config{"source.partitions": quickstartPartitions}, o)
	},
}

const quickstartPartitions = "8"

func newQuickstart(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
	cfg := task.Config
	records, err := quickstartKind(cfg)
	if err != nil {
		return nil, err
	}
	rate := 0.0
	if interval := cfg.Float64("max.interval"); interval > 0 {
		rate = float64(task.Count) * 2000 / interval
	}
	return openSource(task, records, connect.Config{
		"topic":             cfg["kafka.topic"],
		"rate":              fmt.Sprint(rate),
		"limit":             fmt.Sprint(max(cfg.Int64("iterations"), 0) * int64(task.Count)),
		"seed":              cfg["random.seed"],
		"source.partitions": quickstartPartitions,
		"batch.size":        "1000",
	})
}

func quickstartKind(cfg connect.Config) (kind, error) {
	for _, name := range []string{"schema.filename", "schema.string"} {
		if cfg[name] != "" {
			return nil, &connect.SettingError{Name: name, Err: errors.New("records cannot be generated from a schema; set quickstart instead")}
		}
	}
	q, ok := quickstarts[cfg["quickstart"]]
	if !ok {
		return nil, &connect.SettingError{Name: "quickstart", Err: errors.New("it is required")}
	}
	key := q.schema.FieldIndex(cmp.Or(cfg["schema.keyfield"], q.keyField))
	if key < 0 {
		return nil, &connect.SettingError{Name: "schema.keyfield", Err: fmt.Errorf("the quickstart has no such field; its default is %s", q.keyField)}
	}
	return func(n, _ int64, random *rand.Rand) (string, connect.Data) {
		fields := q.fields(n, random)
		return connect.Data{Value: fields[key]}.String(), structOf(q.schema, fields...)
	}, nil
}

type quickstart struct {
	schema   *connect.Schema
	keyField string
	fields   func(n int64, random *rand.Rand) []any
}

var quickstarts = map[string]quickstart{
	"users": {
		schema:   schemaOf("ksql.users", field("registertime", int64Schema), text("userid"), text("regionid"), text("gender")),
		keyField: "userid",
		fields: func(n int64, random *rand.Rand) []any {
			return []any{timeOf(n).UnixMilli(), label("User", 9, random), label("Region", 9, random), pick(random, []string{"FEMALE", "MALE", "OTHER"})}
		},
	},
	"pageviews": {
		schema:   schemaOf("ksql.pageviews", field("viewtime", int64Schema), text("userid"), text("pageid")),
		keyField: "viewtime",
		fields: func(n int64, random *rand.Rand) []any {
			return []any{timeOf(n).UnixMilli(), label("User", 9, random), label("Page", 99, random)}
		},
	},
	"orders": {
		schema: schemaOf("ksql.orders", field("ordertime", int64Schema), field("orderid", int32Schema), text("itemid"),
			field("orderunits", &connect.Schema{Type: connect.TypeFloat64}), field("address", addressSchema)),
		keyField: "orderid",
		fields: func(n int64, random *rand.Rand) []any {
			address := structOf(addressSchema, label("City", 99, random), label("State", 99, random), 10_000+random.Int64N(90_000))
			return []any{timeOf(n).UnixMilli(), int32(n), label("Item", 999, random), float64(1+random.IntN(100)) / 10, address.Value}
		},
	},
	"clickstream": {
		schema: schemaOf("ksql.clickstream", text("ip"), field("userid", int32Schema), text("remote_user"), text("time"), field("_time", int64Schema),
			text("request"), text("status"), text("bytes"), text("referrer"), text("agent")),
		keyField: "ip",
		fields: func(n int64, random *rand.Rand) []any {
			user, millis := 1+random.Int32N(40), timeOf(n).UnixMilli()
			return []any{fmt.Sprint("192.0.2.", user), user, "-", fmt.Sprint(millis), millis,
				"GET " + pick(random, pages) + " HTTP/1.1", fmt.Sprint(pick(random, statuses)), strconv.Itoa(random.IntN(20_000)), "-", "Mozilla/5.0"}
		},
	},
}

var addressSchema = schemaOf("ksql.address", text("city"), text("state"), field("zipcode", int64Schema))

func schemaOf(name string, fields ...connect.Field) *connect.Schema {
	return &connect.Schema{Type: connect.TypeStruct, Name: name, Fields: fields}
}

func field(name string, s *connect.Schema) connect.Field { return connect.Field{Name: name, Schema: s} }

func text(name string) connect.Field { return field(name, stringSchema) }

// label returns one of count names, such as User_3.
func label(prefix string, count int, random *rand.Rand) string {
	return prefix + "_" + strconv.Itoa(1+random.IntN(count))
}
