package topics

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
)

// Records are read and written here with plain requests to the leader of a partition. The client's
// consumer and producer belong to the caller, and may be in a group or a transaction.

const (
	fetchBytes     = 1 << 20
	batchBytes     = 512 << 10
	produceTimeout = 10 * time.Second
	// stableInterval is how often a reader asks whether the open transactions have ended.
	stableInterval = 5 * time.Millisecond
	// A reader asks every remoteInterval for records that the broker is downloading, up to remoteTimeout.
	remoteInterval = 100 * time.Millisecond
	remoteTimeout  = 30 * time.Second
)

var errNoPartition = errors.New("the response lacks the partition")

// all returns the partitions of the topic.
func (m metadata) all() []cluster.Partition {
	partitions := make([]cluster.Partition, m.partitions)
	for i := range partitions {
		partitions[i] = cluster.Partition{Topic: m.name, Number: int32(i)}
	}
	return partitions
}

func askLeader(ctx context.Context, client *kgo.Client, topic metadata, partition int32, req kmsg.Request) (kmsg.Response, error) {
	leader, ok := topic.leaders[partition]
	if !ok || leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	return client.Broker(int(leader)).Request(ctx, req)
}

// fetchAt returns what a partition has from an offset up to its last stable offset. It waits only
// for a broker that downloads the records from remote storage.
func fetchAt(ctx context.Context, client *kgo.Client, topic metadata, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	deadline := time.Now().Add(remoteTimeout)
	for {
		fetched, err := fetchOnce(ctx, client, topic, partition, offset)
		if !errors.Is(err, cluster.ErrRemotePending) || time.Now().After(deadline) {
			return fetched, err
		}
		if err := cluster.Sleep(ctx, remoteInterval); err != nil {
			return nil, err
		}
	}
}

func fetchOnce(ctx context.Context, client *kgo.Client, topic metadata, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	from := kmsg.NewFetchRequestTopicPartition()
	from.Partition, from.FetchOffset, from.PartitionMaxBytes = partition, offset, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic.name, TopicID: topic.id, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	raw, err := askLeader(ctx, client, topic, partition, req)
	if err != nil {
		return nil, err
	}
	resp := raw.(*kmsg.FetchResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.Join(kerr.ErrorForCode(resp.ErrorCode), errNoPartition)
	}
	fetched := &resp.Topics[0].Partitions[0]
	return fetched, cluster.FetchError(ctx, client, cluster.Partition{Topic: topic.name, Number: partition}, offset, fetched)
}

// span is the part of a partition to read.
type span struct {
	topic     metadata
	partition int32
	from      int64
	// whole makes it end at the high watermark, so that it waits for open transactions. Otherwise
	// it ends at the last stable offset.
	whole bool
}

// read visits the committed records until visit returns false. It returns the offset at which to go
// on: after an error, all records before it have been visited.
func (s span) read(ctx context.Context, client *kgo.Client, visit func(*kgo.Record) bool) (int64, error) {
	offset, end := s.from, int64(-1)
	for end < 0 || offset < end {
		raw, err := fetchAt(ctx, client, s.topic, s.partition, offset)
		if err != nil {
			return offset, err
		}
		if end < 0 && s.whole {
			end = raw.HighWatermark
		} else if end < 0 {
			end = max(raw.LastStableOffset, 0)
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: s.topic.name, Partition: s.partition, IsolationLevel: kgo.ReadCommitted()}
		fetched, next := kgo.ProcessFetchPartition(opts, raw, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return offset, fetched.Err
		}
		for _, r := range fetched.Records {
			if !visit(r) {
				return r.Offset, nil
			}
		}
		if next == offset && offset < raw.LastStableOffset {
			return offset, fmt.Errorf("the broker returned nothing at offset %d of %d", offset, raw.LastStableOffset)
		}
		if next == offset && offset < end {
			if err := cluster.Sleep(ctx, stableInterval); err != nil {
				return offset, err
			}
		}
		offset = next
	}
	return offset, nil
}

// fetchAll returns the records of a topic with one partition.
func fetchAll(ctx context.Context, client *kgo.Client, topic metadata) (records []*kgo.Record, err error) {
	_, err = span{topic: topic}.read(ctx, client, func(r *kgo.Record) bool {
		records = append(records, r)
		return true
	})
	return records, err
}

// appendTo writes records, and returns the offset after them, or 0 if there are none. Up to
// batchBytes are written all or none.
func appendTo(ctx context.Context, client *kgo.Client, topic metadata, partition int32, pairs []state.Pair) (end int64, err error) {
	for len(pairs) > 0 {
		var records []kmsg.Record
		for size := 0; len(pairs) > 0; pairs = pairs[1:] {
			if size += len(pairs[0].Key) + len(pairs[0].Value) + 16; size > batchBytes && len(records) > 0 {
				break
			}
			records = append(records, kmsg.Record{Key: pairs[0].Key, Value: pairs[0].Value})
		}
		base, err := produce(ctx, client, topic, partition, encodeBatch(records, time.Now()))
		if err != nil {
			return 0, fmt.Errorf("cannot write topic %q: %w", topic.name, err)
		}
		end = base + int64(len(records))
	}
	return end, nil
}

func produce(ctx context.Context, client *kgo.Client, topic metadata, partition int32, batch []byte) (baseOffset int64, err error) {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(produceTimeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.name, TopicID: topic.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}
	raw, err := askLeader(ctx, client, topic, partition, req)
	if err != nil {
		return 0, err
	}
	resp := raw.(*kmsg.ProduceResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errNoPartition
	}
	written := resp.Topics[0].Partitions[0]
	return written.BaseOffset, kerr.ErrorForCode(written.ErrorCode)
}

func encodeBatch(records []kmsg.Record, now time.Time) []byte {
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: now.UnixMilli(), MaxTimestamp: now.UnixMilli(),
		LastOffsetDelta: int32(len(records) - 1), NumRecords: int32(len(records)),
	}
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1) // A length of 0 takes one byte.
		batch.Records = r.AppendTo(batch.Records)
	}
	// The length and the checksum each cover what follows them.
	const lengthAt, checksumAt = 8, 17
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b[lengthAt+4:])))
	binary.BigEndian.PutUint32(b[checksumAt:], crc32.Checksum(b[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
