package log

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// AbortedTxn is a transaction that was aborted: a read_committed consumer drops what its
// producer wrote from FirstOffset on, up to the producer's next marker.
type AbortedTxn struct {
	ProducerID  ids.ProducerID
	FirstOffset ids.Offset
}

// noteProducerLocked brings the producers' state, and the transaction index where a
// transaction was aborted, up to date with a batch that has been written to seg.
func (l *Log) noteProducerLocked(seg *logSegment, b record.Batch) {
	done := l.mu.producers.Update(b, b.BaseOffset())
	if b.ProducerID() == ids.NoProducerID {
		return
	}
	if done != nil && done.Aborted {
		l.mu.aborted = append(l.mu.aborted, abortedIn{segment: seg, txn: done.Txn})
		l.abortedWaits.Store(true)
	}
	if b.Attributes().Transactional() {
		l.updateUnstableLocked()
	}
}

// abortedIn is an entry of a segment's transaction index that is not in the file yet.
type abortedIn struct {
	segment *logSegment
	txn     segment.AbortedTxn
}

// flushAbortedLocked writes the entries that wait. They wait for the time that the disk has no room.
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
		l.abortedWaits.Store(false)
	}
	return nil
}

// forgetAbortedLocked gives up waiting entries of markers at end or later.
func (l *Log) forgetAbortedLocked(end ids.Offset) {
	l.mu.aborted = slices.DeleteFunc(l.mu.aborted, func(a abortedIn) bool { return a.txn.LastOffset >= end })
}

// updateUnstableLocked finds the first transaction that holds back the last stable offset, and the first that the high watermark will end.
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
	l.unsettled.Store(int64(marker))
}

// AbortedTxns returns the aborted transactions that a consumer of the offsets [from, to) has to know.
func (l *Log) AbortedTxns(from, to ids.Offset) ([]AbortedTxn, error) {
	for {
		before := l.view()
		found, err := l.abortedIn(*before.segments, from, to)
		if err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return nil, l.readError(err)
		}
		out := slices.Grow([]AbortedTxn(nil), len(found))
		for _, t := range found {
			out = append(out, AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
		}
		return out, nil
	}
}

// abortedIn returns the aborted transactions that have anything in [from, to), by their markers.
func (l *Log) abortedIn(segs segmentList, from, to ids.Offset) ([]segment.AbortedTxn, error) {
	var waiting []abortedIn
	if l.abortedWaits.Load() {
		l.mu.Lock()
		waiting = slices.Clone(l.mu.aborted)
		l.mu.Unlock()
	}
	var out []segment.AbortedTxn

	// The marker of a transaction that reaches into the range may lie in a later segment.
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

// KnowsProducer tells whether the log remembers a producer, and so at which sequence that goes on.
func (l *Log) KnowsProducer(id ids.ProducerID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, known := l.mu.producers.Lookup(id)
	return known
}

// expireProducers forgets the producers that have been idle for producer.id.expiration.ms.
func (l *Log) expireProducers(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.producers.Expire(now.UnixMilli(), l.config.Load().ProducerExpirationMs)
}

// ActiveProducers returns the producers that the log remembers, in no order.
func (l *Log) ActiveProducers() []producer.Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.AppendSeq(make([]producer.Info, 0, l.mu.producers.Len()), l.mu.producers.All())
}
