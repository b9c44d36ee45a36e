//go:build manual && unix

package copy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

// A postgresTrial copies a database of PostgreSQL. A restored copy is from pg_dump.
type postgresTrial struct {
	*trial
	source, target *database
	viaRoot        bool // a partitioned table has one topic
}

func newPostgresTrial(t *testing.T, server *servers.Postgres, seed, port int) *trial {
	r := &postgresTrial{trial: newTrial(t, seed, scalarTypes), source: newDatabase(t, server), target: newDatabase(t, server)}
	r.product, r.viaRoot = r, !r.oneIn(3)
	if r.source.run("SELECT current_setting('server_version_num')::int >= 140000")[0] == "t" {
		r.types = slices.Concat(scalarTypes, multirangeTypes)
	}
	t.Cleanup(r.dropDatabases)
	r.startWorker(port)
	return r.trial
}

func (r *postgresTrial) sourceConfig(common settings) settings {
	return with(with(r.source.capture(r.name), common), settings{
		"publish.via.partition.root": fmt.Sprint(r.viaRoot),
		"interval.handling.mode":     pick(r.generator, list("numeric", "string")),
	})
}

func (r *postgresTrial) advance(int) { r.apply(r.nextStep()) }

func (r *postgresTrial) markEnd() func() error {
	end := r.source.run("SELECT pg_logical_emit_message(true, 'end', '')")[0]
	return func() error {
		return expectValue(r.source, fmt.Sprintf("SELECT confirmed_flush_lsn >= '%s' FROM pg_replication_slots WHERE slot_name = '%s'", end, r.name), "t")
	}
}

func (r *postgresTrial) rows(t *table) (source, copied []string) {
	return r.rowsOf(r.source, t), r.rowsOf(r.target, t)
}

// dropDatabases frees the server's slot and disk for later seeds.
func (r *postgresTrial) dropDatabases() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	admin, err := pgconn.Connect(ctx, r.source.server.URL("postgres"))
	check(r.t, err)
	defer admin.Close(ctx)
	for _, d := range []*database{r.source, r.target} {
		wait.For(r.t, "the end of the slot's reader", func() error { return admin.Exec(ctx, "DROP DATABASE "+d.name+" WITH (FORCE)").Close() })
	}
}

func (r *postgresTrial) createSchema() {
	r.source.run(userTypes + "CREATE SCHEMA logs")
	for want := 2 + r.IntN(4); len(r.tables) < want; {
		t, sql := r.newTable()
		r.apply(step{sql: sql, done: func() { r.tables = append(r.tables, t) }})
	}
	for _, t := range r.tables {
		for range r.IntN(60) {
			r.apply(step{sql: r.insert(t)})
		}
	}
	if !r.restored {
		r.target.run("CREATE SCHEMA logs")
		return
	}
	dump, err := exec.Command(servers.PostgresProgram("pg_dump"), "--schema-only", r.source.server.URL(r.source.name)).Output()
	check(r.t, err)
	restore := exec.Command(servers.PostgresProgram("psql"), "-Xq", "-v", "ON_ERROR_STOP=1", r.target.server.URL(r.target.name))
	restore.Stdin = bytes.NewReader(dump)
	if output, err := restore.CombinedOutput(); err != nil {
		r.t.Fatalf("restoring the schema: %v: %s", err, output)
	}
}

// apply runs a step. It changes a restored copy's tables before the source's transaction commits.
func (r *postgresTrial) apply(s step) {
	sql := s.sql
	migrate := r.restored && s.restored != ""
	if migrate {
		sql = "BEGIN;" + sql
	}
	_, err := r.source.try(sql)
	r.note("%s -- %v", s.sql, err)
	if err != nil {
		// A constraint, a table without a replica identity, or a reference to a deferrable key.
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code[:2] != "23" && e.Code != "55000" {
			r.t.Fatalf("%.2000s: %v", s.sql, err)
		}
		r.source.run("ROLLBACK")
		return
	}
	if migrate {
		r.target.run(s.restored)
		r.source.run("COMMIT")
	}
	if s.done != nil {
		s.done()
	}
}

// sinkOf returns the config of the sink for a schema. An odd name does not survive in a topic's.
func (r *postgresTrial) sinkOf(schema string) settings {
	topics := r.name + `\.` + schema + `\.(.*)`
	cfg := with(r.target.sink(r.name), settings{
		"topics.regex": topics, "transforms.table.regex": topics, "table.name.format": schema + ".${topic}", "tasks.max": pick(r.generator, list("1", "2")),
	})
	if r.oddNames {
		cfg["table.name.format"] = "${source.schema}.${source.table}"
	}
	if r.restored {
		return cfg
	}
	return with(cfg, autoCreate)
}

// copiedTables returns the tables that have a topic.
func (r *postgresTrial) copiedTables() (tables []*table) {
	for _, t := range r.tables {
		if t.partitioning == "" || r.viaRoot {
			tables = append(tables, t)
			continue
		}
		for _, name := range t.partitions {
			tables = append(tables, &table{schema: t.schema, name: name, columns: t.columns, keys: t.keys})
		}
	}
	return tables
}

// rowsOf returns a table's rows as sorted texts, all made by the server. The sink creates a table for
// its first row and a column for its first field, so what is missing counts as empty or NULL.
func (r *postgresTrial) rowsOf(d *database, t *table) []string {
	present := d.run(fmt.Sprintf("SELECT attname FROM pg_attribute WHERE attrelid = to_regclass(%s)", literal(t.String())))
	if len(present) == 0 {
		return nil
	}
	var values []string
	for _, c := range t.writable() {
		value := "NULL"
		if slices.Contains(present, c.name) {
			shown := strings.ReplaceAll(cmp.Or(c.show, "@"), "@", quote(c.name))
			value = fmt.Sprintf("CASE WHEN num_nulls(%s) = 0 THEN concat(%s) END", quote(c.name), shown)
		}
		values = append(values, fmt.Sprintf("(SELECT CASE WHEN length(v) > 200 THEN md5(v) ELSE v END FROM (SELECT %s::text) s (v))", value))
	}
	rows := d.run(fmt.Sprintf("SELECT to_json(ARRAY[%s]) FROM %s", strings.Join(values, ", "), t))
	slices.Sort(rows)
	return rows
}
