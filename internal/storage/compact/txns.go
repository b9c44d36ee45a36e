package compact

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// Txns follows the transactions of a sequence of batches, which it must see in order. A marker is
// kept as long as any record of its transaction is. The zero value is ready to use. Java:
// CleanedTransactionMetadata.
type Txns struct {
	upcoming  []segment.AbortedTxn // aborted transactions that have not started yet, by first offset
	aborted   map[ids.ProducerID]*abortedState
	committed map[ids.ProducerID]struct{} // producers with batches of a transaction that was not aborted
	kept      []segment.AbortedTxn        // aborted transactions whose marker is kept, by marker
}

type abortedState struct {
	segment.AbortedTxn
	seen bool // a batch of the transaction was observed
}

// Expect adds aborted transactions that later batches may belong to.
func (t *Txns) Expect(txns []segment.AbortedTxn) {
	t.upcoming = append(t.upcoming, txns...)
	slices.SortStableFunc(t.upcoming, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
}

// advanceTo starts the aborted transactions whose first offset is at most o.
func (t *Txns) advanceTo(o ids.Offset) {
	for len(t.upcoming) > 0 && t.upcoming[0].FirstOffset <= o {
		txn := t.upcoming[0]
		t.upcoming = t.upcoming[1:]
		if t.aborted == nil {
			t.aborted = make(map[ids.ProducerID]*abortedState)
		}
		if t.aborted[txn.ProducerID] == nil {
			t.aborted[txn.ProducerID] = &abortedState{AbortedTxn: txn}
		}
	}
}

// ObserveData records a data batch, and reports whether it belongs to an aborted transaction.
func (t *Txns) ObserveData(b record.Batch) (aborted bool) {
	t.advanceTo(b.LastOffset())
	if !b.Attributes().Transactional() {
		return false
	}
	if txn := t.aborted[b.ProducerID()]; txn != nil {
		txn.seen = true
		return true
	}
	if t.committed == nil {
		t.committed = make(map[ids.ProducerID]struct{})
	}
	t.committed[b.ProducerID()] = struct{}{}
	return false
}

// ObserveMarker records a control batch, and reports whether no batch of its transaction is left.
func (t *Txns) ObserveMarker(b record.Batch) (done bool, err error) {
	t.advanceTo(b.LastOffset())
	if b.Count() == 0 {
		return true, nil // an earlier cleaning removed the marker
	}
	m, err := b.EndTxnMarker()
	switch {
	case err == record.ErrNoMarker:
		return false, nil
	case err != nil:
		return false, fmt.Errorf("the marker at offset %d: %w", b.BaseOffset(), err)
	}
	_, seen := t.committed[m.ProducerID]
	delete(t.committed, m.ProducerID)
	txn := t.aborted[m.ProducerID]
	// A crash at the end of a cleaning can lose the index entry of an abort. That cleaning removed
	// the records, so the empty batches that remain can be treated as committed.
	if m.Commit || txn == nil {
		return !seen, nil
	}
	delete(t.aborted, m.ProducerID)
	if !txn.seen {
		return true, nil
	}
	t.kept = append(t.kept, txn.AbortedTxn)
	return false, nil
}

// TakeKept returns the transaction index entries of the abort markers that were kept since the last
// call.
func (t *Txns) TakeKept() []segment.AbortedTxn {
	kept := t.kept
	t.kept = nil
	return kept
}
