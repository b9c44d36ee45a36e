package topology

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// Node is a step and its place in the graph.
type Node struct {
	task.Step
	Kind    string
	Parents []*Node
	Source  *Topic // the topic that it reads, or nil
	Sink    *Topic // the topic that it writes, or nil
	// OpenSource is the Open of a source, for one of its topics.
	OpenSource func(*task.Task, *Topic)
	Stores     []*Store
	Global     *Store // the global store that it reads, or nil
	// Keyed says that the node needs all records of a key in one task, so all topics upstream of
	// it must be co-partitioned.
	Keyed bool
	// Routes says that the node chooses a topic for each record.
	Routes bool
	// Helper says that the node is a part of the user's step that follows it.
	Helper bool
	// Timed says that the node closes, expires or fires by event time, so it needs the watermark
	// of the repartition topics upstream of it.
	Timed bool
	// Disorder is by how many milliseconds its results can be older than those that it has emitted.
	Disorder int64
	// LateInputs are the nodes whose streams the user gave it, if it can emit their late records.
	LateInputs []*Node
}

// Topic is a topic that nodes read or write.
type Topic struct {
	task.Topic
	// Partitions is the number that the user chose for an internal topic, or 0.
	Partitions int32
	// Partitioner places the topic's keys. Build sets that of an internal topic.
	Partitioner *task.Partitioner
	// Pattern is set if the topic was found by one. Until Expand has found any, Name is the pattern's.
	Pattern *Pattern
	// Keyed is set by Build on a source topic upstream of a keyed node.
	Keyed bool
	// Start is where a source begins if the application has no position in it.
	Start Start
}

// Start is a time in Unix milliseconds, or one of the constants.
type Start int64

// The ends of a topic.
const (
	Beginning Start = 0
	Latest    Start = -1
	// Retained is the log start offset at the time of the deployment. For a repartition topic,
	// Beginning is offset 0.
	Retained Start = -2
)

// InternalBatchBytes is the max.message.bytes of changelog and repartition topics: room for the
// largest entry of a store.
const InternalBatchBytes = state.MaxEntryBytes + 1<<10

// Store is a state store. A task has one partition of each store of its sub-topology.
type Store struct {
	Name string
	// Layout describes everything that decides how the stored bytes are read: the kind of store,
	// its types and its windows. State that was written under another layout may not fit.
	Layout   string
	InMemory bool
	// TTL and EmitOnClose do not change how the bytes are read, but what the step still owes for them.
	TTL         time.Duration
	EmitOnClose bool
	// Global says that every instance holds all of the store, and fills it from its source topic.
	// It has no changelog.
	Global bool
	// Partitioner is set by Build to that of the topics upstream of the store.
	Partitioner *task.Partitioner
	// Query is what a typed query needs to read the store, or nil.
	Query any
}

// Changelog returns the topic that backs the store.
func (s *Store) Changelog() task.Topic {
	return task.Topic{Name: s.Name + "-changelog", Internal: true}
}

// Graph is a topology under construction. Its fields are unexported because streams.Builder is
// defined as this type. The zero value is empty.
type Graph struct {
	app    string
	nodes  []*Node
	names  map[string]bool
	serdes map[reflect.Type]any
	policy task.Policy
	tracer task.Tracer
	errs   []error

	maxFuture time.Duration
}

// NewGraph returns the empty graph of an application. app is "" for one that is only described.
func NewGraph(app string) *Graph { return &Graph{app: app} }

// App returns the name that NewGraph was given.
func (g *Graph) App() string { return g.app }

// Names become part of topic names, which have at most 249 characters.
var validName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,100}$`)
})

// CheckName returns an error unless name can name an application, a node or a store.
func CheckName(name string) error {
	if !validName().MatchString(name) || name == "." || name == ".." {
		return fmt.Errorf("the name %q is not valid: use 1 to 100 letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

// Add adds a node that the user did not name. Nothing that is stored may depend on its name.
func (g *Graph) Add(kind string, parents ...*Node) *Node {
	n := &Node{Kind: kind, Parents: parents}
	n.Name = fmt.Sprintf("%s#%d", kind, len(g.nodes))
	g.nodes = append(g.nodes, n)
	return n
}

// AddNamed adds a node with the user's name.
func (g *Graph) AddNamed(name, kind string, parents ...*Node) *Node {
	n := g.Add(kind, parents...)
	if err := CheckName(name); err != nil {
		g.Fail(n.Name, "%w", err)
		return n
	}
	n.Name = name
	if g.names[name] {
		g.Fail(name, "the name is used twice; give each node its own")
	}
	if g.names == nil {
		g.names = map[string]bool{}
	}
	g.names[name] = true
	return n
}

// Fail records why the named node cannot work. Build returns all such errors.
func (g *Graph) Fail(node, format string, args ...any) {
	err := fmt.Errorf("node %q: %w", node, fmt.Errorf(format, args...))
	if !slices.ContainsFunc(g.errs, func(e error) bool { return e.Error() == err.Error() }) {
		g.errs = append(g.errs, err)
	}
}

// SetPolicy sets the error policy of all tasks.
func (g *Graph) SetPolicy(p task.Policy) { g.policy = p }

// SetMaxFuture sets the bound on the event times of input records.
func (g *Graph) SetMaxFuture(d time.Duration) { g.maxFuture = d }

// Named returns the node with the given name, or nil.
func (g *Graph) Named(name string) *Node {
	if i := slices.IndexFunc(g.nodes, func(n *Node) bool { return n.Name == name }); i >= 0 {
		return g.nodes[i]
	}
	return nil
}

// SetTracer sets the tracer of all tasks but those of global tables.
func (g *Graph) SetTracer(t task.Tracer) { g.tracer = t }

// Register makes serde the one for type t.
func (g *Graph) Register(t reflect.Type, serde any) {
	if g.serdes == nil {
		g.serdes = map[reflect.Type]any{}
	}
	g.serdes[t] = serde
}

// Serde returns the serde that was registered for type t, or nil.
func (g *Graph) Serde(t reflect.Type) any { return g.serdes[t] }
