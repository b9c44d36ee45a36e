//go:build manual

package mysql

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
)

const threeRows = "CREATE TABLE t (id int PRIMARY KEY, v varchar(9) NOT NULL); INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')"

// settle catches up, and forgets the events so far.
func (k *task) settle() {
	k.t.Helper()
	k.catchUp()
	k.stored = nil
}

func (k *task) request(table string, keys ...[]string) error {
	return k.source.(connect.Snapshotter).Snapshot(k.t.Context(), connect.SnapshotRequest{Table: k.name + "." + table, Keys: keys})
}

func (k *task) progress() string { return fmt.Sprint(k.source.(connect.Snapshotter).Snapshots()) }

func TestChunkLeavesOutRowsThatChangesHaveOvertaken(t *testing.T) {
	onBoth(t, threeRows, func(k *task) {
		k.settle()
		k.exec("UPDATE t SET v = 'x' WHERE id = 2; INSERT INTO t VALUES (4, 'd')")
		check(k.t, k.request("t"))
		k.expect("u[2 x]", "c[4 d]", "r[1 a]", "r[3 c]")
	})
}

// Each row that is read must be as the changes before it have left it, and as the next change finds it.
func TestChunksFitTheirPlaceUnderLoad(t *testing.T) {
	onBoth(t, "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT i, 0 FROM "+numbers(60), func(k *task) {
		k.set("incremental.snapshot.chunk.size", "7")
		k.catchUp()
		ctx, stop := context.WithCancel(k.t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		writer := k.session()
		load.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
				if _, err := writer.conn.ExecContext(context.Background(), fmt.Sprint("UPDATE t SET v = v + 1 WHERE id % 10 = ", rand.IntN(9))); err != nil {
					k.t.Error(err)
				}
			}
		})
		const rounds = 8
		for range rounds {
			check(k.t, k.request("t"))
			k.poll()
			k.poll()
			k.crash()
			k.pollUntil("the snapshot", func() bool { return !k.rereading() })
		}
		stop()
		load.Wait()
		k.expectCopy("t")
		rows, reads := map[any]string{}, map[any]int{}
		for _, e := range envelopes(k.stored) {
			id := e.Get("after").(*connect.Struct).Get("id")
			if was := cmp.Or(image(e, "before"), image(e, "after")); rows[id] != "" && was != rows[id] {
				k.t.Fatalf("an event %s has the row %s, which was %s", e.Get("op"), was, rows[id])
			}
			rows[id] = image(e, "after")
			reads[id]++
		}
		if got := reads[int32(59)]; got != 1+rounds {
			k.t.Errorf("a row that never changes has %d events", got)
		}
	})
}

func TestRowsAreRequestedByKey(t *testing.T) {
	const setup = `CREATE TABLE t (k varchar(9) CHARSET latin1 PRIMARY KEY, n decimal(4,1) NOT NULL); INSERT INTO t VALUES ('é', 1), ('b', 2), ('c', 3);
		CREATE TABLE keyless (v int)`
	onBoth(t, setup, func(k *task) {
		k.settle()
		k.mentions(k.request("t", []string{"я"}), "column k")
		k.mentions(k.request("t", []string{"a", "b"}), "has 2 values")
		k.mentions(k.request("keyless"), "give it a primary key")
		k.mentions(k.request("absent"), "is not captured")
		check(k.t, k.request("t", []string{"é"}, []string{"B"}, []string{"' OR 1"}))
		k.expect("d[B 0.0]", "d[' OR 1 0.0]", "r[b 2.0]", "r[é 1.0]")
	})
}

func TestLockedTableDoesNotHoldUpTheStream(t *testing.T) {
	onBoth(t, threeRows+"; CREATE TABLE u (id int PRIMARY KEY)", func(k *task) {
		k.settle()
		locker := k.session()
		locker.exec("LOCK TABLES t WRITE")
		check(k.t, k.request("t"))
		k.exec("INSERT INTO u VALUES (9)")
		k.pollSome()
		k.pollUntil("the obstacle", func() bool { return strings.Contains(k.progress(), "has locked the table") })
		k.mentions(k.metric("moldau_connect_mysql_snapshots_obstructed"), "1")
		locker.exec("UNLOCK TABLES")
		k.expect("c[9]", "r[1 a]", "r[2 b]", "r[3 c]")
	})
}

func TestWhatTheConfigAddsIsRead(t *testing.T) {
	onBoth(t, threeRows+"; CREATE TABLE u (id int PRIMARY KEY, v int); INSERT INTO u VALUES (8, 9)", func(k *task) {
		k.set("table.exclude.list", "$db.u", "column.exclude.list", "$db.u.v")
		k.settle()
		k.exec("CREATE TABLE IF NOT EXISTS u (id int PRIMARY KEY, v int)")
		k.set("table.exclude.list", "")
		k.expect("r[8]")
		k.set("column.exclude.list", "")
		k.expect("r[8 9]")
		k.set("message.key.columns", "$db.u:v")
		k.expect("t", "r[8 9]")
		k.set("table.exclude.list", "$db.u")
		k.exec("UPDATE u SET v = 7")
		k.expect()
		k.mentions(k.log.String(), "not captured any more")
		k.set("table.exclude.list", "")
		k.expect("t", "r[8 7]")
	})
}

func TestTableThatComesWithoutAStatementIsRead(t *testing.T) {
	onBoth(t, threeRows, func(k *task) {
		k.settle()
		k.session().exec("SET sql_log_bin = 0; CREATE TABLE u (PRIMARY KEY (id)) SELECT 9 AS id")
		k.pollSome()
		k.expect("r[9]")
	})
}

func TestDDLThatKeepsValuesReadsNothing(t *testing.T) {
	onBoth(t, threeRows, func(k *task) {
		k.settle()
		k.crash()
		k.exec(`ALTER TABLE t MODIFY v varchar(90) NOT NULL, ADD w int, ADD INDEX (v); ALTER TABLE t DROP w; CREATE VIEW a AS SELECT 1; RENAME TABLE a TO b;
			CREATE TABLE keyless (v int); ALTER TABLE keyless ADD w int DEFAULT 2; INSERT INTO keyless (v) VALUES (1)`)
		k.expect("c[1 2]")
		k.exec("ALTER TABLE keyless ADD x int DEFAULT 3")
		k.stops("keyless must be read again", "column x was added with values")
	})
}

// The default is in the key's schema, so the events of one row would be in two partitions.
func TestNewDefaultOfTheKeyReplacesTheRows(t *testing.T) {
	onBoth(t, threeRows, func(k *task) {
		k.settle()
		k.exec("ALTER TABLE t ALTER id SET DEFAULT 9; DELETE FROM t WHERE id = 1")
		k.expect("d[1 a]", "t", "r[2 b]", "r[3 c]")
	})
}

func TestLargeCreateAsSelectResumesWithoutATruncation(t *testing.T) {
	onBoth(t, threeRows, func(k *task) {
		k.set("max.batch.size", "5")
		k.settle()
		k.exec("CREATE TABLE u (PRIMARY KEY (i)) SELECT i FROM " + numbers(30))
		k.pollSome()
		k.crash()
		k.expectOnce("u")
	})
}

func TestHiddenColumnCannotEscapeByANewName(t *testing.T) {
	for _, script := range []string{
		"ALTER TABLE t RENAME COLUMN v TO w",
		"RENAME TABLE t TO shadow, shadow TO u",
		"CREATE TABLE shadow (PRIMARY KEY (id)) SELECT id, v AS w FROM t; RENAME TABLE t TO shadow_old, shadow TO t",
	} {
		t.Run(script[:6], func(t *testing.T) {
			onBoth(t, threeRows, func(k *task) {
				k.set("column.exclude.list", "$db.t.v", "table.exclude.list", "$db.shadow.*")
				k.settle()
				k.exec(script)
				k.stops("$db.t.v", "would be disclosed")
				k.set("column.exclude.list", `$db\.[tu]\.[vw]`)
				k.catchUp()
				for _, e := range envelopes(k.stored) {
					if strings.Contains(image(e, "after"), " ") {
						k.t.Errorf("an event has the row %s", image(e, "after"))
					}
				}
			})
		})
	}
}

func TestSignalsFromATable(t *testing.T) {
	onBoth(t, threeRows+"; CREATE TABLE signals (id int PRIMARY KEY, type varchar(32), data text) CHARSET utf16", func(k *task) {
		k.set("signal.data.collection", "$db.signals", "skipped.operations", "c")
		k.settle()
		k.exec(`INSERT INTO signals VALUES (1, 'execute-snapshot', '{"data-collections": ["$db.t"]}'), (2, 'pause-snapshot', NULL)`)
		k.expect()
		k.crash()
		k.poll()
		k.mentions(k.progress(), "paused")
		k.exec("INSERT INTO signals VALUES (3, 'resume-snapshot', NULL)")
		k.expect("r[1 a]", "r[2 b]", "r[3 c]")
	})
}

func TestEventTimesRiseOnAWorkerWhoseClockIsBehind(t *testing.T) {
	onBoth(t, threeRows, func(k *task) {
		k.settle()
		k.crash()
		ahead := time.Now().Add(24 * time.Hour).UnixNano()
		k.offset()["made_ns"] = fmt.Sprint(ahead)
		for _, statement := range []string{"TRUNCATE t", "INSERT INTO t VALUES (1, 'a')"} {
			k.exec(statement)
			k.catchUp()
			k.crash()
		}
		if events := envelopes(k.stored); len(events) != 2 || events[0].Get("ts_ns") != ahead+1 || events[1].Get("ts_ns") != ahead+2 {
			k.t.Errorf("got %v after %d", events, ahead)
		}
	})
}

func TestSignalsFromATopicAreFollowedOnce(t *testing.T) {
	onBoth(t, threeRows+"; CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (7)", func(k *task) {
		broker := embedded.Start(k.t)
		k.set("snapshot.mode", "no_data", "signal.enabled.channels", "kafka", "signal.kafka.bootstrap.servers", strings.Join(broker.Addrs(), ","))
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addrs()...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("p-signal"))
		check(k.t, err)
		defer client.Close()
		for table, want := range map[string][]string{"u": {"r[7]"}, "t": {"r[1 a]", "r[2 b]", "r[3 c]"}} {
			value := k.expand(`{"type": "execute-snapshot", "data": {"data-collections": ["$db.` + table + `"]}}`)
			check(k.t, client.ProduceSync(k.t.Context(), kgo.KeyStringRecord("p", value)).FirstErr())
			k.pollSome()
			k.expect(want...)
			k.crash()
		}
	})
}
