//go:build manual

package mysql

import (
	"strings"
	"testing"
)

func TestChangesThatTheLogLacks(t *testing.T) {
	const statements = "SET binlog_format = STATEMENT; "
	for name, c := range map[string]struct{ script, cause string }{
		"statement": {statements + "DELETE FROM t WHERE v IN ('a', 'hunter2')", "binlog_format is not ROW"},
		"trigger":   {"CREATE TRIGGER g AFTER INSERT ON other FOR EACH ROW DELETE FROM t WHERE id = 1; " + statements + "INSERT INTO other VALUES (1)", "binlog_format is not ROW"},
		"image":     {"SET binlog_row_image = MINIMAL; UPDATE t SET id = 5 WHERE id = 1", "binlog_row_image is not FULL"},
		"metadata":  {"SET GLOBAL binlog_row_metadata = MINIMAL; DELETE FROM t WHERE id = 1; SET GLOBAL binlog_row_metadata = 'FULL'", "binlog_row_metadata was not FULL"},
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, twoRows+"CREATE TABLE other (id int PRIMARY KEY)", func(k *task) {
				k.set("table.include.list", "$db.t")
				k.catchUp()
				k.session().exec(c.script)
				if err := k.stops("table $db.t", c.cause, "unlogged.change.handling.mode=snapshot"); strings.Contains(err.Error(), "hunter2") {
					k.t.Fatalf("the error has a value: %v", err)
				}
				warned := k.task("table.include.list", "$db.t", "unlogged.change.handling.mode", "warn")
				warned.offsets = k.offsets
				warned.expect()
				k.mentions(&warned.log, c.cause)
				k.mentions(warned.metric("moldau_connect_mysql_unrepaired_changes_total"), "1")
				k.set("unlogged.change.handling.mode", "snapshot")
				k.expectCopy("t")
			})
		})
	}
}

func TestStatementsThatChangeNoCapturedRow(t *testing.T) {
	onBoth(t, emptyTable+"CREATE TABLE other (id int PRIMARY KEY, v int); CREATE TABLE mysql.$db (id int)", func(k *task) {
		k.set("table.exclude.list", "$db.other")
		k.catchUp()
		k.session().exec("SET binlog_row_image = MINIMAL; INSERT INTO other (id) VALUES (1); SET binlog_format = STATEMENT; INSERT INTO mysql.$db VALUES (1)")
		k.exec("ANALYZE TABLE t; OPTIMIZE TABLE t; FLUSH PRIVILEGES; CREATE VIEW w AS SELECT * FROM t; CREATE PROCEDURE p() DELETE FROM t; " +
			k.Pick("", "CREATE SEQUENCE s; DO NEXTVAL(s); ") + "INSERT INTO w VALUES (1, 'a')")
		k.expect("c[1 a]")
	})
}

func TestXAWhoseRowsArePurged(t *testing.T) {
	onBoth(t, emptyTable, func(k *task) {
		prepared := k.prepare("old", "INSERT INTO t VALUES (1, 'a')")
		k.purge()
		k.catchUp()
		prepared.exec("XA COMMIT 'old'")
		k.stops("XA transaction", "purged")
		k.set("unlogged.change.handling.mode", "snapshot")
		k.expectCopy("t")
	})
}

// family has a chain of foreign keys from t, of which only the end is captured.
const family = twoRows + `CREATE TABLE middle (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES t (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE child (id int PRIMARY KEY, parent int, CONSTRAINT up FOREIGN KEY (parent) REFERENCES middle (id) ON DELETE SET NULL ON UPDATE CASCADE);
	INSERT INTO middle VALUES (1), (2); INSERT INTO child VALUES (1, 1), (2, 2)`

func TestCascades(t *testing.T) {
	onBoth(t, family, func(k *task) {
		k.set("table.include.list", "$db.child")
		check(k.t, k.validate())
		k.mentions(&k.log, "a foreign key of $db.middle can change table $db.child")
		k.catchUp()
		k.exec("UPDATE t SET v = 'x'; INSERT INTO t VALUES (3, 'c'); SET foreign_key_checks = 0; DELETE FROM t WHERE id = 3; SET foreign_key_checks = 1")
		k.expectOnce("child")
		for _, change := range []string{"DELETE FROM t WHERE id = 1", "UPDATE t SET id = 5 WHERE id = 2"} {
			k.set("foreign.key.cascade.handling.mode", "fail")
			k.exec(change)
			k.stops("table $db.child", "foreign.key.cascade.handling.mode=snapshot")
			k.set("foreign.key.cascade.handling.mode", "snapshot")
			k.expectCopy("child")
		}
	})
}

func TestCascadesThatComeAndGo(t *testing.T) {
	onBoth(t, family, func(k *task) {
		k.set("table.include.list", "$db.child")
		k.catchUp()
		k.crash()
		k.exec("DELETE FROM t WHERE id = 1; ALTER TABLE child DROP FOREIGN KEY up")
		k.expectCopy("child")
		k.exec("DELETE FROM middle; ALTER TABLE child ADD FOREIGN KEY (parent) REFERENCES t (id) ON DELETE CASCADE")
		k.expectCopy("child")
		k.exec("DELETE FROM t")
		k.stops("table $db.child", "foreign key")
	})
}
