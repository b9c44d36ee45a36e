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

// writeLocked appends an event's records or marker, and replays them into the shard. If the append
// fails, the shard is unchanged.
func (s *activeShard) writeLocked(timestamp int64, effects *Effects) error {
	if m := effects.marker; m != nil {
		_, err := s.appendLocked(m.Build(timestamp), log.TxnGuard{EpochPerTxn: m.EpochPerTxn})
		if err != nil {
			return err
		}
		return replayMarker(s.mu.shard, m.EndTxnMarker)
	}
	txn := Txn{ProducerID: ids.NoProducerID, ProducerEpoch: ids.NoProducerEpoch}
	if effects.Txn != nil {
		txn = *effects.Txn
	}
	batch, err := s.buildBatch(timestamp, effects.Records, txn)
	if err != nil {
		return err
	}
	base, err := s.appendLocked(batch, txn.Guard)
	if err != nil {
		return err
	}
	for i, r := range effects.Records {
		if err := replay(s.mu.shard, txn.ProducerID, r, timestamp); err != nil {
			s.runtime.cfg.Logger.Error("coordinator: failed to replay a record that it just wrote",
				"partition", s.name, "offset", base+ids.Offset(i), "err", err)
		}
	}
	return nil
}

// appendLocked appends a batch in the shard's leader epoch and returns its first offset.
func (s *activeShard) appendLocked(batch record.Batch, guard log.TxnGuard) (ids.Offset, error) {
	// The runtime may not have been told of a newer epoch yet. The shard would then lack the
	// records that other leaders wrote.
	if _, epoch := s.partition.Leader(); epoch > s.epoch {
		return 0, s.fencedError(epoch)
	}
	appended, unsynced, err := s.partition.AppendPastGate(batch, partition.AcksAll, guard)
	if err != nil {
		return 0, err
	}
	s.mu.unsynced = s.mu.unsynced || unsynced
	if epoch := batch.LeaderEpoch(); epoch > s.epoch {
		return 0, s.fencedError(epoch)
	}
	s.mu.end = appended.LastOffset + 1
	return appended.BaseOffset, nil
}

// buildBatch builds one batch from records. It fails if the batch exceeds the topic's limits.
func (s *activeShard) buildBatch(timestamp int64, records []Record, txn Txn) (record.Batch, error) {
	b := record.NewBuilder()
	b.ProducerID = txn.ProducerID
	b.ProducerEpoch = txn.ProducerEpoch
	b.Transactional = txn.ProducerID != ids.NoProducerID
	limit := s.batchBytesMax()
	for i, r := range records {
		b.Append(timestamp, r.Key, r.Value)
		if b.SizeBytes() > limit {
			return nil, s.tooLargeError(i+1, b.SizeBytes())
		}
	}
	return b.Build(record.None)
}

func (s *activeShard) batchBytesMax() int {
	policy := s.partition.Policy()
	return int(min(policy.MaxMessageBytes, policy.SegmentBytes))
}

// tooLargeError returns the error for a batch that reached size bytes after the given number of
// records.
func (s *activeShard) tooLargeError(records, size int) error {
	policy := s.partition.Policy()
	if size > int(policy.MaxMessageBytes) {
		return fmt.Errorf("%d records for %s make a batch of %d bytes, above the topic's max.message.bytes of %d; raise that config: %w",
			records, s.name, size, policy.MaxMessageBytes, kerr.MessageTooLarge)
	}
	return fmt.Errorf("%d records for %s make a batch of %d bytes, above the topic's segment.bytes of %d; raise that config: %w",
		records, s.name, size, policy.SegmentBytes, kerr.RecordListTooLarge)
}

func (s *activeShard) fencedError(epoch ids.LeaderEpoch) error {
	return fmt.Errorf("the coordinator of %s was loaded in leader epoch %d, but the partition is in epoch %d: %w", s.name, s.epoch, epoch, kerr.NotLeaderForPartition)
}

// isFatal reports whether a failed append requires discarding the shard. A full disk does not: the
// shard still matches its log, and continues once there is space.
func (s *activeShard) isFatal(err error) bool {
	return errors.Is(err, kerr.NotLeaderForPartition) || s.partition.Log().Err() != nil
}
