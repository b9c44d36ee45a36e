package setup

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
)

// A Product is a kind of database, as far as the common settings differ by it.
type Product struct {
	Name string
	// Container is the word for what holds tables: "schema" or "database".
	Container string
	// Folding and Escaping are the values of topic.naming.strategy.
	Folding, Escaping string
}

func (p Product) tableForm() string { return strings.ToUpper(p.Container) + ".TABLE" }

// NamingSettings name topics, schemas and fields.
func (p Product) NamingSettings() connect.Settings {
	return connect.Settings{
		{Name: "topic.prefix", Check: checkPrefix,
			Doc: "The start of each topic's name, `PREFIX." + p.tableForm() + "`. It is required, and the offset is stored under it."},
		{Name: "topic.naming.strategy", Default: p.Folding, OneOf: []string{p.Folding, p.Escaping},
			Doc: "Whether a character that a topic's name cannot have becomes `_`, or it and `_` become `_uXXXX`, so that no two tables have the same topic."},
		{Name: "schema.name.adjustment.mode", Default: "none", OneOf: adjustments, Doc: "Whether a character that Avro does not allow in the name of a schema is kept, becomes `_`, or becomes `_uXXXX`."},
		{Name: "field.name.adjustment.mode", Default: "none", OneOf: adjustments, Doc: "The same for the names of fields."},
		{Name: "sanitize.field.names", Type: connect.SettingBoolean, Default: "false", Doc: "The old form of `field.name.adjustment.mode=avro`."},
	}
}

// SignalSettings are those of incremental snapshots, signals and heartbeats.
func (p Product) SignalSettings() connect.Settings {
	return connect.Settings{
		{Name: "incremental.snapshot.chunk.size", Type: connect.SettingInt, Default: "1024", Check: connect.AtLeast(1),
			Doc: "The most rows that a snapshot reads at a time while changes are streamed. A chunk also ends at 4 MiB."},
		{Name: "incremental.snapshot.automatic", Type: connect.SettingBoolean, Default: "true",
			Doc: "Read a table that is added, or whose rows change without events. Otherwise, and with `snapshot.mode=no_data`, that is only logged."},
		{Name: "signal.enabled.channels", Type: connect.SettingList, Default: "source", Doc: "Where signals come from: `source` for the signal table, `kafka` for the signal topic."},
		{Name: "signal.data.collection", Doc: "The signal table, as `" + p.tableForm() + "`. It is captured, whatever the lists say."},
		{Name: "signal.kafka.topic", Doc: "The signal topic. By default `PREFIX-signal`."},
		{Name: "signal.kafka.bootstrap.servers", Type: connect.SettingList, Doc: "The brokers of the signal topic, which are reached without TLS or login. By default the worker's cluster."},
		{Name: "heartbeat.interval.ms", Type: connect.SettingInt, Default: "0", Check: connect.AtLeast(0), Doc: "How often a heartbeat is written while changes are streamed, or 0 for never."},
		{Name: "heartbeat.action.query", Doc: "A statement to run with each heartbeat."},
		{Name: "topic.heartbeat.prefix", Doc: "Heartbeats go to the topic `THIS.PREFIX`. By default `__debezium-heartbeat`."},
		{Name: "heartbeat.topics.prefix", Doc: "The old name of `topic.heartbeat.prefix`."},
		{Name: "topic.heartbeat.name", Doc: "The whole name of the topic for heartbeats."},
	}
}

// FilterSettings choose the tables, columns, keys and events.
func (p Product) FilterSettings() connect.Settings {
	return connect.Settings{
		patterns(p.Container+".include.list", "the "+p.Container+"s to capture"),
		patterns(p.Container+".exclude.list", "the "+p.Container+"s to leave out"),
		patterns("table.include.list", "the tables to capture, as `"+p.tableForm()+"`"),
		patterns("table.exclude.list", "the tables to leave out"),
		patterns("column.include.list", "the columns of the value, as `"+p.tableForm()+".COLUMN`"),
		patterns("column.exclude.list", "the columns to leave out of the value"),
		patterns(secrecy.UnmaskedSetting, "the columns that may be published although they look like a renamed or copied hidden column, or are masked and in the key. It lifts no mask"),
		patterns("column.as.text.list", "the columns to write as strings, in "+p.Name+"'s text form, which keeps every value exactly"),
		{Name: "column.mask.*", Doc: "`column.mask.with.N.chars` lists columns whose values become N asterisks, and `column.mask.hash.v2.ALGORITHM.with.salt.SALT` those whose values become a hash."},
		{Name: "column.truncate.*", Doc: "`column.truncate.to.N.chars` lists columns whose strings or bytes are cut to N."},
		{Name: "message.key.columns", Check: func(value string) error { _, err := parseKeyColumns(value); return err },
			Doc: "Columns to use instead of the primary key, as `" + p.tableForm() + ":COLUMN,COLUMN;...`. The names are regular expressions."},
		{Name: "skipped.operations", Type: connect.SettingList, Default: "t", Check: Matching(`none|[cudt](\s*,\s*[cudt])*`, "none, or a list of c, u, d and t"),
			Doc: "The changes to leave out: `c` for inserts, `u` for updates, `d` for deletes, `t` for truncations, or `none`."},
		{Name: "tombstones.on.delete", Type: connect.SettingBoolean, Default: "true", Doc: "Follow each delete event with a tombstone."},
		{Name: "provide.transaction.metadata", Type: connect.SettingBoolean, Default: "false",
			Doc: "Number the events of each transaction, and write a BEGIN and an END record for it."},
		{Name: "topic.transaction", Default: "transaction", Check: checkPrefix,
			Doc: "The topic of those records, after the prefix and a dot."},
	}
}

var adjustments = []string{"none", "avro", "avro_unicode"}

func patterns(name, what string) connect.Setting {
	return connect.Setting{Name: name, Type: connect.SettingList, Check: checkPatterns, Doc: "Regular expressions for " + what + "."}
}

// Matching returns the check that a whole value matches a pattern, which what describes.
func Matching(pattern, what string) func(string) error {
	return func(value string) error {
		if ok, _ := regexp.MatchString("^(?:"+pattern+")$", value); !ok {
			return fmt.Errorf("%.200q is not valid; it must be %s", value, what)
		}
		return nil
	}
}

// Between returns the check that a number is in a range, with both ends.
func Between(least, greatest int) func(string) error {
	return func(value string) error {
		if n, _ := strconv.Atoi(value); n < least || n > greatest {
			return fmt.Errorf("%s is out of range; it must be between %d and %d", value, least, greatest)
		}
		return nil
	}
}
