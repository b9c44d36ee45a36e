package sqlsource

import (
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

// Source writes the new and changed rows of tables, or of a query, to topics.
var Source = connect.Plugin{
	Class:       "moldau.SqlSourceConnector",
	Aliases:     []string{"io.confluent.connect.jdbc.JdbcSourceConnector"},
	Doc:         "Polls tables or a query of PostgreSQL, MySQL or MariaDB for new and changed rows.",
	Settings:    slices.Concat(jdbc.Settings, settings),
	Ignored:     slices.Concat(tuning, slices.Sorted(maps.Keys(unsupported))),
	ExactlyOnce: true,
	NewSource:   newSource,
	Validate:    validate,
	ValidateOffset: func(_ connect.Config, offset connect.SourceOffset) error {
		return validateOffset(offset)
	},
}

// tuning has the settings of Confluent's connector that change no record here.
var tuning = []string{"max.buffer.size", "poll.linger.ms", "query.retry.attempts", "quote.sql.identifiers", "table.monitoring.startup.polling.limit.ms"}

// unsupported has its other settings that this one lacks, each with the values that ask for nothing that is lacking.
var unsupported = map[string][]string{
	"date.calendar.system":            {"PROLEPTIC_GREGORIAN"},
	"jdbc.credentials.provider.class": {"io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider"},
	"transaction.isolation.mode":      {"DEFAULT", "READ_COMMITTED", "REPEATABLE_READ"},
}

const (
	incrementingSetting = "incrementing.column.name"
	timestampSetting    = "timestamp.column.name"
	delaySetting        = "timestamp.delay.interval.ms"
	waitSetting         = "transaction.wait.max.ms"
	asTextSetting       = "column.as.text.list"
)

var settings = connect.Settings{
	{Name: "mode", Required: true, OneOf: []string{"bulk", "incrementing", "timestamp", "timestamp+incrementing"},
		Doc: "Which rows a poll reads: all, those with a higher number, those with a later timestamp, or those by timestamp and then number."},
	{Name: "topic.prefix", Doc: "What precedes a table's name in that of its topic. For a query it is the topic."},
	{Name: "table.whitelist", Type: connect.SettingList, Doc: "The tables to read, as `TABLE` or `SCHEMA.TABLE`; by default all."},
	{Name: "table.blacklist", Type: connect.SettingList, Doc: "The tables to leave out, in the same form."},
	{Name: "table.include.list", Type: connect.SettingList, Doc: "Regular expressions for the `SCHEMA.TABLE` of the tables to read."},
	{Name: "table.exclude.list", Type: connect.SettingList, Doc: "Regular expressions for the tables to leave out."},
	{Name: "table.types", Type: connect.SettingList, Default: "TABLE", Doc: "Any of `TABLE`, `PARTITIONED TABLE`, `VIEW`, `MATERIALIZED VIEW` and `FOREIGN TABLE`."},
	{Name: "schema.pattern", Doc: "A `LIKE` pattern for PostgreSQL's schemas; by default all."},
	{Name: "catalog.pattern", Doc: "A `LIKE` pattern for MySQL's databases; by default that of the URL, and those that a list of tables names."},
	{Name: "query", Doc: "A `SELECT` to read instead of tables. It may have a `WHERE`."},
	{Name: "query.masked", Type: connect.SettingPassword, Doc: "The same as `query`, but masked in responses and logs."},
	{Name: "query.suffix", Doc: "Text to append to each query in bulk mode. The other modes accept only a `LIMIT`, which they do not need."},
	{Name: incrementingSetting, Doc: "The column of whole numbers that grow with each row; by default the one that the server numbers."},
	{Name: "incrementing.column.mapping", Type: connect.SettingList, Doc: "That column for each table, as `REGEX:COLUMN`."},
	{Name: timestampSetting, Type: connect.SettingList, Doc: "The columns with the time of a row's last change. The first that is not null counts."},
	{Name: "timestamp.columns.mapping", Type: connect.SettingList, Doc: "Those columns for each table, as `REGEX:[COLUMN]`, with vertical bars between columns."},
	{Name: "timestamp.initial", Type: connect.SettingLong, Doc: "Where a table without an offset starts, in milliseconds since 1970, or -1 for now; by default at its first row."},
	{Name: "validate.non.null", Type: connect.SettingBoolean, Default: "true", Doc: "Refuse a table whose incrementing or timestamp columns can be null."},
	{Name: delaySetting, Type: connect.SettingLong, Default: "0", Check: connect.AtLeast(0),
		Doc: "How old a row must be before it is read, also in incrementing mode. It covers late rows that the server's open transactions do not explain."},
	{Name: waitSetting, Type: connect.SettingLong, Default: "-1", Check: connect.AtLeast(-1), Doc: "How long new rows wait for an open transaction; -1 for no limit."},
	{Name: "audit.interval.ms", Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(-1),
		Doc: "The least time between two counts of a whole table, which find rows that were missed; -1 for none."},
	{Name: "poll.interval.ms", Type: connect.SettingInt, Default: "5000", Check: connect.AtLeast(0), Doc: "The pause between two polls of a table."},
	{Name: "table.poll.interval.ms", Type: connect.SettingLong, Default: "60000", Check: connect.AtLeast(1), Doc: "How often new tables are looked for."},
	{Name: "batch.max.rows", Type: connect.SettingInt, Default: "1000", Check: connect.AtLeast(1), Doc: "The most rows in a batch, which also ends at 1 MiB."},
	{Name: "db.timezone", Default: "UTC", Doc: "The time zone of columns that have none, such as `Europe/Prague`."},
	{Name: "timestamp.granularity", Doc: "The type of timestamps in records. By default it is `connect_logical`, which has milliseconds, with a warning if that cuts values.",
		OneOf: []string{"connect_logical", "micros_long", "micros_string", "micros_iso_datetime_string", "nanos_long", "nanos_string", "nanos_iso_datetime_string"}},
	{Name: "numeric.mapping", OneOf: []string{"none", "precision_only", "best_fit", "best_fit_eager_double"},
		Doc: "Which of PostgreSQL's `numeric` columns become integers or doubles: none, whole ones of up to 18 digits, all of up to 18 digits, or also all with a fraction."},
	{Name: "numeric.precision.mapping", Type: connect.SettingBoolean, Default: "false", Doc: "The older form of `numeric.mapping=precision_only`."},
	{Name: asTextSetting, Type: connect.SettingList, Doc: "Regular expressions for the `COLUMN` or `SCHEMA.TABLE.COLUMN` of columns to write as strings."},
}
