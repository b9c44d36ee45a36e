package log

import (
	"errors"
	"fmt"
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// loadActive loads a synced segment that is or may become the active segment. It keeps the indexes,
// and scans the headers after their last entry.
func (ld *loader) loadActive(s *logSegment) error {
	pos, err := ld.trustIndexes(s, math.MaxInt64)
	if err != nil {
		return err
	}
	pos, err = ld.scanHeaders(s, pos, math.MaxInt64)
	if err != nil {
		return ld.corruptionAt(s, pos, err)
	}
	return s.dropStale()
}

// dropStale trims the index files if they have bytes after their last entry.
func (s *logSegment) dropStale() error {
	if s.indexMissing || !s.HasStaleIndexEntries() {
		return nil
	}
	return s.TrimIndexes()
}

// checkTail checks that a sealed, synced segment still ends with a whole batch.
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
			return ld.corruptionAt(s, pos, err)
		}
		ld.end = max(ld.end, head.NextOffset())
		pos += int64(head.SizeBytes)
	}
	return nil
}

// trustIndexes keeps a segment's index entries for the batches below an offset, which were synced.
// It returns the position after the last indexed batch, and leaves the segment in the state that it
// had there.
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
		return 0, ld.corruptionAt(s, 0, err)
	}
	ld.end = max(ld.end, resume.NextOffset)
	return resume.Position, nil
}

// indexedBelow returns the offset below which both indexes of the segment that contains the
// recovery point can be trusted. Until the segment is sealed and synced, a crash can lose entries
// of one index but not the other, and an offset index entry does not hold the largest timestamp so
// far.
func (ld *loader) indexedBelow(s *logSegment) (ids.Offset, error) {
	recovery := ld.opts.recoveryPoint
	if s.indexMissing {
		return recovery, nil
	}
	return s.TimeIndexEnd(recovery)
}

// scanHeaders indexes the batches from pos on that lie entirely below an offset, without reading
// their records. It returns the position after the last of them.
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
		if !ld.tentative {
			if err := s.ReserveIndexEntries(1); err != nil {
				return pos, err
			}
		}
		s.IndexHeader(&head, pos, ld.log.config.Load().IndexIntervalBytes)
		ld.end = head.NextOffset()
		pos += int64(head.SizeBytes)
	}
	return pos, nil
}

// recoverSegment checks the part of a segment that is above the recovery point. It returns the end
// of the valid batches. If that is less than the segment's size, the log must be truncated there.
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
			return 0, ld.corruptionAt(s, pos, err)
		}
		if pos == s.Size() && ld.end < recovery && ld.opts.needsSyncedData() {
			return 0, fmt.Errorf("%w: segment %s ends at offset %d, and was synced up to %d",
				ErrCorruptBelowRecovery, s.Path(segment.LogSuffix), ld.end, recovery)
		}
	} else {
		s.resetActive(ld.log.config.Load(), ld.nowMs)
		ld.end = max(ld.end, s.Base())
	}
	if last && pos == s.Size() && !s.indexMissing && s.Base() < recovery {
		return pos, errors.Join(s.dropStale(), ld.cutAborted(s))
	}
	s.dirty = true
	s.indexDirty = true
	ld.scanned = true
	end, err = ld.scanBatches(s, pos)
	if err != nil {
		return 0, err
	}
	if ld.end < recovery && end < s.Size() {
		return 0, ld.corruptionAt(s, end, segment.ErrCorrupt)
	}
	if err := ld.cutAborted(s); err != nil {
		return 0, err
	}
	return end, s.SealIndexes()
}

// cutAborted removes the entries above the recovery point from a segment's transaction index,
// because their batches may be lost. loadProducers rewrites the entries of the surviving markers,
// and those that a damaged entry made unreadable.
func (ld *loader) cutAborted(s *logSegment) error {
	path := s.Path(segment.TxnIndexSuffix)
	end := max(ld.opts.recoveryPoint, s.Base())
	known, cut, err := s.RecoverAborted(end)
	if err != nil {
		return err
	}
	if known < end {
		ld.log.env.logger.Warn("rebuilding the damaged end of a transaction index", "index", path, "from", known)
	}
	if cut {
		s.txnDirty = true
		ld.changed = true
	}
	ld.abortedBelow = min(ld.abortedBelow, known)
	return nil
}

// checkSyncedTo returns an error if the log would end below opts.syncedTo.
func (ld *loader) checkSyncedTo() error {
	if ld.end < ld.opts.syncedTo {
		return fmt.Errorf("%w: the log is intact up to offset %d, and was synced up to %d",
			ErrCorruptBelowRecovery, ld.end, ld.opts.syncedTo)
	}
	return nil
}

// checkTorn returns an error if the bytes after pos in segment i must not be discarded as a torn
// write. That is the case if they are below opts.syncedTo or have an old message format. It is also
// the case if they contain a valid batch, and either opts.strict is set or a producer snapshot
// proves that the log was longer.
func (ld *loader) checkTorn(i int, pos int64) error {
	if err := ld.checkSyncedTo(); err != nil {
		return err
	}
	if err := ld.rejectOldEntry(ld.segments[i], pos); err != nil || !ld.opts.strict && !ld.hasSnapshotAboveEnd() {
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

// cutTail truncates the last segment at pos, where its first invalid batch starts.
func (ld *loader) cutTail(s *logSegment, pos int64) error {
	ld.log.env.logger.Warn("truncating an incomplete write at the end of a log",
		"segment", s.Path(segment.LogSuffix), "position", pos, "bytes", s.Size()-pos, "end", ld.end)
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

// scanBatches verifies and indexes the batches from pos on, and returns the position after the last
// valid one.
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
			return pos, nil // the checksum does not cover the offset, and the metadata log has no gaps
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
