package segment

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// An append takes four steps, all by the writer: ReserveIndexEntries, the write of the batches
// through a Handle, IndexBatch for each of them, and PublishAppend. Only the first two can fail,
// and readers see the batches only after the last.

// Fits reports whether an offset can be stored in the indexes, which use 31 bits relative to the
// base offset.
func (s *Segment) Fits(last ids.Offset) bool {
	return last >= s.base && last-s.base <= math.MaxInt32
}

// IndexesFull reports whether an index has as many entries as Kafka allows for the given
// segment.index.bytes. Kafka keeps one time index entry free for sealing. Writer only.
func (s *Segment) IndexesFull(indexBytes int32) bool {
	return s.offsets.count() >= int(indexBytes)/offsetEntryBytes ||
		s.times.count() >= int(indexBytes)/timeEntryBytes-1
}

// IndexSizes returns the sizes of the offset index and the time index in bytes.
func (s *Segment) IndexSizes() (offsetIndexBytes, timeIndexBytes int64, err error) {
	offsetIndexBytes, err = s.offsets.sizeBytes()
	if err != nil {
		return 0, 0, err
	}
	timeIndexBytes, err = s.times.sizeBytes()
	return offsetIndexBytes, timeIndexBytes, err
}

// ReserveIndexEntries flushes the indexes if their buffers cannot take n more entries. Writer only.
func (s *Segment) ReserveIndexEntries(n int) error {
	if s.offsets.full(n) {
		if err := s.offsets.flush(); err != nil {
			return err
		}
	}
	if s.times.full(n + 1) {
		return s.times.flush()
	}
	return nil
}

// IndexBatch updates the indexes for a batch that was written at pos. Writer only.
func (s *Segment) IndexBatch(b record.Batch, pos int64, intervalBytes int32) {
	s.addToIndexes(b.LastOffset(), b.MaxTimestamp(), pos, int64(len(b)), intervalBytes)
}

// IndexHeader is IndexBatch for a batch of which only the header was read. Writer only.
func (s *Segment) IndexHeader(h *record.Header, pos int64, intervalBytes int32) {
	s.addToIndexes(h.LastOffset(), h.MaxTimestamp, pos, int64(h.SizeBytes), intervalBytes)
}

// addToIndexes follows the rule of Java's LogSegment.append, so that Kafka's tools find the entries
// that they expect.
func (s *Segment) addToIndexes(last ids.Offset, maxTimestamp, pos, sizeBytes int64, intervalBytes int32) {
	if maxTimestamp > s.maxTimestamp.Timestamp {
		s.maxTimestamp = TimestampOffset{Timestamp: maxTimestamp, Offset: last}
	}
	if pos == 0 {
		s.firstTimestamp = maxTimestamp
	}
	if s.unindexedBytes > int64(intervalBytes) {
		e := offsetEntry{relOffset: uint32(last - s.base), position: uint32(pos)}.encode()
		s.offsets.append(e[:])
		s.indexMaxTimestamp()
		s.unindexedBytes = 0
	}
	s.unindexedBytes += sizeBytes
}

// indexMaxTimestamp adds the largest timestamp to the time index, unless it is already there.
func (s *Segment) indexMaxTimestamp() {
	newest := s.maxTimestamp
	if newest.Timestamp > s.indexedTimestamp {
		e := timeEntry{timestamp: newest.Timestamp, relOffset: uint32(newest.Offset - s.base)}.encode()
		s.times.append(e[:])
		s.indexedTimestamp = newest.Timestamp
	}
}

// PublishAppend makes appended batches readable. size is the new size of the log file, and next is
// the offset after the last batch. Writer only.
func (s *Segment) PublishAppend(next ids.Offset, size int64) {
	s.size.Store(size)
	s.positionCache().addAppendEnd(next, size)
}

// FlushIndexes writes the buffered index entries to their files, without syncing. Writer only.
func (s *Segment) FlushIndexes() error {
	if err := s.offsets.flush(); err != nil {
		return err
	}
	return s.times.flush()
}

// TrimIndexes flushes the indexes and truncates their files after the last entry. Writer only.
func (s *Segment) TrimIndexes() error {
	if err := s.offsets.trim(); err != nil {
		return err
	}
	return s.times.trim()
}

// SealIndexes is TrimIndexes after a final time index entry, so that the last entry holds the
// segment's largest timestamp. Writer only.
func (s *Segment) SealIndexes() error {
	s.indexMaxTimestamp()
	return s.TrimIndexes()
}

// ResetIndexes empties the offset and time indexes and forgets the segment's timestamps, so that
// its batches can be indexed from the start. It does no I/O. Writer only.
func (s *Segment) ResetIndexes() {
	s.offsets.reset()
	s.times.reset()
	s.resetTimestamps()
}

func (s *Segment) resetTimestamps() {
	s.SetMaxTimestamp(TimestampOffset{Timestamp: record.NoTimestamp, Offset: s.base})
	s.indexedTimestamp = record.NoTimestamp
	s.firstTimestamp = record.NoTimestamp
	s.unindexedBytes = 0
}
