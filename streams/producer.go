package streams

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/produce"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Producer writes to a topic from outside of a topology, with the topic's serdes, partitioner and
// event time. It is idempotent, and waits for all in-sync replicas. Its methods are safe for
// concurrent use, and concurrent calls share batches.
type Producer[K, V any] struct {
	topic        Topic[K, V]
	eventTime    timeFinder[K, V]
	staleHeaders []string
	writer       *produce.Writer
}

// NewProducer returns a producer for topic, which must exist. It does no I/O, and takes the options
// [Brokers], [ClientOptions] and [Logger].
func NewProducer[K, V any](topic Topic[K, V], opts ...Option) (*Producer[K, V], error) {
	spec := specOf(topic)
	cfg, err := newClientConfig("streams-producer", opts)
	if err = errors.Join(err, spec.check(), topology.CheckTopicName(topic.name)); err != nil {
		return nil, err
	}
	writer, err := produce.NewWriter(produce.WriterConfig{
		Client:       cfg.Client,
		Topic:        topic.name,
		PartitionKey: task.PartitionKeyOf(topic.key),
		Partitioner:  spec.partitioner.partitioner,
		Logger:       cfg.Logger,
	})
	if err != nil {
		return nil, err
	}
	eventTime, _ := spec.eventTime.(timeFinder[K, V])
	staleHeaders := spec.staleHeaders(recordTypeOf[K, V]())
	return &Producer[K, V]{topic: topic, eventTime: eventTime, staleHeaders: staleHeaders, writer: writer}, nil
}

// Send writes a record, as [Producer.SendRecords] does.
func (p *Producer[K, V]) Send(ctx context.Context, key K, value V) error {
	return p.SendRecords(ctx, Record[K, V]{Key: key, Value: value})
}

// Delete writes a tombstone, as [Producer.SendRecords] does.
func (p *Producer[K, V]) Delete(ctx context.Context, key K) error {
	return p.SendRecords(ctx, Record[K, V]{Key: key, NullValue: true})
}

// SendRecords writes records, those of a key in order, and returns nil once the brokers have
// acknowledged all. It waits for brokers that cannot be reached until ctx ends. If a record cannot
// be encoded, none is sent. After any other error some may have been written, or may still be.
//
// A record's timestamp is its Time. If that is zero, it is what the topic's time function returns,
// or else the present. The function of [Topic.WithRecordTime] sees -1 as partition and offset.
func (p *Producer[K, V]) SendRecords(ctx context.Context, records ...Record[K, V]) error {
	encoded := make([]*kgo.Record, len(records))
	for i, r := range records {
		var err error
		if encoded[i], err = p.encode(r); err != nil {
			return fmt.Errorf("record %d for topic %q: %w", i, p.topic.name, err)
		}
	}
	return p.writer.Write(ctx, encoded)
}

func (p *Producer[K, V]) encode(r Record[K, V]) (_ *kgo.Record, err error) {
	raw := &kgo.Record{Topic: p.topic.name, Partition: -1, Offset: -1, Headers: without(r.Headers, p.staleHeaders)}
	if !r.NullKey {
		if raw.Key, err = encodeNotNull(p.topic.key, r.Key); err != nil {
			return nil, fmt.Errorf("encoding the key: %w", err)
		}
	}
	if !r.NullValue {
		if raw.Value, err = encodeNotNull(p.topic.value, r.Value); err != nil {
			return nil, fmt.Errorf("encoding the value: %w", err)
		}
	}
	ms := r.Time.UnixMilli()
	if r.Time.IsZero() {
		ms = time.Now().UnixMilli()
	}
	if r.Time.IsZero() && p.eventTime != nil {
		now := operator.Record[K, V]{Key: r.Key, Value: r.Value, Time: ms, NullKey: r.NullKey, NullValue: r.NullValue}
		if ms, err = p.eventTime(raw, now); err != nil {
			return nil, err
		}
	}
	if ms < 0 || ms > task.MaxTimestamp {
		return nil, fmt.Errorf("its time, %v, is not between 1970 and 2262", timeOf(ms))
	}
	raw.Timestamp = time.UnixMilli(ms)
	return raw, nil
}

func encodeNotNull[T any](serde Serde[T], v T) ([]byte, error) {
	data, err := serde.Encode(nil, v)
	if data == nil {
		data = []byte{}
	}
	return data, err
}

// Close closes the connections. Calls that are under way fail.
func (p *Producer[K, V]) Close() { p.writer.Close() }
