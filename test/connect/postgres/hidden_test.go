//go:build manual

package postgres

import (
	"fmt"
	"strings"
	"testing"
)

func TestARenameDoesNotDiscloseAHiddenColumn(t *testing.T) {
	for _, c := range []struct{ name, setting, rename, now, table string }{
		{"excluded", "column.exclude.list", "RENAME secret TO code", "public.t.code", "t"},
		{"masked", "column.mask.with.3.chars", "RENAME secret TO code", "public.t.code", "t"},
		{"table", "column.exclude.list", "RENAME TO u", "public.u.secret", "u"},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := newTask(t, "CREATE TABLE t (id int PRIMARY KEY, secret text); INSERT INTO t VALUES (1, 'pin')", c.setting, "public.t.secret")
			k.catchUp()
			k.exec("ALTER TABLE t " + c.rename + "; INSERT INTO " + c.table + " VALUES (2, 'pin')")
			for range 2 { // the second time after a restart
				k.expectFailure("column public.t.secret, which the config excludes or masks, is now " + c.now)
			}
			k.cfg[c.setting] = c.now
			k.settle()
			if got := fmt.Sprint(events(k.stored)); strings.Contains(got, "pin") || !strings.Contains(got, "c[2") {
				t.Errorf("got the events %s", got)
			}
			delete(k.cfg, c.setting)
			k.exec("INSERT INTO " + c.table + " VALUES (3, 'pin')")
			k.settle()
			if got := fmt.Sprint(events(k.stored)); !strings.Contains(got, "c[3 pin]") {
				t.Errorf("without the setting, got the events %s", got)
			}
		})
	}
}

const (
	mask      = "column.mask.with.3.chars"
	oneSecret = "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'pin');"
)

func TestMaskMovesWhileTheLogLags(t *testing.T) {
	for name, c := range map[string]struct{ rename, now string }{
		"column": {"RENAME v TO w", "public.t.w"},
		"reused": {"RENAME v TO w; ALTER TABLE t ADD v int", "public.t.w"},
		"table":  {"RENAME TO u", "public.u.v"},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTask(t, oneSecret, mask, "public.t.v")
			k.catchUp()
			k.stop()
			k.exec("INSERT INTO t VALUES (2, 'pin'); ALTER TABLE t " + c.rename)
			k.cfg[mask] = c.now
			k.expectStoredFailure("(public.t.v)?")
			k.cfg[mask] += ",(public.t.v)?"
			k.settle()
			if got := fmt.Sprint(events(k.stored)); strings.Contains(got, "pin") || !strings.Contains(got, "c[2 ***]") {
				t.Errorf("got the events %s", got)
			}
		})
	}
}

func TestMaskedTableIsCopied(t *testing.T) {
	for name, afterwards := range map[string]string{"kept": "", "dropped": "DROP TABLE bak"} {
		t.Run(name, func(t *testing.T) {
			k := newTask(t, oneSecret+"CREATE TABLE other (n int PRIMARY KEY, v int)", mask, "public.t.v", "incremental.snapshot.automatic", "false")
			k.catchUp()
			k.stop()
			k.exec("CREATE TABLE sibling (LIKE other INCLUDING ALL); INSERT INTO sibling VALUES (8, 9)")
			k.expect("c[8 9]")
			k.exec("CREATE TABLE bak AS SELECT * FROM t;" + afterwards)
			k.expectStoredFailure("(public.bak.v)?")
			k.cfg[mask] += ",(public.bak.v)?"
			k.expect("c[1 ***]")
		})
	}
}
