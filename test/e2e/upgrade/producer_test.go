//go:build upgrade && linux

package upgrade

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// producer is an idempotent producer that outlives restarts and can repeat a batch on purpose. It is
// the only one that writes to the topic "idempotent", so a record's offset equals its sequence.
type producer struct {
	id   int64
	next int32
}

func (c *cluster) newProducerID() (id int64) {
	client, _ := c.client()
	defer client.Close()
	c.await("a producer id is allocated", func(ctx context.Context) error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, client)
		if err != nil {
			return err
		}
		id = resp.ProducerID
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return id
}

// advance repeats the producer's last batch, which must be recognized as a duplicate, and sends
// the next one.
func (c *cluster) advance(p *producer) {
	c.t.Helper()
	for sequence := max(0, p.next-1); sequence <= p.next; sequence++ {
		if offset := c.send(p.id, sequence); offset != int64(sequence) {
			c.t.Fatalf("sequence %d of producer %d was acknowledged at offset %d", sequence, p.id, offset)
		}
	}
	p.next++
}

func (c *cluster) send(producerID int64, sequence int32) (offset int64) {
	client, admin := c.client()
	defer client.Close()
	c.await("the batch is acknowledged", func(ctx context.Context) error {
		topics, err := admin.ListTopics(ctx, "idempotent")
		if err := errors.Join(err, topics.Error()); err != nil {
			return err
		}
		topic := topics["idempotent"]
		req := kmsg.NewPtrProduceRequest()
		req.Acks = -1
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic.Topic, TopicID: topic.ID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOfOne(producerID, sequence)}}}}
		resp, err := req.RequestWith(ctx, client.Broker(int(topic.Partitions[0].Leader)))
		if err != nil {
			return err
		}
		result := resp.Topics[0].Partitions[0]
		offset = result.BaseOffset
		return kerr.ErrorForCode(result.ErrorCode)
	})
	return offset
}

func batchOfOne(producerID int64, sequence int32) []byte {
	const lengthAt, crcAt, attributesAt = 8, 17, 21
	record := kmsg.Record{Value: []byte("once")}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // without the length itself
	now := time.Now().UnixMilli()
	batch := (&kmsg.RecordBatch{Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: producerID,
		FirstSequence: sequence, NumRecords: 1, Records: record.AppendTo(nil)}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-lengthAt-4))
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}
