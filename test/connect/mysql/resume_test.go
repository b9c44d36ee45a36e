//go:build manual

package mysql

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

func (d *database) lastFile() string {
	files := d.rows("SHOW BINARY LOGS")
	return files[len(files)-1][0].(string)
}

// purge starts a new file of the log, and removes the others.
func (d *database) purge() {
	d.exec("FLUSH LOCAL BINARY LOGS")
	d.purgeOlder()
}

func (d *database) purgeOlder() {
	wait.Until(d.t, "the purge", func() bool {
		d.exec("PURGE BINARY LOGS TO '" + d.lastFile() + "'")
		return len(d.rows("SHOW BINARY LOGS")) == 1
	})
}

// reset makes the server forget its log and GTIDs, in a later second than it began the last file.
func (d *database) reset() {
	d.exec("DO SLEEP(1)")
	wait.Until(d.t, "the end of the log's readers", func() bool { return !strings.Contains(fmt.Sprint(d.rows("SHOW PROCESSLIST")), "Binlog Dump") })
	d.exec(d.resetStatement())
}

func (d *database) isMySQL80() bool { return strings.HasPrefix(d.text("VERSION()"), "8.0.") }

func (d *database) resetStatement() string {
	if d.product == mariaDB || d.isMySQL80() {
		return "RESET MASTER"
	}
	return "RESET BINARY LOGS AND GTIDS"
}

// recovers checks that the task stops, and that its advice gives a right copy.
func (k *task) recovers(cause string) {
	k.t.Helper()
	k.stops(cause, "snapshot.mode=when_needed")
	k.set("snapshot.mode", "when_needed")
	k.pollSome()
	k.expectOnce("t")
	k.mentions(&k.log, `level=ERROR msg="changes are lost`)
	k.set("snapshot.mode", "initial")
}

func TestPurgedLog(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.catchUp()
		k.crash()
		k.purge()
		k.exec("INSERT INTO t VALUES (3, 'nothing was lost')")
		k.expectOnce("t")
		k.crash()
		k.exec("DELETE FROM t WHERE id = 1")
		k.purge()
		k.recovers("purged before they were read")
		k.exec("DELETE FROM t WHERE id = 2")
		k.task("snapshot.mode", "never").expect("d[2 b]")
	})
}

func TestIdleConnectorOutlivesAPurge(t *testing.T) {
	onBoth(t, twoRows+"CREATE TABLE other (id int)", func(k *task) {
		k.set("table.include.list", "$db.t", "status.update.interval.ms", "3600000")
		k.catchUp()
		k.exec("INSERT INTO other VALUES (1)")
		k.purge()
		k.catchUp()
		k.crash()
		k.exec("DELETE FROM t WHERE id = 1")
		k.expectOnce("t")
	})
}

func TestServerThatReusesGTIDs(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.reset()
		k.catchUp()
		k.exec("UPDATE t SET v = 'x' WHERE id = 1")
		k.catchUp()
		k.crash()
		k.reset()
		k.exec("UPDATE t SET v = 'y' WHERE id = 1; DELETE FROM t WHERE id = 2")
		k.recovers("reset or restored")
	})
}

func TestStopOutlastsAPurge(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.reset()
		k.exec("UPDATE t SET v = 'x' WHERE id = 1")
		k.catchUp()
		k.crash()
		k.reset()
		k.exec("DELETE FROM t WHERE id = 2")
		k.stops("reset or restored")
		k.purge()
		k.recovers("reset or restored")
	})
}

func TestStopOutlastsTheOptionThatCausedIt(t *testing.T) {
	server := another(t, func() (*servers.MariaDB, error) { return mariaDB.start() })
	k := mariaDB.databaseOn(t, server, twoRows).task()
	restart := func(options ...string) {
		k.crash()
		k.Crash()
		check(t, k.StartWith(options...))
		k.database = k.session()
	}
	k.catchUp()
	restart("--binlog-ignore-db=" + k.name)
	k.exec("DELETE FROM t WHERE id = 1; FLUSH LOCAL ENGINE LOGS")
	k.stops("binlog-ignore-db")
	restart()
	k.pollSome()
	k.expectOnce("t")

	restart("--skip-log-bin")
	k.exec("UPDATE t SET v = 'x'; FLUSH LOCAL ENGINE LOGS")
	k.stops("log_bin")
	restart()
	k.recovers("without a binary log")
}

func TestSnapshotAfterTheOffsetsAreReset(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.settle()
		k.crash()
		k.exec("DELETE FROM t WHERE id = 1")
		k.offsets, k.wasReset = nil, true
		k.expect("t", "r[2 b]")
		k.crash()
		k.expect()
		k.set("skipped.operations", "t")
		k.offsets = nil
		k.expect("r[2 b]")
		k.mentions(&k.log, "may keep rows")
	})
}

func TestResetWhileStreaming(t *testing.T) {
	k := mySQL.database(t, twoRows).task()
	k.reset()
	const change = "; UPDATE t SET v = UUID()"
	for _, afterwards := range []string{strings.Repeat(change, 5), strings.Repeat(change, 10) + "; FLUSH LOCAL BINARY LOGS"} {
		k.catchUp()
		k.exec("UPDATE t SET v = UUID()")
		k.catchUp()
		k.exec("DO SLEEP(1); " + k.resetStatement() + afterwards)
		k.recovers("reset or restored")
	}
}

func TestServerRestoredFromItsFiles(t *testing.T) {
	onEach(t, func(t *testing.T, p *product) {
		k := p.databaseOn(t, another(t, func() (*servers.MariaDB, error) { return p.start() }), twoRows).task()
		data, backup := filepath.Clean(k.text("@@datadir")), filepath.Join(t.TempDir(), "data")
		restartAfterCopy := func(from, to string) {
			k.Crash()
			check(t, os.RemoveAll(to))
			check(t, exec.Command("cp", "-a", from, to).Run())
			check(t, k.Start())
			k.database = k.session()
		}
		k.catchUp()
		k.exec("INSERT INTO t VALUES (3, 'before a plain crash')")
		restartAfterCopy(data, backup)
		k.exec("UPDATE t SET v = 'x' WHERE id = 1; DO SLEEP(2)") // a file's time and the uptime have whole seconds
		k.expectOnce("t")
		late := k.task()
		late.catchUp()
		late.crash()
		restartAfterCopy(backup, data)
		k.exec("UPDATE t SET v = 'y' WHERE id = 1")
		k.stops("reset or restored")
		k.purge()
		k.exec("DELETE FROM t WHERE id = 2")
		k.recovers("reset or restored")
		late.database = k.database
		late.recovers("reset or restored")

		t.Log("a plain restart, after which the file of the offset is purged")
		k.exec("DO SLEEP(1)")
		restartAfterCopy(data, backup)
		k.purgeOlder()
		k.exec("DELETE FROM t WHERE id = 3")
		k.expectOnce("t")
	})
}

func TestDumpLoadedWithoutLogging(t *testing.T) {
	k := mySQL.database(t, twoRows).task()
	k.catchUp()
	k.session().exec("SET sql_log_bin = 0; DELETE FROM t WHERE id = 1; SET GLOBAL gtid_purged = '+bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb:1-5'")
	k.recovers("bbbbbbbb")
}

// moveTo makes the task and its session use another server.
func (k *task) moveTo(server *servers.MariaDB) {
	k.database = k.on(server)
	k.set("database.port", fmt.Sprint(server.Port))
}

func TestFailover(t *testing.T) {
	onEach(t, func(t *testing.T, p *product) {
		p.database(t, "").reset()
		primary := p.database(t, twoRows)
		server := another(t, primary.StartReplica)
		server.CatchUp(t, primary.MariaDB)
		replica := primary.on(server)
		k, ahead := primary.task("max.batch.size", "5"), primary.task()
		k.catchUp()

		t.Log("a replica that is behind, and has a large transaction before the one that is half delivered")
		replica.exec("STOP REPLICA; " + replica.Pick("", "SET gtid_domain_id = 3; ") + "INSERT INTO t SELECT 100 + i, 'second' FROM " + numbers(20))
		primary.exec("INSERT INTO t SELECT 10 + i, 'first' FROM " + numbers(20))
		k.pollSome()
		k.moveTo(server)
		k.retries("to catch up")
		replica.exec("START REPLICA")
		k.pollSome()
		k.crash()
		k.expectOnce("t")

		t.Log("a replica that is promoted without the last transaction")
		ahead.catchUp()
		server.Promote(t)
		primary.exec("INSERT INTO t VALUES (3, 'lost')")
		ahead.catchUp()
		k.exec("DELETE FROM t WHERE id = 1; DELETE FROM t WHERE id = 2")
		k.expectOnce("t")
		ahead.moveTo(server)
		ahead.recovers("lacks transactions that were delivered")
	})
}

// A freezer forwards connections to a server, and drops what that sends while frozen is set.
type freezer struct {
	net.Conn
	frozen *atomic.Bool
}

func (f freezer) Write(p []byte) (int, error) {
	if f.frozen.Load() {
		return len(p), nil
	}
	return f.Conn.Write(p)
}

func (d *database) freezablePort(frozen *atomic.Bool) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(d.t, err)
	d.t.Cleanup(func() { l.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			if server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", d.Port)); err == nil {
				go forward(server, client)
				go forward(freezer{Conn: client, frozen: frozen}, server)
			}
		}
	}()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

func TestServerThatHangs(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		var frozen atomic.Bool
		k.set("database.port", k.freezablePort(&frozen), "connect.timeout.ms", "2000", "status.update.interval.ms", "3600000")
		k.catchUp()
		frozen.Store(true)
		k.exec("DELETE FROM t WHERE id = 1")
		k.retries("not even a heartbeat")
		k.retries("connecting to")
		k.mentions(k.metric("moldau_connect_mysql_lag_bytes"), "NaN")
		frozen.Store(false)
		k.expectOnce("t")
	})
}

func TestDebeziumsOffsets(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		inherit := func(offset map[string]any) {
			k.crash()
			offset["file"] = k.lastFile()
			k.offsets = []connect.SourceOffset{{Partition: map[string]any{"server": "p"}, Offset: offset}}
		}
		before := k.executed()
		k.exec("INSERT INTO t VALUES (3, 'c')")
		inherit(map[string]any{"gtids": before})
		k.expect("c[3 c]")
		inherit(map[string]any{"gtids": before, "pos": int64(4), "event": int64(2), "row": int64(1)})
		k.expect("c[3 c]")
		k.mentions(&k.log, "written again")
		inherit(map[string]any{"gtids": before, "snapshot": "INITIAL", "snapshot_completed": false})
		k.expect("t", "r[1 a]", "r[2 b]", "r[3 c]")
		before = k.executed()
		k.exec("BEGIN; INSERT INTO t VALUES (4, 'd'), (5, 'e'); DELETE FROM t WHERE id < 3; COMMIT")
		var begin int64
		for _, e := range k.rows("SHOW BINLOG EVENTS IN '" + k.lastFile() + "'") {
			if strings.HasPrefix(fmt.Sprint(e[5]), "BEGIN") {
				begin, _ = strconv.ParseInt(e[1].(string), 10, 64)
			}
		}
		inherit(map[string]any{"gtids": before, "pos": begin, "event": int64(2), "row": int64(1)})
		k.expect("c[5 e]", "d[1 a]", "d[2 b]")
		inherit(map[string]any{"gtids": before, "pos": begin, "event": int64(4), "row": int64(2)})
		k.expect("d[2 b]")
		inherit(map[string]any{})
		k.stops(`no "gtids"`)
	})
}
