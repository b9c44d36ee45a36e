//go:build manual

package sql

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/connect/sqlsource"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestSourceContract(t *testing.T) {
	for _, server := range serverNames {
		t.Run(server, func(t *testing.T) {
			connecttest.TestSource(t, sqlsource.Source, func(t *testing.T) connecttest.SourceSystem {
				t.Parallel()
				d := newTarget(t, server)
				for i := range 3 {
					d.run(fmt.Sprintf("CREATE TABLE t%d (id serial PRIMARY KEY, item int)", i))
				}
				link := d.proxied()
				return connecttest.SourceSystem{
					Config: d.poller("incrementing", settings{"batch.max.rows": "3", "incrementing.column.name": ""}).settings,
					Write: func(ctx context.Context, item int) error {
						_, err := d.query(ctx, fmt.Sprintf("INSERT INTO t%d (item) VALUES (%d)", item%3, item))
						return err
					},
					Item:   func(r connect.Record) (int, bool) { return int(field(r, "item").(int32)), true },
					Outage: func() func() { link.down.Store(true); return func() { link.down.Store(false) } },
				}
			})
		})
	}
}

func TestSourceResumesAmongRowsOfOneTimestamp(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		columns := fmt.Sprintf("id int NOT NULL, at %s NOT NULL DEFAULT '2020-01-01 00:00:00.000001', k varchar(9), b %s, n bigint",
			d.pick("timestamp", "datetime(6)"), d.pick("bytea", "varbinary(9)"))
		d.run("CREATE TABLE keyed (" + columns + ", PRIMARY KEY (k, b, n))")
		d.run("CREATE TABLE bare (" + columns + ")")
		for i, k := range []string{"a", "B", "it''s", `\\`, "Žluť?", "10", "9", "9", "9"} {
			d.run(fmt.Sprintf("INSERT INTO keyed (id, k, b, n) VALUES (%d, '%s', %s, %d)", i, k, d.pick(`'\xff00'`, "X'ff00'"), 1<<62+i))
		}
		d.run("INSERT INTO bare SELECT * FROM keyed")
		for _, c := range [][2]string{{"timestamp", "keyed"}, {"bulk", "keyed"}, {"timestamp+incrementing", "bare"}, {"timestamp", "bare"}} {
			p := d.poller(c[0], settings{"table.whitelist": c[1], "batch.max.rows": "1"})
			p.until("a batch", func() bool { return len(p.records)+len(p.partial) > 0 })
			for n := len(p.records); n < 9; n = len(p.records) {
				p.restart(nil)
				p.until("a commit", func() bool { return len(p.records) > n })
			}
			p.restart(nil)
			p.settle(9)
			p.restart(nil)
			if got := fmt.Sprint(slices.Sorted(slices.Values(p.ids()))); got != "[0 1 2 3 4 5 6 7 8]" {
				t.Errorf("%v: got %s", c, got)
			}
		}
	})
}

func TestSourceRepeatsABulkPoll(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a", "b", "c")
		p := d.poller("bulk", settings{"query": "SELECT id FROM t ORDER BY id DESC", "topic.prefix": "q", "batch.max.rows": "2"})
		p.until("a batch", func() bool { return len(p.records) > 0 })
		p.restart(nil)
		p.reads(3, 2, 3, 2, 1)
		p.notices("repeats 2 rows")
		p.restart(settings{"poll.interval.ms": "1", "query": "", "query.suffix": "WHERE id > 1"})
		p.until("two polls", func() bool { return len(p.records) >= 4 })
		if got := p.ids(); !slices.Equal(got, []int32{2, 3, 2, 3}) {
			t.Error(got)
		}
	})
}

func TestSourceWithNullAndRepeatedNumbers(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.run("CREATE TABLE t (id int)")
		d.run("INSERT INTO t VALUES (-5), (NULL), (1), (1), (1), (2)")
		p := d.poller("incrementing", settings{"batch.max.rows": "2"})
		p.validates("refused: incrementing.column.name...can be null")
		p.stops("validate.non.null=false")
		p.restart(settings{"validate.non.null": "false"})
		p.validates("is not unique")
		p.reads(-5, 1, 1, 1, 2)
		p.notices("1 row with a null")
		d.run("INSERT INTO t VALUES (2)")
		p.stops("1 row appeared")
	})
}

func TestSourceIsNotLedAstrayByTheFuture(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.run(fmt.Sprintf("CREATE TABLE t (id int, changed %[1]s(6), at %[1]s(0) NOT NULL)", d.pick("timestamp", "datetime")))
		d.run("INSERT INTO t VALUES (1, '9999-01-01', '2020-01-01'), (2, NULL, '2020-01-02'), (3, NULL, " + d.pick("'infinity'", "'9999-12-31'") + ")")
		p := d.poller("timestamp", settings{"timestamp.column.name": "changed,AT"})
		p.reads(2)
		p.notices("2 rows with a timestamp in the future")
		d.run("UPDATE t SET changed = '2020-01-03' WHERE id = 1")
		p.reads(1)
	})
}

// The delay takes the task back to the night in which Prague's clocks showed 02:00 to 03:00 twice.
func TestSourceReadsTheRepeatedHour(t *testing.T) {
	clock := func(hour, minute int) settings {
		delay := time.Since(time.Date(2024, 10, 27, hour, minute, 0, 0, time.UTC))
		return settings{"db.timezone": "Europe/Prague", "timestamp.delay.interval.ms": fmt.Sprint(delay.Milliseconds())}
	}
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (id int, at " + d.pick("timestamp", "datetime") + " NOT NULL)")
		d.run("INSERT INTO t VALUES (1, '2024-10-27 01:50:00'), (2, '2024-10-27 02:30:00')")
		p := d.poller("timestamp", clock(0, 40))
		p.validates("db.timezone: it is Europe/Prague")
		if got := field(p.reads(1)[0], "at").(time.Time); !got.Equal(time.Date(2024, 10, 26, 23, 50, 0, 0, time.UTC)) {
			t.Error(got)
		}
		p.restart(clock(1, 40))
		d.run("INSERT INTO t VALUES (3, '2024-10-27 02:10:00')")
		p.reads(3, 2)
		p.notices("skips or repeats")
	})
}

func TestSourceTakesOverConfluentsOffsets(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (id int PRIMARY KEY, at " + d.pick("timestamp", "datetime(6)") + " NOT NULL)")
		d.run("INSERT INTO t VALUES (1, '2020-01-01 01:00:00.001002'), (2, '2020-01-01 01:00:00.001002'), (0, '2020-01-01 01:00:00.001003')")
		for _, partition := range []map[string]any{
			{"table": "t"}, {"protocol": "1", "table": d.schemaName() + ".t"}, {"protocol": "1", "table": d.name + d.pick(".public.t", ".t")}, {"query": "query"},
		} {
			p := d.poller("timestamp+incrementing", settings{"db.timezone": "Europe/Prague", "topic.prefix": "x"})
			if partition["query"] != nil {
				p.settings["query"] = "SELECT * FROM t"
			}
			p.store(connect.SourceOffset{Partition: partition, Offset: map[string]any{"incrementing": int64(1), "timestamp": int64(1577836800001), "timestamp_nanos": int64(1002000)}})
			p.reads(2, 0)
			p.restart(nil)
			for _, o := range p.offsets {
				if delete(o.Offset, "moldau"); fmt.Sprint(o.Offset) != "map[incrementing:0 timestamp:1577836800001 timestamp_nanos:1003000]" {
					t.Errorf("%v has %v", o.Partition, o.Offset)
				}
			}
			p.restart(settings{"mode": "incrementing"})
			p.stops("from another mode")
		}
	})
}

func TestSourceStartsNowOnlyOnce(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.run("INSERT INTO t (at) VALUES ('2020-01-01')")
		p := d.poller("timestamp", settings{"timestamp.initial": "-1"})
		p.reads()
		p.restart(nil)
		d.addEvents("new")
		p.reads(2)
	})
}

func TestSourceAfterAChangeOfMode(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.run("INSERT INTO t (at) VALUES ('2020-01-01')")
		p := d.poller("bulk", nil)
		p.reads(1)
		p.restart(settings{"mode": "timestamp", "poll.interval.ms": "100"})
		p.reads(1)
		p.notices("no longer bulk")
		p.restart(settings{"mode": "timestamp+incrementing"})
		d.run("INSERT INTO t (at) VALUES ('2020-01-02')")
		p.reads(2)
		p.restart(settings{"mode": "incrementing"})
		p.stops(`its offset is by ["at" "id"]...reset its offsets`)
	})
}

func TestSourceReportsAServerThatHangs(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a")
		link := d.proxied()
		second := d.pick("1", "1000")
		p := d.poller("incrementing", settings{"connection.socketTimeout": second, "connection.connectTimeout": second})
		p.reads(1)
		link.hung.Store(true)
		wait.Until(t, "an error", func() bool { return p.poll() != nil })
		if err := p.poll(); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "has not answered") {
			t.Errorf("got %v", err)
		}
		d.addEvents("b")
		link.hung.Store(false)
		p.reads(2)
	})
}

func TestSourceFreesATableWhileTheWorkerIsStuck(t *testing.T) {
	alone(t, func(_ *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a", "b", "c", "d")
		p := d.poller("incrementing", settings{"connection.socketTimeout": d.pick("1", "1000"), "batch.max.rows": "1"})
		p.until("a batch", func() bool { return len(p.records) > 0 })
		d.run("ALTER TABLE t ADD n int")
		p.reads(1, 2, 3, 4)
	})
}

func TestSourceHoldsLittleOfALargeTable(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	alone(t, func(t *testing.T, d *target) {
		const rows = 1024 // of 60 kB
		d.createEvents()
		d.addEvents(strings.Repeat("x", 60_000))
		for n := 1; n < rows; n *= 2 {
			d.run("INSERT INTO t (v) SELECT v FROM t")
		}
		p, before, read := d.poller("incrementing", nil), heap(), 0
		p.until("all rows", func() bool {
			if grown := heap() - before; grown > 16<<20 {
				t.Fatalf("the heap has grown by %d bytes", grown)
			}
			read += len(p.ids())
			return read == rows
		})
	})
}
