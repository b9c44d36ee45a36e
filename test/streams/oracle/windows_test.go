package oracle

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

func TestWindows(t *testing.T) { sameAsJava(t, "windows", windowCases()) }

func TestCoalescingLeavesTheSameWindows(t *testing.T) {
	eachRecording(t, "windows", windowCases(), func(t *testing.T, r recording) {
		for _, every := range []int{3, 1000} {
			got, want := finalTable(r.replay(t, nil, streamstest.CommitEvery(every))), finalTable(r.want)
			if !maps.Equal(got, want) {
				t.Errorf("with a commit every %d records, the table is\n%v, want\n%v", every, got, want)
			}
		}
	})
}

const (
	windowSize  = 10 * time.Millisecond
	windowGrace = 6 * time.Millisecond
	// maxLateness is the bound of java/Input.java.
	maxLateness = 40 * time.Millisecond
)

type windowedTable = streams.Table[streams.Windowed[string], string]

// windowKind hides that sessions are aggregated by functions of their own.
type windowKind struct {
	name    string
	windows streams.Windows
}

func windowCases() cases {
	all := maps.Clone(downstreamCases)
	for _, kind := range []windowKind{
		{"tumbling", streams.Tumbling(windowSize)},
		{"hopping", streams.Hopping(windowSize, 4*time.Millisecond)},
		{"sliding", streams.Sliding(windowSize)},
		{"sessions", streams.Sessions(windowSize)},
	} {
		for suffix, define := range kind.cases() {
			all[kind.name+suffix] = define
		}
	}
	return all
}

func (k windowKind) cases() cases {
	grace := k.windows.Grace(windowGrace)
	return cases{
		"":             k.aggregate(k.windows),
		"-grace":       k.aggregate(grace),
		"-close":       k.aggregate(k.windows.EmitOnClose()),
		"-grace-close": k.aggregate(grace.EmitOnClose()),
		"-count":       func(b *streams.Builder) { outputWindows(streams.WindowBy(stream(b, "a"), grace).Count("w")) },
		"-reduce": func(b *streams.Builder) {
			outputWindows(streams.WindowBy(stream(b, "a"), grace.EmitOnClose()).Reduce("w", concat))
		},
		"-cogroup":      k.cogroup(k.windows.Grace(maxLateness + time.Millisecond)),
		"-cogroup-late": k.cogroup(grace.EmitOnClose()),
	}
}

func (k windowKind) aggregate(windows streams.Windows) func(*streams.Builder) {
	return func(b *streams.Builder) {
		if k.name == "sessions" {
			outputWindows(streams.AggregateSessions(streams.WindowBy(stream(b, "a"), windows), "w", add, mergeSessions))
		} else {
			outputWindows(concatWindows(stream(b, "a"), "w", windows))
		}
	}
}

func (k windowKind) cogroup(windows streams.Windows) func(*streams.Builder) {
	return func(b *streams.Builder) {
		if k.name == "sessions" {
			outputWindows(streams.CogroupSessions(cogroup(b), "w", windows, mergeSessions))
		} else {
			outputWindows(streams.CogroupWindows(cogroup(b), "w", windows))
		}
	}
}

var tumbling = streams.Tumbling(windowSize).Grace(windowGrace).Retention(time.Hour)

var downstreamCases = cases{
	"key-by-tumbling": func(b *streams.Builder) {
		outputWindows(concatWindows(streams.KeyBy(stream(b, "a"), digit), "w", tumbling))
	},
	"tumbling-group-sum": func(b *streams.Builder) {
		counts := streams.WindowBy(stream(b, "a"), tumbling).Count("w")
		byKey := streams.GroupBy(counts, func(w streams.Windowed[string], n int64) (string, int64) { return w.Key, n })
		output(byKey.Reduce("sum", func(sum, n int64) int64 { return sum + n }, func(sum, n int64) int64 { return sum - n }))
	},
	"tumbling-outer-join": func(b *streams.Builder) {
		left, right := concatWindows(stream(b, "a"), "left", tumbling), concatWindows(stream(b, "b"), "right", tumbling)
		outputWindows(streams.OuterJoinTables(left, right, "join",
			func(w streams.Windowed[string], l, r *string) string { return outer(w.Key, l, r) }))
	},
}

func add(aggregate, _, value string) string { return concat(aggregate, value) }

// mergeSessions marks where two sessions met.
func mergeSessions(earlier, later string) string { return concat(earlier, "|"+later) }

func concatWindows(s stringStream, name string, windows streams.Windows) windowedTable {
	return streams.AggregateWindows(streams.WindowBy(s, windows), name, add)
}

func windowName(w streams.Windowed[string]) string {
	return fmt.Sprintf("%s@%d-%d", w.Key, w.Start.UnixMilli(), w.End.UnixMilli())
}

// outputWindows writes a table's updates to "out", with keys of the form KEY@START-END.
func outputWindows[V any](t streams.Table[streams.Windowed[string], V]) {
	streams.Process(t.Stream(), "format", func(c *stringContext) streams.Processor[streams.Windowed[string], V] {
		return func(r streams.Record[streams.Windowed[string], V]) error {
			c.Forward(stringRecord{Key: windowName(r.Key), Value: fmt.Sprint(r.Value), NullValue: r.NullValue})
			return nil
		}
	}).To(out)
}
