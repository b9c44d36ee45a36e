package sqlsink

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

const debeziumClass = "io.debezium.connector.jdbc.JdbcSinkConnector"

// debeziumSettings have no defaults, so that one that is not set leaves its counterpart alone.
var debeziumSettings = connect.Settings{
	{Name: "connection.username", Doc: "Debezium's name for `connection.user`."},
	{Name: "collection.name.format", Doc: "Debezium's name for `table.name.format`."},
	{Name: "primary.key.mode", OneOf: keyModes, Doc: "Debezium's name for `pk.mode`."},
	{Name: "primary.key.fields", Type: connect.SettingList, Doc: "Debezium's name for `pk.fields`."},
	{Name: "use.time.zone", Doc: "Debezium's name for `db.timezone`."},
	{Name: "database.time_zone", Doc: "Debezium's older name for `db.timezone`."},
	{Name: "schema.evolution", OneOf: []string{"none", "basic"}, Doc: "With Debezium's class, `basic` means `auto.create` and `auto.evolve`."},
	{Name: "quote.identifiers", Type: connect.SettingBoolean, Doc: "With Debezium's class, names are folded to lower case on PostgreSQL unless this is `true`."},
	{Name: "field.include.list", Type: connect.SettingList, Doc: "With Debezium's class, the fields of the value to write, as `FIELD` or `TOPIC:FIELD`."},
	{Name: "field.exclude.list", Type: connect.SettingList, Doc: "With Debezium's class, the fields of the value to leave out, as `FIELD` or `TOPIC:FIELD`."},
}

// debeziumNames maps Debezium's names to Confluent's.
var debeziumNames = map[string]string{
	"connection.username":    "connection.user",
	"collection.name.format": tableSetting,
	"primary.key.mode":       "pk.mode",
	"primary.key.fields":     "pk.fields",
	"use.time.zone":          "db.timezone",
	"database.time_zone":     "db.timezone",
}

// debeziumUnsupported is as unsupported, for Debezium's connector.
var debeziumUnsupported = map[string][]string{
	"collection.naming.strategy": {"io.debezium.sink.naming.DefaultCollectionNamingStrategy"},
	"collection.table.format":    {"${table}"},
	"column.naming.strategy":     {"io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy"},
	"table.naming.strategy":      {"io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy"},
}

func isDebezium(raw connect.Config) bool {
	return strings.TrimSpace(raw["connector.class"]) == debeziumClass
}

// fromDebezium returns a config for Debezium's class in the settings of Confluent's.
func fromDebezium(raw connect.Config) connect.Config {
	translated := maps.Clone(raw)
	for _, name := range slices.Sorted(maps.Keys(debeziumNames)) {
		if raw[name] != "" {
			translated[debeziumNames[name]] = raw[name]
		}
		delete(translated, name)
	}
	if raw["schema.evolution"] == "basic" {
		translated["auto.create"], translated["auto.evolve"] = "true", "true"
	}
	if !raw.Bool("quote.identifiers") {
		translated["quote.sql.identifiers"] = "never"
	}
	return translated
}

// warnOfDebeziumSettings names those that are set for another class, where they have no effect.
func warnOfDebeziumSettings(c *connect.Connector) {
	for _, s := range debeziumSettings {
		if c.Config[s.Name] != "" && !isDebezium(c.Config) {
			c.Logger.Warn(s.Name + " has no effect unless connector.class is " + debeziumClass)
		}
	}
}

func (c *config) parseFieldLists(raw connect.Config) error {
	c.included, c.excluded = raw.List("field.include.list"), raw.List("field.exclude.list")
	if len(c.included) > 0 && len(c.excluded) > 0 {
		return &connect.SettingError{Name: "field.exclude.list", Err: errors.New("it cannot be set together with field.include.list; remove one")}
	}
	return nil
}

// selects reports whether a field of a record's value is written.
func (c *config) selects(topic, field string) bool {
	names := func(entry string) bool {
		prefix, name, qualified := strings.Cut(entry, ":")
		return entry == field || qualified && prefix == topic && name == field
	}
	return (len(c.whitelist) == 0 || slices.Contains(c.whitelist, field)) &&
		(len(c.included) == 0 || slices.ContainsFunc(c.included, names)) &&
		!slices.ContainsFunc(c.excluded, names)
}
