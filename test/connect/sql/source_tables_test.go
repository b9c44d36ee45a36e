//go:build manual

package sql

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func TestSourceStopsAtAReplacedTable(t *testing.T) {
	for name, replace := range map[string]func(d *target){
		"truncated": func(d *target) {
			d.run("TRUNCATE t" + d.pick(" RESTART IDENTITY", ""))
			d.addEvents("x", "y", "z", "w")
		},
		"created again": func(d *target) {
			d.run("DROP TABLE t")
			d.createEvents()
			d.addEvents("x", "y", "z", "w")
		},
		"restored": func(d *target) {
			d.run("DELETE FROM t WHERE id > 1")
			d.run(d.pick("SELECT setval('t_id_seq', 1)", "ALTER TABLE t AUTO_INCREMENT = 2"))
			d.addEvents("y")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onAll(t, func(t *testing.T, d *target) {
				d.createEvents()
				d.addEvents("a", "b", "c")
				p := d.poller("incrementing", nil)
				p.reads(1, 2, 3)
				p.restart(nil)
				replace(d)
				p.stops("truncated, created again or restored...up to number 3")
				d.addEvents("later", "later") // which take the counter past the offset again
				p.stops("truncated, created again or restored...up to number 3")
				p.restart(settings{"errors.missed.records": "warn"})
				want := d.run("SELECT id FROM t ORDER BY id")
				p.settle(len(want))
				if got := p.ids(); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("got %v, want %v", got, want)
				}
			})
		})
	}
}

func TestSourceStopsAtAnotherRowAfterAServerRestart(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a", "b")
		p := d.poller("incrementing", nil)
		p.reads(1, 2)
		d.run("UPDATE t SET v = 'updated'")
		p.reads()
		p.notices("row 2 has changed")
		p.restart(nil)
		for _, o := range p.offsets { // as if an earlier run of the server had had the row
			o.Offset["moldau"] = regexp.MustCompile(`"server_start":\d+`).ReplaceAllString(o.Offset["moldau"].(string), `"server_start":1`)
		}
		d.run("UPDATE t SET v = 'another'")
		d.addEvents("c")
		p.stops("row 2 differs since the server was restarted")
		for _, o := range p.offsets {
			delete(o.Offset, "moldau")
		}
		p.reads(3)
	})
}

func TestSourceReportsASwappedTable(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
		d.run("INSERT INTO t VALUES (1, 1), (2, 2)")
		p := d.poller("incrementing", nil)
		p.reads(1, 2)
		p.restart(nil)
		d.run("DROP TABLE t")
		d.run("CREATE TABLE t (id int PRIMARY KEY, v int)")
		d.run("INSERT INTO t VALUES (1, 9), (2, 2), (3, 3)")
		p.reads(3)
		p.notices("rebuilt or replaced")
	})
}

func TestSourceSeesNoChangeInTheTiesOfAJoin(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a", "b", "c")
		p := d.poller("incrementing", settings{"query": "SELECT a.id, b.v FROM t a, t b WHERE a.id = 1", "topic.prefix": "q"})
		p.reads(1, 1, 1)
		if strings.Contains(p.log.String(), "has changed") {
			t.Error(&p.log)
		}
	})
}

func TestSourceReadsPastALockedTable(t *testing.T) {
	alone(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a")
		d.run("CREATE TABLE a (id int PRIMARY KEY)")
		d.run("INSERT INTO a VALUES (7)")
		p := d.poller("incrementing", nil)
		locker := p.session()
		locker("BEGIN", d.pick("LOCK TABLE a", "LOCK TABLES a WRITE"))
		p.reads(1)
		p.notices("another session has locked it")
		locker(d.pick("COMMIT", "UNLOCK TABLES"))
		p.reads(7)
	})
}

func TestSourceWarnsOfRowsThatItCannotSee(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.poller("incrementing", settings{"query": "SELECT * FROM t ORDER BY id LIMIT 2 OFFSET 0;", "topic.prefix": "q"}).validates("refused: query...past its LIMIT")
		d.poller("incrementing", settings{"query": "SELECT * FROM (SELECT * FROM t LIMIT 100) s", "topic.prefix": "q"}).validates("it has a LIMIT")
		d.run("ALTER TABLE t ALTER at SET DEFAULT " + d.pick("date_trunc('minute', now())", "(now() - INTERVAL 1 HOUR)"))
		d.poller("timestamp", nil).validates("can be missed")
		if d.postgres {
			d.run("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
			login, _ := d.reader()
			d.poller("bulk", login).validates("row-level security")
		}
	})
}

func TestSourceFollowsATruncationByTime(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a", "b")
		p := d.poller("timestamp+incrementing", nil)
		p.reads(1, 2)
		p.restart(nil)
		d.run("TRUNCATE t" + d.pick(" RESTART IDENTITY", ""))
		d.addEvents("x")
		p.reads(1)
		p.notices("it was truncated")
	})
}

func TestSourceFollowsChangedColumnsAndRebuilds(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a")
		p := d.poller("incrementing", nil)
		p.reads(1)
		d.run("ALTER TABLE t ADD n int DEFAULT 7")
		d.run(d.pick("VACUUM FULL t", "OPTIMIZE TABLE t"))
		d.addEvents("b")
		if got := field(p.reads(2)[0], "n"); got != int32(7) || strings.Contains(p.log.String(), "has changed") {
			t.Errorf("got %#v and notices %s", got, &p.log)
		}
		d.run("ALTER TABLE t DROP at, " + d.pick("ALTER n TYPE bigint", "MODIFY n bigint DEFAULT 7"))
		d.addEvents("c")
		if r := p.reads(3)[0]; field(r, "n") != int64(7) || len(r.Value.Schema.Fields) != 3 {
			t.Error(r.Value)
		}
		d.run("DELETE FROM t")
		d.addEvents("d")
		p.reads(4)
		d.run("ALTER TABLE t RENAME COLUMN id TO number")
		p.stops(`there is no column "id"`)
	})
}

func TestSourceFindsTablesLater(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		p := d.poller("incrementing", settings{"table.whitelist": "t", "table.poll.interval.ms": "100", "topic.prefix": "db-"})
		p.validates("matches no table")
		p.reads()
		p.notices("matches no table")
		d.createEvents()
		d.addEvents("a")
		if r := p.reads(1)[0]; r.Topic != "db-t" || r.Value.Schema.Name != "t" || r.Key != (connect.Data{}) {
			t.Errorf("%+v", r)
		}
		d.run("ALTER TABLE t RENAME TO away")
		p.reads()
		d.run("ALTER TABLE away RENAME TO t")
		d.addEvents("b")
		p.reads(2)
	})
}

func TestSourceKeepsTwoSchemasApart(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		other := d.name + "_other"
		d.createEvents()
		d.addEvents("a")
		p := d.poller("incrementing", settings{"table.include.list": d.schemaName() + `\.t,` + other + `\..*`, "table.poll.interval.ms": "100"})
		p.reads(1)
		d.run("CREATE SCHEMA " + other)
		d.run("CREATE TABLE " + other + ".t (id int PRIMARY KEY)")
		d.run("INSERT INTO " + other + ".t VALUES (0)")
		p.stops("would share a topic")
		p.validates("refused...would share a topic")
		p.restart(settings{"table.include.list": "", "table.whitelist": other + ".t"})
		p.reads(0)
	})
}

func TestSourceReadsAQueryWithWhere(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a", "b", "c?")
		query := "SELECT e.id, e.at, o.id AS other FROM t e LEFT JOIN t o ON o.id = e.id + 1 WHERE e.v = 'a' OR e.v = 'c?'"
		p := d.poller("timestamp+incrementing", settings{"query": query + " -- why;", "incrementing.column.name": "e.id", "topic.prefix": "q", "query.suffix": "LIMIT 1"})
		if r := p.reads(1, 3)[1]; r.Topic != "q" || field(r, "other") != nil || r.Value.Validate() != nil {
			t.Errorf("%+v", r)
		}
		p.restart(settings{"query": query + " OR e.v = 'b';"})
		d.addEvents("b")
		p.reads(4)
		p.notices("the query: it has changed")
	})
}

func TestSourceValidation(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.run("CREATE VIEW w AS SELECT * FROM t")
		for want, config := range map[string]settings{
			"refused: connection.password":        {"connection.password": "wrong"},
			"refused...does not have whole":       {"incrementing.column.name": "v"},
			"refused...no date with a time":       {"timestamp.column.name": "id"},
			"refused...0 rules match":             {"timestamp.column.name": "", "timestamp.columns.mapping": "x:[at]"},
			"refused: topic.prefix":               {"topic.prefix": "a b"},
			"refused: query...must be one SELECT": {"query": "DELETE FROM t", "topic.prefix": "q"},
			"refused: query...id":                 {"query": "SELECT id, id FROM t", "topic.prefix": "q"},
			"add VIEW to table.types":             {"table.whitelist": "w"},
			".t if that is meant":                 {"table.whitelist": "T"},
			"matches no column":                   {"column.as.text.list": "x"},
			"":                                    {"timestamp.column.name": "", "timestamp.columns.mapping": `.*\.t:[at]`},
		} {
			d.poller("timestamp+incrementing", config).validates(want)
		}
		d.poller("bulk", settings{"table.types": "view", "exactly.once.support": "required"}).validates("refused: exactly.once.support")
		d.addEvents("a")
		d.poller("incrementing", settings{"table.types": "view"}).reads(1)
	})
}
