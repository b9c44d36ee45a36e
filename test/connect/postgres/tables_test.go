//go:build manual

package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/connect/servers"
)

func (k *task) expectFailure(part string) {
	k.t.Helper()
	if err := k.failure(); !strings.Contains(err.Error(), part) {
		k.t.Fatalf("got %v, want %s", err, part)
	}
}

// expectTopics catches up, and compares the topics and first key columns of the events.
func (k *task) expectTopics(want ...string) {
	k.t.Helper()
	k.catchUp()
	var got []string
	for _, r := range k.stored {
		got = append(got, fmt.Sprint(strings.TrimPrefix(r.Topic, "p.public."), " ", r.Key.Value.(*connect.Struct).Values[0]))
	}
	// A table that is new to the task can also get a snapshot.
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		k.t.Fatalf("got %q, want %q", got, want)
	}
	k.stored = nil
}

func TestTableThatComesToShareATopicStopsTheTask(t *testing.T) {
	k := newTask(t, `CREATE TABLE "заказы" (id int PRIMARY KEY); INSERT INTO "заказы" VALUES (1)`)
	k.expectTopics("______ 1")
	k.exec(`CREATE TABLE "товары" (id int PRIMARY KEY); INSERT INTO "товары" VALUES (2)`)
	k.expectFailure("would share the topic")
	k.cfg["table.exclude.list"] = "public.товары"
	k.exec(`INSERT INTO "заказы" VALUES (3)`)
	k.expectTopics("______ 3")
}

func TestKeyWithoutItsGeneratedColumnStopsTheTask(t *testing.T) {
	for name, mode := range map[string]string{"snapshot": "initial", "stream": "no_data"} {
		t.Run(name, func(t *testing.T) {
			k := newTask(t, folded+published+"t", "snapshot.mode", mode)
			if mode == "no_data" {
				k.catchUp()
				k.exec("INSERT INTO t VALUES (1, 'C')")
			}
			k.expectFailure(`does not send column "folded"`)
		})
	}
}

func TestGeneratedColumnsAreInTheSnapshotAsInTheStream(t *testing.T) {
	needVersion(t, 18, "generated columns in publications")
	k := newTask(t, folded+"ALTER TABLE t ADD twice int GENERATED ALWAYS AS (tenant * 2) VIRTUAL")
	k.expect("r[1 A a]", "r[1 B b]")
	k.exec("INSERT INTO t VALUES (1, 'C'); DELETE FROM t WHERE mail = 'A'")
	k.expect("c[1 C c]", "d[1 a]")
}

func TestNullUnderAnUnvalidatedConstraintStaysNull(t *testing.T) {
	needVersion(t, 18, "NOT NULL constraints that are NOT VALID")
	k := newTask(t, `CREATE TABLE t (id int PRIMARY KEY, n int, score int DEFAULT 5); INSERT INTO t VALUES (1, 1, 1), (2, NULL, NULL);
		ALTER TABLE t ADD NOT NULL n NOT VALID, ADD NOT NULL score NOT VALID`)
	k.expect("r[1 1 1]", "r[2 <nil> <nil>]")
}

func TestDeferrableKeyStopsTheTaskOnlyWhenRowsShareIt(t *testing.T) {
	for name, change := range map[string]string{
		"shift":            "UPDATE t SET id = id + 1",
		"there and back":   "UPDATE t SET id = 2 WHERE v = 'a'; UPDATE t SET id = 1 WHERE v = 'a'",
		"replace":          "INSERT INTO t VALUES (1, 'c'); DELETE FROM t WHERE v = 'a'",
		"across two polls": "INSERT INTO t VALUES (1, 'c'); INSERT INTO t SELECT generate_series(10, 20); DELETE FROM t WHERE v = 'a'",
	} {
		t.Run(name, func(t *testing.T) {
			k := newTask(t, deferred, "max.batch.size", "5")
			k.expect("r[1 a]", "r[2 b]")
			k.exec("INSERT INTO t VALUES (5, 'e'); UPDATE t SET v = 'f' WHERE id = 5; DELETE FROM t WHERE id = 5")
			k.expect("c[5 e]", "u[5 f]", "d[5]")
			k.exec(change)
			if name == "across two polls" {
				k.pollUntil("the first piece", func() bool { return len(k.stored) > 0 })
				k.crash()
			}
			k.expectFailure("the same key for a while")
		})
	}
}

func TestDeleteOutsideTheReplicaIdentityStopsTheTask(t *testing.T) {
	k := newTask(t, coded+"INSERT INTO t VALUES (1, 7)")
	k.expect("r[1 7]")
	k.exec("ALTER TABLE t REPLICA IDENTITY USING INDEX by_code; DELETE FROM t")
	k.expectFailure("the delete lacks the primary key")
}

func TestReplicaIdentitiesAreSet(t *testing.T) {
	k := newTask(t, parted+coded, "publish.via.partition.root", "true", "message.key.columns", "public.t:code",
		"replica.identity.autoset.values", "public.e:FULL, public.t:INDEX by_code")
	k.catchUp()
	if got := k.text("SELECT string_agg(relreplident::text, '' ORDER BY relname) FROM pg_class WHERE relname IN ('e', 'e_1', 't')"); got != "ffi" {
		t.Errorf("the identities are %s", got)
	}
}

func TestNewPartitionIsCaptured(t *testing.T) {
	for name, c := range map[string]struct {
		setup, settings string
		want            []string
	}{
		"by partition":           {"", filtered + "table.include.list=public.e_.*", []string{"e_1 1", "e_2 150"}},
		"publication of 0.2.0":   {published + "e_1", filtered + "table.include.list=public.e.*", []string{"e_1 1", "e_2 150"}},
		"by root":                {"", filtered + "table.include.list=public.e publish.via.partition.root=true", []string{"e 1", "e 150"}},
		"by root, of all tables": {"", "publish.via.partition.root=true", []string{"e 1", "e 150"}},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTask(t, parted+"INSERT INTO e VALUES (1);"+c.setup, pairs(c.settings)...)
			k.expectTopics(c.want[0])
			k.exec("CREATE TABLE e_2 PARTITION OF e FOR VALUES FROM (100) TO (200); INSERT INTO e VALUES (150)")
			k.expectTopics(c.want[1])
			k.crash()
			k.exec("UPDATE e SET secret = 'x'")
			k.expectTopics(c.want...)
		})
	}
}

func TestOtherServerEncodings(t *testing.T) {
	for encoding, word := range map[string]string{"LATIN1": "größe", "WIN1251": "размер", "EUC_JP": "寸法", "SQL_ASCII": "größe"} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			d := &database{t: t, server: shared, name: strings.ToLower(encoding)}
			if _, err := shared.Connect(t, "postgres").Exec(t.Context(), "CREATE DATABASE "+d.name+" TEMPLATE template0 ENCODING "+encoding); err != nil {
				t.Fatal(err)
			}
			d.conn = shared.Connect(t, d.name)
			d.exec("SET client_encoding = UTF8")
			d.exec(fmt.Sprintf("CREATE TABLE %s (%[1]s text PRIMARY KEY); INSERT INTO %[1]s VALUES ('%[1]s')", word))
			k := d.task("table.include.list", "public."+word)
			k.expect("r[" + word + "]")
			k.exec(fmt.Sprintf("INSERT INTO %s VALUES ('%[1]s2')", word))
			k.catchUp()
			if got := k.stored[0].Key.Value.(*connect.Struct).Get(word); got != word+"2" {
				t.Errorf("got %v", got)
			}
		})
	}
}

func TestRenameOfAKeyColumnLeavesEarlierKeysWhole(t *testing.T) {
	k := newTask(t, "CREATE TABLE t (a int, b int, PRIMARY KEY (a, b)); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 1), (1, 2)")
	k.expect("r[1 1]", "r[1 2]")
	k.crash()
	k.exec("DELETE FROM t WHERE b = 2")
	k.exec("ALTER TABLE t RENAME b TO c")
	k.catchUp()
	if got := events(k.stored); !slices.Contains(got, "d[1 2]") {
		t.Errorf("got %q", got)
	}
}

func TestRunningTaskPublishesNewTablesAndReportsTheRest(t *testing.T) {
	const findings = "moldau_connect_postgres_findings"
	k := newTask(t, "", pairs(filtered)...)
	k.catchUp()
	k.exec("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE log (v int); CREATE UNLOGGED TABLE cache (v int)")
	k.pollUntil("the row and two findings", func() bool { return slices.Contains(events(k.stored), "r[1]") && k.gauge(findings) == 2 })
	k.exec("UPDATE log SET v = 1; DROP TABLE cache; ALTER TABLE log REPLICA IDENTITY FULL")
	k.pollUntil("no findings", func() bool { return k.gauge(findings) == 0 })
	if got := k.text("SELECT count(*) FROM pg_publication_tables"); got != "2" {
		t.Errorf("%s tables are published", got)
	}
}

func TestSkippedTruncationIsReported(t *testing.T) {
	k := newTask(t, fourRows)
	k.catchUp()
	k.exec("TRUNCATE t")
	k.catchUp()
	families, _ := k.metrics.Gather()
	for _, f := range families {
		if f.GetName() == "moldau_connect_postgres_unrepaired_changes_total" && f.Metric[0].GetCounter().GetValue() == 1 {
			return
		}
	}
	t.Errorf("it is not counted in %v", families)
}

func TestEventsOfATransactionAreNumberedAcrossACrash(t *testing.T) {
	k := newTask(t, "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); CREATE TABLE other (id int PRIMARY KEY)",
		pairs("provide.transaction.metadata=true max.batch.size=2 table.exclude.list=public.other")...)
	k.catchUp()
	k.exec("INSERT INTO other VALUES (1)")
	k.exec("INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); UPDATE a SET id = 2")
	k.pollUntil("the first piece", func() bool { return len(k.stored) > 0 })
	k.crash()
	k.catchUp()
	var got []string
	ids := map[any]bool{}
	for _, r := range k.stored {
		switch value, _ := r.Value.Value.(*connect.Struct); {
		case r.Topic == "p.transaction":
			ids[value.Get("id")] = true
			got = append(got, fmt.Sprint(value.Get("status"), " ", value.Get("event_count")))
			tables, _ := value.Get("data_collections").([]any)
			for _, table := range tables {
				got = append(got, fmt.Sprint(table.(*connect.Struct).Values))
			}
		case value != nil:
			block := value.Get("transaction").(*connect.Struct)
			ids[block.Get("id")] = true
			got = append(got, fmt.Sprint(value.Get("op"), block.Values[1:]))
		}
	}
	want := []string{"BEGIN <nil>", "c[1 1]", "c[2 1]", "d[3 2]", "c[4 3]", "END 4", "[public.a 3]", "[public.b 1]"}
	if !slices.Equal(got, want) || len(ids) != 1 {
		t.Errorf("got %q with the ids %v", got, ids)
	}
}

// The snapshot must read the tables that the server streams, and a row filter yields to a schema.
func TestPublicationOfASchema(t *testing.T) {
	needVersion(t, 15, "publications of schemas")
	k := newTask(t, parted+`CREATE SCHEMA s; CREATE TABLE s.e_2 PARTITION OF e DEFAULT; CREATE TABLE s.other (id int PRIMARY KEY);
		CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR TABLES IN SCHEMA public, TABLE t WHERE (id > 5);
		INSERT INTO e VALUES (1), (100); INSERT INTO t VALUES (1); INSERT INTO s.other VALUES (1)`)
	k.expectTopics("e_1 1", "p.s.e_2 100", "t 1")
	k.exec("INSERT INTO e VALUES (2), (200); INSERT INTO t VALUES (2); INSERT INTO s.other VALUES (2)")
	k.expectTopics("e_1 2", "p.s.e_2 200", "t 2")
}

func TestLockedTableHoldsUpNeitherValidationNorOtherTables(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts another server, because a lock holds up the creation of slots")
	}
	server, err := servers.StartPostgres()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	k := newDatabase(t, server, fourRows+"CREATE TABLE locked (id serial PRIMARY KEY)").task("snapshot.mode", "no_data")
	k.catchUp()
	locker := &database{t: t, conn: server.Connect(t, k.name)}
	locker.exec("BEGIN; LOCK locked")
	if err := k.validate(k.cfg); err != nil {
		t.Fatal(err)
	}
	k.crash()
	k.exec("DELETE FROM t WHERE id = 10")
	k.expect("d[10]")
}
