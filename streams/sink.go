package streams

import (
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// To writes the stream to a topic, which must exist unless the brokers create topics automatically.
// Records have their event time as timestamp, and the headers of the input record that they came from.
//
//go:noinline
func (s Stream[K, V]) To(topic Topic[K, V]) {
	addSink(s.stream, specOf(topic))
}

func addSink(s *stream, topic topicSpec) {
	node := addChild(s, "sink")
	node.Sink = topic.external(s.b, node)
	topic.write(s, node)
}

// write makes node, which has its Sink set, write s.
func (t topicSpec) write(s *stream, node *topology.Node) {
	node.Open = func(tk *task.Task) {
		out := &sender{task: tk, types: s.types}
		out.use(&t, node.Sink.Partitioner, tk.Destination(node.Sink.Topic))
		s.types.openSink(s, &t, out)
	}
}

//go:noinline
func openSink[K, V any](s *stream, topic *topicSpec, out *sender) {
	key, value := typed[K](topic.key), typed[V](topic.value)
	records := recordsOf(out.task, Stream[K, V]{stream: s})
	records.Subscribe(task.Retryable(out.task, func(r operator.Record[K, V]) { send(out, key, value, &r) }))
}

// ToEach is [Stream.To] with a topic that choose returns for each record, also for a tombstone.
//
// The topic is never created. The record fails if the topic does not exist, has no valid name, may
// not be written, or is named like an internal topic of any Streams application (it ends in
// -changelog or -repartition, for example), and if the instance has chosen 1,000 other topics within
// the last hour.
//
// Choosing an input of the application logs a warning, once: the topology must end the loop.
func (s Stream[K, V]) ToEach(choose func(Record[K, V]) (Topic[K, V], error)) {
	node := addChild(s.stream, "routing-sink")
	node.Routes = true
	node.Open = func(tk *task.Task) {
		out := &sender{task: tk, types: s.types}
		recordsOf(tk, s).Subscribe(task.Retryable(tk, func(r operator.Record[K, V]) {
			topic, err := choose(publicRecord(tk, r))
			tk.Check(err)
			out.route(specOf(topic))
			send(out, topic.key, topic.value, &r)
		}))
	}
}

// send encodes r and sends it.
func send[K, V any](out *sender, key Serde[K], value Serde[V], r *operator.Record[K, V]) {
	if !r.NullKey {
		out.key = operator.Encode(out.task, key, out.key[:0], r.Key)
	}
	if !r.NullValue {
		out.value = operator.Encode(out.task, value, out.value[:0], r.Value)
	}
	out.send(r.Time, r.NullKey, r.NullValue)
}

// sender sends the records of one step in one task.
type sender struct {
	task       *task.Task
	types      *recordType
	key, value []byte // of the next record

	// These are set by use.
	partitionKey task.PartitionKey
	partitioner  *task.Partitioner
	staleHeaders []string
	destination  *task.Destination
}

// use makes the next records go to destination, in the format of topic.
func (s *sender) use(topic *topicSpec, partitioner *task.Partitioner, destination *task.Destination) {
	s.partitionKey, s.partitioner = task.PartitionKeyOf(topic.key), partitioner
	s.staleHeaders = topic.staleHeaders(s.types)
	s.destination = destination
}

// route is use for a topic that ToEach has chosen.
func (s *sender) route(topic topicSpec) {
	s.task.Check(topic.check())
	destination, err := s.task.Route(task.Route{Topic: topic.name})
	s.task.Check(err)
	s.use(&topic, topic.partitioner.partitioner, destination)
}

func (s *sender) send(ms int64, nullKey, nullValue bool) {
	m := task.Message{Time: ms, Headers: without(s.task.OutputHeaders(), s.staleHeaders)}
	if !nullKey {
		m.Key, m.PartitionKey, m.Partitioner = s.key, s.partitionKey(s.key), s.partitioner
	}
	if !nullValue {
		m.Value = s.value
	}
	s.task.Check(s.destination.Send(m))
}
