package topology

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/streams/internal/task"
)

// CheckTopicName returns an error unless name can name a topic.
func CheckTopicName(name string) error {
	if !validTopic().MatchString(name) || name == "." || name == ".." {
		return fmt.Errorf("the topic name %.300q is not valid: %s", name, topicRule)
	}
	return nil
}

// internalName matches the names of the internal topics of any application, of this library or of Kafka
// Streams. Only the name can tell: a client need not be allowed to see the topic's owner, and Kafka
// Streams marks none. The last two forms are those of its foreign-key joins, with and without a name.
var internalName = regexp.MustCompile(`-(changelog|repartition|streams-manifest|` +
	`subscription-(registration|response)-topic|SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$`)

// CheckRoute returns why the application must not write to a topic that it has chosen while running.
func (t *Topology) CheckRoute(route task.Route) error {
	if route.DeadLetter && slices.Contains(t.DeadLetters, route.Topic) {
		return nil // Build has checked it.
	}
	if err := CheckTopicName(route.Topic); err != nil {
		return err
	}
	if ending := internalName.FindString(route.Topic); ending != "" {
		return fmt.Errorf("topic %q ends in %q like an internal topic of a Streams application, whose state a write would corrupt; "+
			"choose another, or if it is your own, name it in the topology with To or DeadLetter", route.Topic, ending)
	}
	if matching := t.Matching(route.Topic); len(matching) > 0 {
		return fmt.Errorf("topic %q matches the pattern %v, so the application would read its own output; choose another", route.Topic, matching[0])
	}
	if route.DeadLetter && t.reads(route.Topic) {
		return fmt.Errorf("the application reads topic %q, so a bad record would circle for ever; choose another", route.Topic)
	}
	return nil
}

// reads reports whether a topic of the user is an input of the tasks.
func (t *Topology) reads(name string) bool {
	named := func(source *Topic) bool { return !source.Internal && source.Name == name }
	return slices.ContainsFunc(t.Subtopologies, func(s *Subtopology) bool { return slices.ContainsFunc(s.Sources, named) })
}

// LoopWarnings has the inputs that an instance has chosen as outputs. They are not refused, because
// the user's function may end the loop. It is safe for concurrent use.
type LoopWarnings struct{ warned sync.Map }

// Check warns the first time that an input of t is chosen.
func (w *LoopWarnings) Check(log *slog.Logger, t *Topology, chosen string) {
	if !t.reads(chosen) {
		return
	}
	if _, warned := w.warned.LoadOrStore(chosen, true); !warned {
		log.Warn("ToEach writes to an input of the application; a record circles for ever unless the topology ends the loop", "topic", chosen)
	}
}

// Routes reports whether the topology may choose topics while it runs.
func (t *Topology) Routes() bool {
	routes := func(n *Node) bool { return n.Routes || n.Policy != nil && n.Policy.Decider != nil }
	return t.Policy.Decider != nil || slices.ContainsFunc(t.Subtopologies, func(s *Subtopology) bool { return slices.ContainsFunc(s.Nodes, routes) })
}

// Writes reports whether the topology names a topic of the user as an output or for dead letters.
func (t *Topology) Writes(name string) bool {
	named := func(sink *Topic) bool { return !sink.Internal && sink.Name == name }
	return slices.Contains(t.DeadLetters, name) ||
		slices.ContainsFunc(t.Subtopologies, func(s *Subtopology) bool { return slices.ContainsFunc(s.Sinks, named) })
}

// An instance chooses at most MaxRoutes topics within RouteLifetime.
const (
	MaxRoutes     = 1000
	RouteLifetime = time.Hour
)

// TooManyRoutes returns the error for a topic beyond MaxRoutes.
func TooManyRoutes(name string) error {
	return fmt.Errorf("cannot write to topic %q: the instance has chosen %d other topics within an hour, which is the limit; "+
		"let topics share a name, and tell their records apart by key or header", name, MaxRoutes)
}
