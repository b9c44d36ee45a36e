package log

import (
	"fmt"
	"math"
	"time"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// Appended is the result of an append.
type Appended struct {
	BaseOffset  ids.Offset
	LastOffset  ids.Offset
	LogStart    ids.Offset
	Epoch       ids.LeaderEpoch // of the current leader, even for a duplicate
	Duplicate   bool            // the batch was already in the log, at these offsets
	TimestampMs int64           // largest timestamp of the batch
}

// AppendAsLeader appends one batch that record.Validate has accepted, and sets its base offset and
// leader epoch in place. It does not retain b, and does not wait for a sync.
//
// After an error the log is unchanged. OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH and
// INVALID_TXN_STATE are the producer's fault. Storage errors wrap kerr.KafkaStorageError.
func (l *Log) AppendAsLeader(b record.Batch, epoch ids.LeaderEpoch) (Appended, error) {
	return l.AppendGuarded(b, epoch, TxnGuard{})
}

// AppendGuarded is AppendAsLeader for a transactional batch or marker, which must also meet the
// conditions of guard.
func (l *Log) AppendGuarded(b record.Batch, epoch ids.LeaderEpoch, guard TxnGuard) (Appended, error) {
	nowMs := time.Now().UnixMilli()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return Appended{}, err
	}
	l.separateProducersLocked(b)
	if b.ProducerID() != ids.NoProducerID {
		dup, isDup, err := l.mu.producers.Check(b, nowMs, true)
		if err == nil && !isDup {
			err = l.checkGuardLocked(b, guard)
		}
		if err != nil {
			return Appended{}, fmt.Errorf("appending to %s: %w", l.tp, err)
		}
		if isDup {
			return Appended{
				BaseOffset:  dup.BaseOffset,
				LastOffset:  dup.LastOffset,
				LogStart:    l.StartOffset(),
				Epoch:       epoch,
				Duplicate:   true,
				TimestampMs: dup.TimestampMs,
			}, nil
		}
	}
	if l.Full() {
		return Appended{}, fmt.Errorf("appending to %s: %w", l.tp, errDiskFull)
	}
	b.SetBaseOffset(l.EndOffset())
	b.SetLeaderEpoch(epoch)
	if b.Attributes().LogAppendTime() {
		// The timestamp was assigned before the lock was taken, so a later one may already be in the
		// log. Keep the timestamps in order, unless the clock was set back.
		b.RaiseAppendTime(min(l.mu.appendedMs, time.Now().UnixMilli()))
		l.mu.appendedMs = b.MaxTimestamp()
	}
	r := run{bytes: b}
	r.add(b)
	if err := l.appendRunLocked(&r, nowMs); err != nil {
		return Appended{}, err
	}
	l.invalidateGuardsLocked(b, guard)
	l.requestFlushLocked()
	return Appended{
		BaseOffset:  b.BaseOffset(),
		LastOffset:  b.LastOffset(),
		LogStart:    l.StartOffset(),
		Epoch:       epoch,
		TimestampMs: b.MaxTimestamp(),
	}, nil
}

// AppendAsFollower appends whole batches that were fetched from the leader, and keeps their offsets
// and epochs. They must start at the log end offset, or after a gap that compaction left in the
// leader's log. sums holds the checksums that were computed as the batches arrived, and may be nil.
//
// If the disk fills up, a prefix of the batches may have been appended; see EndOffset.
func (l *Log) AppendAsFollower(batches []byte, sums *checksum.Sums) (Appended, error) {
	if err := checkFollowerBatches(batches, sums, l.EndOffset()); err != nil {
		return Appended{}, fmt.Errorf("appending to %s: %w", l.tp, err)
	}
	return l.appendWhole(batches, true)
}

// appendWhole appends batches that checkFollowerBatches has accepted. With gapsArePurges, other
// replicas must not be continued across their gaps; see purgeState.
func (l *Log) appendWhole(batches []byte, gapsArePurges bool) (Appended, error) {
	nowMs := time.Now().UnixMilli()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return Appended{}, err
	}
	if l.Full() {
		return Appended{}, fmt.Errorf("appending to %s: %w", l.tp, errDiskFull)
	}
	first := record.Batch(batches).BaseOffset()
	if first < l.EndOffset() {
		return Appended{}, fmt.Errorf("appending to %s: %w: offset %d, the log ends at %d", l.tp, ErrOutOfOrder, first, l.EndOffset())
	}
	if gapsArePurges {
		l.noteGapsLocked(batches)
	}
	for rest := batches; len(rest) > 0; {
		r := l.cutRunLocked(rest)
		if err := l.appendRunLocked(&r, nowMs); err != nil {
			return Appended{}, err
		}
		rest = rest[len(r.bytes):]
	}
	l.requestFlushLocked()
	return Appended{BaseOffset: first, LastOffset: l.EndOffset() - 1, LogStart: l.StartOffset()}, nil
}

// checkFollowerBatches checks that p consists of whole batches with valid checksums, and that their
// offsets increase from end on.
func checkFollowerBatches(p []byte, sums *checksum.Sums, end ids.Offset) error {
	if len(p) == 0 {
		return fmt.Errorf("%w: there are none", ErrOutOfOrder)
	}
	for len(p) > 0 {
		b, rest, err := record.First(p)
		if err != nil {
			return err
		}
		if !b.CheckCRCBy(sums) || b.LastOffsetDelta() < 0 {
			return fmt.Errorf("%w: the batch at offset %d fails its checksum", record.ErrCorrupt, b.BaseOffset())
		}
		if b.BaseOffset() < end || b.BaseOffset() > math.MaxInt64-1-math.MaxInt32 {
			return fmt.Errorf("%w: offset %d follows %d", ErrOutOfOrder, b.BaseOffset(), end)
		}
		p, end = rest, b.NextOffset()
	}
	return nil
}

// run is a sequence of whole batches that are appended to one segment with one write.
type run struct {
	bytes        []byte
	batches      int
	maxTimestamp int64
	first, last  ids.Offset
}

func (r *run) add(b record.Batch) {
	if r.batches == 0 {
		r.first = b.BaseOffset()
		r.maxTimestamp = b.MaxTimestamp()
	}
	r.last = b.LastOffset()
	r.maxTimestamp = max(r.maxTimestamp, b.MaxTimestamp())
	r.batches++
}

// cutRunLocked returns the longest run at the start of p that fits in the active segment, or else
// in a new one. p must have been validated.
func (l *Log) cutRunLocked(p []byte) run {
	var used int64
	base := record.Batch(p).BaseOffset()
	segmentBytes := int64(l.config.Load().SegmentBytes)
	if a := l.active(); a != nil && a.Size()+int64(record.Batch(p).SizeBytes()) <= segmentBytes {
		used, base = a.Size(), a.Base()
	}
	var r run
	n := 0
	for rest := p; len(rest) > 0; {
		b := record.Batch(rest[:record.Batch(rest).SizeBytes()])
		if r.batches > 0 && (used+int64(n+len(b)) > segmentBytes || b.LastOffset()-base > math.MaxInt32) {
			break
		}
		r.add(b)
		n += len(b)
		rest = rest[len(b):]
	}
	r.bytes = p[:n]
	return r
}

// appendRunLocked writes a run and publishes it. After an error, no part of the run is in the log.
func (l *Log) appendRunLocked(r *run, nowMs int64) error {
	seg, err := l.segmentForLocked(r, nowMs)
	if err != nil {
		return err
	}
	err = seg.ReserveIndexEntries(r.batches)
	if err == nil {
		err = l.flushAbortedLocked()
	}
	if err != nil {
		return l.ioError("appending", err)
	}
	pos := seg.Size()
	if err := l.writeLocked(seg, r.bytes, pos); err != nil {
		return err
	}
	l.mu.producers.SetTime(nowMs) // a follower does not call Check, which sets the time
	for p := r.bytes; len(p) > 0; {
		b := record.Batch(p[:record.Batch(p).SizeBytes()])
		seg.IndexBatch(b, pos, l.config.Load().IndexIntervalBytes)
		l.noteBatchLocked(seg, b)
		p = p[len(b):]
		pos += int64(len(b))
	}
	// If an entry cannot be written for lack of space, the next append or sync retries it.
	if err := l.flushAbortedLocked(); err != nil && !isExhausted(err) {
		return l.ioError("appending", err)
	}
	seg.dirty = true
	l.mu.cleanOnDisk = false
	if l.mu.unflushedSince == 0 {
		l.mu.unflushedSince = nowMs
	}
	// The end offset is published last, so a reader that sees it also finds the bytes.
	seg.PublishAppend(r.last+1, pos)
	l.end.Store(int64(r.last + 1))
	return nil
}

// writeLocked writes p at the end of the active segment, and removes a partial write after a
// failure.
func (l *Log) writeLocked(seg *logSegment, p []byte, pos int64) error {
	h, err := seg.Open()
	if err != nil {
		return l.ioError("appending", err)
	}
	defer h.Release()
	seg.SetUnsynced(true)
	_, err = h.WriteAt(p, pos)
	if err == nil {
		return nil
	}
	if cut := h.Truncate(pos); cut != nil && isExhausted(err) {
		err = fmt.Errorf("truncating after a failed write (%v): %w", err, cut)
	}
	return l.ioError("appending", err)
}

// noteBatchLocked updates the leader epochs and the producer state for a batch that was written.
func (l *Log) noteBatchLocked(seg *logSegment, b record.Batch) {
	if l.mu.epochs.Assign(b.LeaderEpoch(), b.BaseOffset()) {
		l.mu.epochsChanged = true
		l.latestEpoch.Store(int32(l.mu.epochs.Latest()))
	}
	l.noteProducerLocked(seg, b)
}

// segmentForLocked returns the segment for a run, and rolls a new one if necessary.
func (l *Log) segmentForLocked(r *run, nowMs int64) (*logSegment, error) {
	cfg := l.config.Load()
	seg := l.active()
	if seg != nil && !seg.mustRoll(cfg, r, nowMs) {
		return seg, nil
	}
	// A segment starts where the previous one ends, even if the batches leave a gap. That is how
	// recovery detects that the end of a segment was lost while the next segment survived.
	base := l.EndOffset()
	if r.last-base > math.MaxInt32 {
		base = r.first
	}
	return l.rollLocked(base, cfg, nowMs)
}

// Full reports whether appends are rejected because the disk is full.
func (l *Log) Full() bool { return l.env.full.Load() }

// requestFlushLocked requests a sync if flush.messages has been reached.
func (l *Log) requestFlushLocked() {
	if int64(l.EndOffset()-l.mu.syncedEnd) >= l.config.Load().FlushMessages {
		l.RequestSync()
	}
}
