package broker

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// inquiryReadBytes is how much of __transaction_state is read at a time.
const inquiryReadBytes = 1 << 20

// adoptedTxns is what __transaction_state says about the transactions that are open in the logs to
// be adopted. Without that topic it says nothing, and all are aborted.
type adoptedTxns struct {
	txn.Inquiry
	// coordinated is set if the topic is registered already. Its coordinator is running then, and
	// aborts what has timed out without waiting for partitions that are not registered yet.
	coordinated bool
}

// inquireTxns reads __transaction_state, whether it is among the strays or registered. It fails if
// part of it is missing or damaged, before anything is aborted for want of that part.
func (b *brokerRole) inquireTxns(found map[string]map[int32]*log.Log) (*adoptedTxns, error) {
	txns := new(adoptedTxns)
	_, txns.coordinated = b.metadata.pendingImage.Load().Topic(config.TransactionsTopic)
	for _, logs := range found {
		for _, l := range logs {
			for _, p := range l.ActiveProducers() {
				if p.CurrentTxnFirstOffset >= 0 {
					txns.Add(l.TopicPartition(), p.ID)
				}
			}
		}
	}
	state := make(map[int32]*log.Log)
	for _, l := range b.store.Found() {
		if tp := l.TopicPartition(); tp.Topic == config.TransactionsTopic && b.store.Log(tp) == l {
			state[tp.Partition] = l
		}
	}
	if err := b.checkWhole(config.TransactionsTopic, state); err != nil {
		return nil, err
	}
	for p, l := range state {
		if !txns.coordinated && int(p) >= len(state) {
			return nil, fmt.Errorf("a partition below %d is missing among the %d that are there: copy it too", p, len(state))
		}
		if err := replayLog(l, txns.Replay); err != nil {
			return nil, fmt.Errorf("partition %d cannot be read: copy it from Kafka once more: %w", p, err)
		}
	}
	return txns, nil
}

// replayLog passes every record of a log to replay.
func replayLog(l *log.Log, replay func(key, value []byte) error) error {
	var buf []byte
	for next, end := l.StartOffset(), l.EndOffset(); next < end; {
		s, err := l.Read(next, end, inquiryReadBytes, true)
		if err != nil {
			return err
		}
		buf = slices.Grow(buf[:0], s.Len())[:s.Len()]
		if len(buf) > 0 {
			_, err = s.ReadInto(buf)
		}
		s.Release()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if len(buf) == 0 { // compaction has left no batch before the end
			return nil
		}
		for rest := buf; len(rest) > 0; {
			var batch record.Batch
			if batch, rest, err = record.First(rest); err == nil {
				err = replayBatch(batch, replay)
			}
			if err != nil {
				return fmt.Errorf("offset %d: %w", next, err)
			}
			next = batch.NextOffset()
		}
	}
	return nil
}

func replayBatch(batch record.Batch, replay func(key, value []byte) error) error {
	if !batch.CheckCRC() {
		return record.ErrCorrupt
	}
	if batch.Attributes().Control() {
		return nil
	}
	for r, err := range batch.Records() {
		if err == nil {
			err = replay(r.Key, r.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// end durably ends the transactions that are open in a log, which would otherwise hold back
// read_committed consumers and compaction for good. One that its producer may still commit stays
// openStore for its coordinator: aborted here, it could be acknowledged as committed and yet be lost.
func (t *adoptedTxns) end(l *log.Log) error {
	var now time.Time
	if t.coordinated {
		now = time.Now()
	}
	for _, p := range l.ActiveProducers() {
		outcome := t.Outcome(l.TopicPartition(), txn.Producer{ID: p.ID, Epoch: p.Epoch}, now)
		if p.CurrentTxnFirstOffset < 0 || outcome == txn.Undecided {
			continue
		}
		marker := record.EndTxnMarker{ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: outcome == txn.Commit, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
		if _, err := l.AppendAsLeader(marker.Build(time.Now().UnixMilli()), l.LatestEpoch()); err != nil {
			return fmt.Errorf("end the transaction of producer %d: %w", p.ID, err)
		}
	}
	return l.Sync()
}
