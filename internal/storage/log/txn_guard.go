package log

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
)

// TxnGuard holds the conditions of a transactional append (KIP-890). The zero value has none.
//
// A leader verifies with the transaction coordinator that the partition is part of the transaction,
// and appends afterwards. If the transaction ended in between, the batch would open a transaction
// that no marker ever closes. The guard is taken before the verification, and fails the append if a
// marker of the producer has been written since. A marker that bumps the epoch does not count: it
// fences the batches of its own transaction, and may arrive while the next one is being verified.
type TxnGuard struct {
	// EpochPerTxn is set if the producer's epoch is bumped with every transaction
	// (transaction.version 2). Its first batch then has sequence 0, and its marker has a higher
	// epoch than its batches.
	EpochPerTxn bool

	taken       bool
	end         ids.Offset      // the log end offset when the guard was taken
	leaderEpoch ids.LeaderEpoch // the epoch at that time; offsets are comparable only within one

	unchanged *producer.Info // see GuardUnchanged
}

// GuardUnchanged returns the guard for a marker that must end the transaction that p describes, and no
// batch that the producer has written since.
func GuardUnchanged(p producer.Info) TxnGuard { return TxnGuard{unchanged: &p} }

// GuardTxn returns the guard for a producer's next batch. open reports whether the producer already
// has a transaction open in this log and epoch, which makes verification unnecessary.
func (l *Log) GuardTxn(id ids.ProducerID, epoch ids.ProducerEpoch) (guard TxnGuard, open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, known := l.mu.producers.Lookup(id)
	guard = TxnGuard{taken: true, end: l.EndOffset(), leaderEpoch: l.LatestEpoch()}
	return guard, known && p.InTxn() && p.Epoch == epoch
}

// checkGuardLocked returns an error if g forbids appending b, which must not be a duplicate.
func (l *Log) checkGuardLocked(b record.Batch, g TxnGuard) error {
	if !b.Attributes().Transactional() {
		return nil
	}
	id := b.ProducerID()
	p, known := l.mu.producers.Lookup(id)
	switch {
	case g.unchanged != nil && *g.unchanged != p:
		return fmt.Errorf("%w: producer %d has written since its marker was decided", kerr.ConcurrentTransactions, id)
	case b.Attributes().Control():
		// KIP-1228: a marker in the epoch of the open transaction is a late copy of the previous one.
		if g.EpochPerTxn && known && p.InTxn() && b.ProducerEpoch() <= p.Epoch {
			return fmt.Errorf("%w: the marker of producer %d has epoch %d and belongs to an earlier transaction",
				kerr.InvalidProducerEpoch, id, b.ProducerEpoch())
		}
	case g.taken && g.leaderEpoch != l.LatestEpoch():
		// Producers retry this error. NOT_LEADER_OR_FOLLOWER would make a coordinator conclude that
		// it has lost its partition, although it may be running in the new epoch.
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

// invalidateGuardsLocked fails the producer's earlier guards if b is a marker that does not bump
// its epoch.
func (l *Log) invalidateGuardsLocked(b record.Batch, g TxnGuard) {
	if !b.Attributes().Control() || g.EpochPerTxn {
		return
	}
	l.mu.producers.SetLastMarker(b.ProducerID(), b.BaseOffset())
}
