//go:build manual

package sql

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/test/harness/wait"
)

var incrementalModes = []string{"incrementing", "timestamp", "timestamp+incrementing"}

// isHeld waits until the task has asked several times whether a transaction has ended.
func (p *poller) isHeld() {
	p.t.Helper()
	start := -1.0
	p.until("rows to be held back", func() bool {
		if start < 0 {
			start = p.metric("held_seconds")
		}
		return len(p.records) > 0 || p.metric("held_seconds") > start+1
	})
	if ids := p.ids(); len(ids) > 0 {
		p.t.Errorf("rows %v have passed an open transaction", ids)
	}
}

func TestSourceWaitsForALateCommit(t *testing.T) {
	for _, mode := range incrementalModes {
		t.Run(mode, func(t *testing.T) {
			alone(t, func(_ *testing.T, d *target) {
				d.createEvents()
				login, account := d.reader()
				if !d.postgres {
					d.run("GRANT PROCESS ON *.* TO " + account)
				}
				login["errors.stall.timeout.ms"] = "1"
				p := d.poller(mode, login)
				p.validates("")
				late := p.session()
				late("BEGIN", "INSERT INTO t (v) VALUES ('late')")
				d.addEvents("early")
				p.isHeld()
				p.notices("held back until the ...transaction.wait.max.ms")
				late("COMMIT")
				p.reads(1, 2)
			})
		})
	}
}

func TestSourceWaitsForAPreparedTransaction(t *testing.T) {
	alone(t, func(_ *testing.T, d *target) {
		d.createEvents()
		p := d.poller("incrementing", nil)
		late := p.session()
		late(d.pick("BEGIN", "XA START 'x'"), "INSERT INTO t (v) VALUES ('late')")
		d.addEvents("early")
		p.isHeld()
		late(d.pick("SELECT", "XA END 'x'"), d.pick("PREPARE TRANSACTION 'x'", "XA PREPARE 'x'"))
		p.isHeld()
		late(d.pick("COMMIT PREPARED 'x'", "XA COMMIT 'x'"))
		p.reads(1, 2)
	})
}

func TestSourceWaitsForWhatHasItsTimeButNoRowYet(t *testing.T) {
	alone(t, func(t *testing.T, d *target) {
		d.createEvents()
		p := d.poller("timestamp", nil)
		gate, late := p.session(), p.session()
		var statement sync.WaitGroup
		if d.postgres {
			late("BEGIN")
		} else {
			gate("DO GET_LOCK('gate', 0)")
			statement.Go(func() { late("INSERT INTO t (id, v) VALUES (-1, GET_LOCK('gate', 600))") })
			wait.Until(t, "the statement", func() bool {
				return len(d.run("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'")) > 0
			})
		}
		d.addEvents("early")
		p.isHeld()
		if d.postgres {
			late("INSERT INTO t (id) VALUES (-1)", "COMMIT")
		} else {
			gate("DO RELEASE_LOCK('gate')")
		}
		statement.Wait()
		p.reads(-1, 1)
	})
}

func TestSourceMissesNothingAmongConcurrentWriters(t *testing.T) {
	const writers, rows = 4, 25
	alone(t, func(t *testing.T, d *target) {
		d.createEvents()
		var pollers []*poller
		for _, mode := range incrementalModes {
			pollers = append(pollers, d.poller(mode, settings{"batch.max.rows": "7", "audit.interval.ms": "0"}))
		}
		var writing sync.WaitGroup
		defer writing.Wait()
		for seed := range uint64(writers) {
			exec, random := pollers[0].session(), rand.New(rand.NewPCG(seed, 0))
			writing.Go(func() {
				for range rows {
					exec("BEGIN", "INSERT INTO t (v) VALUES ('x')")
					time.Sleep(time.Duration(random.IntN(40)+random.IntN(10)/9*2000) * time.Millisecond)
					exec("COMMIT")
				}
			})
		}
		wait.Until(t, "all rows", func() bool {
			for _, p := range pollers {
				before := len(p.records)
				if p.must(p.poll()); before/30 != len(p.records)/30 {
					p.restart(nil)
				}
			}
			return !slices.ContainsFunc(pollers, func(p *poller) bool { return len(p.records) < writers*rows })
		})
		for _, p := range pollers {
			if got, want := slices.Sorted(slices.Values(p.ids())), d.run("SELECT id FROM t ORDER BY id"); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: got %v, want %v", p.settings["mode"], got, want)
			}
		}
	})
}

func TestSourceFindsWhatItCouldNotWaitFor(t *testing.T) {
	alone(t, func(t *testing.T, d *target) {
		d.createEvents()
		login, _ := d.reader()
		login["audit.interval.ms"] = "-1"
		if d.postgres {
			d.run("ALTER SEQUENCE t_id_seq CACHE 2")
		}
		p := d.poller("incrementing", login)
		risk := d.pick("CACHE 1", "GRANT PROCESS") + "...timestamp.delay.interval.ms (0)"
		p.validates(risk)
		late := p.session()
		late("INSERT INTO t (v) VALUES ('first')", d.pick("SELECT", "BEGIN"), d.pick("SELECT", "INSERT INTO t (v) VALUES ('late')"))
		d.addEvents("early")
		p.reads(1, 3)
		p.notices(risk)
		late(d.pick("INSERT INTO t (v) VALUES ('late')", "COMMIT"))
		p.stops("at least 1 row appeared behind the offset...errors.missed.records=warn")
		p.restart(settings{"errors.missed.records": "warn", "audit.interval.ms": "0"})
		d.addEvents("next")
		if p.settle(1); p.metric("missed_rows_total") != 1 {
			t.Errorf("%v rows count as missed", p.metric("missed_rows_total"))
		}
		p.notices("1 row appeared")
	})
}

func TestSourceWaitsNoLongerThanItIsTold(t *testing.T) {
	alone(t, func(_ *testing.T, d *target) {
		d.createEvents()
		p := d.poller("incrementing", settings{"transaction.wait.max.ms": "1"})
		late := p.session()
		late("BEGIN", "INSERT INTO t (v) VALUES ('late')")
		d.addEvents("early")
		p.reads(2)
		p.notices("has outlasted")
		late("COMMIT")
		p.stops("1 row appeared")
	})
}

func TestSourceFindsABackdatedRowAfterARestart(t *testing.T) {
	onAll(t, func(_ *testing.T, d *target) {
		d.run("CREATE TABLE t (id int PRIMARY KEY, at " + d.pick("timestamp", "datetime") + " NOT NULL)")
		d.run("INSERT INTO t VALUES (1, '2020-01-02'), (2, '2020-01-03')")
		p := d.poller("timestamp", nil)
		p.validates("may be set by the application...timestamp.delay.interval.ms")
		p.reads(1, 2)
		d.run("UPDATE t SET at = '2020-01-04' WHERE id = 1")
		p.reads(1)
		p.restart(nil)
		p.reads()
		p.restart(nil)
		d.run("INSERT INTO t VALUES (3, '2020-01-01')")
		p.stops("1 row appeared")
		for _, offset := range p.offsets {
			offset.Offset["timestamp"] = int64(0)
		}
		p.reads(3, 2, 1)
	})
}

func TestSourceSaysThatAReplicaHidesTransactions(t *testing.T) {
	alone(t, func(t *testing.T, d *target) {
		d.createEvents()
		d.addEvents("a")
		if d.postgres {
			standby, err := postgres.StartStandby()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(standby.Close)
			d.port = standby.Port
		} else {
			d.run("SET GLOBAL read_only = ON")
			defer d.run("SET GLOBAL read_only = OFF")
		}
		p := d.poller("incrementing", settings{"timestamp.delay.interval.ms": "50"})
		p.validates("is a replica...(50)")
		p.reads(1)
		p.notices("is a replica")
	})
}
