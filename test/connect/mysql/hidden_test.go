//go:build manual

package mysql

import (
	"strings"
	"testing"
)

const (
	mask      = "column.mask.with.3.chars"
	oneSecret = "CREATE TABLE t (id int PRIMARY KEY, v varchar(9)); INSERT INTO t VALUES (1, 'pin'); "
)

// keepsSecret catches up, and checks that some event has a row, and none has the secret.
func (k *task) keepsSecret(row string) {
	k.t.Helper()
	k.catchUp()
	var rows string
	for _, e := range envelopes(k.stored) {
		rows += image(e, "before") + image(e, "after")
	}
	if strings.Contains(rows, "pin") || !strings.Contains(rows, row) {
		k.t.Fatalf("the events have the rows %s, want %s and no secret", rows, row)
	}
}

func TestMaskMovesWhileTheLogLags(t *testing.T) {
	for name, c := range map[string]struct{ rename, now string }{
		"column": {"ALTER TABLE t RENAME COLUMN v TO w", "$db.t.w"},
		"reused": {"ALTER TABLE t RENAME COLUMN v TO w; ALTER TABLE t ADD v int", "$db.t.w"},
		"table":  {"RENAME TABLE t TO u", "$db.u.v"},
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, oneSecret, func(failed *task) {
				stopped := failed.task()
				for _, k := range []*task{failed, stopped} {
					k.set(mask, "$db.t.v")
					k.settle()
					k.crash()
				}
				failed.exec("INSERT INTO t VALUES (2, 'pin'); " + c.rename)
				failed.stops("would be disclosed")
				failed.set(mask, c.now)
				failed.keepsSecret("[2 ***]")

				stopped.set(mask, c.now)
				for range 2 {
					stopped.stops("would be disclosed", "($db.t.v)?")
				}
				stopped.set(mask, c.now+",($db.t.v)?")
				check(stopped.t, stopped.validate())
				stopped.keepsSecret("[2 ***]")
			})
		})
	}
}

func TestMaskOutlastsAnOnlineMigration(t *testing.T) {
	for _, tool := range []string{"gh-ost", "pt-online-schema-change"} {
		t.Run(tool, func(t *testing.T) {
			onBoth(t, oneSecret, func(k *task) {
				k.set(mask, "$db.t.v")
				k.settle()
				k.exec(redefinitions[tool])
				k.keepsSecret("1 ***")
			})
		})
	}
}

func TestWorkingTableIsCapturedOnlyByName(t *testing.T) {
	onBoth(t, oneSecret+"CREATE TABLE _u_old (PRIMARY KEY (id)) SELECT 7 AS id", func(k *task) {
		k.set("table.include.list", "$db[.].*")
		check(k.t, k.validate())
		k.mentions(&k.log, "$db._u_old is not captured")
		k.expect("r[1 pin]")
		k.set("table.include.list", "$db[.].*,$db._u_old")
		k.pollSome()
		k.expect("r[7]")
	})
}

func TestMaskedTableIsCopied(t *testing.T) {
	onBoth(t, oneSecret+"CREATE TABLE other (n int PRIMARY KEY, v int)", func(k *task) {
		tasks := map[string]*task{}
		for _, mode := range []string{"initial", "always", "no_data"} {
			tasks[mode] = k.task(mask, "$db.t.v", "snapshot.mode", mode)
			tasks[mode].settle()
			tasks[mode].crash()
		}
		k.exec("INSERT INTO other VALUES (8, 9); CREATE TABLE bak SELECT * FROM t")
		for _, k := range tasks {
			k.stops("$db.bak.v", "$db.t.v", "column.unmasked.list")
		}
		tasks["initial"].set(mask, "$db.t.v,($db.bak.v)?")
		tasks["initial"].expect("c[8 9]", "c[1 ***]")
		tasks["always"].set("table.exclude.list", "$db.bak")
		tasks["always"].keepsSecret("[8 9]")
		tasks["no_data"].set("column.unmasked.list", "$db.bak.v")
		tasks["no_data"].expect("c[8 9]", "c[1 pin]")
	})
}

func TestMaskedKey(t *testing.T) {
	onBoth(t, oneSecret, func(k *task) {
		k.set(mask, "$db.t.v", "message.key.columns", "$db.t:v")
		k.mentions(k.validate(), "$db.t.v", "the key")
		k.set("message.key.columns", "")
		k.settle()
		k.exec("ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (v)")
		k.stops("$db.t.v", "the key", "column.unmasked.list")
		k.set("column.unmasked.list", "$db.t.v")
		check(k.t, k.validate())
		k.expect("t", "r[1 ***]")
	})
}
