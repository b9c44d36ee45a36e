package streamstest

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// maxBatchBytes is Kafka's default max.message.bytes.
const maxBatchBytes = 1048588

// topics stands in for the brokers. It is the task.Output of a driver.
type topics struct {
	partitions int32            // of external topics
	internal   map[string]int32 // partitions by name
	logs       map[string][]*kgo.Record
	ends       map[topicPartition]int64
	queue      []*kgo.Record // sent and not yet delivered
}

type topicPartition struct {
	topic     string
	partition int32
}

func newTopics(partitions int32, sizes *topology.Partitions) topics {
	t := topics{partitions: partitions, internal: map[string]int32{}, logs: map[string][]*kgo.Record{}, ends: map[topicPartition]int64{}}
	for topic, n := range sizes.Topics {
		if topic.Internal {
			t.internal[topic.In(app)] = n
		}
	}
	return t
}

func (t *topics) Topic(name string) task.TopicInfo {
	if n, ok := t.internal[name]; ok {
		return task.TopicInfo{Partitions: n, MaxBatchBytes: topology.InternalBatchBytes}
	}
	return task.TopicInfo{Partitions: t.partitions, MaxBatchBytes: maxBatchBytes}
}

func (t *topics) Send(r *kgo.Record) {
	key := topicPartition{r.Topic, r.Partition}
	r.Offset = t.ends[key]
	t.ends[key]++
	t.queue = append(t.queue, r)
	if _, internal := t.internal[r.Topic]; !internal {
		t.logs[r.Topic] = append(t.logs[r.Topic], r)
	}
}

func (t *topics) pending() bool { return len(t.queue) > 0 }

func (t *topics) next() *kgo.Record {
	if len(t.queue) == 0 {
		return nil
	}
	r := t.queue[0]
	t.queue = t.queue[1:]
	return r
}
