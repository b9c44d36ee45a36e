package streams_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

func (w windowTest) query(name string) *streams.WindowQuery[string, string] {
	q, err := streams.QueryWindows[string, string](w.State(), name)
	if err != nil {
		w.t.Fatal(err)
	}
	return q
}

func (w windowTest) fetch(name, key string, from, to int64) (windows []string) {
	pairs, err := w.query(name).Fetch(key, time.UnixMilli(from), time.UnixMilli(to))
	if err != nil {
		w.t.Fatal(err)
	}
	for _, p := range pairs {
		windows = append(windows, showWindow(p.Key, p.Value))
	}
	return windows
}

// all returns the windows of all keys, sorted as text.
func (w windowTest) all(name string, from, to int64) (windows []string) {
	for p, err := range w.query(name).All(time.UnixMilli(from), time.UnixMilli(to)) {
		if err != nil {
			w.t.Fatal(err)
		}
		windows = append(windows, showWindow(p.Key, p.Value))
	}
	slices.Sort(windows)
	return windows
}

// overlapping returns the emitted windows of key that overlap a range, in the order of their ends.
func (w windowTest) overlapping(key string, from, to int64, includesEnd bool) (windows []string) {
	table := streamstest.Latest(w.out)
	var found []streams.Windowed[string]
	for window := range table {
		start, end := window.Start.UnixMilli(), window.End.UnixMilli()
		if window.Key == key && from <= to && start <= to && (end > from || includesEnd && end == from) {
			found = append(found, window)
		}
	}
	slices.SortFunc(found, func(a, b streams.Windowed[string]) int { return a.End.Compare(b.End) })
	for _, window := range found {
		windows = append(windows, showWindow(window, table[window]))
	}
	return windows
}

func TestQueriesFindTheOverlappingWindows(t *testing.T) {
	for kind, windows := range windowKinds {
		w := newWindowTest(t, concatWindows(windows.Grace(20*milli).Retention(time.Hour)), streamstest.Partitions(2))
		w.sendRandom(100, 12)
		ranges := [][2]int64{{time.Time{}.UnixMilli(), 1 << 62}, {90, 85}}
		for from := int64(0); from < 170; from += 7 {
			ranges = append(ranges, [2]int64{from, from}, [2]int64{from, from + 13})
		}
		for _, r := range ranges {
			var all []string
			for _, key := range []string{"", "0", "1", "2", "20"} {
				want := w.overlapping(key, r[0], r[1], kind == "sliding" || kind == "sessions")
				if got := w.fetch("w", key, r[0], r[1]); !slices.Equal(got, want) {
					t.Fatalf("%s: Fetch(%q, %v) = %q, want %q", kind, key, r, got, want)
				}
				all = append(all, want...)
			}
			slices.Sort(all)
			if got := w.all("w", r[0], r[1]); !slices.Equal(got, all) {
				t.Fatalf("%s: All(%v) = %q, want %q", kind, r, got, all)
			}
		}
	}
}

func TestClosedWindowsCanBeQueriedForTheirRetention(t *testing.T) {
	for _, tt := range []struct {
		windows   streams.Windows
		expiresAt int64 // for a record at 100
	}{
		{windowKinds["tumbling"], 120},
		{windowKinds["tumbling"].Retention(0), 110},
		{windowKinds["tumbling"].Grace(5 * milli).Retention(50 * milli), 165},
		{windowKinds["sliding"], 111},
		{windowKinds["sessions"], 121},
		{windowKinds["sessions"].EmitOnClose().Retention(0), 111},
	} {
		w := newWindowTest(t, concatWindows(tt.windows))
		w.send(100, "k", "a")
		w.send(tt.expiresAt-1, "other", "x")
		w.Advance(0)
		before := w.fetch("w", "k", 100, 100)
		w.send(tt.expiresAt, "other", "x")
		if after := w.fetch("w", "k", 100, 100); len(before) != 1 || len(after) != 0 {
			t.Errorf("%+v: found %q just before %d and %q then, want one window and none", tt.windows, before, tt.expiresAt, after)
		}
	}
}

func TestWindowQueryOfTheWrongType(t *testing.T) {
	w := newWindowTest(t, concatWindows(windowKinds["tumbling"]))
	if _, err := streams.QueryWindows[string, int64](w.State(), "w"); err == nil || !strings.Contains(err.Error(), "windows of 10 ms") {
		t.Errorf("got %v, want an error that describes the store", err)
	}
}

// keepUntil stores each record in a window from its time to the time in its value.
func keepUntil(store streams.WindowStore[string, string]) func(*streams.Builder) {
	return func(b *streams.Builder) {
		streams.Process(streams.From(b, windowInput), "p", func(c *streams.Context[streams.Windowed[string], string]) streams.Processor[string, string] {
			windows := store.In(c)
			return func(r streams.Record[string, string]) error {
				if r.Value == "drain" {
					for window, value := range windows.All(time.Time{}, r.Time) {
						c.Emit(window, value)
						windows.Delete(window)
					}
					return nil
				}
				end, err := strconv.ParseInt(r.Value, 10, 64)
				windows.Put(windowAt(r.Key, r.Time.UnixMilli(), end), "v")
				return err
			}
		}, store).To(windowOutput)
	}
}

func TestWindowStoreExpiresByStreamTime(t *testing.T) {
	w := newWindowTest(t, keepUntil(streams.NewWindowStore("s", streams.String, streams.String, 20*milli)))
	w.send(0, "a", "10")
	w.send(29, "b", "40")
	if got, want := w.all("s", 0, 100), []string{"a@0-10=v", "b@29-40=v"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	w.send(30, "a", "35")
	w.Restart()
	w.send(1, "late", "10")
	w.send(30, "", "drain")
	w.expect("a@30-35=v", "b@29-40=v")
	w.Advance(0)
	if n, late := entriesIn(t, w.Driver, "s"), w.Stats().Late; n != 1 || late != 1 {
		t.Errorf("the store has %d entries and Late is %d, want only the clock, and 1", n, late)
	}
}

func TestOnlyASessionIncludesItsEnd(t *testing.T) {
	w := newWindowTest(t, keepUntil(streams.NewSessionStore("s", streams.String, streams.String, 0)))
	w.send(5, "k", "5")
	if got := w.fetch("s", "k", 5, 5); !slices.Equal(got, []string{"k@5-5=v"}) {
		t.Errorf("got %q", got)
	}

	w = newWindowTest(t, keepUntil(streams.NewWindowStore("s", streams.String, streams.String, 0)))
	err := streamstest.Input(w.Driver, windowInput).Try(streams.Record[string, string]{Value: "5", Time: time.UnixMilli(5)})
	if err == nil || !strings.Contains(err.Error(), "is empty") {
		t.Errorf("got %v, want an error for the empty window", err)
	}
}
