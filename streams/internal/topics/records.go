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
)

// Manifests are read and written with plain requests to the leader of their only partition. The
// client's consumer and producer belong to the caller, and may be in a group or a transaction.

const (
	fetchBytes     = 1 << 20
	produceTimeout = 10 * time.Second
)

var errNoPartition = errors.New("the response lacks the partition")

func askLeader(ctx context.Context, client *kgo.Client, topic metadata, req kmsg.Request) (kmsg.Response, error) {
	if topic.leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	return client.Broker(int(topic.leader)).Request(ctx, req)
}

// fetchAll returns the records up to the high watermark.
func fetchAll(ctx context.Context, client *kgo.Client, topic metadata) ([]*kgo.Record, error) {
	var records []*kgo.Record
	for offset := int64(0); ; {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = offset, fetchBytes
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic.name, TopicID: topic.id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		raw, err := askLeader(ctx, client, topic, req)
		if err != nil {
			return nil, err
		}
		resp := raw.(*kmsg.FetchResponse)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return nil, errors.Join(kerr.ErrorForCode(resp.ErrorCode), errNoPartition)
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: topic.name}
		fetched, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return nil, fetched.Err
		}
		records = append(records, fetched.Records...)
		if next >= fetched.HighWatermark {
			return records, nil
		}
		if next == offset {
			return nil, fmt.Errorf("the broker returned nothing at offset %d of %d", offset, fetched.HighWatermark)
		}
		offset = next
	}
}

// appendToManifest writes the records, all or none.
func (p *preparer) appendToManifest(ctx context.Context, topic metadata, records []kmsg.Record) error {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(produceTimeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.name, TopicID: topic.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: encodeBatch(records, time.Now())}}}}
	raw, err := askLeader(ctx, p.client, topic, req)
	if err == nil {
		err = errNoPartition
		for _, t := range raw.(*kmsg.ProduceResponse).Topics {
			for _, partition := range t.Partitions {
				err = kerr.ErrorForCode(partition.ErrorCode)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("cannot write topic %q: %w", topic.name, err)
	}
	return nil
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
