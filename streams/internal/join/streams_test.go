package join_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/streamstest"
)

func joinStreams(kind join.Kind, l, r stream, w streams.JoinWindow, opts ...streams.StoreOption) stream {
	switch kind {
	case join.Inner:
		return streams.Join(l, r, "join", w, inner, opts...)
	case join.Left:
		return streams.LeftJoin(l, r, "join", w, left, opts...)
	}
	return streams.OuterJoin(l, r, "join", w, outer, opts...)
}

func streamJoin(kind join.Kind, w streams.JoinWindow, opts ...streams.StoreOption) func(*streams.Builder) {
	return func(b *streams.Builder) {
		b.OnError(streams.Skip())
		joinStreams(kind, streams.From(b, lefts), streams.From(b, rights), w, opts...).To(out)
	}
}

func describe(key, value string, at time.Time) string {
	return fmt.Sprintf("%q %s@%d", key, value, at.UnixMilli())
}

// batchJoin returns the sorted results of a join over all of its input.
func batchJoin(kind join.Kind, ls, rs []record, before, after time.Duration) (results []string) {
	matched := map[string]bool{}
	for _, l := range ls {
		found := false
		for _, r := range rs {
			if gap := r.Time.Sub(l.Time); l.Key == r.Key && -before <= gap && gap <= after {
				found, matched[r.Value] = true, true
				results = append(results, describe(l.Key, l.Value+"+"+r.Value, l.Time.Add(max(gap, 0))))
			}
		}
		if !found && kind != join.Inner {
			results = append(results, describe(l.Key, l.Value+"+_", l.Time))
		}
	}
	for _, r := range rs {
		if !matched[r.Value] && kind == join.Outer {
			results = append(results, describe(r.Key, "_+"+r.Value, r.Time))
		}
	}
	slices.Sort(results)
	return results
}

// As long as no record is later than the grace period, the order of arrival does not matter.
func TestStreamJoinsEqualBatch(t *testing.T) {
	for seed := range uint64(90) {
		rng := rand.New(rand.NewPCG(seed, 0))
		kind, self := kinds[seed%3], seed%5 == 0
		before, grace := time.Duration(rng.IntN(8)-2)*ms, rng.Int64N(3)*5
		after := -before + time.Duration(rng.IntN(3)*4)*ms
		window := streams.Within(before).After(after).Grace(time.Duration(grace) * ms).CloseWhenIdle(time.Second)
		d, l, r, output := start(t, func(b *streams.Builder) {
			l, r := streams.From(b, lefts), streams.From(b, rights)
			if self {
				r = l
			}
			joinStreams(kind, l, r, window).To(out)
		}, streamstest.Partitions(1+rng.IntN(3)), streamstest.CommitEvery(rng.IntN(20)))

		var sent [2][]record
		for i := range int64(600) {
			s := rng.IntN(2)
			next := record{Key: keys[rng.IntN(len(keys))], Value: fmt.Sprint(i), Time: time.UnixMilli(max(0, i/3-rng.Int64N(grace+1)))}
			[]*streamstest.InputTopic[string, string]{l, r}[s].SendRecord(next)
			if sent[s] = append(sent[s], next); rng.IntN(40) == 0 {
				d.Restart()
			}
		}
		d.Advance(time.Second)

		if self {
			sent[1] = sent[0]
		}
		var got []string
		for _, r := range output.Read() {
			got = append(got, describe(r.Key, r.Value, r.Time))
		}
		slices.Sort(got)
		if want := batchJoin(kind, sent[0], sent[1], before, after); !slices.Equal(got, want) || len(want) == 0 || d.Stats().Late > 0 {
			t.Errorf("seed %d: %d results and %d late records, want %d and 0", seed, len(got), d.Stats().Late, len(want))
		}
	}
}

func TestLateAndNullRecordsAreCounted(t *testing.T) {
	d, l, r, output := start(t, streamJoin(join.Inner, streams.Within(10*ms).Grace(5*ms)))
	l.SendAt(time.UnixMilli(100), "k", "a")
	l.SendAt(time.UnixMilli(120), "other", "b")
	r.SendAt(time.UnixMilli(105), "k", "open")
	r.SendAt(time.UnixMilli(104), "k", "late")
	r.SendRecord(record{Key: "k", NullValue: true, Time: time.UnixMilli(105)})
	r.SendRecord(record{NullKey: true, Value: "v", Time: time.UnixMilli(105)})
	expect(t, output, "a+open@105", "a+late@104")
	if got, want := d.Stats(), (streams.Stats{Processed: 6, Late: 1, Dropped: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCloseWhenIdle(t *testing.T) {
	d, l, r, output := start(t, streamJoin(join.Left, streams.Within(time.Minute).CloseWhenIdle(time.Second)))
	l.SendAt(time.UnixMilli(1), "paid", "a")
	l.SendAt(time.UnixMilli(2), "unpaid", "b")
	d.Advance(time.Minute - time.Second)
	r.SendAt(time.UnixMilli(59_000), "paid", "x")
	expect(t, output, "a+x@59000")
	d.Restart()
	d.Advance(time.Second) // event time was 59,002, and the window closes after 60,002
	expect(t, output)
	d.Advance(ms)
	expect(t, output, "b+_@2")
}

func TestFailingFunctionCostsOnlyItsOwnResults(t *testing.T) {
	d, l, r, output := start(t, streamJoin(join.Left, streams.Within(10*ms)))
	for i, value := range []string{"a", "bad", "b"} {
		l.SendAt(time.UnixMilli(int64(1+i)), "k", value)
		l.SendAt(time.UnixMilli(int64(1+i)), "alone", value)
	}
	r.SendAt(time.UnixMilli(4), "k", "x")
	l.SendAt(time.UnixMilli(5), "k", strings.Repeat("v", state.MaxEntryBytes))
	l.SendAt(time.UnixMilli(6), "k", "c")
	expect(t, output, "a+x@4", "b+x@4", "c+x@6")
	r.SendAt(time.UnixMilli(100), "k", "y")
	expect(t, output, "a+_@1", "b+_@3")
	if got := d.Stats().Skipped; got != 3 {
		t.Errorf("%d skipped, want 3", got)
	}
}

func TestClosedRecordDoesNotTakeTheHeadersOfAnother(t *testing.T) {
	_, l, _, output := start(t, streamJoin(join.Left, streams.Within(ms)))
	l.SendAt(time.UnixMilli(1), "k", "a")
	l.SendRecord(record{NullKey: true, Value: "b", Time: time.UnixMilli(9), Headers: []kgo.RecordHeader{{Key: "trace"}}})
	if got := output.Read(); len(got) != 2 || len(got[0].Headers) != 0 || len(got[1].Headers) != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestWindowsAtTheEndOfTime(t *testing.T) {
	var got []record // no topic takes such times
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.LeftJoin(streams.From(b, lefts), streams.From(b, rights), "join", streams.Within(time.Hour),
			func(_, l string, r *string) string { return l + "+" + *r },
		).ForEach(func(_ context.Context, r record) error {
			got = append(got, r)
			return nil
		})
	})
	streamstest.Input(d, lefts).SendAt(time.UnixMilli(math.MaxInt64-2), "k", "a")
	streamstest.Input(d, rights).SendAt(time.UnixMilli(math.MaxInt64-1), "k", "x")
	if len(got) != 1 || got[0].Value != "a+x" || got[0].Time.UnixMilli() != math.MaxInt64-1 {
		t.Errorf("got %+v", got)
	}
}

// No key comes twice, and restarts are more frequent than a round of the sweep.
func TestExpiredRecordsAreDeleted(t *testing.T) {
	c := newCluster(t, streamJoin(join.Outer, streams.Within(500*ms)), map[string]int32{"left": 1, "right": 1}, inMemory)
	c.collect()
	rng, w := rand.New(rand.NewPCG(1, 0)), c.workers[0]
	for i := range 10_000 {
		in := w.task.Inputs()[i%2]
		c.produce(in.Topic, fmt.Sprint(rng.Uint64()), "v", int64(i))
		if c.deliver(w, in); i%100 == 0 {
			c.restart(w)
		}
	}
	// 1,000 records are within the retention, 500 of them have a timer, and a round of the sweep
	// takes 500 records.
	if n := c.count("join"); n < 1500 || n > 2010 {
		t.Errorf("the store has %d keys, want 1,500 to about 2,000", n)
	}
}
