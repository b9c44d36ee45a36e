//go:build manual

package mysql

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
)

const (
	emptyTable = "CREATE TABLE t (id int PRIMARY KEY, v varchar(200)); "
	twoRows    = emptyTable + "INSERT INTO t VALUES (1, 'a'), (2, 'b'); "
)

func TestSnapshotThenChanges(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		check(k.t, k.validate())
		k.expect("r[1 a]", "r[2 b]")
		k.exec("INSERT INTO t VALUES (3, ''), (4, NULL); UPDATE t SET v = 'x' WHERE id = 1; DELETE FROM t WHERE id = 2; UPDATE t SET id = 9 WHERE id = 1")
		k.expect("c[3 ]", "c[4 <nil>]", "u[1 x]", "d[2 b]", "d[1 x]", "c[9 x]")
		k.set("snapshot.mode", "always")
		k.expect("t", "r[3 ]", "r[4 <nil>]", "r[9 x]")
		k.exec("TRUNCATE t; INSERT INTO t VALUES (1, 'z')")
		k.expect("t", "c[1 z]")
		k.pollUntil("no lag", func() bool {
			return k.metric("moldau_connect_mysql_lag_bytes")+k.metric("moldau_connect_mysql_lag_seconds") == 0
		})
	})
}

func TestKit(t *testing.T) {
	onEach(t, func(t *testing.T, p *product) {
		connecttest.TestSource(t, p.plugin, func(t *testing.T) connecttest.SourceSystem {
			k := p.database(t, emptyTable+"INSERT INTO t SELECT i - 1, 'a' FROM "+numbers(10)).task("max.batch.size", "4")
			return connecttest.SourceSystem{
				Config:  k.cfg,
				Present: 10,
				Write: func(ctx context.Context, item int) error {
					_, err := k.conn.ExecContext(ctx, "INSERT INTO t VALUES (?, 'b')", item)
					return err
				},
				Item: func(r connect.Record) (int, bool) {
					item, err := strconv.Atoi(fmt.Sprint(r.Key.Value.(*connect.Struct).Values[0]))
					return item, err == nil
				},
			}
		})
	})
}

func TestQueriesAndHeartbeats(t *testing.T) {
	onBoth(t, twoRows+"GRANT UPDATE ON t TO $db", func(k *task) {
		k.set("snapshot.mode", "no_data", "include.query", "true")
		k.expect()
		k.exec(k.Pick("SET binlog_rows_query_log_events = ON; ", "") + "DELETE FROM t WHERE id = 2")
		k.catchUp()
		k.mentions(sourceOf(envelopes(k.stored)[0], "query"), "DELETE FROM t WHERE id = 2")
		k.expect("d[2 b]")
		k.set("heartbeat.interval.ms", "3600000", "heartbeat.action.query", "UPDATE $db.t SET v = 'beat'")
		k.pollSome()
		k.mentions(k.stored[0].Topic, "__debezium-heartbeat.p")
		k.expect("u[1 beat]")
	})
}

func TestTransactionInPieces(t *testing.T) {
	onBoth(t, emptyTable+"CREATE TABLE keyless (v int)", func(k *task) {
		k.set("max.batch.size", "7", "provide.transaction.metadata", "true")
		k.catchUp()
		k.exec("BEGIN; INSERT INTO t SELECT i, 'a' FROM " + numbers(20) + "; INSERT INTO keyless SELECT 1 FROM t; UPDATE t SET v = 'b'; COMMIT")
		for range 6 {
			k.pollSome()
			k.mentions(k.offset()["pieces"], "rows")
			k.crash()
		}
		k.expectOnce("t", "keyless")
		if end := k.stored[len(k.stored)-1].Value.Value.(*connect.Struct); len(k.stored) != 62 || end.Get("event_count") != int64(60) {
			k.t.Fatalf("got %d records, and last %v", len(k.stored), end.Values)
		}
	})
}

func (d *database) compress() {
	if d.product == mySQL {
		d.exec("SET binlog_transaction_compression = ON")
		return
	}
	d.setGlobal("log_bin_compress", "ON")
	d.setGlobal("log_bin_compress_min_len", "10")
}

func TestCompressedEvents(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.catchUp()
		k.compress()
		k.exec("TRUNCATE TABLE t; INSERT INTO t SELECT i, REPEAT('a', 200) FROM " + numbers(50) + "; UPDATE t SET v = 'b' WHERE id < 20; DELETE FROM t WHERE id > 40")
		k.expectOnce("t")
		k.mentions(k.rows("SHOW BINLOG EVENTS IN '"+k.lastFile()+"'"), k.Pick("Transaction_payload", "Update_rows_compressed"))
	})
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestHugeTransactionInBoundedMemory(t *testing.T) {
	const rows, rowBytes = 3000, 50_000
	for _, p := range products { // in turn, because they share the heap
		t.Run(p.name, func(t *testing.T) {
			k := p.database(t, "CREATE TABLE t (id int PRIMARY KEY, v text)").task()
			k.catchUp()
			if p == mySQL {
				k.compress()
			}
			k.exec(fmt.Sprintf("INSERT INTO t SELECT i, REPEAT('a', %d) FROM %s", rowBytes, numbers(rows)))
			start, count := liveHeap(), 0
			k.pollUntil("all rows", func() bool {
				if grown := liveHeap() - start; grown > rows*rowBytes/4 {
					t.Fatalf("the heap has grown by %d bytes", grown)
				}
				count += len(k.stored)
				k.stored = nil
				return count == rows
			})
			k.expect()
		})
	}
}

func TestEventInSeveralPackets(t *testing.T) {
	onBoth(t, "CREATE TABLE t (id int PRIMARY KEY, v longtext)", func(k *task) {
		k.catchUp()
		k.setGlobal("binlog_checksum", "NONE")
		k.exec("INSERT INTO t VALUES (1, REPEAT('a', 17000000)); SET GLOBAL binlog_checksum = CRC32; INSERT INTO t VALUES (2, 'b')")
		k.expectOnce("t")
	})
}

// MariaDB logs the undone rows if the transaction has also done something that cannot be undone.
func TestSavepoints(t *testing.T) {
	onBoth(t, emptyTable+"CREATE TABLE m (id int PRIMARY KEY AUTO_INCREMENT) ENGINE=MyISAM", func(k *task) {
		check(k.t, k.validate())
		k.mentions(&k.log, "has the engine MyISAM")
		k.catchUp()
		lasting := k.Pick("CREATE TEMPORARY TABLE scratch (id int); DROP TEMPORARY TABLE scratch", "INSERT INTO m VALUES (NULL)")
		k.exec(`BEGIN; INSERT INTO m VALUES (NULL); INSERT INTO t VALUES (1, 'kept'); SAVEPOINT a; INSERT INTO t VALUES (2, 'undone'); SAVEPOINT b; ` + lasting + `;
			INSERT INTO t VALUES (3, 'undone'); ROLLBACK TO b; INSERT INTO t VALUES (4, 'undone'); ROLLBACK TO A; INSERT INTO t VALUES (5, 'kept'); COMMIT`)
		k.mentions(k.rows("SHOW BINLOG EVENTS IN '"+k.lastFile()+"'"), k.Pick("SAVEPOINT", "ROLLBACK TO"))
		k.exec("BEGIN; INSERT INTO m VALUES (NULL); INSERT INTO t VALUES (6, 'undone'); " + lasting + "; ROLLBACK")
		k.exec("BEGIN; SAVEPOINT a; INSERT INTO t VALUES (7, 'undone'); " + lasting + "; ROLLBACK TO a; INSERT INTO t VALUES (8, 'kept'); COMMIT")
		k.exec("BEGIN; INSERT INTO t VALUES (9, 'kept'); SAVEPOINT `é`; INSERT INTO t VALUES (10, 'undone'); " + lasting + "; ROLLBACK TO E; COMMIT")
		k.expectOnce("t", "m")
	})
}

// prepare returns the session of a prepared XA transaction.
func (d *database) prepare(xid, change string) *database {
	s := d.session()
	s.exec(fmt.Sprintf("XA START '%[1]s'; %[2]s; XA END '%[1]s'; XA PREPARE '%[1]s'", xid, change))
	return s
}

func TestXA(t *testing.T) {
	onBoth(t, emptyTable, func(k *task) {
		k.prepare("early", "INSERT INTO t VALUES (0, 'same xid')").exec("XA COMMIT 'early'")
		early := k.prepare("early", "INSERT INTO t VALUES (1, 'before the snapshot')")
		k.exec("FLUSH LOCAL BINARY LOGS; FLUSH LOCAL BINARY LOGS")
		k.expect("r[0 same xid]")
		undone, kept := k.prepare("undone", "INSERT INTO t VALUES (2, 'undone')"), k.prepare("kept", "INSERT INTO t VALUES (3, 'kept')")
		late := k.prepare("late", "INSERT INTO t VALUES (4, 'over a restart')")
		k.exec("XA START 'one'; INSERT INTO t VALUES (5, 'one phase'); XA END 'one'; XA COMMIT 'one' ONE PHASE")
		k.expect("c[5 one phase]")
		undone.exec("XA ROLLBACK 'undone'")
		kept.exec("XA COMMIT 'kept'")
		early.exec("XA COMMIT 'early'")
		k.prepare("read", "SELECT * FROM t").exec("XA COMMIT 'read'")
		k.expect("c[3 kept]", "c[1 before the snapshot]")
		k.crash()
		late.exec("XA COMMIT 'late'")
		k.expect("c[4 over a restart]")
	})
}

func TestTagsAndDomains(t *testing.T) {
	onBoth(t, emptyTable, func(k *task) {
		if k.isMySQL80() {
			k.t.Skip("tags came with MySQL 8.3")
		}
		k.catchUp()
		other := k.session()
		other.exec(k.Pick("SET gtid_next = 'AUTOMATIC:batch'", "SET gtid_domain_id = 7"))
		for i := range 3 {
			other.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, 'other')", i))
			k.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, 'plain'); FLUSH LOCAL BINARY LOGS", 10+i))
			k.expectOnce("t")
			k.crash()
		}
		k.mentions(sourceOf(envelopes(k.stored)[0], "gtid"), k.Pick(":batch:1", "7-1-1"))
	})
}

func TestSameServerID(t *testing.T) {
	onBoth(t, emptyTable, func(k *task) {
		k.set("database.server.id", "1")
		tasks := []*task{k, k.task("database.server.id", "1")}
		for i := range 3 {
			k.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, 'a')", i))
			for _, each := range tasks {
				each.expectOnce("t")
				if n := strings.Count(each.log.String(), "streaming changes"); n != 1 {
					k.t.Fatalf("a task has connected %d times", n)
				}
			}
		}
	})
}

func TestNames(t *testing.T) {
	onBoth(t, twoRows+"CREATE TABLE T (v varchar(9) PRIMARY KEY); INSERT INTO T VALUES ('upper'); CREATE TABLE `é x` LIKE t; INSERT INTO `é x` SELECT * FROM t", func(k *task) {
		k.catchUp()
		k.session().exec("SET NAMES latin1, sql_mode = ANSI_QUOTES; TRUNCATE \"\xe9 x\"; TRUNCATE T; INSERT INTO T VALUES ('again')")
		k.expectOnce("t", "T", "é x")
		k.exec("CREATE TABLE `è x` LIKE t; INSERT INTO `è x` VALUES (1, 'a')")
		k.stops("would share the topic p.$db.__x", "DefaultUnicodeTopicNamingStrategy")
		k.set("topic.naming.strategy", "io.debezium.schema.DefaultUnicodeTopicNamingStrategy")
		k.expectCopy("è x")
	})
}
