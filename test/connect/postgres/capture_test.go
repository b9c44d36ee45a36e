//go:build manual

package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/test/harness/wait"
)

const fourRows = "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT i * 10, 0 FROM generate_series(1, 4) i;"

func TestKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the kit restarts the task a hundred times")
	}
	connecttest.TestSource(t, postgres.Source, func(t *testing.T) connecttest.SourceSystem {
		t.Parallel()
		d := newDatabase(t, shared, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(0, 19)")
		admin := shared.Connect(t, "postgres")
		return connecttest.SourceSystem{
			Config: d.config("max.batch.size", "3"), Present: 20,
			Write: func(ctx context.Context, item int) error {
				_, err := d.conn.Exec(ctx, "INSERT INTO t VALUES ($1)", item)
				return err
			},
			Item: func(r connect.Record) (int, bool) { return int(r.Key.Value.(*connect.Struct).Values[0].(int32)), true },
			Outage: func() func() {
				allow := func(allowed bool) {
					if _, err := admin.Exec(t.Context(), fmt.Sprint("ALTER DATABASE ", d.name, " ALLOW_CONNECTIONS ", allowed)); err != nil {
						t.Error(err)
					}
				}
				allow(false)
				d.disconnect()
				return func() { allow(true) }
			},
		}
	})
}

// disconnect ends the connector's connections.
func (d *database) disconnect() {
	d.exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND application_name LIKE 'moldau%'")
}

func TestInterruptedSnapshotRepeatsAndLosesNothing(t *testing.T) {
	k := newTask(t, "CREATE TABLE done (id int PRIMARY KEY); INSERT INTO done VALUES (1);"+fourRows+"CREATE TABLE later (id int PRIMARY KEY)", "max.batch.size", "3")
	k.poll()
	k.crash()
	k.exec(`INSERT INTO done VALUES (2); INSERT INTO later VALUES (3); UPDATE t SET v = 1; INSERT INTO t VALUES (15, 2), (25, 2);
		DELETE FROM t WHERE id = 30; UPDATE t SET id = 50 WHERE id = 10; UPDATE t SET id = 5 WHERE id = 40`)
	k.expect("r[1]", "r[10 0]", "r[20 0]", "r[25 2]", "r[50 1]", "r[3]", "c[2]", "u[10 1]", "u[20 1]", "c[15 2]", "d[10]", "c[5 1]")
	k.exec("UPDATE t SET v = 3 WHERE id = 50")
	k.expect("u[50 3]")
}

func TestInterruptedSnapshotComparesKeysAsTheDatabaseDoes(t *testing.T) {
	k := newTask(t, `CREATE EXTENSION citext; CREATE TABLE t (n numeric(3), name citext, PRIMARY KEY (name, n));
		INSERT INTO t VALUES (9, 'a'), (9, 'B'), (10, 'B'), (1, 'c')`, "max.batch.size", "2")
	k.poll()
	k.crash()
	k.exec("INSERT INTO t VALUES (1, 'aa'), (8, 'b'), (11, 'b'), (0, 'C')")
	k.expect("r[9 a]", "r[9 B]", "r[10 B]", "r[11 b]", "r[0 C]", "r[1 c]", "c[1 aa]", "c[8 b]")
}

func TestTruncationDuringAnInterruptedSnapshot(t *testing.T) {
	k := newTask(t, fourRows, "max.batch.size", "2", "skipped.operations", "none")
	k.poll()
	k.crash()
	k.exec("TRUNCATE t")
	k.exec("INSERT INTO t VALUES (10, 1), (30, 1)")
	k.expect("r[10 0]", "r[20 0]", "r[30 1]", "t", "c[10 1]", "c[30 1]")
}

// Without transactions, a row beyond the stored offset may have been written before the crash.
func TestAtLeastOnceDeliversTheDeleteOfARowBeyondTheOffset(t *testing.T) {
	k := newTask(t, fourRows, "max.batch.size", "2")
	k.atLeastOnce = true
	k.poll()
	k.crash()
	k.exec("DELETE FROM t WHERE id = 30")
	k.expect("r[10 0]", "r[20 0]", "r[40 0]", "d[30]")

	k.crash()
	k.offsets = nil
	k.exec("DELETE FROM t WHERE id = 40")
	k.settle()
	if got := strings.Join(events(k.stored), " "); !strings.HasSuffix(got, "d[40] r[10 0] r[20 0]") {
		t.Errorf("after a crash before the first offset, got %q", got)
	}
}

func TestSnapshotOfATableWithoutKeyIsOneTransaction(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (1), (2)", "max.batch.size", "2")
	if batch := k.poll(); !batch.Partial || batch.Offsets != nil {
		t.Fatalf("the first batch is not partial: %+v", batch)
	}
	k.crash()
	k.exec("INSERT INTO t VALUES (3)")
	k.expect("r[1]", "r[1]", "r[2]", "r[3]")
}

func TestLostConnectionAfterAPartialBatchFailsTheTask(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (2), (3); CREATE TABLE u (v int)", "max.batch.size", "1")
	k.poll()
	k.disconnect()
	k.failure()
	k.expect("r[1]", "r[2]", "r[3]")
}

func TestLargeTransactionResumesInTheMiddle(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (id int PRIMARY KEY)", "max.batch.size", "10")
	k.catchUp()
	// COPY logs many rows under one LSN, so an LSN alone cannot say where to resume.
	var rows string
	var want []string
	for i := range 30 {
		rows, want = fmt.Sprintln(rows+fmt.Sprint(i)), append(want, fmt.Sprintf("c[%d]", i))
	}
	if _, err := k.conn.PgConn().CopyFrom(t.Context(), strings.NewReader(rows), "COPY t FROM STDIN"); err != nil {
		t.Fatal(err)
	}
	k.pollUntil("the first piece", func() bool { return len(k.stored) > 0 })
	if len(k.stored) != 11 {
		t.Fatalf("the first piece has %d events", len(k.stored))
	}
	k.crash()
	k.pollUntil("the second piece", func() bool { return len(k.stored) > 11 })
	k.disconnect()
	k.expect(want...)
}

func TestBatchesEndBetweenSmallTransactionsAndAreBoundedInBytes(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (id serial PRIMARY KEY, v text)", "max.batch.size", "10")
	k.catchUp()
	for range 4 {
		k.exec("INSERT INTO t SELECT FROM generate_series(1, 7)")
	}
	k.pollUntil("four transactions", func() bool {
		if len(k.stored)%7 != 0 {
			t.Fatalf("a batch ends after %d events", len(k.stored))
		}
		return len(k.stored) == 28
	})
	k.exec("INSERT INTO t (v) SELECT repeat('x', 3 << 20) FROM generate_series(1, 3)")
	k.pollUntil("large rows", func() bool { return len(k.stored) > 28 })
	if len(k.stored) != 30 {
		t.Errorf("the batch has %d rows of 3 MiB", len(k.stored)-28)
	}
}

func TestSlotIsConfirmedOnlyAsFarAsIsStored(t *testing.T) {
	k := newTask(t, fourRows)
	k.catchUp()
	k.exec("UPDATE t SET v = 1 WHERE id = 10")
	wait.Until(t, "the update", func() bool {
		batch, err := k.read()
		if batch.Done != nil {
			batch.Done(connect.Receipt{Err: errors.New("not stored")})
		}
		return err != nil || len(batch.Records) > 0
	})
	k.crash()
	k.stored = nil
	k.expect("u[10 1]")
}

func TestIdleSlotAdvancesAndShowsItsLag(t *testing.T) {
	const lag, size = "moldau_connect_postgres_slot_lag_bytes", 1 << 20
	k := newTask(t, fourRows)
	k.catchUp()
	other := newDatabase(t, shared, "CREATE TABLE busy AS SELECT generate_series(1, 40000)")
	end := other.text("pg_current_wal_lsn()")
	wait.Until(t, "the lag to show while nothing polls", func() bool {
		return k.gauge(lag) > size && k.gauge("moldau_connect_postgres_slot_retained_bytes") > size
	})
	k.pollUntil("the slot to advance", func() bool {
		return k.gauge(lag) < size && k.text("SELECT confirmed_flush_lsn >= '"+end+"' FROM pg_replication_slots WHERE slot_name = current_database()") == "true"
	})
}

func TestLostChangesFailTheTask(t *testing.T) {
	k := newTask(t, fourRows)
	k.catchUp()
	k.crash()
	wait.Until(t, "the slot to be free", func() bool {
		return k.text("SELECT active FROM pg_replication_slots WHERE slot_name = current_database()") == "false"
	})
	for _, step := range [][2]string{
		{"SELECT pg_drop_replication_slot(current_database())", "does not exist, so the changes since"},
		{"SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')", "beyond the stored offset"},
	} {
		if k.exec(step[0]); !strings.Contains(k.failure().Error(), step[1]) {
			t.Errorf("after %s: %v", step[0], k.failure())
		}
	}
}

func TestChangesOlderThanTheCatalog(t *testing.T) {
	k := newTask(t, "CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, v int, d int DEFAULT 5); CREATE TABLE gone (id int PRIMARY KEY, v e)")
	k.catchUp()
	k.crash()
	k.exec("INSERT INTO t VALUES (1, NULL, NULL); INSERT INTO gone VALUES (2, 'a'); DELETE FROM gone")
	k.exec("UPDATE t SET v = 1; ALTER TABLE t ALTER v SET NOT NULL; DROP TABLE gone; DROP TYPE e")
	k.expect("c[1 <nil> <nil>]", "c[2 a]", "d[2]", "u[1 1 <nil>]")
}

func TestValueThatDoesNotFitFailsUntilTheConfigIsChanged(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (id int PRIMARY KEY, n numeric(5,2))")
	k.catchUp()
	k.exec("INSERT INTO t VALUES (1, 'NaN')")
	if err := k.failure().Error(); !strings.Contains(err, "table public.t") || !strings.Contains(err, "column n: a decimal cannot hold NaN; set decimal.handling.mode") {
		t.Error(err)
	}
	k.cfg["decimal.handling.mode"] = "string"
	k.expect("c[1 NAN]")
}

func TestNamesStayText(t *testing.T) {
	const table = `"s"";--"."t'; DROP TABLE t; --"`
	k := newTask(t, fourRows+`CREATE SCHEMA "s"";--"; CREATE TABLE `+table+` ("k"")" text PRIMARY KEY); INSERT INTO `+table+` VALUES ('a'');--'), ('b')`,
		"max.batch.size", "1", "schema.exclude.list", "public", "publication.autocreate.mode", "filtered", "publication.name", `P'", x`)
	k.poll()
	k.crash()
	k.exec("INSERT INTO " + table + " VALUES ('a')")
	if want := "p.s__--.t___DROP_TABLE_t__--"; k.stored[0].Topic != want {
		t.Errorf("the topic is %s, want %s", k.stored[0].Topic, want)
	}
	k.expect("r[a');--]", "r[b]", "c[a]")
	if got := k.text("SELECT count(*) FROM t") + k.text("SELECT string_agg(pubname || tablename, '') FROM pg_publication_tables"); got != `4P'", xt'; DROP TABLE t; --` {
		t.Error(got)
	}
}

func TestSnapshotHasWhatThePublicationPublishes(t *testing.T) {
	needVersion(t, 15, "lists of columns and row filters")
	k := newTask(t, `CREATE TABLE t (id int PRIMARY KEY, v int, secret int); CREATE TABLE child () INHERITS (t);
		CREATE TABLE parts (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parts DEFAULT;
		CREATE PUBLICATION dbz_publication FOR TABLE ONLY t (id, v) WHERE (id > 1), parts WITH (publish_via_partition_root);
		INSERT INTO t VALUES (1, 0, 0), (2, 0, 0); INSERT INTO child VALUES (3, 0, 0); INSERT INTO parts VALUES (4)`)
	k.expect("r[2 0]", "r[4]")
	k.exec("INSERT INTO t VALUES (0, 0, 0), (5, 0, 0); INSERT INTO parts VALUES (6)")
	k.expect("c[5 0]", "c[6]")
}

func TestDryRunChangesNothing(t *testing.T) {
	k := newTask(t, fourRows)
	k.dryRun = true
	for range 2 {
		if batch := k.poll(); batch.Done != nil || batch.Offsets != nil {
			t.Errorf("a batch of a dry run has offsets: %+v", batch)
		}
	}
	if got := events(k.pending); !slices.Equal(got, []string{"r[10 0]", "r[20 0]", "r[30 0]", "r[40 0]"}) {
		t.Error(got)
	}
	if n := k.text("(SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots WHERE database = current_database())"); n != "0" {
		t.Errorf("%s slots and publications were created", n)
	}
}
