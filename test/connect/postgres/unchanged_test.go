//go:build manual

package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

// largeValues has a value of each type that can be stored outside its row. Each is too large to stay
// in a row of a table with toast_tuple_target = 128.
var largeValues = [][2]string{
	{"text", "repeat('t', 2100)"}, {"varchar", "md5('')"}, {"citext", "md5('')"}, {"bytea", "md5('')"}, {"json", "to_json(md5(''))"},
	{"jsonb", "to_jsonb(md5(''))"}, {"xml", "md5('')"}, {"hstore", `hstore(md5(''), 'a"b') || 'n=>NULL'`}, {"ltree", "md5('')"}, {"tsvector", "md5('')"},
	{"numeric", "repeat('12', 50) || '.5'"}, {"numeric(900,1)", "repeat('12', 50)"}, {"varbit", "repeat('10', 200)"}, {"bit(400)", "repeat('01', 200)"},
	{"numrange", "numrange(1, repeat('12', 50)::numeric)"}, {"dates", "array_fill('2024-02-29'::date, '{30}')"},
}

// elementValues has an element for an array of each type.
var elementValues = [][2]string{
	{"boolean", "t"}, {"int2", "1"}, {"int4", "1"}, {"int8", "1"}, {"oid", "1"}, {"float4", "1.5"}, {"float8", "1.5"}, {"numeric", "1.5"},
	{"numeric(6,2)", "1.5"}, {"money", "1.5"}, {"text", "a"}, {"bytea", "a"}, {"bit(1)", "1"}, {"bit(3)", "011"}, {"jsonb", "[1]"}, {"mood", "ok"},
	{"date", "infinity"}, {"time", "01:02:03"}, {"time(3)", "01:02:03"}, {"timetz", "01:02:03Z"}, {"timestamp", "infinity"}, {"timestamp(3)", "-infinity"},
	{"timestamptz", "2024-02-29Z"}, {"interval", "1 hour"}, {"uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}, {"inet", "192.0.2.1"},
	{"point", "(1,2)"}, {"hstore", "a=>b"}, {"int4range", "[1,5)"},
}

// largeTable returns the statements that create the table large, and the values of one of its rows
// after id and n.
func largeTable() (create, values string) {
	columns := slices.Clone(largeValues)
	for _, e := range elementValues {
		columns = append(columns, [2]string{e[0] + "[]", fmt.Sprintf("array_fill('%s'::%s, '{30}')", e[1], e[0])})
	}
	create = `CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE EXTENSION ltree; CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN dates AS date[];
		CREATE TABLE large (id int PRIMARY KEY, n int) WITH (toast_tuple_target = 128);`
	for i, c := range columns {
		create += fmt.Sprintf("ALTER TABLE large ADD c%d %s, ALTER c%[1]d SET STORAGE EXTERNAL;", i, c[0])
		values += fmt.Sprintf(", (%s)::%s", c[1], c[0])
	}
	return create, values
}

func TestCopyKeepsUnchangedValuesOfEveryType(t *testing.T) {
	t.Parallel()
	create, values := largeTable()
	source := newDatabase(t, shared, create+"INSERT INTO large SELECT i, 0"+values+" FROM generate_series(1, 3) i; CREATE PUBLICATION dbz_publication FOR TABLE large")
	n := debezium.StartMoldau(t, embedded.Start(t), plugins...)
	copies := map[string]*database{}
	for name, settings := range map[string][]string{
		"default": nil,
		"text": {"decimal.handling.mode", "string", "time.precision.mode", "connect", "interval.handling.mode", "string", "hstore.handling.mode", "map",
			"unavailable.value.placeholder", "hex:c3a9"},
		"flat":   {"transforms", "t", "transforms.t.type", "io.debezium.transforms.ExtractNewRecordState"},
		"binary": {"unavailable.value.placeholder", "hex:ff00"},
		"none":   {"unavailable.value.placeholder", ""},
	} {
		copies[name] = newDatabase(t, shared, create)
		keepCopy(n, name, source, copies[name], settings)
	}
	const rows = "SELECT string_agg(large::text, E'\\n' ORDER BY id) FROM large"
	for _, change := range []string{"", "UPDATE large SET n = 1", "UPDATE large SET id = 4 WHERE id = 1",
		// The stream gets to these changes only when their rows are gone.
		`UPDATE large SET n = 2; UPDATE large SET id = 5 WHERE id = 2; UPDATE large SET n = 3; UPDATE large SET id = 6 WHERE id = 5;
			UPDATE large SET id = 7 WHERE id = 3; DELETE FROM large WHERE id = 7`,
	} {
		source.exec(change)
		want := source.text(rows)
		for name, d := range copies {
			// The first column of a row changes with all others, so a wrong copy need not be waited for.
			const keys = "SELECT string_agg(id || ':' || n, ' ' ORDER BY id) FROM large"
			wait.Until(t, "copy "+name+" after "+change, func() bool { n.ExpectNoFailure(); return d.text(keys) == source.text(keys) })
			if got := d.text(rows); got != want {
				at := 0
				for at < min(len(got), len(want)) && got[at] == want[at] {
					at++
				}
				t.Fatalf("after %q, copy %s has\n%.200s, where the source has\n%.200s", change, name, got[max(at-50, 0):], want[max(at-50, 0):])
			}
		}
	}
}

// keepCopy starts a source with the given settings, and a sink for its table large.
func keepCopy(n *debezium.Worker, name string, from, to *database, settings []string) {
	source := from.config(append(settings, "topic.prefix", name, "slot.name", from.name+name,
		"topic.creation.default.partitions", "1", "topic.creation.default.replication.factor", "1")...)
	n.Do("PUT", "/connectors/"+name+"-source/config", source)
	sink := map[string]string{
		"connector.class": "moldau.SqlSinkConnector", "topics": name + ".public.large", "table.name.format": "large",
		"connection.url":  fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s", to.server.Port, to.name),
		"connection.user": servers.PostgresUser, "connection.password": servers.PostgresPassword,
		"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true",
	}
	if placeholder, set := source["unavailable.value.placeholder"]; set {
		sink["unavailable.value.placeholder"] = placeholder
	}
	wait.Until(from.t, "the snapshot of "+name, func() bool {
		n.ExpectNoFailure()
		return strings.Contains(n.Do("GET", "/connectors/"+name+"-source/offsets", nil), "lsn")
	})
	n.Do("PUT", "/connectors/"+name+"-sink/config", sink)
}

// flags has a column whose type has no placeholder, with a value that is stored outside its row.
const flags = `CREATE TABLE t (id int PRIMARY KEY, n int, flags boolean[] NOT NULL); ALTER TABLE t ALTER flags SET STORAGE EXTERNAL;
	INSERT INTO t VALUES (1, 0, array_fill(true, '{3000}'));`

// lastFlags returns the length of the array in the last streamed event, and the keys of its headers.
func (k *task) lastFlags() string {
	k.t.Helper()
	k.catchUp()
	streamed := slices.DeleteFunc(slices.Clone(k.stored), incremental)
	r := streamed[len(streamed)-1]
	array, _ := r.Value.Value.(*connect.Struct).Get("after").(*connect.Struct).Get("flags").([]any)
	text := fmt.Sprint(len(array))
	for _, h := range r.Headers {
		text += " " + h.Key
	}
	return text
}

func TestUnchangedValueAfterChangesOfItsTable(t *testing.T) {
	const unavailable = "0 __moldau.unavailable.flags"
	for later, want := range map[string]string{
		"ALTER TABLE t RENAME TO u":             "3000",
		"ALTER TABLE t RENAME flags TO other":   unavailable,
		"ALTER TABLE t ALTER flags TYPE text[]": unavailable,
		"ALTER TABLE t ALTER id TYPE bigint":    "3000",
		"ALTER TABLE t RENAME id TO other":      unavailable,
		"ALTER TABLE t DROP more":               "3000 __moldau.unavailable.more",
		"DROP TABLE t":                          unavailable,
	} {
		t.Run(later, func(t *testing.T) {
			k := newTask(t, flags)
			if strings.HasSuffix(later, "more") {
				k.exec("ALTER TABLE t ADD more boolean[], ALTER more SET STORAGE EXTERNAL; UPDATE t SET more = flags || true")
			}
			k.catchUp()
			k.exec("UPDATE t SET n = 1")
			k.exec(later)
			if got := k.lastFlags(); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestUnchangedValueNeedsTheSelectPrivilege(t *testing.T) {
	k := newTask(t, flags+"CREATE PUBLICATION dbz_publication FOR TABLE t; CREATE ROLE unread LOGIN REPLICATION PASSWORD 'p'",
		"database.user", "unread", "database.password", "p", "snapshot.mode", "no_data")
	k.catchUp()
	k.exec("UPDATE t SET n = 1")
	const grant = `GRANT SELECT ON "public"."t" TO "unread";`
	if err := k.failure(); !strings.Contains(err.Error(), "column flags") || !strings.Contains(err.Error(), grant) {
		t.Fatal(err)
	}
	if k.exec(grant); k.lastFlags() != "3000" {
		t.Errorf("got %s", k.lastFlags())
	}
}

// Replication sends a transaction whose commit waits for a standby, while queries do not see it.
func TestUnchangedValueIsReadOnlyOnceItsTransactionIsVisible(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts another server")
	}
	server, err := servers.StartPostgres("synchronous_standby_names=absent", "synchronous_commit=local")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	k := newDatabase(t, server, flags).task()
	k.catchUp()
	writer, done := server.Connect(t, k.name), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = writer.Exec(t.Context(), "SET synchronous_commit = on; UPDATE t SET id = 2")
	}()
	wait.Until(t, "the poll to give up", func() bool {
		batch, err := k.source.Poll(t.Context())
		if len(batch.Records) > 0 {
			t.Fatalf("got %.100q before the transaction is visible", events(batch.Records))
		}
		return connect.IsRetriable(err)
	})
	k.exec("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	if <-done; k.lastFlags() != "3000 __debezium.oldkey" {
		t.Errorf("got %s", k.lastFlags())
	}
}

func TestLargeValueInAPartitionWithoutItsTablesFullIdentity(t *testing.T) {
	k := newTask(t, `CREATE TABLE t (id int PRIMARY KEY, body text) PARTITION BY RANGE (id); ALTER TABLE t ALTER body SET STORAGE EXTERNAL, REPLICA IDENTITY FULL;
		CREATE PUBLICATION dbz_publication FOR TABLE t WITH (publish_via_partition_root)`)
	k.catchUp()
	k.exec("CREATE TABLE t1 PARTITION OF t DEFAULT; INSERT INTO t VALUES (1, repeat('x', 5000))")
	k.settle()
	k.stored = nil
	k.exec("UPDATE t SET id = 2")
	k.expect("d[1]", "c[2 "+strings.Repeat("x", 5000)+"]")
	if !k.log.has(`level=ERROR msg="publish.via.partition.root: table public.t has REPLICA IDENTITY FULL`) {
		t.Error("the partition is not reported")
	}
}
