package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/wire"
)

func readerOf(name, kind, assignor, clientID string, topics ...string) *Group {
	g := &Group{Name: name, Type: kind, ProtocolType: "consumer", Assignor: assignor, State: "Stable", Members: []Member{{ClientID: clientID}}}
	for _, topic := range topics {
		g.Partitions = append(g.Partitions, PartitionLag{TopicPartition: TopicPartition{Topic: topic}})
	}
	return g
}

func shopFacts() *flowFacts {
	f := &flowFacts{topics: map[string]float64{}, deadLetters: map[string]string{"mail": "mail.dlq"}}
	for _, topic := range strings.Fields(`orders clicks totals alerts mail.dlq idle db-changelog __consumer_offsets _schemas connect-offsets
		sum-streams-manifest sum-store-changelog sum-by-key-repartition java-store-changelog stopped-store-changelog`) {
		f.topics[topic] = 0
	}
	f.groups = []*Group{
		readerOf("billing", consumerGroup, "uniform", "", "orders", "hidden"),
		readerOf("mail", shareGroup, "simple", "", "orders"),
		readerOf("sum", classicGroup, "moldau-streams", "sum", "orders", "sum-by-key-repartition"),
		readerOf("java", classicGroup, "stream", "custom-StreamThread-1-consumer", "totals"),
		readerOf("stopped", classicGroup, "", "", "clicks"),
		readerOf("connect-archive", classicGroup, "range", "", "alerts"),
		{Name: "connect-cluster", Type: classicGroup, ProtocolType: "connect"},
	}
	f.connectors = []FlowConnector{{Name: "gen", State: "FAILED", Topics: []string{"clicks", "hidden"}}, {Name: "archive", State: "RUNNING", Sink: true}}
	for _, w := range [][3]string{
		{"orders", "web shop", "User:a"}, {"orders", "web shop", "User:a"}, {"clicks", "", "User:ANONYMOUS"}, {"orders", "console"}, {"_schemas", "registry"},
		{"totals", "sum"}, {"sum-store-changelog", "sum"}, {"alerts", "custom-StreamThread-1-producer"}, {"clicks", "connector-gen-0"},
		{"orders", "connector-producer-gen-12"}, {"connect-offsets", "connect-cluster-offsets"},
	} {
		f.writes = append(f.writes, wire.Write{Topic: w[0], ClientID: w[1], Principal: w[2]})
	}
	return f
}

// picture returns the edges of a flow, and then its nodes without any.
func picture(f *Flow) string {
	var lines []string
	for _, e := range f.Edges {
		lines = append(lines, e.From+" > "+e.To)
	}
	for _, n := range f.Nodes {
		if !slices.ContainsFunc(f.Edges, func(e FlowEdge) bool { return e.From == n.ID || e.To == n.ID }) {
			lines = append(lines, n.ID)
		}
	}
	return "\n" + strings.Join(lines, "\n")
}

func TestFlowFoldsWhatBelongsTogether(t *testing.T) {
	for topic, want := range map[string]string{
		"": `
producer: > topic:clicks
producer:web+shop:User%3Aa > topic:orders
queue:mail > topic:mail.dlq
source_connector:gen > topic:clicks
source_connector:gen > topic:orders
streams:java > topic:alerts
streams:sum > topic:totals
topic:alerts > sink_connector:archive
topic:clicks > streams:stopped
topic:orders > group:billing
topic:orders > queue:mail
topic:orders > streams:sum
topic:totals > streams:java
topic:db-changelog
topic:idle`,
		"totals": `
streams:java > topic:alerts
streams:sum > topic:totals
topic:orders > streams:sum
topic:totals > streams:java`,
		"idle":                "\ntopic:idle",
		"sum-store-changelog": "\nstreams:sum > topic:sum-store-changelog\nstreams:sum > topic:totals\ntopic:orders > streams:sum",
	} {
		if f := shopFacts().graph(FlowOptions{Topic: topic, OwnClientID: "console"}); picture(f) != want || f.Truncated {
			t.Errorf("topic %q: truncated %v%s\nwant%s", topic, f.Truncated, picture(f), want)
		}
	}
}

func TestLargeFlowKeepsTheBusiestTopics(t *testing.T) {
	facts := &flowFacts{topics: map[string]float64{}}
	for i := range 10_000 {
		topic := fmt.Sprint("t", i)
		facts.topics[topic], facts.groups = float64(i), append(facts.groups, readerOf(fmt.Sprint("g", i), consumerGroup, "uniform", "", topic))
	}
	f := facts.graph(FlowOptions{})
	if !f.Truncated || len(f.Nodes) != flowNodesMax || len(f.Edges) != flowNodesMax/2 || !slices.Contains(f.Edges, FlowEdge{"topic:t9999", "group:g9999"}) {
		t.Errorf("%d nodes, %d edges, truncated %v", len(f.Nodes), len(f.Edges), f.Truncated)
	}
}
