//go:build manual

package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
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
