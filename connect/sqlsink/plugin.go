package sqlsink

import (
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

// Sink writes records to tables, exactly once.
var Sink = connect.Plugin{
	Class:    "moldau.SqlSinkConnector",
	Aliases:  []string{"io.confluent.connect.jdbc.JdbcSinkConnector", debeziumClass},
	Doc:      "Writes records to tables of PostgreSQL, MySQL or MariaDB, exactly once.",
	Settings: settings,
	Ignored:  slices.Concat(tuning, slices.Sorted(maps.Keys(unsupported)), slices.Sorted(maps.Keys(debeziumUnsupported))),
	NewSink:  newSink,
	Validate: validate,

	AlterOffsets: alterOffsets,
}

// tuning has the settings that only tune Confluent's or Debezium's connector, or concern other databases.
var tuning = []string{
	"batch.size", "max.retries", "retry.backoff.ms", "mssql.use.merge.holdlock",
	"flush.max.retries", "flush.retry.delay.ms", "use.reduction.buffer", "hibernate.*", "dialect.postgres.*", "dialect.sqlserver.*",
}

var keyModes = []string{"none", "kafka", "record_key", "record_value"}

const (
	urlSetting     = jdbc.URLSetting
	tableSetting   = "table.name.format"
	offsetsSetting = "offsets.table.name"
)

var settings = slices.Concat(jdbc.Settings, connect.Settings{
	{Name: tableSetting, Default: "${topic}", Doc: "`TABLE` or `SCHEMA.TABLE`, in which `${topic}` stands for the record's topic, and `${source.db}`, `${source.schema}` and `${source.table}` for those of a change event."},
	{Name: "insert.mode", OneOf: []string{"insert", "upsert", "update"}, Default: "insert", Doc: "How a record is written. `upsert` and `update` need a key."},
	{Name: "pk.mode", OneOf: keyModes, Default: "none",
		Doc: "Where a row's key comes from. `kafka` is the record's topic, partition and offset."},
	{Name: "pk.fields", Type: connect.SettingList,
		Doc: "The fields of the key; by default all. For a key without fields and for `pk.mode=kafka`, the names of the columns."},
	{Name: "fields.whitelist", Type: connect.SettingList, Doc: "The fields of the value to write; by default all."},
	{Name: "delete.enabled", Type: connect.SettingBoolean, Default: "false",
		Doc: "Delete the row for a tombstone or a delete event, instead of rejecting the record. It needs `pk.mode=record_key`."},
	{Name: "truncate.enabled", Type: connect.SettingBoolean, Default: "false", Doc: "Delete all rows for a truncate event, instead of rejecting it."},
	{Name: constraintsSetting, OneOf: []string{"auto", "replica", "enforce"}, Default: "auto",
		Doc: "Which records are written as by a replica, without foreign keys and triggers: change events, all, or none."},
	{Name: waitSetting, Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(0),
		Doc: "How long a row of a copy may conflict with another row, while no records arrive, before the task fails."},
	{Name: "auto.create", Type: connect.SettingBoolean, Default: "false", Doc: "Create a table that is missing."},
	{Name: "auto.evolve", Type: connect.SettingBoolean, Default: "false", Doc: "Add a column for a field that has none, instead of rejecting the record."},
	{Name: "quote.sql.identifiers", OneOf: []string{"always", "never"}, Default: "always",
		Doc: "With `never`, names are folded to lower case on PostgreSQL, as unquoted names are. They are quoted in either case."},
	{Name: "db.timezone", Default: "UTC", Doc: "The time zone of columns and values that have none, such as `Europe/Prague`."},
	{Name: "replace.null.with.default", Type: connect.SettingBoolean, Default: "false",
		Doc: "Write a field's default in place of null. It does not apply to change events."},
	{Name: "unavailable.value.placeholder", Default: "__debezium_unavailable_value", Doc: "The value that marks a column as unchanged; empty for none."},
	{Name: offsetsSetting, Default: "moldau_sink_offsets", Doc: "`TABLE` or `SCHEMA.TABLE` for the offsets. It is created if it is missing, and connectors can share it."},
}, debeziumSettings)
