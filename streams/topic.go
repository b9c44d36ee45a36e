package streams

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Topic is a topic with the types of its keys and values. It is a value that topologies and tests
// can share.
type Topic[K, V any] struct {
	_       [0]func() // forbids comparisons
	name    string
	key     Serde[K]
	value   Serde[V]
	options *topicOptions // or nil; it never changes
}

type topicOptions struct {
	eventTime   any // a timeFinder, or nil
	partitioner Partitioner
	start       topology.Start
	pattern     *topology.Pattern // nil for one topic
}

// clone returns options that the caller may change. o may be nil.
//
//go:noinline
func (o *topicOptions) clone() *topicOptions {
	if o == nil {
		return new(topicOptions)
	}
	return new(*o)
}

// topicSpec is a Topic of any type.
type topicSpec struct {
	name       string
	key, value any // the serdes
	topicOptions
}

//go:noinline
func specOf[K, V any](t Topic[K, V]) topicSpec {
	spec := topicSpec{name: t.name, key: t.key, value: t.value}
	if t.options != nil {
		spec.topicOptions = *t.options
	}
	return spec
}

// NewTopic describes a topic. It does not create it.
func NewTopic[K, V any](name string, key Serde[K], value Serde[V]) Topic[K, V] {
	return Topic[K, V]{name: name, key: key, value: value}
}

// WithTime returns a topic whose records have the event time that fn finds in their values, in
// place of their Kafka timestamps. Tombstones keep their timestamps. A time before 1970, such as
// the zero time, fails the record.
//
//go:noinline
func (t Topic[K, V]) WithTime(fn func(V) time.Time) Topic[K, V] {
	t.options = t.options.clone()
	t.options.eventTime = timeInValue[K](fn)
	return t
}

// Name returns the topic's name, or its pattern between slashes.
func (t Topic[K, V]) Name() string { return t.name }

// KeySerde returns the serde of the topic's keys.
func (t Topic[K, V]) KeySerde() Serde[K] { return t.key }

// ValueSerde returns the serde of the topic's values.
func (t Topic[K, V]) ValueSerde() Serde[V] { return t.value }

// check returns why the topic cannot be used as a single topic.
func (t topicSpec) check() error {
	if t.pattern != nil {
		return fmt.Errorf("the pattern %v can only be read by From and TableFrom; name one topic with NewTopic", t.pattern)
	}
	return t.checkFormat()
}

func (t topicSpec) checkFormat() error {
	if t.key == nil || t.value == nil {
		return fmt.Errorf("topic %q lacks a serde; make it with NewTopic and two serdes", t.name)
	}
	if err := t.partitioner.err; err != nil {
		return fmt.Errorf("the partitioner of topic %q: %w", t.name, err)
	}
	return nil
}

// external returns the topic for the topology, in which node uses it.
func (t topicSpec) external(b *Builder, node *topology.Node) *topology.Topic {
	check := t.check
	if node.Kind == "source" {
		check = t.checkFormat
	}
	if err := check(); err != nil {
		b.graph().Fail(node.Name, "%w", err)
	}
	return &topology.Topic{Topic: task.Topic{Name: t.name}, Partitioner: t.partitioner.partitioner, Pattern: t.pattern}
}
