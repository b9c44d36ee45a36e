package runtime

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// writeLocked appends what an event wants written and replays it, or returns an error and has
// changed nothing of the shard.
func (l *life) writeLocked(timestamp int64, effects *Effects) error {
	if m := effects.marker; m != nil {
		_, err := l.appendLocked(m.Build(timestamp), log.TxnGuard{EpochPerTxn: m.EpochPerTxn})
		if err != nil {
			return err
		}
		return replayMarker(l.mu.shard, m.EndTxnMarker)
	}
	txn := Txn{ProducerID: ids.NoProducerID, ProducerEpoch: ids.NoProducerEpoch}
	if effects.Txn != nil {
		txn = *effects.Txn
	}
	batch, err := l.batch(timestamp, effects.Records, txn)
	if err != nil {
		return err
	}
	base, err := l.appendLocked(batch, txn.Guard)
	if err != nil {
		return err
	}
	for i, r := range effects.Records {
		if err := replay(l.mu.shard, txn.ProducerID, r, timestamp); err != nil {
			l.runtime.cfg.Logger.Error("coordinator: failed to replay a record that it just wrote",
				"partition", l.name, "offset", base+ids.Offset(i), "err", err)
		}
	}
	return nil
}

// appendLocked appends a batch in the shard's leader epoch and returns its first offset.
func (l *life) appendLocked(batch record.Batch, guard log.TxnGuard) (ids.Offset, error) {
	// In a newer epoch, of which the runtime has not heard yet, the shard lacks what others wrote.
	if _, epoch := l.partition.Leader(); epoch > l.epoch {
		return 0, l.fenced(epoch)
	}
	appended, unsynced, err := l.partition.AppendUnsynced(batch, partition.AcksAll, guard)
	if err != nil {
		return 0, err
	}
	l.mu.unsynced = l.mu.unsynced || unsynced
	if epoch := batch.LeaderEpoch(); epoch > l.epoch {
		return 0, l.fenced(epoch)
	}
	l.mu.end = appended.LastOffset + 1
	return appended.BaseOffset, nil
}

// batch makes one batch of records, which must not be larger than the topic allows.
func (l *life) batch(timestamp int64, records []Record, txn Txn) (record.Batch, error) {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.Transactional = txn.ProducerID, txn.ProducerEpoch, txn.ProducerID != ids.NoProducerID
	limit := l.batchBytesMax()
	for i, r := range records {
		b.Append(timestamp, r.Key, r.Value)
		if b.SizeBytes() > limit {
			return nil, l.tooLarge(i+1, b.SizeBytes())
		}
	}
	return b.Build(record.None)
}

func (l *life) batchBytesMax() int {
	policy := l.partition.Policy()
	return int(min(policy.MaxMessageBytes, policy.SegmentBytes))
}

// tooLarge is the error of a batch that has size bytes with its first records.
func (l *life) tooLarge(records, size int) error {
	policy := l.partition.Policy()
	if size > int(policy.MaxMessageBytes) {
		return fmt.Errorf("%d records for %s make a batch of %d bytes, above the topic's max.message.bytes of %d; raise that config: %w",
			records, l.name, size, policy.MaxMessageBytes, kerr.MessageTooLarge)
	}
	return fmt.Errorf("%d records for %s make a batch of %d bytes, above the topic's segment.bytes of %d; raise that config: %w",
		records, l.name, size, policy.SegmentBytes, kerr.RecordListTooLarge)
}

func (l *life) fenced(epoch ids.LeaderEpoch) error {
	return fmt.Errorf("the coordinator of %s was loaded in leader epoch %d, but the partition is in epoch %d: %w", l.name, l.epoch, epoch, kerr.NotLeaderForPartition)
}

// lost tells whether an error of an append ends the life. A disk that is full does not: the shard is as its log is, and
// goes on when there is room.
func (l *life) lost(err error) bool {
	return errors.Is(err, kerr.NotLeaderForPartition) || l.partition.Log().Err() != nil
}
