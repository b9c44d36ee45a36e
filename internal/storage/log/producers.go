package log

import (
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// AbortedTxn is an aborted transaction in a fetch response. A read_committed consumer drops the
// producer's batches from FirstOffset up to its next marker.
type AbortedTxn struct {
	ProducerID  ids.ProducerID
	FirstOffset ids.Offset
}

// noteProducerLocked applies a batch that was written to seg to the producer state. If the batch
// aborts a transaction, it queues an entry for the transaction index.
func (l *Log) noteProducerLocked(seg *logSegment, b record.Batch) {
	done := l.mu.producers.Update(b, b.BaseOffset())
	if b.ProducerID() == ids.NoProducerID {
		return
	}
	if done != nil && done.Aborted {
		l.mu.aborted = append(l.mu.aborted, pendingAbort{segment: seg, txn: done.Txn})
		l.abortedPending.Store(true)
	}
	if b.Attributes().Transactional() {
		l.updateUnstableLocked()
	}
}

// pendingAbort is an entry of a segment's transaction index that has not been written yet.
type pendingAbort struct {
	segment *logSegment
	txn     segment.AbortedTxn
}

// flushAbortedLocked writes the queued transaction index entries. Entries stay queued beyond their
// append only while disk space or descriptors are exhausted.
func (l *Log) flushAbortedLocked() error {
	for len(l.mu.aborted) > 0 {
		a := l.mu.aborted[0]
		if err := a.segment.addAborted(a.txn); err != nil {
			return err
		}
		l.mu.namesDirty = true
		l.mu.aborted = l.mu.aborted[1:]
	}
	if l.mu.aborted != nil {
		l.mu.aborted = nil
		l.abortedPending.Store(false)
	}
	return nil
}

// forgetAbortedLocked discards the queued entries whose marker is at or above end.
func (l *Log) forgetAbortedLocked(end ids.Offset) {
	l.mu.aborted = slices.DeleteFunc(l.mu.aborted, func(a pendingAbort) bool { return a.txn.LastOffset >= end })
}

// updateUnstableLocked releases the transactions that ended below the high watermark, and
// recomputes unstable and pendingMarker.
func (l *Log) updateUnstableLocked() {
	l.mu.producers.CompleteBelow(l.HighWatermark())
	first, held := l.mu.producers.FirstUnstableOffset()
	if !held {
		first = noUnstable
	}
	l.unstable.Store(int64(first))
	marker, pending := l.mu.producers.FirstPendingMarker()
	if !pending {
		marker = noUnstable
	}
	l.pendingMarker.Store(int64(marker))
}

// AbortedTxns returns the aborted transactions that overlap the offsets [from, to).
func (l *Log) AbortedTxns(from, to ids.Offset) ([]AbortedTxn, error) {
	found, err := l.AbortedEntries(from, to)
	if err != nil {
		return nil, err
	}
	out := slices.Grow([]AbortedTxn(nil), len(found))
	for _, t := range found {
		out = append(out, AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
	}
	return out, nil
}

// AbortedEntries is AbortedTxns with whole index entries, which are ordered by marker.
func (l *Log) AbortedEntries(from, to ids.Offset) ([]segment.AbortedTxn, error) {
	for {
		before := l.view()
		found, err := l.collectAborted(*before.segments, from, to)
		if err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return nil, l.readError(err)
		}
		return found, nil
	}
}

// collectAborted returns the index entries of the aborted transactions that overlap [from, to),
// ordered by marker.
func (l *Log) collectAborted(segs segmentList, from, to ids.Offset) ([]segment.AbortedTxn, error) {
	var waiting []pendingAbort
	if l.abortedPending.Load() {
		l.mu.Lock()
		waiting = slices.Clone(l.mu.aborted)
		l.mu.Unlock()
	}
	var out []segment.AbortedTxn

	// The marker of an overlapping transaction can be in any later segment.
	for _, s := range segs[max(segs.floor(from), 0):] {
		found, complete, err := s.CollectAborted(out, from, to)
		if err != nil || complete {
			return found, err
		}
		out = found
	}
	for _, a := range waiting {
		if a.txn.Overlaps(from, to) {
			out = append(out, a.txn)
		}
	}
	return out, nil
}

// KnowsProducer reports whether the log has state for a producer, and so knows its next sequence
// number.
func (l *Log) KnowsProducer(id ids.ProducerID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, known := l.mu.producers.Lookup(id)
	return known
}

// ProducersAt returns the producer snapshot at an offset. It is nil if the segments do not cover that.
func (l *Log) ProducersAt(o ids.Offset) ([]byte, error) {
	snapshot, found, err := l.snapshotAt(o)
	if err == nil && !found && l.LocalStartOffset() <= o && o <= l.EndOffset() {
		err = fmt.Errorf("%s has changed while its producers at offset %d were read", l.tp, o)
	}
	return snapshot.Content, err
}

// expireProducers removes the producers that have been idle for producer.id.expiration.ms.
func (l *Log) expireProducers(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.producers.Expire(now.UnixMilli(), l.config.Load().ProducerExpirationMs)
}

// ActiveProducers returns the producers that the log has state for, in no particular order.
func (l *Log) ActiveProducers() []producer.Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.AppendSeq(make([]producer.Info, 0, l.mu.producers.Len()), l.mu.producers.All())
}
