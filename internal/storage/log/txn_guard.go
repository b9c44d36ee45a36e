package log

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// TxnGuard holds the conditions of a transactional append (KIP-890). The zero value has none.
//
// A leader asks the transaction coordinator whether a partition is part of a transaction, and
// appends afterwards. If the transaction ended in between, the batch would open a transaction that
// no marker will ever close. The guard is taken before the question, and fails the append if a
// marker of the producer has been written since. A marker that raises the epoch does not count: it
// fences the batches of its own transaction by itself, and may arrive while the next is verified.
type TxnGuard struct {
	// EpochPerTxn says that the producer's epoch goes up with every transaction (transaction.version
	// 2): its first batch has sequence 0, and its marker has a higher epoch than its batches.
	EpochPerTxn bool

	taken       bool
	end         ids.Offset      // of the log when the guard was taken
	leaderEpoch ids.LeaderEpoch // likewise; offsets of different epochs do not compare
}

// GuardTxn returns the guard for the next batch of a producer, and reports whether the producer
// has a transaction open in this log in that epoch, so that its coordinator need not be asked.
func (l *Log) GuardTxn(id ids.ProducerID, epoch ids.ProducerEpoch) (guard TxnGuard, open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, known := l.mu.producers.Lookup(id)
	guard = TxnGuard{taken: true, end: l.EndOffset(), leaderEpoch: l.LatestEpoch()}
	return guard, known && p.InTxn() && p.Epoch == epoch
}

// checkGuardLocked returns why b, which is no duplicate, must not be appended under g.
func (l *Log) checkGuardLocked(b record.Batch, g TxnGuard) error {
	if !b.Attributes().Transactional() {
		return nil
	}
	id := b.ProducerID()
	p, known := l.mu.producers.Lookup(id)
	switch {
	case b.Attributes().Control():
		// KIP-1228: a marker in the epoch of the open transaction is a late copy of the previous one.
		if g.EpochPerTxn && known && p.InTxn() && b.ProducerEpoch() <= p.Epoch {
			return fmt.Errorf("%w: the marker of producer %d has epoch %d and belongs to an earlier transaction",
				kerr.InvalidProducerEpoch, id, b.ProducerEpoch())
		}
	case g.taken && g.leaderEpoch != l.LatestEpoch():
		// Producers retry this code. NOT_LEADER_OR_FOLLOWER would tell a coordinator, which may well
		// be of the new epoch, that it has lost its partition.
		return fmt.Errorf("%w: the leader epoch changed while the transaction was verified", kerr.NotEnoughReplicas)
	case g.taken && known && p.LastMarker >= g.end && g.EpochPerTxn:
		return fmt.Errorf("%w: a transaction of producer %d ended while this batch was verified", kerr.ConcurrentTransactions, id)
	case g.taken && known && p.LastMarker >= g.end:
		return fmt.Errorf("%w: the transaction of producer %d ended before this batch arrived", kerr.InvalidTxnState, id)
	case g.EpochPerTxn && !known && b.BaseSequence() > 0:
		return fmt.Errorf("%w: producer %d began a transaction with sequence %d, expected 0",
			kerr.OutOfOrderSequenceNumber, id, b.BaseSequence())
	}
	return nil
}

// tripGuardsLocked fails the guards that were taken before b, if that is a marker, was appended.
func (l *Log) tripGuardsLocked(b record.Batch, g TxnGuard) {
	if !b.Attributes().Control() || g.EpochPerTxn {
		return
	}
	l.mu.producers.SetLastMarker(b.ProducerID(), b.BaseOffset())
}
