package streams

import (
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// maxPartitions limits the partitions that Repartition asks for.
const maxPartitions = 100_000

// Repartition sends the stream through the internal topic APP-name-repartition, so that each key
// is on one partition: the one that it has in the topics that the stream is joined with, or else
// the one that Java's producer would choose. If partitions is 0, the topic has as many as those that
// it is joined with, or else as the stream's source.
//
// Steps repartition by themselves after a change of keys. Call Repartition to share one topic
// among several steps, to change the parallelism, or to mend input that is partitioned otherwise.
func (s Stream[K, V]) Repartition(name string, partitions int) Stream[K, V] {
	return Stream[K, V]{stream: repartition(s.stream, name, partitions)}
}

func repartition(s *stream, name string, partitions int) *stream {
	sink := s.b.graph().AddNamed(name, "repartition", s.node)
	if partitions < 0 || partitions > maxPartitions {
		s.b.graph().Fail(name, "it cannot have %d partitions; use 1 to %d, or 0 to have the number chosen", partitions, maxPartitions)
	}
	return through(s, sink, name, name, int32(partitions), s.key)
}

// partitioned returns s with all records of a key in one task. If that takes a repartition topic,
// it is named after topic and its keys are written by key. owner names the node that needs it.
func partitioned(s *stream, owner, topic string, key any) *stream {
	if !s.rekeyed {
		return s
	}
	return through(s, s.b.graph().Add("repartition", s.node), owner, topic, 0, key)
}

func through(s *stream, sink *topology.Node, owner, name string, partitions int32, key any) *stream {
	topic := topicSpec{key: s.types.key.require(s.b, owner, key), value: s.types.value.require(s.b, owner, s.value)}
	sink.Sink = &topology.Topic{Topic: task.Topic{Name: name + "-repartition", Internal: true}, Partitions: partitions}
	topic.write(s, sink)
	source := s.b.graph().Add("source")
	source.Source = sink.Sink
	return topic.read(s.b, s.types, source, false)
}

// partition is partitioned with types.
func partition[K, V any](s Stream[K, V], owner, topic string, key any) Stream[K, V] {
	return Stream[K, V]{stream: partitioned(s.stream, owner, topic, key)}
}
