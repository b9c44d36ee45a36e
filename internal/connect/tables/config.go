package tables

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/connect/iceberg/table"
	"github.com/moldau/moldau/internal/connect/plugins"
)

const (
	upsertSetting      = "iceberg.tables.upsert-mode-enabled"
	idColumnsSetting   = "iceberg.tables.default-id-columns"
	deadLettersSetting = "errors.deadletterqueue.topic.name"
	intervalSetting    = "iceberg.control.commit.interval-ms"
	offsetResetSetting = "consumer.override.auto.offset.reset"

	choicesSetting = "iceberg.tables.auto-create-props." + plugins.TableChoicesProperty
	choicesVersion = 1
)

var converterClasses = map[Format]string{
	Avro:         "io.confluent.connect.avro.AvroConverter",
	Protobuf:     "io.confluent.connect.protobuf.ProtobufConverter",
	JSONSchema:   "io.confluent.connect.json.JsonSchemaConverter",
	JSON:         "org.apache.kafka.connect.json.JsonConverter",
	JSONEnvelope: "org.apache.kafka.connect.json.JsonConverter",
	Text:         "org.apache.kafka.connect.storage.StringConverter",
	Bytes:        "org.apache.kafka.connect.converters.ByteArrayConverter",
}

// Formats returns the names of the formats, sorted.
func Formats() (names []string) {
	for _, f := range slices.Sorted(maps.Keys(converterClasses)) {
		names = append(names, string(f))
	}
	return names
}

func (f Format) needsRegistry() bool { return f == Avro || f == Protobuf || f == JSONSchema }

// fixedSettings follow from the other fields of a Request.
var fixedSettings = []string{
	"name", "connector.class", "topics", "topics.regex", "key.converter", "value.converter",
	"consumer.override.group.id", "iceberg.tables", upsertSetting, idColumnsSetting, choicesSetting,
}

// Check returns what is wrong with a request, whatever the cluster has.
func (r *Request) Check() error {
	if err := plugins.CheckTopic(r.Topic); err != nil {
		return fmt.Errorf("topic: %w", err)
	}
	for _, f := range []Format{r.KeyFormat, r.ValueFormat} {
		if f != "" && converterClasses[f] == "" {
			return fmt.Errorf("format %q is not one of %s", f, strings.Join(Formats(), ", "))
		}
	}
	for name := range r.Settings {
		if slices.Contains(fixedSettings, name) || strings.HasPrefix(name, plugins.CatalogPrefix) {
			return fmt.Errorf("%s cannot be set here; use the option for it, or write a config for moldau connect create", name)
		}
	}
	switch {
	case r.Name != "" && !plugins.IsWarehouseTable(qualified(r.Name)):
		return fmt.Errorf("name %q must be NAME or NAMESPACE.NAME, of small letters, digits, _ and -", r.Name)
	case r.Mode != "" && r.Mode != Append && r.Mode != Upsert:
		return fmt.Errorf("mode %q is neither %s nor %s", r.Mode, Append, Upsert)
	case r.Mode == Append && len(r.IDColumns) > 0:
		return errors.New("id columns are only for the mode upsert")
	case r.IntervalMs < 0 || r.Tasks < 0:
		return errors.New("the interval and the number of tasks cannot be negative")
	}
	return nil
}

func (r *Request) tableName() table.Name {
	if r.Name == "" {
		return nameOf(r.Topic)
	}
	name, _ := table.ParseName(qualified(r.Name)) // Check has passed it
	return name
}

// config returns the sink's config for a request whose choices are made. It names neither the
// warehouse nor the registry, which the worker lends.
func (r *Request) config() map[string]string {
	config := map[string]string{
		"name":             connectorOf(r.tableName()),
		"connector.class":  plugins.IcebergSinkClass,
		"tasks.max":        strconv.Itoa(cmp.Or(r.Tasks, 1)),
		"topics":           r.Topic,
		"header.converter": converterClasses[Bytes],

		"iceberg.tables":                       r.tableName().String(),
		"iceberg.tables.auto-create-enabled":   "true",
		"iceberg.tables.evolve-schema-enabled": "true",
		"iceberg.tables.default-partition-by":  r.PartitionBy,
		intervalSetting:                        strconv.FormatInt(r.IntervalMs, 10),

		upsertSetting:    strconv.FormatBool(r.Mode == Upsert),
		idColumnsSetting: strings.Join(r.IDColumns, ","),
		choicesSetting:   formatChoices(r),
	}
	for setting, f := range map[string]Format{"key.converter": r.KeyFormat, "value.converter": r.ValueFormat} {
		config[setting] = converterClasses[f]
		if f == JSON || f == JSONEnvelope {
			config[setting+".schemas.enable"] = strconv.FormatBool(f == JSONEnvelope)
		}
	}
	if r.DeadLetters != "" {
		config[deadLettersSetting] = r.DeadLetters
		config["errors.tolerance"] = "all"
		config["errors.deadletterqueue.context.headers.enable"] = "true"
	}
	maps.DeleteFunc(config, func(_, value string) bool { return value == "" })
	maps.Copy(config, r.Settings)
	return config
}

type storedChoices struct {
	Version int `json:"version"`
	Choices
	// Transforms are only the aliases, since their settings can have secrets.
	Transforms string `json:"transforms,omitempty"`
}

func formatChoices(r *Request) string {
	text, _ := json.Marshal(storedChoices{Version: choicesVersion, Choices: r.Choices, Transforms: r.Settings["transforms"]}) // cannot fail for these types
	return string(text)
}

// parseChoices returns none for a text that formatChoices has not written.
func parseChoices(text string) (stored storedChoices) {
	if json.Unmarshal([]byte(text), &stored) != nil || stored.Version != choicesVersion {
		return storedChoices{}
	}
	return stored
}
