package streams_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
)

type point struct{ X, Y int }

func pass(c *streams.Context[string, string]) streams.Processor[string, string] {
	return func(r streams.Record[string, string]) error { c.Forward(r); return nil }
}

func TestTopologiesThatCannotWork(t *testing.T) {
	toPoint := func(string) point { return point{} }
	for want, define := range map[string]func(*streams.Builder){
		"the topology is empty": func(*streams.Builder) {},
		`node "n": the name is used twice`: func(b *streams.Builder) {
			s := streams.From(b, lines)
			s.Count("n")
			s.ToTable("n")
		},
		`the name "per user" is not valid`: func(b *streams.Builder) { streams.From(b, lines).Count("per user") },
		`node "points": there is no serde for streams_test.point; before this step, call streams.Register`: func(b *streams.Builder) {
			streams.MapValues(streams.From(b, lines), toPoint).ToTable("points")
		},
		`node "by-point": there is no serde for streams_test.point`: func(b *streams.Builder) {
			streams.KeyBy(streams.From(b, lines), func(_, v string) point { return toPoint(v) }).Count("by-point")
		},
		`node "source#0": topic "in" lacks a serde`: func(b *streams.Builder) {
			streams.From(b, streams.NewTopic[string, string]("in", streams.String, nil))
		},
		`the topic name "a/b" is not valid`: func(b *streams.Builder) {
			streams.From(b, lines).To(streams.NewTopic("a/b", streams.String, streams.String))
		},
		`node "source#0" reads topic "lines" too`: func(b *streams.Builder) {
			streams.From(b, lines)
			streams.TableFrom(b, lines, "table")
		},
		`node "p": node "n" has another store named "n"`: func(b *streams.Builder) {
			s := streams.From(b, lines)
			s.Count("n")
			streams.Process(s, "p", pass, streams.NewKeyValueStore("n", streams.String, streams.String))
		},
		`node "t": the TTL is 0s`:                func(b *streams.Builder) { streams.TableFrom(b, lines, "t", streams.TTL(0)) },
		`node "g": its store cannot have a TTL`:  func(b *streams.Builder) { streams.GlobalTableFrom(b, lines, "g", streams.TTL(time.Hour)) },
		`node "r": it cannot have -1 partitions`: func(b *streams.Builder) { streams.From(b, lines).Repartition("r", -1) },
		`node "m": the limit is 0`: func(b *streams.Builder) {
			streams.MapConcurrent(streams.From(b, lines), "m", 0, func(context.Context, string, string) (int, error) { return 0, nil })
		},
		`topic "lines" is also the dead-letter topic`: func(b *streams.Builder) {
			b.OnError(streams.DeadLetter("lines"))
			streams.From(b, lines)
		},
	} {
		if _, err := streams.Describe(define); err == nil || strings.Count(err.Error(), want) != 1 {
			t.Errorf("got %v\nwant once: %s", err, want)
		}
	}
}

func TestRegisteredSerdeReachesStoreAndRepartitionTopic(t *testing.T) {
	_, err := streams.Describe(func(b *streams.Builder) {
		streams.Register(b, streams.JSON[point]())
		streams.Map(streams.From(b, lines), func(_, _ string) (point, point) { return point{}, point{} }).ToTable("points")
	})
	if err != nil {
		t.Error(err)
	}
}

func TestMermaid(t *testing.T) {
	description, err := streams.Describe(func(b *streams.Builder) { streams.From(b, lines).Count("end").Stream().To(counts) })
	if err != nil {
		t.Fatal(err)
	}
	const want = `flowchart TD
  subgraph n0 ["sub-topology 0"]
    n1("source#35;0")
    n3("end (aggregate)")
    n5("to-stream#35;2")
    n6("sink#35;3")
  end
  n2[["topic lines"]] --> n1
  n1 --> n3
  n3 -.- n4[("store end")]
  n3 --> n5
  n5 --> n6
  n6 --> n7[["topic counts"]]
`
	if got := description.Mermaid(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
