package admin

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// The size of a graph that a page can lay out.
const (
	flowNodesMax = 300
	flowEdgesMax = 1000
)

// The kinds of nodes.
const (
	producerNode = "producer"
	sourceNode   = "source_connector"
	topicNode    = "topic"
	groupNode    = "group"
	queueNode    = "queue"
	streamsNode  = "streams"
	sinkNode     = "sink_connector"
)

// flowGraph is the whole graph, before a part of it is chosen.
type flowGraph struct {
	*flowFacts
	opts  FlowOptions
	apps  streamsApps
	nodes map[string]*FlowNode // by id
	links map[flowLink]bool
}

// A flowLink is an edge between a topic and a node of another kind.
type flowLink struct {
	topic, other *FlowNode
	writes       bool
}

func (f *flowFacts) graph(opts FlowOptions) *Flow {
	g := flowGraph{flowFacts: f, opts: opts, apps: findStreamsApps(f.topics, f.groups), nodes: map[string]*FlowNode{}, links: map[flowLink]bool{}}
	for name, rate := range f.topics {
		if name == opts.Topic || !isSystemTopic(name) && g.apps.ownerOfTopic(name) == "" {
			g.node(topicNode, name, "").RecordsPerSecond = measured(rate)
		}
	}
	for app := range g.apps.names {
		g.node(streamsNode, app, "")
	}
	for _, c := range f.connectors {
		g.addConnector(c)
	}
	for _, group := range f.groups {
		g.addGroup(group)
	}
	for _, w := range f.writes {
		if w.ClientID != opts.OwnClientID && g.nodes[flowID(topicNode, w.Topic, "")] != nil {
			g.link(g.writer(w), w.Topic, true)
		}
	}
	return g.choose()
}

// isSystemTopic reports whether a topic is one of the brokers, a schema registry or Connect workers,
// by the names that are usual for them.
func isSystemTopic(name string) bool {
	return strings.HasPrefix(name, "_") || strings.Contains(name, "connect") && hasAnySuffix(name, "-configs", "-offsets", "-status", "-statuses")
}

func hasAnySuffix(s string, suffixes ...string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(s, suffix) })
}

func flowID(kind, name, principal string) string {
	id := kind + ":" + url.QueryEscape(name)
	if principal != "" {
		id += ":" + url.QueryEscape(principal)
	}
	return id
}

// node finds or adds a node.
func (g *flowGraph) node(kind, name, principal string) *FlowNode {
	id := flowID(kind, name, principal)
	if g.nodes[id] == nil {
		g.nodes[id] = &FlowNode{ID: id, Kind: kind, Name: name, Principal: principal}
	}
	return g.nodes[id]
}

// link adds an edge, unless the topic is not shown.
func (g *flowGraph) link(other *FlowNode, topic string, writes bool) {
	if t := g.nodes[flowID(topicNode, topic, "")]; t != nil {
		g.links[flowLink{t, other, writes}] = true
	}
}

func (g *flowGraph) addConnector(c FlowConnector) {
	kind := sourceNode
	if c.Sink {
		kind = sinkNode
	}
	n := g.node(kind, c.Name, "")
	n.State = c.State
	for _, topic := range c.Topics {
		g.link(n, topic, !c.Sink)
	}
}

func (g *flowGraph) addGroup(group *Group) {
	var n *FlowNode
	switch connector, named := strings.CutPrefix(group.Name, "connect-"); {
	case named && g.nodes[flowID(sinkNode, connector, "")] != nil:
		n = g.node(sinkNode, connector, "")
	case group.IsQueue():
		n = g.node(queueNode, group.Name, "")
		g.link(n, g.deadLetters[group.Name], true)
	case g.apps.names[group.Name]:
		n = g.node(streamsNode, group.Name, "")
	case len(group.Partitions) == 0 && group.ProtocolType != "consumer": // such as that of Connect's workers
		return
	default:
		n = g.node(groupNode, group.Name, "")
	}
	n.Group, n.State, n.Lag = group.Name, cmp.Or(n.State, group.State), group.Lag
	for i, p := range group.Partitions {
		if i == 0 || p.Topic != group.Partitions[i-1].Topic {
			g.link(n, p.Topic, false)
		}
	}
	for _, m := range group.Members { // the partitions of a queue are only those with state
		for i, p := range m.Assigned {
			if i == 0 || p.Topic != m.Assigned[i-1].Topic {
				g.link(n, p.Topic, false)
			}
		}
	}
}

// taskClientID matches the default client ids of a connector's tasks, in Moldau and in Apache Kafka.
var taskClientID = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:connector|mirror)-((?:producer-|dlq-producer-)?(.+))-\d+$`)
})

// writer returns the connector or application that a producer belongs to, or else its own node.
func (g *flowGraph) writer(w wire.Write) *FlowNode {
	if match := taskClientID().FindStringSubmatch(w.ClientID); match != nil {
		for _, name := range match[1:] {
			if n := cmp.Or(g.nodes[flowID(sourceNode, name, "")], g.nodes[flowID(sinkNode, name, "")]); n != nil {
				return n
			}
		}
	}
	if app := g.apps.ownerOfProducer(w.ClientID); app != "" {
		return g.node(streamsNode, app, "")
	}
	if w.Principal == ids.Anonymous.String() {
		w.Principal = ""
	}
	return g.node(producerNode, w.ClientID, w.Principal)
}

// choose returns as much of the graph as fits: the edges of the busiest topics first, and then the
// nodes without edges.
func (g *flowGraph) choose() *Flow {
	flow, shown := &Flow{Nodes: []FlowNode{}, Edges: []FlowEdge{}, Truncated: g.writesCut}, map[*FlowNode]bool{}
	show := func(nodes ...*FlowNode) bool {
		nodes = slices.DeleteFunc(nodes, func(n *FlowNode) bool { return shown[n] })
		if len(shown)+len(nodes) > flowNodesMax || len(flow.Edges) == flowEdgesMax {
			flow.Truncated = true
			return false
		}
		for _, n := range nodes {
			shown[n], flow.Nodes = true, append(flow.Nodes, *n)
		}
		return true
	}
	for _, l := range g.wantedLinks() {
		if show(l.topic, l.other) {
			edge := FlowEdge{l.topic.ID, l.other.ID}
			if l.writes {
				edge = FlowEdge{l.other.ID, l.topic.ID}
			}
			flow.Edges = append(flow.Edges, edge)
		}
	}
	for _, n := range slices.SortedFunc(maps.Values(g.nodes), g.compare) {
		if g.opts.Topic == "" || g.isFocus(n) {
			show(n)
		}
	}
	return flow.sorted()
}

// sorted orders the graph by ids, so that its layout does not change with the rates.
func (f *Flow) sorted() *Flow {
	slices.SortFunc(f.Nodes, func(a, b FlowNode) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(f.Edges, func(a, b FlowEdge) int { return cmp.Or(strings.Compare(a.From, b.From), strings.Compare(a.To, b.To)) })
	return f
}

// wantedLinks returns the links that the options ask for, the most important first.
func (g *flowGraph) wantedLinks() []flowLink {
	links := slices.Collect(maps.Keys(g.links))
	if g.opts.Topic != "" {
		passesOn := map[*FlowNode]bool{}
		for _, l := range links {
			if g.isFocus(l.topic) && (l.other.Kind == streamsNode || l.other.Kind == queueNode) {
				passesOn[l.other] = true
			}
		}
		links = slices.DeleteFunc(links, func(l flowLink) bool { return !g.isFocus(l.topic) && !passesOn[l.other] })
	}
	slices.SortFunc(links, func(a, b flowLink) int {
		return cmp.Or(g.compare(a.topic, b.topic), g.compare(a.other, b.other), trueFirst(a.writes, b.writes))
	})
	return links
}

func (g *flowGraph) isFocus(n *FlowNode) bool { return n.Kind == topicNode && n.Name == g.opts.Topic }

// compare orders nodes by importance.
func (g *flowGraph) compare(a, b *FlowNode) int {
	return cmp.Or(trueFirst(g.isFocus(a), g.isFocus(b)), cmp.Compare(orZero(b.RecordsPerSecond), orZero(a.RecordsPerSecond)), strings.Compare(a.ID, b.ID))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
