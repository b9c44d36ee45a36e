package handler

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/contract"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/schema"
)

// zstdSince is the first version of Produce that supports zstd (KIP-110).
const zstdSince = 7

// append validates and writes every batch that has no error yet.
func (c *produceCall) append(acks int16) {
	// If the client has only this batch in flight, this goroutine has nothing else to do. It can
	// run the fsync itself, which saves a handoff to the sync worker.
	syncHere := acks == partition.AcksAll && len(c.batches) == 1 && c.x.Unpipelined()
	now := time.Now().UnixMilli()
	for i := range c.batches {
		b := &c.batches[i]
		t := &c.topics[b.topic]
		if b.err == nil {
			b.err = c.checkOrder(t, b)
		}
		if b.err == nil {
			b.err = c.appendBatch(b, acks, now, syncHere)
		}
		if b.err != nil {
			b.err = c.keepTransaction(t, b)
			c.reject(b)
			c.recordRejected(t, b)
		}
		b.records = nil
	}
	c.recordWrites(now)
}

func (c *produceCall) appendBatch(b *produceBatch, acks int16, now int64, syncHere bool) error {
	p := b.partition
	policy := p.Policy()
	batch, err := c.validate(b, policy, now)
	if err != nil {
		return err
	}
	appended, unsynced, err := p.AppendUnsynced(batch, acks, b.guard)
	switch {
	case err != nil:
		return b.rejectedByLog(err)
	case unsynced && syncHere:
		p.Log().SyncHere()
	case unsynced:
		p.Log().RequestSync()
	}
	b.out.BaseOffset = appended.BaseOffset
	b.out.LogStartOffset = appended.LogStart
	if policy.LogAppendTime {
		b.out.LogAppendTimeMs = appended.TimestampMs
	}
	if acks == partition.AcksAll {
		b.awaited = c.wait.Add(p, appended)
	}
	return nil
}

// validate checks a batch against the topic's configs, and returns it as it will be stored.
func (c *produceCall) validate(b *produceBatch, policy *partition.Policy, now int64) (record.Batch, error) {
	c.limits = recordLimits(policy, now, c.x.Version)
	c.limits.Sums = c.x.Sums()
	c.limits.Budget = c.x
	batch, invalid := c.checkRecords(b, policy.Contract, now)
	if invalid == nil && batch.ProducerEpoch() == record.DeadLetterEpoch {
		if _, node := c.x.Conn.Node(); !node {
			return nil, errForgedDeadLetter
		}
	}
	if invalid != nil {
		for _, r := range invalid.Records {
			c.messageBytes += len(r.Message) + recordErrorBytes
			if c.messageBytes <= errorMessagesBytesMax {
				b.out.RecordErrors = append(b.out.RecordErrors, wire.ProduceRecordError{
					Index:   r.Index,
					Message: r.Message,
				})
			}
		}
		if !oneBatch(b.records) || c.x.Version < zstdSince && code(invalid) == kerr.UnsupportedCompressionType.Code {
			return nil, invalid // Kafka detects these before it reaches the log
		}
		return nil, b.rejectedByLog(invalid)
	}
	if policy.Recompress {
		batch, invalid = batch.Recompress(policy.Codec, policy.Level, &c.limits)
		if invalid != nil {
			return nil, b.rejectedByLog(invalid)
		}
	}
	return batch, nil
}

// checkRecords may wait for the schema registry, if the topic has a contract.
func (c *produceCall) checkRecords(b *produceBatch, demands schema.Contract, now int64) (record.Batch, *record.Error) {
	if demands == (schema.Contract{}) {
		return record.Validate(b.records, &c.limits)
	}
	defer c.x.Resume()
	return c.h.Contracts.Validate(c.x, contract.Batch{
		Records: b.records, Topic: b.partition.TopicPartition().Topic, Contract: demands, Limits: &c.limits, Arrived: time.UnixMilli(now),
		MayDescribe: c.mayDescribe, User: c.x.Conn.Identity().Principal.Name,
	})
}

func (c *produceCall) mayDescribe(topic string) bool {
	return c.h.access(c.x).allows(acl.Describe, acl.Topic, topic)
}

func recordLimits(policy *partition.Policy, now int64, produceVersion int16) record.Limits {
	return record.Limits{
		MaxMessageBytes:      policy.MaxMessageBytes,
		SegmentBytes:         policy.SegmentBytes,
		Now:                  now,
		TimestampBeforeMaxMs: policy.TimestampBeforeMaxMs,
		TimestampAfterMaxMs:  policy.TimestampAfterMaxMs,
		DecompressedBytesMax: policy.DecompressedBytesMax,
		LogAppendTime:        policy.LogAppendTime,
		Compact:              policy.Compact,
		ProduceVersion:       produceVersion,
	}
}

// oneBatch reports whether records is exactly one complete batch with magic 2.
func oneBatch(records []byte) bool {
	b, rest, err := record.First(records)
	return err == nil && len(rest) == 0 && b.Magic() == 2
}

// rejectedByLog adds the log start offset to an error response in the cases in which Kafka does:
// all except errors about the batch's size, its checksum or the partition's availability. It
// returns err.
func (b *produceBatch) rejectedByLog(err error) error {
	switch code(err) {
	case kerr.RecordListTooLarge.Code, kerr.MessageTooLarge.Code, kerr.CorruptMessage.Code,
		kerr.NotLeaderForPartition.Code, kerr.UnknownTopicOrPartition.Code, kerr.KafkaStorageError.Code:
	default:
		b.out.LogStartOffset = b.partition.Log().StartOffset()
	}
	return err
}

const (
	// errorMessagesBytesMax bounds the error messages in a response. Beyond it, only codes are
	// sent. A request may name one partition thousands of times, each with a thousand invalid
	// records.
	errorMessagesBytesMax = 1 << 20
	// recordErrorBytes is the size of a record error without its message.
	recordErrorBytes = 8
)

// reject puts the error of a batch into its response.
func (c *produceCall) reject(b *produceBatch) {
	b.out.ErrorCode = code(b.err)
	// librdkafka, from 2.4 on, frees the message before the application asks for it.
	if c.x.Conn.Identity().SoftwareName != "librdkafka" && c.messageBytes <= errorMessagesBytesMax {
		b.out.ErrorMessage = b.err.Error()
		c.messageBytes += len(b.out.ErrorMessage)
	}
	if c.failed == nil {
		c.failed = b.err
	}
	if b.out.ErrorCode == kerr.UnknownServerError.Code {
		c.h.Logger.Error("produce failed",
			"peer", c.x.Conn.RemoteAddr(), "partition", b.out.Partition, "err", b.err)
	}
	b.err = nil // the response now has the code and the message
}
