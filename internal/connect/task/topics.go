package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/clients"
)

// anyPartition is the partition of a record for which the partitioner is to choose one.
const anyPartition = -1

const (
	// defaultBatchBytes is Kafka's default for max.message.bytes.
	defaultBatchBytes = 1048588
	// clientBatchBytesMax is below the 100 MiB that the client writes at once.
	clientBatchBytesMax = 96 << 20
	// batchHeaderBytes is the size of an empty batch, with its length as the client counts it.
	batchHeaderBytes = 61 + 5
	// topicWait is how long a topic may be unknown to the brokers after it was asked for.
	topicWait = 15 * time.Second
)

// topics knows the topics that a task writes to, so that a record which the brokers would reject
// fails alone, before it is sent with others.
type topics struct {
	a      *attempt
	client *kgo.Client // set after its options were made
	known  sync.Map    // of *topic by name; the client reads it too
}

type topic struct {
	name, id      string
	partitions    int
	batchBytesMax int
	compacted     bool
	// keyPartitions, unless it is 0, is how many partitions get the records with a key. noticeUnused
	// is called if there are more. Both are set before the topic's first record is sent.
	keyPartitions int
	noticeUnused  func()

	// latest is a later description, taken at latestAt. Both belong to recheck.
	latest   *topic
	latestAt time.Time
}

// producerOptions returns the options of a client that writes these topics.
func (t *topics) producerOptions() []kgo.Opt {
	return append(clients.Producer(t.a.Connector.Producer),
		kgo.RecordPartitioner(partitioner{topics: t, byKey: kgo.StickyKeyPartitioner(nil)}),
		kgo.UnknownTopicRetries(20),
		kgo.ProducerBatchMaxBytesFn(func(name string) int32 {
			if known, ok := t.known.Load(name); ok {
				return int32(known.(*topic).batchBytesMax)
			}
			return int32(t.batchBytesMax(nil))
		}))
}

func (t *topics) batchBytesMax(configs map[string]string) int {
	producer := t.a.Connector.Producer
	limit, _ := strconv.Atoi(configs["max.message.bytes"])
	requestMax := producer.Int("max.request.size")
	return max(512, min(cmp.Or(limit, requestMax, defaultBatchBytes), cmp.Or(requestMax, clientBatchBytesMax), producer.Int("buffer.memory")))
}

// ensure describes a topic, which it creates first if it is missing.
func (t *topics) ensure(name string, spec *kclient.NewTopic) (*topic, error) {
	if known, ok := t.known.Load(name); ok {
		return known.(*topic), nil
	}
	found, err := t.describe(name, spec)
	if err == nil {
		t.known.Store(name, found)
	}
	return found, err
}

// recheck returns a description of a known topic that is at most a second old, or newer if the
// question is about its partitions.
func (t *topics) recheck(known *topic, r *kgo.Record) (_ *topic, err error) {
	if known.latest == nil || time.Since(known.latestAt) > time.Second || int(r.Partition) >= known.latest.partitions {
		known.latest, err = t.describe(known.name, nil)
		known.latestAt = time.Now()
	}
	return known.latest, err
}

func (t *topics) describe(name string, spec *kclient.NewTopic) (*topic, error) {
	ctx, cancel := context.WithTimeout(t.a.ctx, topicWait)
	defer cancel()
	var described kclient.Topic
	err := kclient.Retry(ctx, kclient.Transient, func() (err error) {
		described, err = kclient.EnsureTopic(ctx, t.client, name, spec)
		return err
	})
	if errors.Is(err, kerr.UnknownTopicOrPartition) && spec == nil {
		return nil, fmt.Errorf("topic %q does not exist, and the brokers do not create it; create it, or set topic.creation.default.partitions", name)
	}
	if err != nil {
		return nil, fmt.Errorf("topic %q: %w", name, err)
	}
	return &topic{
		name: name, id: topicID(described.ID), partitions: described.Partitions, batchBytesMax: t.batchBytesMax(described.Configs),
		compacted: strings.Contains(described.Configs["cleanup.policy"], "compact"),
	}, nil
}

// check returns why the brokers would reject a record, as far as that is known.
func (t *topic) check(r *kgo.Record) error {
	switch {
	case r.Partition < anyPartition || int(r.Partition) >= t.partitions:
		return fmt.Errorf("topic %q has no partition %d, only %d partitions", t.name, r.Partition, t.partitions)
	case t.compacted && r.Key == nil:
		return fmt.Errorf("topic %q is compacted, so its records need a key", t.name)
	case batchBytes(r) > t.batchBytesMax:
		return fmt.Errorf("the record takes %d bytes, and topic %q takes %d; raise its max.message.bytes, and the producer's max.request.size and buffer.memory if they are lower",
			batchBytes(r), t.name, t.batchBytesMax)
	}
	return nil
}

// batchBytes returns the size of a batch that holds only r.
func batchBytes(r *kgo.Record) int {
	field := func(n int) int { return kbin.VarintLen(int32(n)) + n }
	const attributesAndDeltas = 3
	n := attributesAndDeltas + field(len(r.Key)) + field(len(r.Value)) + kbin.VarintLen(int32(len(r.Headers)))
	for _, h := range r.Headers {
		n += field(len(h.Key)) + field(len(h.Value))
	}
	return batchHeaderBytes + field(n)
}

// partitioner keeps a record's partition if it has one, and otherwise does as Kafka's producer does.
type partitioner struct {
	topics *topics
	byKey  kgo.Partitioner
}

func (p partitioner) ForTopic(name string) kgo.TopicPartitioner {
	byKey := p.byKey.ForTopic(name)
	made := &topicPartitioner{topic: new(topic), byKey: byKey, TopicPartitionerOnNewBatch: byKey.(kgo.TopicPartitionerOnNewBatch)}
	if known, ok := p.topics.known.Load(name); ok {
		made.topic = known.(*topic)
	}
	return made
}

type topicPartitioner struct {
	topic *topic
	byKey kgo.TopicPartitioner
	kgo.TopicPartitionerOnNewBatch
}

func (p *topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != anyPartition || p.byKey.RequiresConsistency(r)
}

func (p *topicPartitioner) Partition(r *kgo.Record, n int) int {
	if r.Partition != anyPartition {
		return int(r.Partition)
	}
	if pinned := p.topic.keyPartitions; r.Key != nil && 0 < pinned && pinned < n {
		p.topic.noticeUnused()
		n = pinned
	}
	return p.byKey.Partition(r, n)
}
