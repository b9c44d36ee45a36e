//go:build manual

package sql

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

// changed returns a change event without schemas. An empty row is null.
func changed(table, op string, lsn int, key, row string, args ...any) connect.Record {
	if row = fmt.Sprintf(row, args...); row == "" {
		row = "null"
	}
	record := plain(key, `{"op": %q, "source": {"connector": "postgresql", "table": %q, "lsn": %d}, "after": %s}`, op, table, lsn, row)
	record.Topic = table
	return record
}

func created(table string, id int, columns string) connect.Record {
	return changed(table, "c", 1, fmt.Sprintf(`{"id": %d}`, id), `{"id": %d%s}`, id, columns)
}

func deleted(table string, id int) connect.Record {
	return changed(table, "d", 1, fmt.Sprintf(`{"id": %d}`, id), "")
}

func (d *target) createFamily() {
	d.run("CREATE TABLE parent (id int PRIMARY KEY, favorite int)")
	d.run("CREATE TABLE child (id int PRIMARY KEY, parent int, CONSTRAINT up FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE)")
	d.run("ALTER TABLE parent ADD CONSTRAINT down FOREIGN KEY (favorite) REFERENCES child (id)")
}

func TestForeignKeys(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createFamily()
		s := d.open(replica)
		tombstone, orphan := plain(`{"id": 1}`, ""), plain(`{"id": 9}`, `{"parent": 9}`)
		tombstone.Topic, orphan.Topic = "parent", "child"
		s.put(created("child", 1, `, "parent": 2`), created("child", 2, `, "parent": 1`), created("parent", 1, `, "favorite": 7`),
			deleted("parent", 1), created("parent", 1, ""), tombstone, orphan, created("parent", 2, `, "favorite": 1`))
		s.expectRejected("6: ...up")
		d.expect("SELECT * FROM child ORDER BY id", "1|2", "2|1")
		d.expect("SELECT * FROM parent", "2|1")

		s = d.open(with(replica, settings{"constraints.mode": "enforce"}))
		s.put(created("child", 3, `, "parent": 9`))
		s.expectRejected("up")
		s = d.open(with(replica, settings{"constraints.mode": "replica"}))
		s.put(orphan)
		d.expect("SELECT parent FROM child WHERE id = 9", "9")
	})
}

func TestReplicaPrivilege(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.createFamily()
	user := "replica_" + d.name
	d.run("CREATE USER " + user + " PASSWORD 'secret'")
	d.run("GRANT ALL ON SCHEMA public TO " + user)
	d.run("GRANT ALL ON parent, child TO " + user)
	config := with(replica, settings{"connection.user": user, "connection.password": "secret", "topics": "parent,child", "auto.evolve": "false"})
	if err := d.validate(config); err != nil {
		t.Fatal(err)
	}
	d.expectLogged("(down, up)...run: ...session_replication_role")
	expectError(t, d.open(config).try(created("child", 1, `, "parent": 1`)), `"up"...run: ...session_replication_role`)
	expectError(t, d.open(config).try(deleted("parent", 1)), "foreign key up...run: ")
	err := d.validate(with(config, settings{"constraints.mode": "replica"}))
	expectError(t, err, "constraints.mode: ...run: ")
	_, grant, _ := strings.Cut(err.Error(), "run: ")
	d.run(grant)
	d.open(config).put(created("child", 1, `, "parent": 1`))
	d.expect("SELECT * FROM child", "1|1")

	d.run("ALTER TABLE child ENABLE ROW LEVEL SECURITY")
	expectError(t, d.open(config).try(deleted("child", 1)), "row security")
}

func (d *target) createTrigger() {
	d.run("CREATE TABLE t (id int PRIMARY KEY, n int)")
	d.run("CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = -1; RETURN NEW; END'")
	d.run("CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION touch()")
}

func TestTriggers(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.createTrigger()
	d.open(replica).put(created("t", 1, `, "n": 1`), plain(`{"id": 2}`, `{"n": 2}`), created("t", 3, `, "n": 3`))
	d.expect("SELECT * FROM t ORDER BY id", "1|1", "2|-1", "3|3")
	d.expectLogged("do not fire trigger touch")
}

func TestTablesAsDumped(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	for _, statement := range []string{
		"CREATE TYPE mood AS ENUM ('ok', 'sad')",
		"CREATE TYPE pair AS (a int, b text)",
		"CREATE DOMAIN moods AS mood[] CHECK (cardinality(VALUE) > 0)",
		`CREATE TABLE types (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, serial int GENERATED ALWAYS AS IDENTITY, m moods, p pair,
			b box[], v int2vector, i interval year to month, twice int GENERATED ALWAYS AS (serial * 2) STORED)`,
		"CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE, n int UNIQUE DEFERRABLE)",
		"CREATE TABLE computed (n int, id int GENERATED ALWAYS AS (n + 1) STORED PRIMARY KEY, note text)",
		"CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY HASH (id)",
		"CREATE TABLE part0 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 0)",
		"CREATE TABLE part1 PARTITION OF parts FOR VALUES WITH (MODULUS 2, REMAINDER 1)",
		"CREATE TABLE base (id int PRIMARY KEY)",
		"CREATE TABLE heir (PRIMARY KEY (id)) INHERITS (base)",
		"CREATE TABLE booked (id int PRIMARY KEY, during int4range, EXCLUDE USING gist (during WITH &&))",
	} {
		d.run(statement)
	}
	s := d.open(replica)
	const values = `, "m": ["ok"], "p": "(1,\"a b\")", "b": ["(1,1),(0,0)", "(2,2),(0,0)"], "v": "1 2", "i": "P1Y2M0DT0H0M0S", "twice": 0`
	s.put(created("types", 1, `, "serial": 5`), created("types", 1, `, "serial": 5`+values), created("types", 2, `, "serial": 6`), created("types", 2, `, "serial": 7`),
		created("deferred", 1, `, "n": 1`), created("deferred", 2, `, "n": 1`), created("deferred", 1, `, "n": 2`),
		created("computed", 2, `, "n": 1, "note": "a"`), created("computed", 2, `, "n": 1, "note": "b"`), created("computed", 3, `, "n": 2`), deleted("computed", 3),
		created("parts", 1, `, "n": 1`), created("parts", 3, `, "n": 1`), created("parts", 1, `, "n": 2`), deleted("parts", 3),
		created("base", 1, ""), created("heir", 1, ""), deleted("base", 1),
		created("booked", 1, `, "during": "[1,5)"`), created("booked", 2, `, "during": "[4,6)"`), created("booked", 1, `, "during": "[1,3)"`))
	s.flush()
	s.expectRejected()
	d.expect("SELECT * FROM types ORDER BY id", `1|5|{ok}|(1,"a b")|{(1,1),(0,0);(2,2),(0,0)}|1 2|1 year 2 mons|10`, "2|7|NULL|NULL|NULL|NULL|NULL|14")
	d.expect("SELECT * FROM deferred ORDER BY id", "1|2", "2|1")
	d.expect("SELECT * FROM computed", "1|2|b")
	d.expect("SELECT * FROM parts", "1|2")
	d.expect("SELECT tableoid::regclass, id FROM base", "heir|1")
	d.expect("SELECT * FROM booked ORDER BY id", "1|[1,3)", "2|[4,6)")
}

func TestRowsWait(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (id int PRIMARY KEY, mail varchar(9) UNIQUE, body text, note text, empty_note text)")
		const unchanged = `, "body": "__debezium_unavailable_value"`
		s := d.open(replica)
		s.put(created("t", 1, `, "mail": "a", "body": "one", "empty_note": ""`), created("t", 2, `, "mail": "b", "body": "two"`),
			created("t", 1, `, "mail": "b"`+unchanged), created("t", 3, `, "mail": "b"`))
		s.flush()
		d.expect("SELECT id FROM t", "2")

		s = d.open(with(replica, settings{"constraints.wait.ms": "0"}))
		expectError(t, s.Flush(t.Context()), `key ["3"] conflicts`)
		s.put(created("t", 1, `, "mail": "b", "note": "x"`+unchanged), deleted("t", 3), created("t", 2, `, "mail": "a"`+unchanged))
		s.flush()
		s.expectRejected()
		d.expect("SELECT * FROM t ORDER BY id", "1|b|one|x|", "2|a|two|NULL|NULL")
	})
}

// TestPartitionsInAnyOrder gives three tasks the changes of a table with a unique column, which is
// truncated now and then, at random speeds.
func TestPartitionsInAnyOrder(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		for seed := range uint64(4) {
			table := fmt.Sprint("t", seed)
			d.run("CREATE TABLE " + table + " (id int PRIMARY KEY, n int UNIQUE)")
			random := rand.New(rand.NewPCG(seed, 1))
			logs, want := history(random, table)
			d.deliver(random, table, logs)
			d.expect("SELECT * FROM "+table+" ORDER BY id", want...)
		}
	})
}

// history returns the events of three partitions, and the rows that they leave.
func history(random *rand.Rand, table string) (logs [3][]connect.Record, rows []string) {
	model := map[int]int{}
	for lsn := 1; lsn <= 150; lsn++ {
		id, n := random.IntN(9), random.IntN(12)
		key, to := fmt.Sprintf(`{"id": %d}`, id), id%3
		switch {
		case lsn%60 == 0:
			to = random.IntN(3)
			logs[to] = append(logs[to], changed(table, "t", lsn, "", ""))
			clear(model)
		case random.IntN(6) == 0:
			logs[to] = append(logs[to], changed(table, "d", lsn, key, ""), connect.Record{Topic: table, Key: plain(key, "").Key})
			delete(model, id)
		case !slices.Contains(slices.Collect(maps.Values(model)), n):
			logs[to] = append(logs[to], changed(table, "u", lsn, key, `{"id": %d, "n": %d}`, id, n))
			model[id] = n
		}
	}
	for _, id := range slices.Sorted(maps.Keys(model)) {
		rows = append(rows, fmt.Sprint(id, "|", model[id]))
	}
	return logs, rows
}

// deliver runs a task for each partition until all are at the end, and restarts them as a worker would.
func (d *target) deliver(random *rand.Rand, topic string, logs [3][]connect.Record) {
	var tasks [3]*task
	open := func(i int) {
		if tasks[i] != nil {
			tasks[i].Close()
		}
		config := with(replica, settings{"truncate.enabled": "true", "constraints.wait.ms": "3600000"})
		tasks[i] = d.openPartition(config, connect.TopicPartition{Topic: topic, Partition: int32(i)}, connect.TopicInfo{ID: "id", Partitions: 3})
	}
	step := func(i int) (idle bool) {
		rest := logs[i][tasks[i].next:]
		err := tasks[i].try(rest[:min(len(rest), 1+random.IntN(5+10*i))]...)
		if err == nil {
			err = tasks[i].Flush(d.t.Context())
		}
		tasks[i].expectRejected()
		if err != nil {
			expectError(d.t, err, "a truncation...must restart")
		}
		if err != nil || random.IntN(10) == 0 {
			open(i)
		}
		return len(rest) == 0 && int(tasks[i].next) == len(logs[i])
	}
	for i := range tasks {
		open(i)
	}
	for idleRounds := 0; idleRounds < 2; {
		idleRounds++
		for _, i := range random.Perm(3) {
			if !step(i) {
				idleRounds = 0
			}
		}
	}
	for _, s := range tasks {
		s.Close()
	}
}

func TestTruncationsThatStop(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		config := with(replica, settings{"truncate.enabled": "true", "table.name.format": "t"})
		s := d.open(config)
		s.put(created("a", 1, ""), created("b", 2, ""))
		expectError(t, d.open(config).try(changed("a", "t", 2, "", "")), "truncation of a would also delete...of b")
		s = d.openPartition(config, partition, connect.TopicInfo{Partitions: 2})
		expectError(t, s.try(changed("a", "t", 0, "", "")), "no source.lsn...one partition")
		d.expect("SELECT count(*) FROM t", "2")
	})
}

func TestSnapshotOfRowsThatExist(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		s := d.open(with(replica, settings{"insert.mode": "insert"}))
		s.put(created("t", 1, `, "n": 1`), deleted("t", 2),
			plain(`{"id": 1}`, `{"op": "r", "source": {"connector": "postgresql", "snapshot": "incremental"}, "after": {"id": 1, "n": 2}}`))
		s.expectRejected()
		d.expect("SELECT * FROM t", "1|2")
	})
}
