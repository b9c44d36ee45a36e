//go:build manual

package postgres

import (
	"fmt"
	"maps"
	"testing"

	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

// stop ends the task, waits until its slot is free, and forgets its events.
func (k *task) stop() {
	k.crash()
	k.stored = nil
	wait.Until(k.t, "the slot to be free", func() bool {
		return k.text("SELECT active FROM pg_replication_slots WHERE slot_name = current_database()") == "false"
	})
}

func ownServer(t *testing.T, settings ...string) *servers.Postgres {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts another server")
	}
	server, err := servers.StartPostgres(settings...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	return server
}

const dropSlot = "SELECT pg_drop_replication_slot(current_database());"

func TestSnapshotWhenNeededRemovesTheRowsThatWereDeleted(t *testing.T) {
	k := newTask(t, fourRows+"CREATE TABLE emptied (v int); INSERT INTO emptied VALUES (1)", "snapshot.mode", "when_needed", "skipped.operations", "none")
	k.catchUp()
	k.stop()
	k.expect()
	k.stop()
	k.exec(dropSlot + "DELETE FROM t WHERE id > 10; TRUNCATE emptied")
	k.expect("t", "t", "r[10 0]")

	k.stop()
	k.cfg["skipped.operations"] = "t"
	k.exec(dropSlot)
	if k.expect("r[10 0]"); !k.log.has("may keep rows") {
		t.Error("without truncate events, nothing says that deletes are lost")
	}
}

func TestSnapshotAfterTheOffsetsAreReset(t *testing.T) {
	k := newTask(t, fourRows, "skipped.operations", "none")
	k.catchUp()
	k.stop()
	k.exec(dropSlot + "DELETE FROM t WHERE id > 10")
	k.offsets, k.wasReset = nil, true
	k.expect("t", "r[10 0]")
	k.stop()
	k.expect()
}

func TestStopOutlastsTheGrowthOfARestoredLog(t *testing.T) {
	k := newTask(t, fourRows+"DELETE FROM t WHERE id > 10", "skipped.operations", "none")
	k.catchUp()
	k.stop()
	setLSN := func(lsn string) {
		k.offsets[0].Offset = maps.Clone(k.offsets[0].Offset)
		k.offsets[0].Offset["lsn"] = lsn
	}
	setLSN("FF/0")
	k.expectStoredFailure("was restored")
	setLSN(k.text("pg_current_wal_lsn()::text")) // as if the log had reached the offset
	k.expectStoredFailure("was restored")
	k.cfg["snapshot.mode"] = "when_needed"
	k.poll()
	k.expect("t", "r[10 0]")
}

func TestSnapshotAlways(t *testing.T) {
	k := newTask(t, fourRows+"DELETE FROM t WHERE id > 10", "snapshot.mode", "always")
	k.expect("r[10 0]")
	k.disconnect()
	k.exec("UPDATE t SET v = 1")
	k.expect("u[10 1]")
	k.stop()
	k.poll()
	k.expect("r[10 1]")
}

func TestSlotThatTheServerHasInvalidated(t *testing.T) {
	k := newDatabase(t, ownServer(t, "max_slot_wal_keep_size=16MB"), fourRows+"DELETE FROM t WHERE id > 10").task("skipped.operations", "none")
	k.catchUp()
	k.stop()
	wait.Until(t, "the slot to be lost", func() bool {
		k.exec("UPDATE t SET v = 1; SELECT pg_switch_wal()")
		k.exec("CHECKPOINT")
		return k.text("SELECT wal_status FROM pg_replication_slots") == "lost"
	})
	k.expectFailure("set snapshot.mode=when_needed")
	k.cfg["snapshot.mode"] = "when_needed"
	if err := postgres.Source.Validate(t.Context(), k.connector(k.cfg)); err != nil {
		t.Error(err)
	}
	k.expect("t", "r[10 1]")
}

func TestSlotOfAnotherClusterIsNotTaken(t *testing.T) {
	k := newTask(t, fourRows+"DELETE FROM t WHERE id > 10", "snapshot.mode", "when_needed", "skipped.operations", "none")
	k.catchUp()
	k.stop()
	k.offsets[0].Offset = maps.Clone(k.offsets[0].Offset)
	k.offsets[0].Offset["system"] = "1"
	k.expectFailure("is not this connector's")
	k.cfg["slot.name"] += "_own"
	k.poll()
	k.expect("t", "r[10 0]")
}

func TestCaptureFollowsAFailover(t *testing.T) {
	needVersion(t, 17, "failover slots")
	primary := ownServer(t)
	k := newDatabase(t, primary, fourRows+"DELETE FROM t WHERE id > 10").task("slot.failover", "true", "skipped.operations", "none")
	server, err := primary.StartStandby()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	standby := &database{t: t, server: server, name: k.name, conn: server.Connect(t, k.name)}
	// ahead goes on after the standby has stopped following, and so delivers a change that is then lost.
	ahead := k.database.task("slot.failover", "true", "skipped.operations", "none", "slot.name", "ahead")
	replicate := func() {
		end := k.text("pg_current_wal_flush_lsn()")
		wait.Until(t, "the standby", func() bool { return standby.text("pg_last_wal_replay_lsn() >= '"+end+"'") == "true" })
	}
	wait.Until(t, "the slots to be copied", func() bool {
		k.exec("SELECT pg_current_xact_id(), pg_log_standby_snapshot()")
		k.catchUp()
		ahead.catchUp()
		replicate()
		// It fails if a slot has just been confirmed beyond what the standby has.
		_, err := standby.conn.Exec(t.Context(), "SELECT pg_sync_replication_slots()")
		return err == nil && standby.text("SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == "2"
	})
	k.stop()
	k.exec("INSERT INTO t VALUES (20, 0)")
	replicate()
	standby.exec("SELECT pg_promote()")
	k.exec("INSERT INTO t VALUES (99, 0)")
	ahead.catchUp()
	ahead.stop()
	primary.Crash()
	standby.exec("INSERT INTO t VALUES (30, 0); CREATE TEMP TABLE filler AS SELECT generate_series(1, 1000)")
	for _, each := range []*task{k, ahead} {
		each.database = standby
		each.cfg["database.port"] = fmt.Sprint(server.Port)
	}
	k.expect("c[20 0]", "c[30 0]")
	ahead.expectFailure("the server was promoted or restored")
	ahead.cfg["snapshot.mode"] = "when_needed"
	ahead.poll()
	ahead.expect("t", "r[10 0]", "r[20 0]", "r[30 0]")
}
