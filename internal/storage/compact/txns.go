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
		if known := t.aborted[txn.ProducerID]; known == nil || known.LastOffset < o {
			t.aborted[txn.ProducerID] = &abortedState{AbortedTxn: txn}
		}
	}
}

// Observe records the next batch. aborted is set for a data batch of an aborted transaction, and
// spent for a marker whose transaction has no batch left.
func (t *Txns) Observe(b record.Batch) (aborted, spent bool, err error) {
	t.advanceTo(b.LastOffset())
	if b.Attributes().Control() {
		spent, err = t.observeMarker(b)
		return false, spent, err
	}
	return t.observeData(b), false, nil
}

// AbortedOf returns the aborted transaction of the data batch that was observed last, if it has one.
func (t *Txns) AbortedOf(b record.Batch) (segment.AbortedTxn, bool) {
	txn := t.abortedAt(b)
	if txn == nil || b.Attributes().Control() {
		return segment.AbortedTxn{}, false
	}
	return txn.AbortedTxn, true
}

// abortedAt returns the aborted transaction that b belongs to or ends, or nil. A transaction ends at
// the offset of its marker even if that was purged, because a remote index can outlive the marker.
func (t *Txns) abortedAt(b record.Batch) *abortedState {
	txn := t.aborted[b.ProducerID()]
	if txn == nil || txn.LastOffset < b.LastOffset() || !b.Attributes().Transactional() {
		return nil
	}
	return txn
}

func (t *Txns) observeData(b record.Batch) (aborted bool) {
	if !b.Attributes().Transactional() {
		return false
	}
	if txn := t.abortedAt(b); txn != nil {
		txn.seen = true
		return true
	}
	if t.committed == nil {
		t.committed = make(map[ids.ProducerID]struct{})
	}
	t.committed[b.ProducerID()] = struct{}{}
	return false
}

func (t *Txns) observeMarker(b record.Batch) (spent bool, err error) {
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
	txn := t.abortedAt(b)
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
