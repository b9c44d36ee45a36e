//go:build manual

package sql

import (
	"testing"

	"github.com/moldau/moldau/connect"
)

// many returns enough items for the sink to encode them while PostgreSQL loads them.
func many(first int) []connect.Record {
	records := make([]connect.Record, 5000)
	for i := range records {
		records[i] = item(first + i)
	}
	return records
}

func TestLargeBatchWithAnOddRecord(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.run("CREATE TABLE t (n int PRIMARY KEY CHECK (n >= 0))")
	s := d.open(settings{"auto.create": "true", "auto.evolve": "true"})
	elsewhere := item(1)
	elsewhere.Topic = "u"
	for i, odd := range []connect.Record{item(-1), plain("", `{"n": 0.5}`), plain("", ""), elsewhere, plain("", `{"n": 100000, "added": "x"}`)} {
		records := many(5000 * i)
		records[10] = odd
		s.put(records...)
	}
	s.expectRejected("10: ...check constraint", "5010: ...rounded", "10010: ...tombstone")
	d.expect("SELECT count(*), max(added), (SELECT n FROM u), (SELECT next_offset FROM moldau_sink_offsets) FROM t", "24996|x|1|25000")
}

func TestLargeBatchWithAnOddKey(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.run("CREATE TABLE t (id int, n int)")
	s := d.open(settings{"pk.mode": "record_key"})
	records := many(0)
	for i := range records {
		records[i].Key = plain(`{"id": 1}`, "").Key
	}
	records[10] = plain(`{"a": 1, "b": 2, "c": 3}`, `{"a": 1, "n": 1}`)
	s.put(records...)
	s.expectRejected(`10: field "a" has no column`)
	d.expect("SELECT count(*) FROM t", "4999")
}

func TestLargeBatchIsWrittenOnce(t *testing.T) {
	t.Parallel()
	d := newTarget(t, "postgres")
	d.run("CREATE TABLE t (n int)")
	p := d.proxied()
	zombie := d.open(nil)
	p.loseCommit.Store(true)
	if err := zombie.try(many(0)...); !connect.IsRetriable(err) {
		t.Fatalf("got %v, want a retriable error", err)
	}
	zombie.put(many(0)...)
	d.open(nil).put(many(5000)...)
	expectError(t, zombie.try(many(5000)...), "another task has taken over")
	d.expect("SELECT count(*), count(DISTINCT n) FROM t", "10000|10000")
}
