package streams_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

type order struct {
	Item string
	At   time.Time
}

var (
	orders      = streams.NewTopic("orders", streams.String, streams.JSON[order]()).WithTime(func(o order) time.Time { return o.At })
	rawOrders   = streams.NewTopic("orders", streams.String, streams.String)
	items       = streams.NewTopic("items", streams.String, streams.String)
	deadLetters = streams.NewTopic("dead", streams.String, streams.String)
	errRefused  = errors.New("refused")
)

func fragile(policy streams.ErrorPolicy) func(*streams.Builder) {
	return func(b *streams.Builder) {
		b.OnError(policy)
		streams.TryMapValues(streams.From(b, orders), func(_ string, o order) (string, error) {
			switch o.Item {
			case "error":
				return "", errRefused
			case "panic":
				panic("boom")
			case "large":
				return strings.Repeat("x", 2<<20), nil
			}
			return o.Item, nil
		}).To(items)
	}
}

func orderOf(item string) string { return `{"Item": "` + item + `", "At": "2020-01-01T00:00:00Z"}` }

var badOrders = []struct{ value, node, message string }{
	{`{"Item": `, "source#0", "decoding the value as streams_test.order"},
	{`{"Item": "no time"}`, "source#0", "time is missing or before 1970"},
	{`{"At": "1969-12-31T23:59:59Z"}`, "source#0", "time is missing or before 1970"},
	{`{"At": "9999-12-31T00:00:00Z"}`, "sink#2", "after the year 2262"},
	{orderOf("error"), "map-values#1", "refused"},
	{orderOf("panic"), "map-values#1", "panic: boom"},
	{orderOf("large"), "sink#2", `topic "items" takes at most`},
}

func TestStopNamesTheRecord(t *testing.T) {
	for _, bad := range badOrders {
		d := streamstest.New(t, fragile(streams.Stop()))
		in := streamstest.Input(d, rawOrders)
		in.Send("k", orderOf("good"))
		err := in.Try(streams.Record[string, string]{Key: "k", Value: bad.value})
		failed, ok := errors.AsType[*streams.RecordError](err)
		if !ok || failed.Topic != "orders" || failed.Offset != 1 || failed.Node != bad.node || !strings.Contains(err.Error(), bad.message) {
			t.Errorf("%s: got %v, want %q from %s at offset 1", bad.value, err, bad.message, bad.node)
		}
		if errors.Is(err, errRefused) != (bad.message == "refused") {
			t.Errorf("%s: %v does not wrap the function's error", bad.value, err)
		}
	}
}

func TestSkipAndDeadLetterGoOn(t *testing.T) {
	n := int64(len(badOrders))
	for policy, want := range map[streams.ErrorPolicy][2]int64{streams.Skip(): {n, 0}, streams.DeadLetter("dead"): {0, n}} {
		d := streamstest.New(t, fragile(policy))
		for _, bad := range badOrders {
			streamstest.Input(d, rawOrders).Send("k", bad.value)
		}
		streamstest.Input(d, rawOrders).Send("k", "\ufeff"+orderOf("good")+"\r")
		if got := streamstest.Output(d, items).Values(); !slices.Equal(got, []string{"good"}) {
			t.Errorf("output is %.20q, want only the good record", got)
		}
		if s := d.Stats(); [2]int64{s.Skipped, s.DeadLettered} != want {
			t.Errorf("stats are %+v, want %v skipped and dead-lettered", s, want)
		}
	}
}

func headersOf(r streams.Record[string, string]) map[string]string {
	headers := map[string]string{}
	for _, h := range r.Headers {
		headers[strings.TrimPrefix(h.Key, "streams.error.")] = string(h.Value)
	}
	return headers
}

func TestDeadLetterIsTheInputRecord(t *testing.T) {
	d := streamstest.New(t, fragile(streams.DeadLetter("dead")))
	in := streamstest.Input(d, rawOrders)
	in.SendRecord(streams.Record[string, string]{Key: "k", Value: orderOf("error"), Headers: []streams.Header{{Key: "trace", Value: []byte("7")}}})
	in.Send("k", strings.Repeat("{", 2<<20))

	letters := streamstest.Output(d, deadLetters).Read()
	want := map[string]string{"trace": "7", "message": "refused", "node": "map-values#1", "topic": "orders", "partition": "0", "offset": "0"}
	if got := letters[0]; got.Key != "k" || got.Value != orderOf("error") || !maps.Equal(headersOf(got), want) {
		t.Errorf("got %+v, want the input with headers %v", got, want)
	}
	if got := headersOf(letters[1]); !letters[1].NullValue || got["truncated"] != "true" || got["offset"] != "1" {
		t.Errorf("the letter of a large record has headers %v and %d bytes", got, len(letters[1].Value))
	}
}

func TestSkipSparesTheSiblingsAndTheState(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		b.OnError(streams.Skip())
		s := streams.From(b, lines)
		s.Reduce("joined", func(all, v string) string {
			if v == "large" {
				return strings.Repeat("x", 9<<20)
			}
			return all + v[:1]
		}).Stream().To(items)
		s.Count("n").Stream().To(counts)
	})
	for _, v := range []string{"a", "", "large", "b"} {
		streamstest.Input(d, lines).Send("k", v)
	}
	if got := streamstest.Output(d, items).Values(); !slices.Equal(got, []string{"a", "ab"}) {
		t.Errorf("the failing node gave %.20q", got)
	}
	if got := streamstest.Latest(streamstest.Output(d, counts)); got["k"] != 4 {
		t.Errorf("its sibling counted %v, want 4", got)
	}
}

func TestFailureAfterACoalescingTableNamesTheLastRecordOfTheKey(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.From(b, lines).Count("n").Stream().Peek(func(k string, _ int64) { _ = k[1] })
	}, streamstest.CommitEvery(4))
	in := streamstest.Input(d, lines)
	for _, key := range []string{"ok", "x", "x"} {
		in.Send(key, "")
	}
	failed, ok := errors.AsType[*streams.RecordError](in.Try(streams.Record[string, string]{Key: "ok"}))
	if !ok || failed.Offset != 2 {
		t.Errorf("got %v, want a failure at offset 2", failed)
	}
}

func TestProcessorCannotSwallowAStop(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.Process(streams.From(b, lines), "shield", func(c *streams.Context[string, string]) streams.Processor[string, string] {
			return func(r streams.Record[string, string]) error {
				defer func() { _ = recover() }()
				c.Forward(r)
				return nil
			}
		}).Peek(func(_, _ string) { panic("boom") })
	})
	if err := streamstest.Input(d, lines).Try(streams.Record[string, string]{}); err == nil {
		t.Error("the topology went on")
	}
}

func TestSkippedRowLeavesDerivedTablesConsistent(t *testing.T) {
	type table = streams.Table[string, string]
	// number panics on a value that is not a digit.
	number := func(v string) int64 { return []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}[v[0]-'0'] }
	group := func(_, v string) (string, string) { return "all", v }
	sum := func(rows table, group func(_, v string) (string, string), number func(string) int64) streams.Table[string, int64] {
		return streams.AggregateTable(streams.GroupBy(rows, group), "sum",
			func(n int64, _, v string) int64 { return n + number(v) }, func(n int64, _, v string) int64 { return n - number(v) })
	}
	lenient := func(v string) int64 { return int64(v[0]) - '0' }
	for name, derive := range map[string]func(table) streams.Table[string, int64]{
		"Filter": func(rows table) streams.Table[string, int64] {
			return sum(rows.Filter(func(_, v string) bool { return number(v) > 0 }), group, lenient)
		},
		"GroupBy": func(rows table) streams.Table[string, int64] {
			return sum(rows, func(k, v string) (string, string) { number(v); return group(k, v) }, lenient)
		},
		"AggregateTable": func(rows table) streams.Table[string, int64] { return sum(rows, group, number) },
	} {
		d := streamstest.New(t, func(b *streams.Builder) {
			b.OnError(streams.Skip())
			derive(streams.TableFrom(b, lines, "rows")).Stream().To(counts)
		})
		var got []int64
		for _, v := range []string{"1", "bad", "5", "7"} {
			streamstest.Input(d, lines).Send("k", v)
			got = append(got, streamstest.Latest(streamstest.Output(d, counts))["all"])
		}
		skipped := int64(1)
		if name == "AggregateTable" {
			skipped = 2 // by add and by subtract
		}
		if want := []int64{1, 0, 5, 7}; !slices.Equal(got, want) || d.Stats().Skipped != skipped {
			t.Errorf("%s: the sums are %v with %d skipped, want %v with %d", name, got, d.Stats().Skipped, want, skipped)
		}
	}
}
