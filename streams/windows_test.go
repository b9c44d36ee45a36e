package streams_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/query"
	"github.com/moldau/moldau/streams/streamstest"
)

const milli = time.Millisecond

var (
	windowInput  = streams.NewTopic("in", streams.String, streams.String)
	windowOutput = streams.NewTopic("out", streams.WindowedSerde(streams.String), streams.String)
)

// windowKinds has windows of 10 ms of each kind.
var windowKinds = map[string]streams.Windows{
	"tumbling": streams.Tumbling(10 * milli),
	"hopping":  streams.Hopping(10*milli, 4*milli),
	"sliding":  streams.Sliding(10 * milli),
	"sessions": streams.Sessions(10 * milli),
}

func appendText(total, value string) string { return total + value }

// concatWindows concatenates the values of each key and window in the store "w".
func concatWindows(windows streams.Windows, opts ...streams.StoreOption) func(*streams.Builder) {
	return func(b *streams.Builder) {
		streams.WindowBy(streams.From(b, windowInput), windows).Reduce("w", appendText, opts...).Stream().To(windowOutput)
	}
}

// windowTest drives a topology from windowInput to windowOutput.
type windowTest struct {
	*streamstest.Driver
	t   *testing.T
	out *streamstest.OutputTopic[streams.Windowed[string], string]
}

func newWindowTest(t *testing.T, define func(*streams.Builder), opts ...streamstest.Option) windowTest {
	d := streamstest.New(t, define, opts...)
	return windowTest{d, t, streamstest.Output(d, windowOutput)}
}

func (w windowTest) send(ms int64, key, value string) {
	w.t.Helper()
	streamstest.Input(w.Driver, windowInput).SendAt(time.UnixMilli(ms), key, value)
}

// expect checks the output since the last call, each record as KEY@START-END=VALUE.
func (w windowTest) expect(want ...string) {
	w.t.Helper()
	var got []string
	for _, r := range w.out.Read() {
		got = append(got, showWindow(r.Key, r.Value))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("the output is %q, want %q", got, want)
	}
}

func showWindow(w streams.Windowed[string], value string) string {
	return fmt.Sprintf("%s@%d-%d=%s", w.Key, w.Start.UnixMilli(), w.End.UnixMilli(), value)
}

// entriesIn counts the committed keys of the first partition of a store.
func entriesIn(t *testing.T, d *streamstest.Driver, name string) (n int) {
	store, source := (*query.Handle)(d.State()).Store(name)
	backend, err := source.Backend(store, 0)
	if err == nil {
		err = backend.Scan(nil, nil, func(_, _ []byte) bool { n++; return true })
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestWindowsThatCannotWork(t *testing.T) {
	minute := streams.Tumbling(time.Minute)
	add := func(agg, _, value string) string { return agg + value }
	for want, define := range map[string]func(*streams.Builder){
		"zero value":                  concatWindows(streams.Windows{}),
		"size of its windows is 0s":   concatWindows(streams.Tumbling(0)),
		"size of its windows is 60ns": concatWindows(streams.Tumbling(60)),
		"difference of its windows":   concatWindows(streams.Sliding(1500 * time.Microsecond)),
		"gap of its windows is -1s":   concatWindows(streams.Sessions(-time.Second)),
		"advance by 0s":               concatWindows(streams.Hopping(time.Minute, 0)),
		"advance by 1h0m0s":           concatWindows(streams.Hopping(time.Minute, time.Hour)),
		"more than 100000 windows":    concatWindows(streams.Hopping(100_001*milli, milli)),
		"grace period":                concatWindows(minute.Grace(-1)),
		"retention":                   concatWindows(minute.Retention(-1)),
		"CloseWhenIdle is 0s":         concatWindows(minute.CloseWhenIdle(0)),
		"cannot have a TTL":           concatWindows(minute, streams.TTL(time.Hour)),
		"use AggregateSessions": func(b *streams.Builder) {
			streams.AggregateWindows(streams.WindowBy(streams.From(b, windowInput), streams.Sessions(time.Minute)), "w", add)
		},
		"use AggregateWindows": func(b *streams.Builder) {
			streams.AggregateSessions(streams.WindowBy(streams.From(b, windowInput), minute), "w", add, appendText)
		},
		"no serde for bool": func(b *streams.Builder) {
			flags := streams.KeyBy(streams.From(b, windowInput), func(_, value string) bool { return value == "" })
			streams.WindowBy(flags, minute).Count("w")
		},
		`retention of store "s"`: func(b *streams.Builder) {
			streams.Process(streams.From(b, windowInput), "w", pass, streams.NewWindowStore("s", streams.String, streams.String, -1))
		},
	} {
		if _, err := streams.Describe(define); err == nil || !strings.Contains(err.Error(), `node "w"`) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error that names the node and says %q", err, want)
		}
	}
	if _, err := streams.Describe(concatWindows(streams.Hopping(100_000*milli, milli))); err != nil {
		t.Errorf("hopping windows at the limit: %v", err)
	}
}

func TestLateRecordsAreCountedForEachWindow(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["hopping"]))
	w.send(110, "other", "x")
	w.out.Read()
	w.Restart()
	w.send(105, "k", "a") // 96-106 and 100-110 are closed
	w.expect("k@104-114=a")
	if late := w.Stats().Late; late != 2 {
		t.Errorf("Late is %d, want 2", late)
	}
	for _, kind := range []string{"tumbling", "sliding", "sessions"} {
		w := newWindowTest(t, concatWindows(windowKinds[kind]))
		w.send(111, "other", "x")
		w.out.Read()
		w.send(100, "k", "a")
		w.expect()
		if late := w.Stats().Late; late != 1 {
			t.Errorf("%s: Late is %d, want 1", kind, late)
		}
	}
}

func TestWindowsDropTombstones(t *testing.T) {
	for kind, windows := range windowKinds {
		w := newWindowTest(t, concatWindows(windows))
		streamstest.Input(w.Driver, windowInput).Delete("k")
		w.expect()
		if dropped := w.Stats().Dropped; dropped != 1 {
			t.Errorf("%s: Dropped is %d, want 1", kind, dropped)
		}
	}
}

func TestCloseWhenIdle(t *testing.T) {
	for kind, tt := range map[string]struct {
		closesAfter time.Duration // since the record, whose time is 101
		want        string
	}{
		"tumbling": {109 * milli, "k@100-110=a"},
		"sliding":  {101 * milli, "k@91-101=a"},
		"sessions": {111 * milli, "k@101-101=a"},
	} {
		t.Run(kind, func(t *testing.T) {
			w := newWindowTest(t, concatWindows(windowKinds[kind].Grace(100*milli).EmitOnClose().CloseWhenIdle(50*milli)))
			w.Advance(time.Hour) // before the first record there is no event time to move
			w.send(101, "k", "a")
			w.Advance(tt.closesAfter - milli)
			w.expect()
			w.Advance(milli)
			w.expect(tt.want)

			w.Advance(time.Hour)
			w.Restart()
			w.send(100, "k", "late")
			w.send(300, "k", "b") // an idle hour has not made it late
			w.expect()
			if late := w.Stats().Late; late != 1 {
				t.Errorf("Late is %d, want 1", late)
			}
		})
	}
}

func TestIdleTimeoutCountsFromTheLastRecordOrRestart(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["tumbling"].EmitOnClose().CloseWhenIdle(time.Minute)))
	w.send(1, "k", "a")
	w.Advance(59 * time.Second)
	w.send(2, "k", "b")
	w.Advance(59 * time.Second)
	w.Restart()
	w.Advance(59 * time.Second)
	w.expect()
	w.Advance(time.Second)
	w.expect("k@0-10=ab")

	patient := newWindowTest(t, concatWindows(windowKinds["tumbling"].EmitOnClose()))
	patient.send(1, "k", "a")
	patient.Advance(24 * time.Hour)
	patient.expect()
}

func TestExpiryKeepsStateBounded(t *testing.T) {
	for kind, windows := range windowKinds {
		for _, windows := range []streams.Windows{windows, windows.EmitOnClose(), windows.Retention(0)} {
			w := newWindowTest(t, concatWindows(windows), streamstest.CommitEvery(50))
			for i := range 1500 {
				w.send(int64(i), strconv.Itoa(i), "a")
			}
			// At most 40 windows are in use and 64 wait for a sweep, each with an index entry.
			if n := entriesIn(t, w.Driver, "w"); n > 250 {
				t.Errorf("%s: the store has %d entries after 1500 keys", kind, n)
			}

			w.send(1_000_000, "last", "a")
			w.Restart()
			w.Advance(0)
			// The clock and the emitted mark, and three entries for the last record.
			if n := entriesIn(t, w.Driver, "w"); n > 5 {
				t.Errorf("%s: the store has %d entries when all windows but one key's have expired", kind, n)
			}
		}
	}
}

func TestManyWindowsAreDeletedInBatches(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["tumbling"]), streamstest.CommitEvery(1000))
	for i := range 3000 {
		w.send(1, strconv.Itoa(i), "a")
	}
	w.send(100, "last", "a")
	var sizes []int
	for range 3 {
		w.Advance(0)
		sizes = append(sizes, entriesIn(t, w.Driver, "w"))
	}
	if want := []int{3002 - 1024, 3002 - 2048, 2}; !slices.Equal(sizes, want) {
		t.Errorf("after each tick the store has %v entries, want %v", sizes, want)
	}
}

func TestWindowsCoalesce(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["tumbling"]), streamstest.CommitEvery(100))
	w.send(1, "k", "a")
	w.send(2, "k", "b")
	w.Commit()
	w.expect("k@0-10=ab")

	w = newWindowTest(t, concatWindows(windowKinds["tumbling"], streams.EveryUpdate()), streamstest.CommitEvery(100))
	w.send(1, "k", "a")
	w.send(2, "k", "b")
	w.expect("k@0-10=a", "k@0-10=ab")

	w = newWindowTest(t, concatWindows(windowKinds["sessions"].Grace(time.Hour)), streamstest.CommitEvery(100))
	w.send(1, "k", "a")
	w.send(2, "k", "b")
	w.send(20, "k", "c")
	w.Commit()
	w.expect("k@1-2=ab", "k@20-20=c")
	w.send(21, "k", "d")
	w.send(12, "k", "e")
	w.Commit()
	w.expect("k@20-20=", "k@1-2=", "k@1-21=abcde")
}

// Each change of a windowed table must have the right old value, or a regrouping counts it twice.
func TestRegroupedWindowsAreCountedOnce(t *testing.T) {
	for kind, windows := range windowKinds {
		for _, every := range []int{0, 7} {
			w := newWindowTest(t, func(b *streams.Builder) {
				table := streams.WindowBy(streams.From(b, windowInput), windows.Grace(8*milli)).Reduce("w", appendText)
				table.Stream().To(windowOutput)
				streams.GroupBy(table, func(w streams.Windowed[string], v string) (string, string) { return w.Key, v }).Count("n")
			}, streamstest.CommitEvery(every))
			w.sendRandom(300, 12)
			want := map[string]int64{}
			for window := range streamstest.Latest(w.out) {
				want[window.Key]++
			}
			if got := tableOf[int64](t, w.Driver, "n"); !maps.Equal(got, want) {
				t.Errorf("%s, commit every %d: counted %v windows, want %v", kind, every, got, want)
			}
		}
	}
}

// sendRandom sends and commits n records of three keys, each out of order by less than disorder,
// and returns the times of each key.
func (w windowTest) sendRandom(n int, disorder int64) map[string][]int64 {
	random, times := rand.New(rand.NewPCG(1, 2)), map[string][]int64{}
	for now := int64(0); n > 0; n-- {
		now += random.Int64N(4)
		key, ms := strconv.Itoa(random.IntN(3)), max(0, now-random.Int64N(disorder))
		w.send(ms, key, "a")
		times[key] = append(times[key], ms)
	}
	w.Commit()
	return times
}

func TestSlidingWindowsHaveExactlyTheirRecords(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["sliding"].Grace(time.Hour)))
	want := map[streams.Windowed[string]]string{}
	for key, times := range w.sendRandom(400, 30) {
		for _, ms := range times {
			for _, start := range []int64{max(0, ms-10), ms + 1} {
				inside := slices.DeleteFunc(slices.Clone(times), func(other int64) bool { return other < start || other > start+10 })
				if len(inside) > 0 {
					want[windowAt(key, start, start+10)] = strings.Repeat("a", len(inside))
				}
			}
		}
	}
	if got := streamstest.Latest(w.out); !maps.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

func windowAt(key string, start, end int64) streams.Windowed[string] {
	return streams.Windowed[string]{Key: key, Start: time.UnixMilli(start).UTC(), End: time.UnixMilli(end).UTC()}
}

func TestSessionIsOpenForItsWholeGapAndThenFinal(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["sessions"].EmitOnClose().Retention(time.Hour)))
	w.send(0, "k", "a")
	w.send(10, "other", "x")
	w.send(10, "k", "b")
	w.send(21, "third", "y")
	w.expect("k@0-10=ab", "other@10-10=x")
	w.send(15, "k", "c") // within the gap of a session that has been emitted
	w.send(100, "other", "z")
	w.expect("k@15-15=c", "third@21-21=y")
}

func TestRecordThatFailsChangesNoWindow(t *testing.T) {
	for kind, windows := range windowKinds {
		run := func(withBad bool) map[streams.Windowed[string]]string {
			w := newWindowTest(t, func(b *streams.Builder) {
				b.OnError(streams.Skip())
				streams.WindowBy(streams.From(b, windowInput), windows.Grace(time.Hour)).Reduce("w", func(total, value string) string {
					// Only in some of the record's windows, and too large to store in the merged session.
					if value == "bad" && strings.Contains(total, "b") {
						return strings.Repeat("x", 9<<20)
					}
					return total + value
				}).Stream().To(windowOutput)
			})
			w.send(98, "k", "a")
			w.send(109, "k", "b")
			if withBad {
				w.send(103, "k", "bad")
				if skipped := w.Stats().Skipped; skipped != 1 {
					t.Errorf("%s: Skipped is %d, want 1", kind, skipped)
				}
			}
			w.send(104, "k", "c")
			return streamstest.Latest(w.out)
		}
		if got, want := run(true), run(false); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", kind, got, want)
		}
	}
}

func TestFailureAfterACloseSparesTheOtherWindows(t *testing.T) {
	w := newWindowTest(t, func(b *streams.Builder) {
		b.OnError(streams.DeadLetter(deadLetters.Name()))
		closed := streams.WindowBy(streams.From(b, windowInput), windowKinds["tumbling"].EmitOnClose()).Reduce("w", appendText)
		streams.TryMapValues(closed.Stream(), func(w streams.Windowed[string], value string) (string, error) {
			if w.Key == "1" {
				return "", errRefused
			}
			return value, nil
		}).To(windowOutput)
	})
	w.send(1, "1", "a")
	w.send(1, "2", "b")
	w.send(10, "3", "c")
	w.send(20, "4", "d")
	w.expect("2@0-10=b", "3@10-20=c")
	if dead := streamstest.Output(w.Driver, deadLetters).Read(); len(dead) != 1 || dead[0].Key != "1" || dead[0].Value != "a" {
		t.Errorf("the dead letters are %v, want the key and aggregate of the window", dead)
	}
}

func TestTimeThatWouldOverflowFailsItsRecord(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["tumbling"]))
	err := streamstest.Input(w.Driver, windowInput).Try(streams.Record[string, string]{Time: time.UnixMilli(math.MaxInt64)})
	if err == nil || !strings.Contains(err.Error(), "too large for a window") {
		t.Errorf("got %v", err)
	}
}

func TestJoinOfFinalResultsSeesNoOpenWindow(t *testing.T) {
	right := streams.NewTopic("right", streams.String, streams.String)
	for _, kind := range []string{"tumbling", "sessions"} {
		windows := windowKinds[kind].EmitOnClose()
		w := newWindowTest(t, func(b *streams.Builder) {
			streams.JoinTables(
				streams.WindowBy(streams.From(b, windowInput), windows).Reduce("left", appendText),
				streams.WindowBy(streams.From(b, right), windows).Reduce("right", appendText),
				"join", func(_ streams.Windowed[string], l, r string) string { return l + "+" + r }).Stream().To(windowOutput)
		})
		sendRight := func(ms int64, key, value string) {
			streamstest.Input(w.Driver, right).SendAt(time.UnixMilli(ms), key, value)
		}
		w.send(1, "k", "a")
		sendRight(1, "k", "x")
		w.send(12, "other", "b")
		w.Restart()
		sendRight(1, "k", "y")
		sendRight(12, "third", "z")
		if got := w.out.Values(); !slices.Equal(got, []string{"a+xy"}) {
			t.Errorf("%s: got %q, want only the final result", kind, got)
		}
	}
}

func TestWindowedSerde(t *testing.T) {
	serde := streams.WindowedSerde(streams.String)
	roundTrip(t, serde, windowAt("k", 1, 258), "k\x00\x00\x00\x00\x00\x00\x01\x02\x00\x00\x00\x00\x00\x00\x00\x01")
	if _, err := serde.Decode([]byte("no window")); err == nil {
		t.Error("a key without a window was decoded")
	}
}

// A topic of windowed keys is joined in place with a windowed table, so it must be partitioned by
// the inner key.
func TestWindowedKeysArePartitionedByTheirInnerKey(t *testing.T) {
	probes := streams.NewTopic("probes", streams.WindowedSerde(streams.String), streams.String)
	w := newWindowTest(t, func(b *streams.Builder) {
		table := streams.WindowBy(streams.From(b, windowInput), windowKinds["tumbling"]).Reduce("w", appendText)
		streams.JoinTable(streams.From(b, probes), table, "probe", func(_ streams.Windowed[string], _, v string) string { return v }).To(windowOutput)
	}, streamstest.Partitions(7))
	for i := range 20 {
		key := strconv.Itoa(i)
		w.send(1, key, "a")
		streamstest.Input(w.Driver, probes).Send(windowAt(key, 0, 10), "")
		streamstest.Input(w.Driver, probes).Send(windowAt(key, 5, 10), "") // no such window
		w.expect(key + "@0-10=a")
	}
}
