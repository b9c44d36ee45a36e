package streams

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// From reads a topic as a stream. A topology reads a topic once; the stream can be used any
// number of times. The application starts at the topic's beginning, or where [Topic.StartAt] says,
// and reads only committed records.
func From[K, V any](b *Builder, topic Topic[K, V]) Stream[K, V] { return from(b, topic, false) }

func from[K, V any](b *Builder, topic Topic[K, V], table bool) Stream[K, V] {
	return Stream[K, V]{stream: addSource(b, specOf(topic), recordTypeOf[K, V](), table)}
}

func addSource(b *Builder, topic topicSpec, types *recordType, table bool) *stream {
	node := b.graph().Add("source")
	node.Source = topic.external(b, node)
	node.Source.Start = topic.start
	s := topic.read(b, types, node, table)
	s.key, s.value = types.key.forState(b, s.key), types.value.forState(b, s.value)
	return s
}

// read makes node, which has its Source set, the source of a stream.
func (t topicSpec) read(b *Builder, types *recordType, node *topology.Node, table bool) *stream {
	node.Open = func(tk *task.Task) { node.OpenSource(tk, node.Source) }
	node.OpenSource = func(tk *task.Task, topic *topology.Topic) {
		cfg := task.SourceConfig{Topic: topic.Topic, First: table}
		if topic.Keyed && !topic.Internal {
			cfg.PartitionKey, cfg.Partitioner = task.PartitionKeyOf(t.key), topic.Partitioner
		}
		types.openSource(tk, &t, node, cfg)
	}
	return &stream{b: b, node: node, types: types, key: t.key, value: t.value}
}

//go:noinline
func openSource[K, V any](t *task.Task, topic *topicSpec, node *topology.Node, cfg task.SourceConfig) {
	key, value := newDecoder[K](t, topic.key), newDecoder[V](t, topic.value)
	eventTime, _ := topic.eventTime.(timeFinder[K, V])
	s := &source[K, V]{out: task.OutletOf[operator.Record[K, V]](t, &node.Step)}
	s.decode = task.Retryable(t, func(raw *kgo.Record) {
		r := operator.Record[K, V]{Time: raw.Timestamp.UnixMilli(), NullKey: raw.Key == nil, NullValue: raw.Value == nil}
		if !r.NullKey {
			r.Key = key.key(raw)
		}
		if !r.NullValue {
			r.Value = value.value(raw)
		}
		if eventTime != nil {
			var err error
			r.Time, err = eventTime(raw, r)
			t.Check(err)
		}
		s.head = r
	})
	t.AddSource(cfg, s)
}

type source[K, V any] struct {
	out    *task.Outlet[operator.Record[K, V]]
	head   operator.Record[K, V]
	decode func(*kgo.Record) // sets head, with the retries of the error policy
}

func (s *source[K, V]) Decode(raw *kgo.Record) int64 {
	s.decode(raw)
	return s.head.Time
}

func (s *source[K, V]) Emit() { s.out.Emit(s.head) }

// decoder decodes the keys or the values of a topic, or fails the step.
type decoder[T any] struct {
	task     *task.Task
	serde    Serde[T]
	registry registrySerde[T] // nil if serde needs no headers
}

//go:noinline
func newDecoder[T any](t *task.Task, serde any) *decoder[T] {
	registry, _ := serde.(registrySerde[T])
	return &decoder[T]{task: t, serde: typed[T](serde), registry: registry}
}

func (d *decoder[T]) key(raw *kgo.Record) T {
	if d.registry != nil {
		return decodeRecord(d.task, d.registry.DecodeKey, raw, "key")
	}
	return operator.Decode(d.task, d.serde, raw.Key, "key")
}

func (d *decoder[T]) value(raw *kgo.Record) T {
	if d.registry != nil {
		return decodeRecord(d.task, d.registry.DecodeValue, raw, "value")
	}
	return operator.Decode(d.task, d.serde, raw.Value, "value")
}
