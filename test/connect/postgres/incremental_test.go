//go:build manual

package postgres

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/connect"
)

// lockedText collects what a task logs.
type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) has(part string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), part)
}

// incremental reports whether a record is an event of a snapshot that runs beside the stream.
func incremental(r connect.Record) bool {
	e, ok := r.Value.Value.(*connect.Struct)
	return ok && e.Get("source").(*connect.Struct).Get("snapshot") == "incremental"
}

func (k *task) request(table string, keys ...[]string) {
	k.t.Helper()
	if err := k.source.(connect.Snapshotter).Snapshot(k.t.Context(), connect.SnapshotRequest{Table: table, Keys: keys}); err != nil {
		k.t.Fatal(err)
	}
}

func (k *task) progress() []connect.SnapshotProgress {
	return k.source.(connect.Snapshotter).Snapshots()
}

func (k *task) awaitObstacle(part string) {
	k.t.Helper()
	k.pollUntil("the obstacle "+part, func() bool { return strings.Contains(fmt.Sprint(k.progress()), part) })
}

// settle restarts the task, which makes it read the catalog, and polls until it has nothing to do.
func (k *task) settle() {
	k.t.Helper()
	k.crash()
	k.poll()
	k.finish()
}

func (k *task) finish() {
	k.t.Helper()
	k.catchUp()
	k.pollUntil("the end of the snapshots", func() bool {
		return !slices.ContainsFunc(k.progress(), func(p connect.SnapshotProgress) bool {
			return p.State == connect.SnapshotWaiting || p.State == connect.SnapshotRunning
		})
	})
}

func (k *task) expectFinished(want ...string) {
	k.t.Helper()
	k.finish()
	k.expect(want...)
}

func TestRequestedSnapshotResumesAndWritesNothing(t *testing.T) {
	k := newTask(t, fourRows, "snapshot.mode", "no_data", "incremental.snapshot.chunk.size", "2")
	k.catchUp()
	// A transaction of the connector that wrote would fail.
	k.exec("ALTER DATABASE " + k.name + " SET default_transaction_read_only = on")
	k.settle()
	k.request("public.t")
	k.pollUntil("the first chunk", func() bool { return len(k.stored) > 0 })
	if p := k.progress()[0]; p.State != connect.SnapshotRunning || p.Rows != 2 || p.Reason != "requested" {
		t.Errorf("got %+v", p)
	}
	if locks := k.text("SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database WHERE datname = current_database() AND relation = 't'::regclass AND mode = 'AccessShareLock'"); locks != "0" {
		t.Errorf("%s locks are held between chunks", locks)
	}
	k.crash()
	k.exec("UPDATE t SET v = 1 WHERE id IN (10, 40); UPDATE t SET id = 5 WHERE id = 30")
	k.poll()
	k.expectFinished("r[10 0]", "r[20 0]", "u[10 1]", "u[40 1]", "d[30]", "c[5 0]", "r[40 1]")
	if p := k.progress()[0]; p.State != connect.SnapshotDone || p.Rows != 3 {
		t.Errorf("got %+v", p)
	}
}

func TestSnapshotOfKeys(t *testing.T) {
	k := newTask(t, `CREATE EXTENSION citext; CREATE TABLE t (name citext, n int, v text NOT NULL, PRIMARY KEY (n, name));
		INSERT INTO t VALUES ('a', 1, 'x'), ('b', 2, 'y'); CREATE TABLE keyless (v int)`, "snapshot.mode", "no_data", "incremental.snapshot.chunk.size", "2")
	k.catchUp()
	k.request("public.t", []string{"01", "a"}, []string{"3", `'"`}, []string{"2", "B"})
	k.expectFinished("r[a 1 x]", `d[3 '"]`, "d[2 B]", "r[b 2 y]")
	for want, request := range map[string]connect.SnapshotRequest{
		"is not captured":              {Table: "t"},
		"give it a primary key":        {Table: "public.keyless"},
		"the table's key has 2":        {Table: "public.t", Keys: [][]string{{"1"}}},
		"invalid input syntax for typ": {Table: "public.t", Keys: [][]string{{"x", "a"}}},
	} {
		if err := k.source.(connect.Snapshotter).Snapshot(t.Context(), request); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", request, err)
		}
	}
}

func TestSnapshotWaitsForALockWhileChangesFlowAndCanBeCancelled(t *testing.T) {
	k := newTask(t, fourRows+"CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)", "snapshot.mode", "no_data")
	k.catchUp()
	locker := &database{t: t, conn: shared.Connect(t, k.name)}
	locker.exec("BEGIN; LOCK t")
	k.request("public.t")
	k.request("public.u")
	k.awaitObstacle("another session has locked")
	k.pollUntil("the other table", func() bool { return len(k.stored) > 0 })
	k.exec("INSERT INTO u VALUES (2)")
	k.expect("r[1]", "c[2]")
	if n := k.gauge("moldau_connect_postgres_snapshots_obstructed"); n != 1 {
		t.Errorf("%v snapshots are obstructed", n)
	}
	if err := k.source.(connect.Snapshotter).Snapshot(t.Context(), connect.SnapshotRequest{Table: "public.t", Cancel: true}); err != nil {
		t.Fatal(err)
	}
	if k.poll(); k.progress()[0].State != connect.SnapshotCancelled {
		t.Errorf("got %+v", k.progress())
	}
	locker.exec("COMMIT")
	k.settle()
	k.expect()
}

func TestChunksAreBoundedInBytes(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (id serial PRIMARY KEY, v text); INSERT INTO t (v) SELECT repeat('x', 3 << 20) FROM generate_series(1, 4)", "snapshot.mode", "no_data")
	k.catchUp()
	k.request("public.t")
	k.pollUntil("a chunk", func() bool { return len(k.stored) > 0 })
	first := len(k.stored)
	if k.finish(); first != 2 || len(k.stored) != 4 {
		t.Errorf("the first chunk has %d rows of %d", first, len(k.stored))
	}
}

// The stream has delivered the update before the restart, and queries still see the old row.
func TestChunkDoesNotFollowAChangeThatIsNotVisible(t *testing.T) {
	server := ownServer(t, "synchronous_standby_names=absent", "synchronous_commit=local")
	k := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0)").task("snapshot.mode", "no_data")
	k.catchUp()
	writer, done := server.Connect(t, k.name), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = writer.Exec(t.Context(), "SET synchronous_commit = on; UPDATE t SET v = 1")
	}()
	k.pollUntil("the update", func() bool { return len(k.stored) > 0 })
	k.crash()
	k.poll()
	k.request("public.t")
	k.awaitObstacle("has written to the table")
	k.exec("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	<-done
	xid := k.text("pg_snapshot_xmax(pg_current_snapshot())")
	k.expectFinished("u[1 1]", "r[1 1]")
	if after := k.text("pg_snapshot_xmax(pg_current_snapshot())"); after != xid {
		t.Errorf("the next transaction was %s before the snapshot, and is %s", xid, after)
	}
}

func TestChangesWithoutEventsAreRead(t *testing.T) {
	const (
		plain = `CREATE TYPE e AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, v e); INSERT INTO t VALUES (1, 'a');
			ALTER TABLE t ADD n int DEFAULT 2; CREATE PUBLICATION dbz_publication FOR TABLE t; CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (7)`
		parts = `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);
			CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2); INSERT INTO t VALUES (1), (2);
			CREATE PUBLICATION dbz_publication FOR TABLE t WITH (publish_via_partition_root)`
	)
	type step struct{ change, want string }
	for name, c := range map[string]struct {
		setup string
		steps []step
	}{
		"columns": {plain, []step{
			{"VACUUM FULL t", ""},
			{"CLUSTER t USING t_pkey", ""},
			{"ALTER TABLE t ADD x int, ALTER n SET NOT NULL", ""},
			{"ALTER TABLE t DROP x", ""},
			{"ALTER TABLE t ALTER n TYPE int USING n + 1", "r[1 a 3]"},
			{"ALTER TYPE e RENAME VALUE 'a' TO 'b'", "r[1 b 3]"},
			{"ALTER TABLE t RENAME n TO m", "r[1 b 3]"},
			{"ALTER TABLE t ADD y int DEFAULT 4", "r[1 b 3 4]"},
			{"ALTER TABLE t DROP y, ADD z serial", "r[1 b 3 1]"},
		}},
		"tables": {plain, []step{
			{"ALTER PUBLICATION dbz_publication ADD TABLE u", "r[7]"},
			{"ALTER TABLE t ALTER id TYPE int USING id + 1", "t r[2 a 2]"},
			{"ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)", "t r[2 a 2]"},
			{"ALTER PUBLICATION dbz_publication DROP TABLE u; UPDATE u SET id = 8; ALTER PUBLICATION dbz_publication ADD TABLE u", "t r[8]"},
			{"DROP TABLE u", ""},
			{"CREATE TABLE u (id int PRIMARY KEY); ALTER PUBLICATION dbz_publication ADD TABLE u", "t"},
		}},
		"converted before it was seen": {"", []step{
			{"CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); ALTER TABLE t ALTER id TYPE int USING id + 1", "c[1] t r[2]"},
		}},
		"partitions": {parts, []step{
			{"CREATE TABLE t3 (id int PRIMARY KEY); INSERT INTO t3 VALUES (3); ALTER TABLE t ATTACH PARTITION t3 FOR VALUES IN (3)", "r[3]"},
			{"ALTER TABLE t DETACH PARTITION t1", "t r[2] r[3]"},
			{"TRUNCATE t2", "t r[3]"},
			{"ALTER TABLE t ADD n int DEFAULT 1", "r[3 1]"},
			{"ALTER TABLE t DETACH PARTITION t3; UPDATE t3 SET n = 2; ALTER TABLE t ATTACH PARTITION t3 FOR VALUES IN (3)", "t r[3 2]"},
		}},
		"partitions with their own topics": {parts + "; ALTER PUBLICATION dbz_publication SET (publish_via_partition_root = false)", []step{
			{"ALTER TABLE t DETACH PARTITION t1; DELETE FROM t1; ALTER TABLE t ATTACH PARTITION t1 FOR VALUES IN (1)", "t"},
			{"ALTER PUBLICATION dbz_publication DROP TABLE t; ALTER PUBLICATION dbz_publication ADD TABLE t", "t t r[2]"},
		}},
		"operations": {plain, []step{
			{"ALTER PUBLICATION dbz_publication SET (publish = 'insert'); UPDATE t SET n = 3", ""},
			{"ALTER PUBLICATION dbz_publication SET (publish = 'insert, update, delete, truncate')", "t r[1 a 3]"},
		}},
		"composite types": {"CREATE TYPE c AS (a int, b int); CREATE TABLE t (id int PRIMARY KEY, v c); INSERT INTO t VALUES (1, (1, 2))", []step{
			{"ALTER TYPE c RENAME ATTRIBUTE a TO x", ""},
			{"ALTER TYPE c DROP ATTRIBUTE b, ADD ATTRIBUTE b int", "r[1 (1,)]"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTask(t, c.setup, "skipped.operations", "none")
			k.catchUp()
			for _, s := range c.steps {
				k.crash()
				k.stored = nil
				k.exec(s.change)
				k.settle()
				if got := strings.Join(events(k.stored), " "); got != s.want {
					t.Fatalf("after %s got %q, want %q", s.change, got, s.want)
				}
			}
		})
	}
}

func TestTableIsReadWhenItIsAddedToARunningTaskOrToTheConfig(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 2); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (7)",
		"table.exclude.list", "public.u", "column.exclude.list", "public.t.v")
	k.expect("r[1]")
	k.exec("ALTER TABLE t ADD n int DEFAULT 3")
	k.pollUntil("the rewritten row", func() bool { return len(k.stored) > 0 })
	k.expectFinished("r[1 3]")
	delete(k.cfg, "table.exclude.list")
	delete(k.cfg, "column.exclude.list")
	k.settle()
	k.expect("r[1 2 3]", "r[7]")
}

func TestWhatNoSnapshotRepairsIsReported(t *testing.T) {
	k := newTask(t, fourRows)
	k.catchUp()
	k.exec("ALTER TABLE t ALTER id TYPE int USING id + 1")
	k.pollUntil("the warning", func() bool { return k.log.has("may keep rows") })
	k.cfg["incremental.snapshot.automatic"] = "false"
	k.pollUntil("the snapshot", func() bool { return k.progress()[0].State == connect.SnapshotDone })
	k.crash()
	k.exec("ALTER TABLE t ADD n int DEFAULT 1")
	k.pollUntil("the warning", func() bool { return k.log.has("automatic snapshots are off") })
}

func TestNewTableWithoutAKeyNeedsNoSnapshotUntilItIsRenamed(t *testing.T) {
	k := newTask(t, "")
	k.catchUp()
	k.exec("CREATE TABLE keyless (v int); INSERT INTO keyless VALUES (1)")
	if k.expect("c[1]"); len(k.progress()) > 0 {
		t.Errorf("got %+v", k.progress())
	}
	k.exec("ALTER TABLE keyless RENAME TO other")
	if err := k.failure(); !strings.Contains(err.Error(), "give it a primary key") {
		t.Errorf("got %v", err)
	}
}

func TestRewrittenTableWithoutAKeyStopsTheTask(t *testing.T) {
	k := newTask(t, "CREATE TABLE keyless (v int); INSERT INTO keyless VALUES (1)")
	k.expect("r[1]")
	k.exec("ALTER TABLE keyless ADD n int DEFAULT 1")
	if err := k.failure(); !strings.Contains(err.Error(), "incremental.snapshot.automatic=false") {
		t.Fatalf("got %v", err)
	}
	k.cfg["incremental.snapshot.automatic"] = "false"
	k.crash()
	k.exec("INSERT INTO keyless VALUES (2, 2)")
	k.expect("c[2 2]")
	k.pollUntil("the warning", func() bool { return k.log.has("automatic snapshots are off") || k.log.has("cannot go on") })
}

func TestOffsetOfRelease020GoesOnWithoutASnapshot(t *testing.T) {
	k := newTask(t, fourRows)
	k.catchUp()
	k.crash()
	k.stored = nil
	k.offsets = []connect.SourceOffset{{Partition: map[string]any{"server": "p"}, Offset: map[string]any{"format": int64(1), "lsn": k.offsets[0].Offset["lsn"]}}}
	k.exec("UPDATE t SET v = 1 WHERE id = 10")
	k.settle()
	k.settle()
	k.expect("u[10 1]")
}

func TestBatchHasOnlyTheOffsetsOfTablesThatHaveChanged(t *testing.T) {
	k := newTask(t, fourRows+"CREATE TABLE u (id int PRIMARY KEY)")
	k.catchUp()
	k.crash()
	k.exec("INSERT INTO u VALUES (1)")
	for stored := len(k.stored); len(k.stored) == stored; {
		if offsets := k.poll().Offsets; len(offsets) > 1 {
			t.Fatalf("got %v", offsets)
		}
	}
}

func TestNewSnapshotKeepsTheDeletesThatTheSlotHas(t *testing.T) {
	k := newTask(t, fourRows+"CREATE TABLE u (id int PRIMARY KEY)")
	k.catchUp()
	k.crash()
	k.stored, k.offsets = nil, nil
	k.exec("INSERT INTO u VALUES (1); DELETE FROM t WHERE id IN (20, 30); INSERT INTO t VALUES (30, 1)")
	k.exec("ALTER TABLE t ALTER v TYPE int USING v + 5")
	k.poll()
	k.expectFinished("r[10 5]", "r[30 6]", "r[40 5]", "r[1]", "d[20]", "d[30]", "c[30 1]", "r[10 5]", "r[30 6]", "r[40 5]")
}

func TestRepeatedChangeOfADroppedPartitionLeavesNoRow(t *testing.T) {
	k := newTask(t, `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10);
		CREATE TABLE high PARTITION OF t DEFAULT; INSERT INTO t VALUES (1), (11)`, "publish.via.partition.root", "true", "skipped.operations", "none")
	k.catchUp()
	k.crash()
	k.stored, k.offsets = nil, nil
	k.exec("UPDATE t SET id = 2 WHERE id = 1; DROP TABLE low")
	k.poll()
	k.expectFinished("r[11]", "d[1]", "c[2]", "t", "r[11]")
}

func TestRepeatedTruncationIsNotEarlierThanTheSnapshot(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (v int)", "skipped.operations", "none")
	k.catchUp()
	k.crash()
	k.stored, k.offsets = nil, nil
	k.exec("TRUNCATE t; INSERT INTO t VALUES (1)")
	k.catchUp()
	stored := k.stored
	k.expect("r[1]", "t", "c[1]")
	source := func(i int) *connect.Struct {
		return stored[i].Value.Value.(*connect.Struct).Get("source").(*connect.Struct)
	}
	if source(1).Get("lsn") != source(0).Get("lsn") || source(1).Get("snapshot") != "true" {
		t.Errorf("the row has the source %v, and the truncation %v", source(0).Values, source(1).Values)
	}
}

// documents has a large value that updates leave alone, in a table that is not published yet.
const documents = `CREATE TABLE t (id int PRIMARY KEY, n int, body varchar); ALTER TABLE t ALTER body SET STORAGE EXTERNAL;
	INSERT INTO t VALUES (1, 0, repeat('x', 3000)); CREATE PUBLICATION dbz_publication;`

// bodies applies the stored events as the SQL sink does, and returns the length of each row's last value.
func (k *task) bodies() map[any]int {
	lengths := map[any]int{}
	for _, r := range k.stored {
		e, ok := r.Value.Value.(*connect.Struct)
		if !ok {
			continue
		}
		id := r.Key.Value.(*connect.Struct).Values[0]
		after, ok := e.Get("after").(*connect.Struct)
		if !ok {
			delete(lengths, id)
			continue
		}
		body, _ := after.Values[2].(string)
		if _, exists := lengths[id]; body != "__debezium_unavailable_value" {
			lengths[id] = len(body)
		} else if !exists {
			k.t.Fatalf("an event has a placeholder for row %v, which the copy lacks", id)
		}
	}
	return lengths
}

func TestUpdateOfARowThatTheCopyLacksIsComplete(t *testing.T) {
	k := newTask(t, documents, "status.update.interval.ms", "3600000")
	k.pollUntil("the stream", func() bool { return k.log.has("streaming changes") })
	k.exec("ALTER PUBLICATION dbz_publication ADD TABLE t")
	k.exec("UPDATE t SET n = 1")
	k.pollUntil("the update and the row", func() bool { return len(k.stored) == 2 })
	if got := k.bodies(); got[int32(1)] != 3000 {
		t.Error(got)
	}
}

func TestLargeValueOutlivesANewKeyAndAnAlteredColumn(t *testing.T) {
	for _, later := range []string{"RENAME body TO other", "RENAME id TO other", "ALTER body TYPE text"} {
		t.Run(later, func(t *testing.T) {
			k := newTask(t, documents+"ALTER PUBLICATION dbz_publication ADD TABLE t", "incremental.snapshot.automatic", "false")
			k.catchUp()
			k.crash()
			k.exec("UPDATE t SET id = 2")
			k.exec("ALTER TABLE t " + later)
			k.settle()
			if got := k.bodies(); !maps.Equal(got, map[any]int{int32(2): 3000}) {
				t.Error(got)
			}
		})
	}
}
