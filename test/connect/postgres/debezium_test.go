//go:build manual

package postgres

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/connect/sqlsink"
	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/harness/wait"
)

var record = flag.Bool("record", false, "run Debezium and rewrite the recording")

var plugins = []connect.Plugin{postgres.Source, postgres.Unwrap, postgres.Outbox, sqlsink.Sink}

var differences = []debezium.Difference{
	{Path: `/headers/__debezium\.context\.`, Ours: nil,
		Reason: "they identify a run of Debezium for OpenLineage, which is not supported"},
	{Path: `/value/schema/fields/[01]/ae/items/optional$`, Ours: true,
		Reason: "an array of an enum can hold NULL, on which Debezium's schema fails"},
	{Path: `b_toasted#.*/after/flags$`, Ours: slices.Repeat([]any{true}, 20),
		Reason: "an unchanged value without a placeholder is read from the table; Debezium writes null"},
	{Path: `^text\..*b_toasted#.*/after/ab$`, Ours: []any{"unchanged"},
		Reason: "an array of strings can hold the placeholder; Debezium writes null"},
	{Path: `a_types#.*/after/tz$`, Ours: "13:14:15.5+02:00",
		Reason: "a time keeps its offset; Debezium converts it to UTC, which is another value"},
	{Path: `a_types#.*/after/tz$`, Ours: "00:30:00+02:00",
		Reason: "the same"},
	{Path: `^flat\..*/value$`, Ours: nil,
		Reason: "unwrap writes a real tombstone; Debezium's has a schema, so compaction keeps it"},
	{Path: `^wrapped\.user#.*/value/schema/name$`, Ours: "wrapped.public.outbox.user.Value",
		Reason: "Debezium reuses the name of the first route"},
}

func TestEventsEqualDebeziums(t *testing.T) {
	t.Parallel()
	oracle := debezium.Oracle{
		Connector:   "postgres",
		Plugins:     plugins,
		Recording:   "testdata/debezium.jsonl",
		Scenario:    scenario,
		Varying:     regexp.MustCompile(`/value/payload/(source/)?(ts_[mun]s|txId|lsn|sequence)$`),
		Differences: differences,
	}
	if *record {
		t.Run("record", oracle.Record)
	}
	oracle.Compare(t)
}

func scenario(t *testing.T, w *debezium.Worker) (database string) {
	d := newDatabase(t, shared, readFile(t, "testdata/before.sql")+"CREATE PUBLICATION dbz_publication FOR ALL TABLES")
	configs := debezium.ReadConfigs(t, "testdata/connectors.json", func(name string) map[string]string {
		return d.config("name", name, "topic.prefix", name, "slot.name", d.name+name,
			"topic.creation.default.partitions", "1", "topic.creation.default.replication.factor", "1",
			"topic.creation.default.retention.ms", "-1") // the outbox gives records a timestamp of 2024
	})
	for name, cfg := range configs {
		w.Do("PUT", "/connectors/"+name+"/config", cfg)
	}
	wait.Until(t, "all connectors to stream", func() bool {
		return d.text(`SELECT count(*) FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid
			WHERE database = current_database() AND query LIKE 'START_REPLICATION%'`) == fmt.Sprint(len(configs))
	})
	for line := range strings.Lines(readFile(t, "testdata/after.sql")) {
		d.exec(line)
	}
	return d.name
}
