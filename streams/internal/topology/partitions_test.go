package topology

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/streams/internal/task"
)

func source(g *Graph, topic string) *Node {
	n := g.Add("source")
	n.Source = &Topic{Topic: task.Topic{Name: topic}}
	return n
}

func repartition(g *Graph, from *Node, name string, partitions int32) *Node {
	sink, source := g.Add("sink", from), g.Add("source")
	sink.Sink = &Topic{Topic: task.Topic{Name: name, Internal: true}, Partitions: partitions}
	source.Source = sink.Sink
	return source
}

func keyed(g *Graph, name string, parents ...*Node) *Node {
	n := g.AddNamed(name, "join", parents...)
	n.Keyed = true
	return n
}

func TestResolve(t *testing.T) {
	external := map[string]int32{"two": 2, "five": 5}
	for _, tt := range []struct {
		name   string
		define func(*Graph)
		want   map[string]int32
		err    string
	}{
		{"like the writer, through a chain", func(g *Graph) {
			repartition(g, repartition(g, source(g, "five"), "a", 0), "b", 0)
		}, map[string]int32{"a": 5, "b": 5}, ""},
		{"as the user chose", func(g *Graph) {
			repartition(g, repartition(g, source(g, "five"), "a", 3), "b", 0)
		}, map[string]int32{"a": 3, "b": 3}, ""},
		{"like the other side of a join", func(g *Graph) {
			keyed(g, "join", repartition(g, source(g, "five"), "a", 0), source(g, "two"))
		}, map[string]int32{"a": 2}, ""},
		{"like the wider writer", func(g *Graph) {
			keyed(g, "join", repartition(g, source(g, "two"), "a", 0), repartition(g, source(g, "five"), "b", 0))
		}, map[string]int32{"a": 5, "b": 5}, ""},
		{"around the loop of a foreign-key join", func(g *Graph) {
			left := repartition(g, source(g, "five"), "left", 0)
			right := keyed(g, "right", repartition(g, left, "request", 0), source(g, "two"))
			keyed(g, "result", repartition(g, right, "response", 0), left)
		}, map[string]int32{"left": 5, "request": 2, "response": 5}, ""},
		{"a merge alone needs no co-partitioning", func(g *Graph) {
			repartition(g, g.Add("merge", source(g, "two"), source(g, "five")), "a", 0)
		}, map[string]int32{"a": 5}, ""},
		{"state after a merge does", func(g *Graph) {
			keyed(g, "count", g.Add("merge", source(g, "two"), source(g, "five")))
		}, nil, `node "count": its inputs are not co-partitioned: topic "two" has 2 partitions and topic "five" has 5`},
		{"a shared store does", func(g *Graph) {
			shared := []*Store{{Name: "shared"}}
			keyed(g, "a", source(g, "two")).Stores = shared
			keyed(g, "b", source(g, "five")).Stores = shared
		}, nil, `node "b": its inputs are not co-partitioned`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := new(Graph)
			tt.define(g)
			topology, err := g.Build()
			if err != nil {
				t.Fatal(err)
			}
			sizes, err := topology.Resolve(func(name string) int32 { return external[name] })
			if (err != nil) != (tt.err != "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Fatalf("got error %v, want %q", err, tt.err)
			}
			if err != nil {
				return
			}
			for topic, n := range sizes.Topics {
				if topic.Internal && n != tt.want[topic.Name] {
					t.Errorf("topic %s has %d partitions, want %d", topic.Name, n, tt.want[topic.Name])
				}
			}
		})
	}
}
