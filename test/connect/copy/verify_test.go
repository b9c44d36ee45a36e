//go:build manual && unix

package copy

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

type tableReport struct {
	Table, Result string
	Rows          []struct {
		Finding      string
		Key, Columns []string
	}
	SourceRows  int      `json:"source_rows"`
	NotCompared []string `json:"not_compared"`
}

// verify returns the exit status of moldau connect verify, and its reports.
func (w *worker) verify(args ...string) (int, []tableReport) {
	w.t.Helper()
	status, stdout, stderr := w.command(append([]string{"verify", "-o", "json"}, args...)...)
	var response struct{ Tables []tableReport }
	if err := json.Unmarshal([]byte(stdout), &response); err != nil {
		w.t.Fatalf("verify %q: status %d: %s%s", args, status, stdout, stderr)
	}
	return status, response.Tables
}

// findings returns a line for each row that differs, and for each thing that was not compared.
func findings(reports []tableReport) string {
	var lines []string
	for _, r := range reports {
		for _, row := range r.Rows {
			if row.Finding != "undecided" {
				lines = append(lines, strings.Join(slices.Concat([]string{r.Table, row.Finding}, row.Key, row.Columns), " "))
			}
		}
		for _, reason := range r.NotCompared {
			lines = append(lines, r.Table+" "+reason)
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// expect runs moldau connect verify, and checks its exit status and findings.
func (w *worker) expect(wantStatus int, want string, args ...string) {
	w.t.Helper()
	if status, reports := w.verify(args...); status != wantStatus || findings(reports) != want {
		w.t.Fatalf("verify %q: got status %d and\n%s\nwant status %d and\n%s", args, status, findings(reports), wantStatus, want)
	}
}

// startLoad changes the rows from 100 to n until stop is called. Twenty of them come and go all the time.
func startLoad(t *testing.T, d *database, n int) (stop func()) {
	conn := d.server.Connect(t, d.name)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
			id := 100 + rand.IntN([]int{20, n - 100}[rand.IntN(2)])
			sql := []string{
				"UPDATE accounts SET balance = balance + 1 WHERE id = %d",
				"DELETE FROM accounts WHERE id = %d",
				"INSERT INTO accounts VALUES (%d, 0, 'back') ON CONFLICT DO NOTHING",
			}[rand.IntN(3)]
			if _, err := conn.Exec(context.WithoutCancel(ctx), fmt.Sprintf(sql, id)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestVerifyFindsThreeRowsUnderLoad(t *testing.T) {
	rows := 1_000_000
	if testing.Short() {
		rows = 5000
	}
	server := startPostgres(t)
	source, target := newDatabase(t, server), newDatabase(t, server)
	const table = "CREATE TABLE accounts (id int PRIMARY KEY, balance numeric(12,2), owner text);"
	fill := fmt.Sprintf("INSERT INTO accounts SELECT i, i / 100.0, md5(i::text) FROM generate_series(1, %d) i", rows)
	source.run(table + fill)
	target.run(table + fill + " ORDER BY i DESC")
	w := startWorker(t, "load", 0, nil)
	check(t, w.create("load", with(source.capture("load"), settings{"snapshot.mode": "no_data", "topic.creation.default.partitions": "3"})))
	check(t, w.create("load-copy", target.sink("load")))
	wait.For(t, "the slot", func() error {
		return expectValue(source, "SELECT count(*) FROM pg_replication_slots WHERE active AND slot_name = 'load'", "1")
	})
	w.expect(0, "", "load", "load-copy")

	stop := startLoad(t, source, rows)
	if status, reports := w.verify("load", "load-copy"); status == 1 || findings(reports) != "" {
		t.Fatalf("status %d with false findings:\n%s", status, findings(reports))
	}
	target.run("UPDATE accounts SET balance = balance + 0.01 WHERE id = 7; DELETE FROM accounts WHERE id = 8; INSERT INTO accounts VALUES (-1, 0, '')")
	const want = "public.accounts changed 7 balance\npublic.accounts extra -1\npublic.accounts missing 8"
	w.expect(1, want, "load", "load-copy")
	w.expect(1, want, "load", "load-copy", "public.accounts", "--repair")
	stop()
	w.expect(0, "", "load", "load-copy")
}

func expectValue(d *database, sql, want string) error {
	if got, err := d.try(sql); err != nil || !slices.Equal(got, []string{want}) {
		return fmt.Errorf("%s gives %q, not %q: %v", sql, got, want, err)
	}
	return nil
}

// everyType has a key that two collations order differently, and values whose text changes on the way.
const everyType = `CREATE TYPE mood AS ENUM ('sad', 'ok');
	CREATE TABLE things (name text, at timestamptz, raw bytea, flag bool, PRIMARY KEY (at, name, raw, flag),
		i2 int2, i8 int8, f4 real, f8 float8, n numeric, n2 numeric(10,2), m money, c char(4), b1 bit(1), b5 bit(5), d date, t time, tz timetz,
		ts timestamp(3), iv interval, j json, jb jsonb, u uuid, ip inet, e mood, p point, r int4range, ints int[], texts text[], ns numeric[]);
	INSERT INTO things SELECT name, '2024-01-02 03:04:05.5+02', '\x00ff', true,
		1, 9007199254740993, 0.1, 1e23, 1.500, 2.5, 1234.56, 'ab', B'1', B'00101', '2024-02-29', '12:00:00.25', '13:00+05:30',
		'2024-01-02 03:04:05.12', '1 day 02:00:00.5', '{"b": 1.0,  "a": null}', '[1, "é"]', md5(name)::uuid, '10.0.0.1/8', 'ok', '(1.5,2)', '[1,5)',
		'{1,NULL}', '{"a b","NULL",NULL}', '{1.10,20}' FROM unnest('{a,A,"a ",é,z}'::text[]) name;
	INSERT INTO things (name, at, raw, flag) VALUES ('nulls', '2000-01-01', '', false);
	CREATE TABLE empty (id int PRIMARY KEY)`

// damage is valid in both kinds of database.
var damage = []string{
	"UPDATE things SET f4 = 0.10000001, c = 'ab c', j = '{\"b\": 2, \"a\": null}' WHERE name = 'A'",
	"UPDATE things SET name = 'y' WHERE name = 'z'",
}

const damageFound = `public.things changed 2024-01-02 01:04:05.5 A \x00ff 1 f4 c j
public.things extra 2024-01-02 01:04:05.5 y \x00ff 1
public.things missing 2024-01-02 01:04:05.5 z \x00ff 1`

func TestVerifyComparesEquivalentTypes(t *testing.T) {
	server := startPostgres(t)
	source := newDatabase(t, server)
	source.run(everyType)
	w := startWorker(t, "types", 0, nil)
	check(t, w.create("types", source.capture("types")))
	compare := func(name string, sink settings, run func(sql string)) {
		check(t, w.create(name, with(sink, autoCreate)))
		w.expect(0, "", "types", name)
		for _, sql := range damage {
			run(sql)
		}
		w.expect(1, damageFound, "types", name, "--repair")
		w.expect(0, "", "types", name)
	}
	target := newDatabase(t, server)
	target.run("ALTER DATABASE " + target.name + " SET TimeZone = 'Asia/Tokyo'; ALTER DATABASE " + target.name + " SET DateStyle = German")
	compare("to-postgres", target.sink("types"), func(sql string) { target.run(sql) })
	if testing.Short() {
		return
	}
	mysql, err := servers.StartMariaDB()
	check(t, err)
	t.Cleanup(mysql.Close)
	name := mysql.NewDatabase(t)
	conn := mysql.Connect(t, name)
	url := fmt.Sprintf("jdbc:mysql://127.0.0.1:%d/%s", mysql.Port, name)
	compare("to-mysql", sinkTo("types", url, servers.MariaDBUser, servers.MariaDBPassword), func(sql string) {
		_, err := conn.Exec(sql)
		check(t, err)
	})
}

func TestVerifyNamesWhatItCannotCompare(t *testing.T) {
	server := startPostgres(t)
	source, target := newDatabase(t, server), newDatabase(t, server)
	source.run(`CREATE TABLE a (id int PRIMARY KEY, v text); INSERT INTO a VALUES (1, 'x');
		CREATE TABLE b (LIKE a INCLUDING ALL); CREATE SCHEMA other; CREATE TABLE other.c (LIKE a INCLUDING ALL)`)
	w := startWorker(t, "limits", 0, nil)
	check(t, w.create("limits", source.capture("limits")))
	check(t, w.create("limits-copy", with(with(target.sink("limits"), autoCreate), settings{
		"table.name.format": "copy_${topic}", "transforms": "drop,table", "transforms.drop.type": "Filter", "transforms.drop.predicate": "b",
		"predicates": "b", "predicates.b.type": "TopicNameMatches", "predicates.b.pattern": ".*b",
	})))
	w.expect(0, "", "limits", "limits-copy", "public.a")
	w.expect(3, "other.c connector limits-copy does not read its topic, limits.other.c\n"+
		`public.b transform "drop" of connector limits-copy: Filter can change, drop or divert rows, so the copy need not equal the source`, "limits", "limits-copy")
	for want, args := range map[string][]string{
		`does not capture table "a"`:     {"limits", "limits-copy", "a"},
		"name a PostgreSQL source first": {"limits-copy", "limits"},
		"Connector nothing not found":    {"limits", "nothing"},
	} {
		if status, _, stderr := w.command(append([]string{"verify"}, args...)...); status != 1 || !strings.Contains(stderr, want) {
			t.Errorf("verify %q: status %d: %s", args, status, stderr)
		}
	}

	// A verification that waits for a lock ends with its caller, so that the next one is let in.
	target.run("BEGIN; LOCK TABLE copy_a")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go w.request(ctx, "POST", "/connectors/limits/verify", settings{"sink": "limits-copy"}, nil)
	wait.For(t, "the verification", func() error { return expectValue(source, "SELECT count(*) FROM pg_locks WHERE NOT granted", "1") })
	if status, _, stderr := w.command("verify", "limits", "limits-copy"); status != 1 || !strings.Contains(stderr, "verifications") {
		t.Errorf("a second verification of one user: status %d: %s", status, stderr)
	}
	cancel()
	wait.For(t, "the end of its query", func() error { return expectValue(source, "SELECT count(*) FROM pg_locks WHERE NOT granted", "0") })
	target.run("COMMIT")
	w.expect(0, "", "limits", "limits-copy", "public.a")
}
