//go:build manual

package mysql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/test/harness/wait"
)

// redefinitions each leave the tables t and u.
var redefinitions = map[string]string{
	"column with a default": "ALTER TABLE t ADD w int NOT NULL DEFAULT 7",
	"cut values":            "SET sql_mode = ''; ALTER TABLE t MODIFY v varchar(2)",
	"new key":               "ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (v, id)",
	"rebuild":               "ALTER TABLE t FORCE",
	"truncate":              "TRUNCATE t; INSERT INTO t VALUES (1, 'new'), (29, 'new')",
	"swap":                  "RENAME TABLE t TO x, u TO t, x TO u",
	"drop and create":       "DROP TABLE t; CREATE TABLE t (v varchar(9), id int PRIMARY KEY); INSERT INTO t VALUES ('new', 3), ('new', 28)",
	"create as select":      "DROP TABLE t; CREATE TABLE t (PRIMARY KEY (id)) SELECT * FROM u",
	"drop partition":        "ALTER TABLE t DROP PARTITION low",
	"exchange partition":    "ALTER TABLE t EXCHANGE PARTITION low WITH TABLE u",
	"gh-ost": `create /* gh-ost */ table $db._t_gho like $db.t; alter /* gh-ost */ table $db._t_gho ADD w int DEFAULT 7;
		insert /* gh-ost */ ignore into _t_gho (id, v) (select id, v from t); create /* gh-ost */ table _t_del (id int primary key); drop /* gh-ost */ table if exists _t_del;
		rename /* gh-ost */ table $db.t to $db._t_del, $db._t_gho to $db.t; drop /* gh-ost */ table if exists _t_del`,
	"pt-online-schema-change": `CREATE TABLE _t_new LIKE t; ALTER TABLE _t_new ADD w int DEFAULT 7 FIRST;
		CREATE TRIGGER pt_osc_upd AFTER UPDATE ON t FOR EACH ROW REPLACE INTO _t_new (id, v) VALUES (NEW.id, NEW.v); UPDATE t SET v = 'meanwhile' WHERE id = 5;
		INSERT LOW_PRIORITY IGNORE INTO _t_new (id, v) SELECT id, v FROM t LOCK IN SHARE MODE; ANALYZE TABLE _t_new;
		RENAME TABLE t TO _t_old, _t_new TO t; DROP TABLE IF EXISTS _t_old; DROP TRIGGER IF EXISTS pt_osc_upd`,
}

// moments bring a task to where the DDL happens. The snapshot reads a, t and u in turn.
var moments = map[string]func(*task){
	"streaming":        func(k *task) { k.catchUp() },
	"stopped":          func(k *task) { k.catchUp(); k.crash() },
	"before its rows":  func(k *task) { k.pollSome() },
	"between its rows": func(k *task) { k.pollUntil("rows of t", func() bool { return len(k.stored) > 15 }); k.crash() },
}

func TestDDLAtAnyMoment(t *testing.T) {
	setup := `CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a SELECT i FROM ` + numbers(10) + `;
		CREATE TABLE t (id int PRIMARY KEY, v varchar(20) NOT NULL) PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (20), PARTITION high VALUES LESS THAN MAXVALUE);
		INSERT INTO t SELECT i, CONCAT('row ', i) FROM ` + numbers(30) + `;
		CREATE TABLE u (id int PRIMARY KEY, v varchar(20) NOT NULL); INSERT INTO u VALUES (2, 'other'), (18, 'other')`
	for name, script := range redefinitions {
		t.Run(name, func(t *testing.T) {
			onEach(t, func(t *testing.T, p *product) {
				d := p.database(t, setup)
				tasks := map[string]*task{}
				for moment, reach := range moments {
					tasks[moment] = d.task("max.batch.size", "5")
					reach(tasks[moment])
				}
				d.exec("UPDATE t SET v = 'before' WHERE id % 4 = 0; " + script + "; UPDATE t SET v = 'z' WHERE id % 7 = 0")
				for moment, k := range tasks {
					t.Log(moment)
					k.expectCopy("a", "t", "u")
				}
			})
		})
	}
}

func TestChangesKeepTheColumnsOfTheirTime(t *testing.T) {
	onBoth(t, emptyTable, func(k *task) {
		k.catchUp()
		k.crash()
		k.exec(`INSERT INTO t VALUES (1, 'a'); ALTER TABLE t ADD w int FIRST; INSERT INTO t VALUES (7, 2, 'b');
			ALTER TABLE t DROP v; INSERT INTO t VALUES (8, 3)`)
		k.expect("c[1 a]", "c[7 2 b]", "c[8 3]")
	})
}

func TestSnapshotLetsDDLInBetweenPages(t *testing.T) {
	onBoth(t, fiftyRows, func(k *task) {
		k.set("max.batch.size", "1")
		k.pollSome()
		other, altered := k.session(), make(chan error, 1)
		go func() {
			_, err := other.conn.ExecContext(k.t.Context(), "ALTER TABLE t ADD w int DEFAULT 7")
			altered <- err
		}()
		k.pollUntil("the DDL", func() bool {
			wait.Until(k.t, "the DDL to wait or end", func() bool {
				return len(altered) > 0 || strings.Contains(fmt.Sprint(k.rows("SHOW PROCESSLIST")), "metadata lock")
			})
			return len(altered) > 0
		})
		if check(k.t, <-altered); len(k.stored) >= 50 {
			k.t.Fatal("the DDL has waited for the whole table")
		}
		k.expectCopy("t")
	})
}
