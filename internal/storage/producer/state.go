package producer

import (
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// State is the producer state of one log: the epoch and the last batches of each producer, and the
// transactions that hold back the last stable offset.
//
// The leader calls Check before it appends a batch, and Update afterwards. A follower and recovery
// call only Update, because the leader has already accepted their batches. Update must see the
// batches in log order, so that all replicas reach the same state and a new leader recognizes the
// retries that were meant for the old one. Neither call allocates for a known producer.
//
// A transaction stops holding back the last stable offset in two steps. Its marker closes it, but a
// truncation could still remove the marker. It is released only when CompleteBelow finds the marker
// below the high watermark.
//
// The state cannot be rolled back. After a truncation the log calls Load and replays the batches
// that follow the snapshot.
//
// A State is not safe for concurrent use; the lock of its log guards it. The zero value is the
// state of an empty log.
type State struct {
	producers map[ids.ProducerID]*entry // nil if there are none

	// txns holds the transactions that are open, or whose marker may not be below the high
	// watermark yet. It is sorted by first offset.
	txns []unstableTxn

	// mapEnd is the offset below which the state reflects every batch.
	mapEnd ids.Offset

	nowMs int64 // wall clock time of the latest Check, SetTime or Load
}

// unstableTxn is a transaction that holds back the last stable offset.
type unstableTxn struct {
	producerID ids.ProducerID
	first      ids.Offset
	marker     ids.Offset // NoOffset while the transaction is open
}

// CompletedTxn is a transaction that a marker has ended.
type CompletedTxn struct {
	Txn     segment.AbortedTxn // belongs in the transaction index if Aborted is set
	Aborted bool
}

// Duplicate describes the original of a batch that a producer has sent again.
type Duplicate struct {
	BaseOffset  ids.Offset
	LastOffset  ids.Offset
	TimestampMs int64 // largest timestamp of the batch
}

// Check returns a Kafka error if b must not be appended. If b repeats one of the producer's last
// batches, isDup is true and dup describes the original. Only batches from a client are checked;
// any other batch has been accepted by a leader.
func (s *State) Check(b record.Batch, nowMs int64, fromClient bool) (dup Duplicate, isDup bool, err error) {
	s.nowMs = nowMs
	id := b.ProducerID()
	if id < 0 || !fromClient {
		return Duplicate{}, false, nil
	}
	e := s.producers[id]
	if e == nil {
		return Duplicate{}, false, nil // an unknown or expired producer may start at any sequence
	}
	if b.Attributes().Control() {
		return Duplicate{}, false, e.checkMarker(b)
	}
	if original, found := e.find(b); found {
		e.seenMs = nowMs
		dup = Duplicate{BaseOffset: original.firstOffset(), LastOffset: original.lastOffset, TimestampMs: original.timestamp}
		return dup, true, nil
	}
	return Duplicate{}, false, e.checkData(b)
}

// SetTime sets the wall clock time that Update records as a producer's last write.
func (s *State) SetTime(nowMs int64) { s.nowMs = nowMs }

// EndOffset returns the offset below which the state reflects every batch. Java: mapEndOffset.
func (s *State) EndOffset() ids.Offset { return s.mapEnd }

// SetLastMarker records the offset of a marker that ended a known producer's transaction without
// bumping its epoch. The leader uses it to reject batches that were verified before that marker.
func (s *State) SetLastMarker(id ids.ProducerID, offset ids.Offset) {
	if e := s.producers[id]; e != nil {
		e.lastMarker = offset
	}
}

// Update applies a batch that was appended at offset base. A data batch may consist of its header
// only. completed is non-nil if the batch is a marker that ends a transaction with records in this
// log.
func (s *State) Update(b record.Batch, base ids.Offset) (completed *CompletedTxn) {
	last := base + ids.Offset(b.LastOffsetDelta())
	s.mapEnd = last + 1
	if b.Attributes().NewProducers() {
		s.Forget()
	}
	if b.ProducerID() < 0 {
		return nil
	}
	if b.Attributes().Control() {
		return s.updateMarker(b, base)
	}
	e := s.entryFor(b.ProducerID())
	e.setEpoch(b.ProducerEpoch())
	e.timestamp = b.MaxTimestamp()
	e.seenMs = s.nowMs
	e.add(batchInfo{
		lastOffset:  last,
		timestamp:   e.timestamp,
		lastSeq:     b.LastSequence(),
		offsetDelta: b.LastOffsetDelta(),
	})
	if b.Attributes().Transactional() && e.txnFirst < 0 {
		e.txnFirst = base
		s.txns = append(s.txns, unstableTxn{producerID: b.ProducerID(), first: base, marker: ids.NoOffset})
	}
	return nil
}

// updateMarker ends the producer's transaction. It ignores control batches of other types, and
// empty ones, which compaction leaves of a removed marker.
func (s *State) updateMarker(b record.Batch, at ids.Offset) *CompletedTxn {
	m, err := b.EndTxnMarker()
	if err != nil {
		// An unreadable marker leaves its transaction open, so no record is exposed too early.
		return nil
	}
	e := s.entryFor(m.ProducerID)
	e.setEpoch(m.ProducerEpoch)
	e.coordinatorEpoch = m.CoordinatorEpoch
	e.timestamp = b.MaxTimestamp()
	e.seenMs = s.nowMs
	first := e.txnFirst
	e.txnFirst = ids.NoOffset
	if first < 0 {
		return nil
	}
	txn := segment.AbortedTxn{ProducerID: m.ProducerID, FirstOffset: first, LastOffset: at, LastStableOffset: at + 1}
	for i := range s.txns {
		t := &s.txns[i]
		if t.producerID == m.ProducerID && t.first == first {
			t.marker = at
		} else if t.marker < 0 && t.first < txn.LastStableOffset {
			txn.LastStableOffset = t.first
		}
	}
	return &CompletedTxn{Txn: txn, Aborted: !m.Commit}
}

// entryFor returns the producer's entry, and creates it if necessary.
func (s *State) entryFor(id ids.ProducerID) *entry {
	e := s.producers[id]
	if e == nil {
		e = newEntry()
		s.put(id, e)
	}
	return e
}

func (s *State) put(id ids.ProducerID, e *entry) {
	if s.producers == nil {
		s.producers = make(map[ids.ProducerID]*entry)
	}
	s.producers[id] = e
}

// FirstUnstableOffset returns the first offset of the oldest transaction that is open, or that
// CompleteBelow has not released yet.
func (s *State) FirstUnstableOffset() (ids.Offset, bool) {
	if len(s.txns) == 0 {
		return ids.NoOffset, false
	}
	return s.txns[0].first, true
}

// FirstPendingMarker returns the lowest marker that CompleteBelow has not released yet.
func (s *State) FirstPendingMarker() (first ids.Offset, found bool) {
	for _, t := range s.txns {
		if t.marker >= 0 && (!found || t.marker < first) {
			first, found = t.marker, true
		}
	}
	return first, found
}

// CompleteBelow releases the transactions whose marker is below the high watermark, where no
// truncation can remove it. Java: ProducerStateManager.onHighWatermarkUpdated.
func (s *State) CompleteBelow(hw ids.Offset) {
	if len(s.txns) == 0 {
		return
	}
	s.txns = slices.DeleteFunc(s.txns, func(t unstableTxn) bool { return t.marker >= 0 && t.marker < hw })
	if len(s.txns) == 0 {
		s.txns = nil
	}
}

// Expire removes the producers that have been idle for expirationMs and have no open transaction.
func (s *State) Expire(nowMs, expirationMs int64) {
	s.Retain(func(id ids.ProducerID) bool { return nowMs-s.producers[id].seenMs < expirationMs })
}

// Forget removes all producers that have no open transaction.
func (s *State) Forget() { s.Retain(func(ids.ProducerID) bool { return false }) }

// Retain removes the producers that keep rejects, except those with an open transaction.
func (s *State) Retain(keep func(ids.ProducerID) bool) {
	for id, e := range s.producers {
		if e.txnFirst < 0 && !keep(id) {
			delete(s.producers, id)
		}
	}
	if len(s.producers) == 0 {
		s.producers = nil // an emptied map would keep its memory
	}
}

// Reset discards all state. The next batch that Update sees must be at or above end.
func (s *State) Reset(end ids.Offset) {
	*s = State{mapEnd: end, nowMs: s.nowMs}
}

// AdvanceStart applies a new log start offset. Producers whose batches were deleted remain known.
func (s *State) AdvanceStart(start ids.Offset) {
	s.CompleteBelow(start)
	s.mapEnd = max(s.mapEnd, start)
}

// Clone returns a copy that shares no memory with s.
func (s *State) Clone() State {
	c := *s
	c.txns = slices.Clone(s.txns)
	c.producers = maps.Clone(s.producers)
	for id, e := range c.producers {
		copied := *e
		c.producers[id] = &copied
	}
	return c
}
