package segment

import (
	"errors"
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ResumePoint is the end of the last batch that a segment's recovered indexes cover. The zero value
// means that they cover none.
type ResumePoint struct {
	Position   int64
	NextOffset ids.Offset
}

// RecoverIndexes keeps the valid index entries of the batches below an offset, which must have been
// synced, and drops the rest. Pass math.MaxInt64 to keep all valid entries. The segment is left in
// the state that it had at the returned point, and the caller indexes the batches from there on.
//
// sc must scan the segment's log file. A damaged first batch is an ErrCorrupt, unless the segment
// starts below logStart. Writer only.
func (s *Segment) RecoverIndexes(sc *Scanner, below, logStart ids.Offset) (ResumePoint, error) {
	s.resetTimestamps()
	last, found, err := s.recoverOffsetIndex(sc, below)
	switch {
	case err != nil:
		return ResumePoint{}, err
	case found:
		return s.resumeAfter(sc, last, below, logStart)
	case below == math.MaxInt64:
		return ResumePoint{}, s.recoverTimeIndex(math.MaxInt64)
	}
	s.times.reset()
	return ResumePoint{}, nil
}

// SaveIndexState flushes the indexes, and returns a function that undoes later calls of
// RecoverIndexes, ResetIndexes and IndexHeader. That function does no I/O, and is valid until the
// indexes are flushed again. Writer only.
func (s *Segment) SaveIndexState() (restore func(), err error) {
	if err := s.FlushIndexes(); err != nil {
		return nil, err
	}
	restoreOffsets := s.offsets.save()
	restoreTimes := s.times.save()
	state := s.indexingState
	return func() {
		restoreOffsets()
		restoreTimes()
		s.indexingState = state
	}, nil
}

// recoverOffsetIndex cuts the offset index after the last entry below an offset that the log file
// confirms, and returns that entry.
func (s *Segment) recoverOffsetIndex(sc *Scanner, below ids.Offset) (last offsetEntry, found bool, err error) {
	n, err := s.validOffsetEntries(int64(below - s.base))
	if err != nil {
		return last, false, err
	}
	for ; n > 0; n-- {
		last, err = s.offsetEntryAt(n - 1)
		if err != nil {
			return last, false, err
		}
		// A batch that extends beyond the entry's offset may also extend beyond the limit.
		pos, lastOffset, ok := sc.indexedBatch(s.base, last)
		if ok && lastOffset == s.base+ids.Offset(last.relOffset) {
			last.position = uint32(pos)
			break
		}
	}
	s.offsets.cut(n)
	return last, n > 0, nil
}

// resumeAfter restores the state that the segment had after the batch of offset index entry e.
func (s *Segment) resumeAfter(sc *Scanner, e offsetEntry, below, logStart ids.Offset) (ResumePoint, error) {
	head, err := sc.Header(int64(e.position))
	if err != nil {
		return ResumePoint{}, err
	}
	first, err := sc.Header(0)
	if IsDamage(err) && s.base < logStart {
		first = head // the damaged batch has been deleted
	} else if err != nil {
		return ResumePoint{}, err
	}
	limit := int64(below - s.base)
	if below != math.MaxInt64 {
		limit = int64(e.relOffset) + 1
	}
	if err := s.recoverTimeIndex(limit); err != nil {
		return ResumePoint{}, err
	}
	s.firstTimestamp = first.MaxTimestamp
	s.unindexedBytes = int64(head.SizeBytes)
	return ResumePoint{Position: int64(e.position) + int64(head.SizeBytes), NextOffset: head.NextOffset()}, nil
}

// recoverTimeIndex keeps the valid time index entries below a relative offset. The last of them
// holds the largest timestamp up to that offset.
func (s *Segment) recoverTimeIndex(below int64) error {
	n, err := s.validTimeEntries(below)
	if err != nil {
		return err
	}
	s.times.cut(n)
	if n == 0 {
		return nil
	}
	s.maxTimestamp, err = s.timeEntryAt(n - 1)
	s.indexedTimestamp = s.maxTimestamp.Timestamp
	return err
}

// TimeIndexEnd returns the offset after the last valid time index entry below the given offset, or
// the base offset if there is none. Writer only.
func (s *Segment) TimeIndexEnd(below ids.Offset) (ids.Offset, error) {
	n, err := s.validTimeEntries(int64(below - s.base))
	if err != nil || n == 0 {
		return s.base, err
	}
	last, err := s.timeEntryAt(n - 1)
	return last.Offset + 1, err
}

// HasStaleIndexEntries reports whether an index file has bytes after its last entry. The next load
// would take them for entries unless TrimIndexes removes them.
func (s *Segment) HasStaleIndexEntries() bool { return s.offsets.isStale() || s.times.isStale() }

// BeginIndexRebuild empties the offset and time indexes and redirects them to temporary files. The
// caller indexes all batches and then calls FinishIndexRebuild. The segment must have no readers.
func (s *Segment) BeginIndexRebuild() {
	s.CloseFiles()
	s.ResetIndexes()
	s.offsets.suffix = IndexSuffix + CleanedSuffix
	s.times.suffix = TimeIndexSuffix + CleanedSuffix
}

// FinishIndexRebuild gives the rebuilt indexes their final names. It syncs them first, because the
// next load trusts any file with such a name. The caller syncs the directory.
func (s *Segment) FinishIndexRebuild() error {
	if err := s.SealIndexes(); err != nil {
		return err
	}
	s.CloseFiles()
	return errors.Join(s.offsets.syncAndRename(IndexSuffix), s.times.syncAndRename(TimeIndexSuffix))
}
