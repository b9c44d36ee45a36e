package log

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// walk loads a synced segment that is, or may become, the active one: indexes as they are,
// then the headers behind the last index entry.
func (ld *loader) walk(s *logSegment) error {
	pos, err := ld.trustIndexes(s, math.MaxInt64)
	if err != nil {
		return err
	}
	pos, err = ld.scanHeaders(s, pos, math.MaxInt64)
	if err != nil {
		return ld.damaged(s, pos, err)
	}
	return s.dropStale()
}

// dropStale cuts index files behind their last entry where that has not been done.
func (s *logSegment) dropStale() error {
	if s.indexMissing || !s.HasStaleIndexEntries() {
		return nil
	}
	return s.TrimIndexes()
}

// checkTail finds out whether a sealed, synced segment still ends with a whole batch.
func (ld *loader) checkTail(s *logSegment) error {
	size := s.Size()
	if size == 0 {
		ld.end = max(ld.end, s.Base())
		return nil
	}
	h, err := s.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	for pos := s.LastIndexedPosition(sc); pos < size; {
		head, err := sc.Header(pos)
		if err != nil {
			return ld.damaged(s, pos, err)
		}
		ld.end = max(ld.end, head.NextOffset())
		pos += int64(head.SizeBytes)
	}
	return nil
}

// trustIndexes keeps of a segment's indexes the entries of batches below the given offset,
// which had been synced, and returns the position behind the last batch that they name. The
// segment's state is then that behind this batch.
func (ld *loader) trustIndexes(s *logSegment, below ids.Offset) (int64, error) {
	s.setCreated(ld.log.config.Load(), ld.nowMs)
	if s.indexMissing || s.Size() == 0 {
		s.ResetIndexes()
		return 0, nil
	}
	h, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	sc := segment.NewScanner(h, s.Size())
	defer sc.Close()
	resume, err := s.RecoverIndexes(sc, below, ld.opts.logStart)
	if err != nil {
		return 0, ld.damaged(s, 0, err)
	}
	ld.end = max(ld.end, resume.NextOffset)
	return resume.Position, nil
}

// indexedBelow returns the offset below which both indexes of a segment that reaches the recovery point can be
// believed. Until it is sealed and synced, a crash may take entries of one that the other still has, and an entry of
// the offset index does not tell the largest timestamp up to there.
func (ld *loader) indexedBelow(s *logSegment) (ids.Offset, error) {
	recovery := ld.opts.recoveryPoint
	if s.indexMissing {
		return recovery, nil
	}
	return s.TimeIndexEnd(recovery)
}

// scanHeaders indexes the batches from pos on that end at or below an offset, without looking at
// their records, and returns the position behind the last.
func (ld *loader) scanHeaders(s *logSegment, pos int64, below ids.Offset) (int64, error) {
	size := s.Size()
	if pos >= size {
		ld.end = max(ld.end, s.Base())
		return pos, nil
	}
	h, err := s.Open()
	if err != nil {
		return pos, err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	for pos < size && ld.end < below {
		head, err := sc.Header(pos)
		if err == nil && (head.BaseOffset < ld.end && pos > 0 || !s.Fits(head.LastOffset())) {
			err = fmt.Errorf("%w: offset %d follows %d in segment %d", segment.ErrCorrupt, head.BaseOffset, ld.end-1, s.Base())
		}
		if err != nil {
			return pos, err
		}
		if head.NextOffset() > below {
			return pos, nil
		}
		if err := s.ReserveIndexEntries(1); err != nil {
			return pos, err
		}
		s.IndexHeader(&head, pos, ld.log.config.Load().IndexIntervalBytes)
		ld.end = head.NextOffset()
		pos += int64(head.SizeBytes)
	}
	return pos, nil
}

// recoverSegment checks what a segment has past the recovery point. The log is to be cut at the
// position that it returns unless that is the segment's end.
func (ld *loader) recoverSegment(s *logSegment, last bool) (end int64, err error) {
	recovery := ld.opts.recoveryPoint
	var pos int64
	if s.Base() < recovery {
		below, err := ld.indexedBelow(s)
		if err == nil {
			pos, err = ld.trustIndexes(s, below)
		}
		if err == nil {
			pos, err = ld.scanHeaders(s, pos, recovery)
		}
		if err != nil {
			return 0, ld.damaged(s, pos, err)
		}
		if pos == s.Size() && ld.end < recovery && ld.opts.syncedWanted() {
			return 0, fmt.Errorf("%w: segment %s ends at offset %d, and was synced up to %d", ErrCorruptBelowRecovery, s.Path(segment.LogSuffix), ld.end, recovery)
		}
	} else {
		s.resetActive(ld.log.config.Load(), ld.nowMs)
		ld.end = max(ld.end, s.Base())
	}
	if last && pos == s.Size() && !s.indexMissing && s.Base() < recovery {
		return pos, errors.Join(s.dropStale(), ld.cutAborted(s))
	}
	s.dirty, s.indexDirty, ld.scanned = true, true, true
	if end, err = ld.scanBatches(s, pos); err != nil {
		return 0, err
	}
	if ld.end < recovery && end < s.Size() {
		return 0, ld.damaged(s, end, segment.ErrCorrupt)
	}
	if err := ld.cutAborted(s); err != nil {
		return 0, err
	}
	return end, s.SealIndexes()
}

// cutAborted takes the markers past the recovery point out of a segment's transaction index: their batches may be lost. Of those that are not,
// and of what a damaged entry hid, the producers' state writes the entries again.
func (ld *loader) cutAborted(s *logSegment) error {
	path, end := s.Path(segment.TxnIndexSuffix), max(ld.opts.recoveryPoint, s.Base())
	known, cut, err := s.RecoverAborted(end)
	if err != nil {
		return err
	}
	if known < end {
		ld.log.env.logger.Warn("rebuilding the damaged end of a transaction index", "index", path, "from", known)
	}
	if cut {
		s.txnDirty, ld.changed = true, true
	}
	ld.abortedBelow = min(ld.abortedBelow, known)
	return nil
}

// mayEnd refuses to let the log end where it does so far.
func (ld *loader) mayEnd() error {
	if ld.end < ld.opts.syncedTo {
		return fmt.Errorf("%w: the log is intact up to offset %d, and was synced up to %d", ErrCorruptBelowRecovery, ld.end, ld.opts.syncedTo)
	}
	return nil
}

// checkTorn refuses to take what follows pos in segment i for a torn tail below syncedTo, if it is of an older message
// format and, where strict or where a producer snapshot tells that the log was longer, if it holds a valid batch.
func (ld *loader) checkTorn(i int, pos int64) error {
	if err := ld.mayEnd(); err != nil {
		return err
	}
	if err := ld.refuseOldEntry(ld.segments[i], pos); err != nil || !ld.opts.strict && !ld.wasLonger() {
		return err
	}
	for _, s := range ld.segments[i:] {
		h, err := s.Open()
		if err != nil {
			return err
		}
		at, found, err := segment.FindValidBatch(h, pos, s.Size(), ld.end)
		h.Release()
		if err != nil {
			return err
		}
		if found {
			return fmt.Errorf("%w: the batch after offset %d is damaged, and segment %s has a valid one at position %d: this is not a torn write",
				segment.ErrCorrupt, ld.end-1, s.Path(segment.LogSuffix), at)
		}
		pos = 0
	}
	return nil
}

// cutTail cuts a segment at pos, where its first invalid batch begins. No segment follows it any more.
func (ld *loader) cutTail(s *logSegment, pos int64) error {
	ld.log.env.logger.Warn("truncating an incomplete write at the end of a log", "segment", s.Path(segment.LogSuffix), "position", pos, "bytes", s.Size()-pos, "end", ld.end)
	h, err := s.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	if err := h.Truncate(pos); err != nil {
		return fmt.Errorf("truncating the incomplete write at the end of segment %s: %w", s.Path(segment.LogSuffix), err)
	}
	s.SetSize(pos)
	return nil
}

// scanBatches checks and indexes the batches from pos on and returns the position behind the last valid one.
func (ld *loader) scanBatches(s *logSegment, pos int64) (int64, error) {
	size := s.Size()
	h, err := s.Open()
	if err != nil {
		return pos, err
	}
	defer h.Release()
	var r segment.BatchReader
	r.SetFile(h, size)
	for pos < size {
		b, err := r.At(pos)
		if errors.Is(err, segment.ErrCorrupt) {
			return pos, nil
		}
		if err != nil {
			return pos, err
		}
		if !b.CheckCRC() || b.BaseOffset() < ld.end || !s.Fits(b.LastOffset()) || b.LastOffsetDelta() < 0 {
			return pos, nil
		}
		if ld.end < ld.opts.syncedTo && b.BaseOffset() > ld.end {
			return pos, nil // no checksum covers the offset, and the metadata log has no gaps
		}
		if err := s.ReserveIndexEntries(1); err != nil {
			return pos, err
		}
		head := b.Header()
		s.IndexHeader(&head, pos, ld.log.config.Load().IndexIntervalBytes)
		if ld.log.mu.epochs.Assign(b.LeaderEpoch(), b.BaseOffset()) {
			ld.log.mu.epochsChanged = true
		}
		ld.end = b.NextOffset()
		pos += int64(len(b))
	}
	return pos, nil
}

// loadProducers restores the producers' state: the newest snapshot, then the batches behind it.
func (ld *loader) loadProducers() error {
	l := ld.log
	start := ld.segments[0].Base()
	broken, above, err := l.mu.producers.Load(l.env.fs, l.dir, start, ld.end, ld.nowMs, l.config.Load().ProducerExpirationMs)
	if err != nil {
		return err
	}
	ld.changed = ld.changed || above
	for _, err := range broken {
		l.env.logger.Warn("a producer snapshot is damaged; rebuilding producer state from an older one", "error", err)
	}
	from := l.mu.producers.EndOffset()
	if ld.opts.clean && !ld.replay && from == start && from < ld.end && len(broken) == 0 && !ld.changed {
		// A clean stop writes a snapshot unless there is nothing to say. One at the start is older than the batches.
		l.mu.producers.Reset(start)
		return nil
	}
	if err := ld.restoreAborted(from); err != nil {
		return err
	}
	for _, s := range ld.segments[max(ld.segments.floor(from), 0):] {
		if err := ld.replayProducers(&l.mu.producers, s, from, math.MaxInt64); err != nil {
			return err
		}
	}
	l.updateUnstableLocked()
	return nil
}

// restoreAborted writes the entries of the transaction indexes that were cut off and whose markers lie
// below upTo, where a snapshot spares the producers' state to be made of those batches.
func (ld *loader) restoreAborted(upTo ids.Offset) error {
	if ld.abortedBelow >= upTo {
		return nil
	}
	fsys, dir, start := ld.log.env.fs, ld.log.dir, ld.segments[0].Base()
	all, err := producer.ListSnapshots(fsys, dir)
	if err != nil {
		return err
	}
	var before producer.State
	before.Reset(start)
	for _, at := range slices.Backward(all) {
		if at > ld.abortedBelow {
			continue
		}
		if err := before.LoadSnapshot(fsys, dir, at); err == nil {
			break
		} else if !fileio.IsContentLost(err) {
			return err
		}
	}
	from := before.EndOffset()
	for _, s := range ld.segments[max(ld.segments.floor(from), 0):] {
		if s.Base() >= upTo {
			break
		}
		if err := ld.replayProducers(&before, s, from, upTo); err != nil {
			return err
		}
	}
	return nil
}

// replayProducers takes the batches of a segment in [from, upTo) into a producers' state. Data
// batches are seen by their header alone. Where a deleted one is damaged it goes on at the log start.
func (ld *loader) replayProducers(state *producer.State, s *logSegment, from, upTo ids.Offset) error {
	l, size := ld.log, s.Size()
	if size == 0 {
		return nil
	}
	h, err := s.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	pos, err := s.PositionOf(sc, from)
	var r segment.BatchReader
	r.SetFile(h, size)
	for err == nil && pos < size {
		var head record.Header
		if head, err = sc.Header(pos); err != nil || head.BaseOffset >= upTo {
			break
		}
		b := sc.RawHeader(pos)
		if head.Attributes.Control() {
			b, err = r.At(pos)
			if err != nil {
				break
			}
		}
		done := state.Update(b, head.BaseOffset)
		if done != nil && done.Aborted && done.Txn.LastOffset >= ld.abortedBelow {
			if err := s.addAborted(done.Txn); err != nil {
				return err
			}
		}
		pos += int64(head.SizeBytes)
	}
	if start := ld.opts.logStart; segment.IsDamage(err) && from < start && state.EndOffset() < start {
		l.env.logger.Warn("deleted records are damaged; skipping them while rebuilding producer state", "segment", s.Path(segment.LogSuffix), "position", pos, "error", err)
		return ld.replayProducers(state, s, start, upTo)
	}
	if err != nil {
		return ld.damaged(s, pos, err)
	}
	return nil
}
