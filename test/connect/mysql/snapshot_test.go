//go:build manual

package mysql

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/connect"
)

// churn changes t and keyless from several sessions until stop is called.
func (d *database) churn() (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	for n := range 4 {
		s := d.session()
		running.Go(func() {
			for i := 0; !stopped.Load(); i++ {
				change := []string{"UPDATE t SET v = UUID() WHERE id = %d", "INSERT INTO keyless VALUES (%d)"}[n%2]
				if _, err := s.conn.ExecContext(context.Background(), fmt.Sprintf(change, i%50)); err != nil {
					d.t.Error(err)
					return
				}
			}
		})
	}
	stop = func() { stopped.Store(true); running.Wait() }
	d.t.Cleanup(stop)
	return stop
}

var fiftyRows = emptyTable + "INSERT INTO t SELECT i, 'a' FROM " + numbers(50) + "; CREATE TABLE keyless (v int); "

func TestSnapshotAmongCommits(t *testing.T) {
	onBoth(t, fiftyRows, func(k *task) {
		stop := k.churn()
		var tasks []*task
		for range 8 {
			tasks = append(tasks, k.task())
			tasks[len(tasks)-1].poll()
		}
		stop()
		for _, each := range tasks {
			each.expectOnce("t", "keyless")
		}
	})
}

func TestSnapshotOfAServerThatIsNeverQuiet(t *testing.T) {
	k := mySQL.database(t, fiftyRows).task("max.batch.size", "10")
	owner := k.session()
	owner.exec("SET gtid_next = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1'") // which looks like a commit under way
	defer owner.exec("ROLLBACK")
	k.exec("BEGIN; UPDATE t SET v = 'open' WHERE id = 1")
	k.retries("waits for open transactions")
	k.exec("COMMIT")
	stop := k.churn()
	k.pollSome()
	k.exec("UPDATE t SET v = 'not locked' WHERE id = 50; REVOKE LOCK TABLES ON $db.* FROM $db")
	k.crash()
	k.stops("GRANT LOCK TABLES", "snapshot.locking.mode=none")
	unlocked := k.task("snapshot.locking.mode", "none")
	unlocked.poll()
	k.mentions(&unlocked.log, "without a lock")
	k.exec("GRANT RELOAD ON *.* TO $db")
	k.pollSome()
	stop()
	k.expectOnce("t", "keyless")
	unlocked.expectCopy("t")
}

// The keys sort without regard to case, and move between the parts of the snapshot.
func TestInterruptedSnapshot(t *testing.T) {
	const letter = "ELT(1 + i % 6, 'a', 'B', 'c', 'D', 'é', 'F')"
	setup := fiftyRows + "CREATE TABLE s (a varchar(9), b int, v int, PRIMARY KEY (a, b)); INSERT INTO s SELECT " + letter + ", i, 0 FROM " + numbers(50)
	onBoth(t, setup, func(k *task) {
		k.set("max.batch.size", "9")
		loose := k.task("max.batch.size", "9")
		loose.atLeastOnce = true
		for i := range 14 {
			k.poll()
			k.crash()
			loose.poll()
			stored := loose.offsets
			loose.poll() // whose records stay, without their offset
			loose.crash()
			loose.offsets = stored
			k.exec(fmt.Sprintf(`UPDATE s SET v = v + 1 WHERE b %% 5 = %[1]d %% 5; UPDATE s SET a = IF(a < 'd', 'f', 'A') WHERE b = %[1]d; DELETE FROM s WHERE b = 50 - %[1]d;
				UPDATE t SET v = '%[1]d' WHERE id %% 3 = 0; UPDATE t SET id = -id WHERE id = 50 - %[1]d; INSERT INTO keyless VALUES (1)`, i))
		}
		k.expectOnce("s", "t", "keyless")
		loose.expectCopy("s", "t")
	})
}

func TestRowsThatOutlastTheirFirstOffset(t *testing.T) {
	onBoth(t, twoRows, func(k *task) {
		k.atLeastOnce = true
		var stored []connect.SourceOffset
		for len(k.stored) == 0 {
			stored = k.offsets
			k.poll()
		}
		k.crash()
		k.offsets = stored
		k.exec("DELETE FROM t WHERE id = 1")
		k.expectCopy("t")
	})
}

func TestHiddenColumnRenamedDuringTheSnapshot(t *testing.T) {
	onBoth(t, fiftyRows+"CREATE TABLE u (id int PRIMARY KEY, secret int); INSERT INTO u VALUES (1, 42)", func(k *task) {
		k.set("max.batch.size", "10", "column.exclude.list", "$db.u.secret")
		k.pollSome()
		k.exec("ALTER TABLE u RENAME COLUMN secret TO pin")
		k.stops("column.exclude.list", "hides nothing")
		k.set("column.exclude.list", "$db.u.pin")
		k.stored = k.stored[50:]
		k.expect("r[1]")
	})
}

func TestTableWithoutAKey(t *testing.T) {
	onBoth(t, "CREATE TABLE t (v int); INSERT INTO t VALUES (1), (1), (1), (2), (2)", func(k *task) {
		k.set("max.batch.size", "2")
		check(k.t, k.validate())
		k.mentions(&k.log, "has no primary key")
		if k.poll(); len(k.pending) != 2 {
			k.t.Fatalf("%d records are in a partial batch", len(k.pending))
		}
		k.crash()
		k.expect("r[1]", "r[1]", "r[1]", "r[2]", "r[2]")
		k.exec("DELETE FROM t WHERE v = 1 LIMIT 1; UPDATE t SET v = 3 WHERE v = 2")
		k.expect("d[1]", "u[3]", "u[3]")
	})
}
