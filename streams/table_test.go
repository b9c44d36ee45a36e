package streams_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

// An aggregate of a table is right only if every old value is subtracted exactly once, whatever is
// coalesced, expired or restarted on the way.
func TestAggregateOfATableEqualsBatch(t *testing.T) {
	const ttl = 40 * time.Millisecond
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		partitions := 1 + rng.IntN(3)
		d := streamstest.New(t, func(b *streams.Builder) {
			table := streams.TableFrom(b, lines, "rows", streams.TTL(ttl)).Filter(func(_, v string) bool { return v != "a" })
			upper := streams.MapTable(table, func(_, v string) string { return strings.ToUpper(v) })
			streams.GroupBy(upper, func(k, v string) (string, string) { return v, k }).Count("n").Stream().To(counts)
		}, streamstest.Partitions(partitions), streamstest.CommitEvery(rng.IntN(30)))
		in := streamstest.Input(d, lines)
		for i := range int64(300) {
			in.SendRecord(streams.Record[string, string]{
				Key: fmt.Sprint(rng.IntN(40)), Value: string(rune('a' + rng.IntN(4))),
				Time: time.UnixMilli(10 + i - rng.Int64N(10)), NullValue: rng.IntN(5) == 0,
			})
			if rng.IntN(50) == 0 {
				d.Restart()
			}
		}
		d.Commit()

		want := map[string]int64{}
		for _, v := range tableOf[string](t, d, "rows") {
			if v != "a" {
				want[strings.ToUpper(v)]++
			}
		}
		got := streamstest.Latest(streamstest.Output(d, counts))
		if maps.DeleteFunc(got, func(_ string, n int64) bool { return n == 0 }); !maps.Equal(got, want) || len(want) == 0 {
			t.Errorf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

func tableOf[V any](t *testing.T, d *streamstest.Driver, name string) map[string]V {
	t.Helper()
	q, err := streams.QueryTable[string, V](d.State(), name)
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]V{}
	for row, err := range q.All() {
		if err != nil {
			t.Fatal(err)
		}
		rows[row.Key] = row.Value
	}
	return rows
}

func TestTTL(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.From(b, lines).Count("n", streams.TTL(10*time.Second)).Stream().To(counts)
	})
	for _, step := range []struct {
		second int64
		key    string
		want   map[string]int64
	}{
		{0, "a", map[string]int64{"a": 1}},
		{1, "b", map[string]int64{"a": 1, "b": 1}},
		{9, "a", map[string]int64{"a": 2, "b": 1}},
		{10, "c", map[string]int64{"a": 2, "b": 1, "c": 1}},
		{11, "c", map[string]int64{"a": 2, "c": 2}},
		{19, "a", map[string]int64{"a": 1, "c": 2}},
		{99, "d", map[string]int64{"d": 1}},
	} {
		streamstest.Input(d, lines).SendAt(time.Unix(step.second, 0), step.key, "")
		stored, emitted := tableOf[int64](t, d, "n"), streamstest.Latest(streamstest.Output(d, counts))
		if !maps.Equal(stored, step.want) || !maps.Equal(emitted, step.want) {
			t.Fatalf("at %d s: stored %v and emitted %v, want %v", step.second, stored, emitted, step.want)
		}
		d.Restart()
	}
}

func TestQueriesSeeOnlyWhatIsCommitted(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.From(b, lines).Count("n", streams.EveryUpdate()).Stream().To(counts)
	}, streamstest.CommitEvery(100))
	streamstest.Input(d, lines).Send("k", "")
	if rows, emitted := tableOf[int64](t, d, "n"), streamstest.Output(d, counts).Values(); len(rows) != 0 || len(emitted) != 1 {
		t.Errorf("before the commit, the query has %v and the output %v", rows, emitted)
	}
	if d.Commit(); tableOf[int64](t, d, "n")["k"] != 1 {
		t.Error("the query misses the committed count")
	}
}

func TestQueryOfTheWrongStore(t *testing.T) {
	state := streamstest.New(t, wordCount).State()
	if _, err := streams.QueryTable[string, int64](state, "words"); err == nil || !strings.Contains(err.Error(), `no store named "words"`) {
		t.Errorf("got %v", err)
	}
	if _, err := streams.QueryTable[string, int](state, "word-counts"); err == nil || !strings.Contains(err.Error(), "value int64") {
		t.Errorf("got %v, want the store's types", err)
	}
}

func TestCoalescedUpdatesOfOrderedInputAreNotLate(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		updates := streams.From(b, lines).Count("n").Stream()
		streams.WindowBy(updates, streams.Tumbling(time.Second)).Count("updates")
	}, streamstest.CommitEvery(3))
	for i, key := range []string{"a", "b", "a"} {
		streamstest.Input(d, lines).SendAt(time.Unix(int64(i+1), 0), key, "")
	}
	if late := d.Stats().Late; late != 0 {
		t.Errorf("%d updates were late", late)
	}
}

func TestTTLAtTheEndOfTime(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) { streams.From(b, lines).Count("n", streams.TTL(time.Hour)) })
	for _, before := range []int64{10, 5} {
		streamstest.Input(d, lines).SendAt(time.UnixMilli(math.MaxInt64-before), "k", "")
	}
	if got := tableOf[int64](t, d, "n")["k"]; got != 2 {
		t.Errorf("the count is %d, want 2", got)
	}
}
