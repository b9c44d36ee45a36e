package topology

import (
	"errors"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/streams/internal/task"
)

// Topology is a checked graph. It does not change.
type Topology struct {
	// Subtopologies run as one task for each partition. Their order depends on the order of the
	// user's code, so nothing that is stored may refer to it.
	Subtopologies []*Subtopology
	// Globals each fill one global store from one topic. They run as one task in each instance,
	// whose input takes the records of all partitions.
	Globals []*Subtopology
	Policy  task.Policy
	// DeadLetters are the dead-letter topics that the policies name in advance.
	DeadLetters []string
	Tracer      task.Tracer // or nil
	// MaxFuture is the user's bound on event times, or 0.
	MaxFuture time.Duration

	groups []group
}

// Subtopology is a set of nodes that are connected other than through topics.
type Subtopology struct {
	Nodes   []*Node // parents before their children
	Sources []*Topic
	Sinks   []*Topic
	Stores  []*Store
}

// group is the topics upstream of a keyed node, which must be co-partitioned.
type group struct {
	node   *Node
	topics []*Topic
}

// Steps returns what the tasks of the sub-topology run.
func (s *Subtopology) Steps() []*task.Step {
	steps := make([]*task.Step, len(s.Nodes))
	for i, n := range s.Nodes {
		steps[i] = &n.Step
	}
	return steps
}

// Store returns the named store, or nil.
func (t *Topology) Store(name string) *Store {
	for _, sub := range slices.Concat(t.Subtopologies, t.Globals) {
		for _, s := range sub.Stores {
			if s.Name == name {
				return s
			}
		}
	}
	return nil
}

// Build checks the graph and returns its topology, or every reason why it cannot work.
func (g *Graph) Build() (*Topology, error) {
	if len(g.nodes) == 0 {
		return nil, errors.New("the topology is empty: start it with From or TableFrom")
	}
	t := &Topology{Policy: g.policy, DeadLetters: g.deadLetters(), Tracer: g.tracer, MaxFuture: g.maxFuture}
	for _, sub := range g.split() {
		if len(sub.Stores) > 0 && sub.Stores[0].Global {
			t.Globals = append(t.Globals, sub)
		} else {
			t.Subtopologies = append(t.Subtopologies, sub)
			t.groups = append(t.groups, groupsOf(sub)...)
		}
	}
	g.place(t.groups)
	g.checkStores()
	g.checkTopics(t)
	g.checkPatterns(t)
	if len(g.errs) > 0 {
		return nil, errors.Join(g.errs...)
	}
	return t, nil
}

// split cuts the graph into its connected parts. A shared store connects nodes too.
func (g *Graph) split() []*Subtopology {
	leader := map[any]any{}
	find := func(x any) any {
		for leader[x] != nil {
			x = leader[x]
		}
		return x
	}
	union := func(a, b any) {
		if a, b = find(a), find(b); a != b {
			leader[a] = b
		}
	}
	for _, n := range g.nodes {
		for _, p := range n.Parents {
			union(n, p)
		}
		for _, s := range n.Stores {
			union(s, n)
		}
	}
	var subs []*Subtopology
	byLeader := map[any]*Subtopology{}
	for _, n := range g.nodes {
		if byLeader[find(n)] == nil {
			byLeader[find(n)] = &Subtopology{}
			subs = append(subs, byLeader[find(n)])
		}
		byLeader[find(n)].add(n)
	}
	return subs
}

func (s *Subtopology) add(n *Node) {
	s.Nodes = append(s.Nodes, n)
	if n.Source != nil {
		s.Sources = append(s.Sources, n.Source)
	}
	if n.Sink != nil {
		s.Sinks = append(s.Sinks, n.Sink)
	}
	s.Stores = union(s.Stores, n.Stores)
}

// groupsOf finds the topics upstream of each keyed node, and of the nodes that it shares a store
// with, and marks them as keyed.
func groupsOf(sub *Subtopology) []group {
	var groups []group
	upstream := map[*Node][]*Topic{}
	byStore := map[*Store][]*Topic{}
	for _, n := range sub.Nodes {
		var topics []*Topic
		if n.Source != nil {
			topics = append(topics, n.Source)
		}
		for _, p := range n.Parents {
			topics = union(topics, upstream[p])
		}
		upstream[n] = topics
		if !n.Keyed {
			continue
		}
		for _, s := range n.Stores {
			topics = union(topics, byStore[s])
			byStore[s] = topics
		}
		for _, topic := range topics {
			topic.Keyed = true
		}
		groups = append(groups, group{n, topics})
	}
	return groups
}

func union[T comparable](a, b []T) []T {
	a = slices.Clip(a)
	for _, x := range b {
		if !slices.Contains(a, x) {
			a = append(a, x)
		}
	}
	return a
}

func (g *Graph) checkStores() {
	stores := map[string]*Store{}
	owners := map[string]string{}
	for _, n := range g.nodes {
		for _, s := range n.Stores {
			// A store that is named after its node has had its name checked with the node's.
			if err := CheckName(s.Name); err != nil && s.Name != n.Name {
				g.Fail(n.Name, "a store: %w", err)
			}
			if other := stores[s.Name]; other != nil && other != s && owners[s.Name] != n.Name {
				g.Fail(n.Name, "node %q has another store named %q; give each store its own name", owners[s.Name], s.Name)
			}
			stores[s.Name], owners[s.Name] = s, n.Name
		}
	}
}

var validTopic = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)
})

const topicRule = "use 1 to 249 letters, digits, '.', '_' and '-'"

func (g *Graph) checkTopics(t *Topology) {
	for _, n := range g.nodes {
		for _, topic := range []*Topic{n.Source, n.Sink} {
			if topic != nil && !topic.Internal && topic.Pattern == nil && !validTopic().MatchString(topic.Name) {
				g.Fail(n.Name, "the topic name %q is not valid: %s", topic.Name, topicRule)
			}
		}
	}
	readers := map[task.Topic]*Node{}
	for _, sub := range t.Subtopologies {
		for _, n := range sub.Nodes {
			if n.Source == nil {
				continue
			}
			switch other := readers[n.Source.Topic]; {
			case other != nil && n.Source.Internal:
				g.Fail(n.Name, "two nodes need the internal topic %q; rename one of them", n.Source.Name)
			case other != nil:
				g.Fail(n.Name, "node %q reads topic %q too; call From once and use its stream twice, or with ToTable", other.Name, n.Source.Name)
			case !n.Source.Internal && slices.Contains(t.DeadLetters, n.Source.Name):
				g.Fail(n.Name, "topic %q is also the dead-letter topic, so a bad record would circle for ever", n.Source.Name)
			}
			readers[n.Source.Topic] = n
		}
	}
	if slices.ContainsFunc(t.DeadLetters, func(name string) bool { return !validTopic().MatchString(name) }) {
		g.errs = append(g.errs, errors.New("the name of the dead-letter topic is not valid: "+topicRule))
	}
}
