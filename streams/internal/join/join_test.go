package join_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/join"
	"github.com/moldau/moldau/streams/internal/topology"
	"github.com/moldau/moldau/streams/streamstest"
)

type (
	stream = streams.Stream[string, string]
	table  = streams.Table[string, string]
	record = streams.Record[string, string]
)

var (
	lefts  = streams.NewTopic("left", streams.String, streams.String)
	rights = streams.NewTopic("right", streams.String, streams.String)
	out    = streams.NewTopic("out", streams.String, streams.String)

	kinds = []join.Kind{join.Inner, join.Left, join.Outer}
	// keys are prefixes of each other, and have the bytes that scans use as bounds.
	keys = []string{"", "k", "k\x00", "k\x01", "k\xff", "kk", "\xff", "\xff\xff", strings.Repeat("k", 200)}
)

const ms = time.Millisecond

// The join functions panic if a value is "bad".

func inner(_, l, r string) string {
	if l == "bad" || r == "bad" {
		panic("a bad value")
	}
	return l + "+" + r
}

func left(key, l string, r *string) string { return outer(key, &l, r) }

func outer(key string, l, r *string) string {
	return inner(key, *cmp.Or(l, new("_")), *cmp.Or(r, new("_")))
}

// expect checks the new records of the output, each written as value@time.
func expect(t *testing.T, output *streamstest.OutputTopic[string, string], want ...string) {
	t.Helper()
	var got []string
	for _, r := range output.Read() {
		got = append(got, fmt.Sprintf("%s@%d", r.Value, r.Time.UnixMilli()))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// start runs a topology that reads lefts and rights, and writes out.
func start(t *testing.T, define func(*streams.Builder), opts ...streamstest.Option) (
	d *streamstest.Driver, l, r *streamstest.InputTopic[string, string], output *streamstest.OutputTopic[string, string],
) {
	d = streamstest.New(t, define, opts...)
	return d, streamstest.Input(d, lefts), streamstest.Input(d, rights), streamstest.Output(d, out)
}

func TestJoinsThatCannotWork(t *testing.T) {
	type point struct{ X, Y int }
	toPoint := func(_, _ string) point { return point{} }
	over := func(w streams.JoinWindow, opts ...streams.StoreOption) func(*streams.Builder) {
		return streamJoin(join.Inner, w, opts...)
	}
	for want, define := range map[string]func(*streams.Builder){
		"its window, from -1s before to -1s after, is empty": over(streams.Within(-time.Second)),
		"its window has a duration of 5ns":                   over(streams.Within(5)),
		"the grace period is -1ms":                           over(streams.Within(ms).Grace(-ms)),
		"the time of CloseWhenIdle is 0s":                    over(streams.Within(ms).CloseWhenIdle(0)),
		"its store cannot have a TTL":                        over(streams.Within(ms), streams.TTL(ms)),
		"there is no serde for bool": func(b *streams.Builder) {
			flags := streams.MapValues(streams.From(b, rights), func(string) bool { return true })
			streams.Join(streams.From(b, lefts), flags, "join", streams.Within(ms), func(_, l string, _ bool) string { return l })
		},
		"there is no serde for join_test.point": func(b *streams.Builder) {
			points := streams.MapTable(streams.TableFrom(b, rights, "r"), toPoint)
			streams.JoinForeignKey(streams.TableFrom(b, lefts, "l"), points, "join", reference, func(_, l string, _ point) string { return l })
		},
		"there is no serde for []string": func(b *streams.Builder) {
			l, r := tables(b)
			streams.JoinTables(l, r, "join", func(_, l, r string) []string { return []string{l, r} })
		},
		"its left keys are written as text and its right keys as JSON": func(b *streams.Builder) {
			quoted := streams.NewTopic("quoted", streams.JSON[string](), streams.String)
			streams.JoinTable(streams.From(b, lefts), streams.TableFrom(b, quoted, "r"), "join", inner)
		},
	} {
		want = `node "join": ` + want
		if _, err := streams.Describe(define); err == nil || strings.Count(err.Error(), want) != 1 {
			t.Errorf("got %v\nwant once: %s", err, want)
		}
	}
}

func TestInputsMustBeCopartitioned(t *testing.T) {
	for name, define := range map[string]func(*streams.Builder){
		"streams": streamJoin(join.Inner, streams.Within(ms)),
		"stream and table": func(b *streams.Builder) {
			streams.JoinTable(streams.From(b, lefts), streams.TableFrom(b, rights, "r"), "join", inner)
		},
		"tables": func(b *streams.Builder) {
			l, r := tables(b)
			joinTables(join.Inner, l, r)
		},
	} {
		graph := new(topology.Graph)
		define((*streams.Builder)(graph))
		built, err := graph.Build()
		must(t, err)
		_, err = built.Resolve(func(topic string) int32 { return int32(len(topic)) })
		if err == nil || !strings.Contains(err.Error(), `node "join": its inputs are not co-partitioned`) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestRepartitionedSideTakesTheKeySerdeOfTheOther(t *testing.T) {
	quoted := streams.NewTopic("quoted", streams.JSON[string](), streams.String)
	for name, joinWith := range map[string]func(rekeyed, quoted stream) stream{
		"left":  func(s, q stream) stream { return streams.Join(s, q, "join", streams.Within(ms), inner) },
		"right": func(s, q stream) stream { return streams.Join(q, s, "join", streams.Within(ms), inner) },
		"table": func(s, q stream) stream { return streams.JoinTable(s, q.ToTable("r"), "join", inner) },
	} {
		d := streamstest.New(t, func(b *streams.Builder) {
			joinWith(streams.KeyBy(streams.From(b, lefts), func(_, v string) string { return v }), streams.From(b, quoted)).To(out)
		}, streamstest.Partitions(5))
		for i := range 20 {
			streamstest.Input(d, quoted).Send(fmt.Sprint(i), "r")
			streamstest.Input(d, lefts).Send("k", fmt.Sprint(i))
		}
		if got := len(streamstest.Output(d, out).Read()); got != 20 {
			t.Errorf("%s: %d results, want 20", name, got)
		}
	}
}

func TestLookupsCountNullsButNotMisses(t *testing.T) {
	d, l, _, output := start(t, func(b *streams.Builder) {
		streams.JoinTable(streams.From(b, lefts), streams.TableFrom(b, rights, "r"), "join", inner).To(out)
	})
	l.Send("k", "no row")
	l.Delete("k")
	l.SendRecord(record{NullKey: true, Value: "v"})
	expect(t, output)
	if got := d.Stats().Dropped; got != 2 {
		t.Errorf("%d dropped, want 2", got)
	}
}
