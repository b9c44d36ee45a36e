package log

import (
	"cmp"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// OffsetForTimestamp finds the first record below bound whose timestamp is ts or later, with its
// timestamp and leader epoch. Segments go by their largest timestamp, batches by theirs;
// the record is found by reading its batch. Java: UnifiedLog.fetchOffsetByTimestamp.
func (l *Log) OffsetForTimestamp(ts int64, bound ids.Offset) (off ids.Offset, foundTs int64, epoch ids.LeaderEpoch, found bool, err error) {
	f, err := l.find(func(segs segmentList) (foundRecord, error) { return l.findTimestamp(segs, ts, l.StartOffset()) })
	if err != nil || !f.found || f.offset >= min(bound, l.EndOffset()) {
		return ids.NoOffset, noTimestamp, ids.NoLeaderEpoch, false, err
	}
	return f.offset, f.timestamp, f.epoch, true, nil
}

// MaxTimestamp finds the first record below bound with the largest timestamp of the log's segments, -1 where
// there is none (KIP-734). As in Kafka it may lie below the log start.
func (l *Log) MaxTimestamp(bound ids.Offset) (off ids.Offset, ts int64, epoch ids.LeaderEpoch, err error) {
	f, err := l.find(func(segs segmentList) (foundRecord, error) { return l.findMaxTimestamp(segs, bound) })
	if err != nil || !f.found || f.offset >= min(bound, l.EndOffset()) {
		return ids.NoOffset, noTimestamp, ids.NoLeaderEpoch, err
	}
	return f.offset, f.timestamp, f.epoch, nil
}

type foundRecord struct {
	offset    ids.Offset
	timestamp int64
	epoch     ids.LeaderEpoch
	found     bool
}

// find looks through the segments, once more where retention took them away meanwhile.
func (l *Log) find(look func(segmentList) (foundRecord, error)) (foundRecord, error) {
	for {
		if err := l.Err(); err != nil {
			return foundRecord{}, err
		}
		before := l.view()
		f, err := look(*before.segments)
		if before.truncations != l.truncations.Load() || err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return foundRecord{}, l.readError(err)
		}
		return f, nil
	}
}

// segmentTimes returns the largest timestamp of a segment and the last offset of the first batch that has it. No append waits while
// the time index is read for that.
func (l *Log) segmentTimes(s *segment) (timestamp int64, last ids.Offset, err error) {
	l.mu.Lock()
	timestamp, last, loaded := s.maxTimestamp, s.maxTimestampLast, s.timesLoaded
	l.mu.Unlock()
	if loaded {
		return timestamp, last, nil
	}
	newest, found, err := s.readTimes(l.env.files)
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.timesLoaded { // a truncation may have made it the active one, and cut the index under the read
		return s.maxTimestamp, s.maxTimestampLast, nil
	}
	if err != nil || !found {
		return timestamp, last, err
	}
	s.maxTimestamp, s.maxTimestampLast, s.timesLoaded = newest.timestamp, s.base+ids.Offset(newest.relOffset), true
	return s.maxTimestamp, s.maxTimestampLast, nil
}

func (l *Log) findTimestamp(segs segmentList, ts int64, from ids.Offset) (foundRecord, error) {
	for _, s := range segs {
		largest, _, err := l.segmentTimes(s)
		if err != nil {
			return foundRecord{}, err
		}
		if largest < ts {
			continue
		}
		start, err := s.timeFloor(l.env.files, ts)
		if err != nil {
			return foundRecord{}, err
		}
		f, err := s.findRecord(l.env.files, ts, start, from)
		if err != nil || f.found {
			return f, err
		}
	}
	return foundRecord{}, nil
}

// findMaxTimestamp goes through the segments from the largest timestamp below bound down. Compaction may have taken the records of the batch that
// has it: then another segment may have a newer one than what is left.
func (l *Log) findMaxTimestamp(segs segmentList, bound ids.Offset) (foundRecord, error) {
	type candidate struct {
		*segment
		largest int64
		last    ids.Offset
	}
	var candidates []candidate
	for _, s := range segs {
		if s.base >= bound {
			break
		}
		ts, o, err := l.segmentTimes(s)
		if err == nil && o >= bound {
			ts, o, err = s.timesBelow(l.env.files, bound)
		}
		if err != nil {
			return foundRecord{}, err
		}
		candidates = append(candidates, candidate{s, ts, o})
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.largest, a.largest) })
	newest := foundRecord{timestamp: noTimestamp}
	for _, c := range candidates {
		if c.largest <= newest.timestamp {
			break
		}
		f, err := c.newestRecord(l.env.files, c.largest, c.last, bound)
		if err != nil {
			return foundRecord{}, err
		}
		if f.found && f.timestamp > newest.timestamp {
			newest = f
		}
	}
	return newest, nil
}

// newestRecord returns the first record with the largest timestamp below bound. The batch that had the largest ends at last.
func (s *segment) newestRecord(files *fileCache, largest int64, last, bound ids.Offset) (foundRecord, error) {
	f, err := s.findRecord(files, largest, last, s.base)
	if err != nil || f.found {
		return f, err
	}
	largest, last, err = s.newestBatch(files, s.base, bound)
	if err != nil || largest == noTimestamp {
		return foundRecord{}, err
	}
	return s.findRecord(files, largest, last, s.base)
}

// timesBelow returns what Log.segmentTimes does, of the batches below bound.
func (s *segment) timesBelow(files *fileCache, bound ids.Offset) (timestamp int64, last ids.Offset, err error) {
	start, err := s.timeEntryFloor(files, int64(bound-1-s.base), timeEntryOffset)
	if err != nil {
		return noTimestamp, s.base, err
	}
	return s.newestBatch(files, start, bound)
}

// newestBatch returns the largest timestamp of the batches that hold records, from the one with offset start on and below bound, and the last
// offset of the first batch that has it.
func (s *segment) newestBatch(files *fileCache, start, bound ids.Offset) (largest int64, last ids.Offset, err error) {
	largest, last = noTimestamp, s.base
	h, err := s.open(files)
	if err != nil {
		return largest, last, err
	}
	defer h.release()
	size := s.sizeBytes.Load()
	sc := newHeaderScan(h, size)
	defer sc.free()
	pos, err := s.seek(sc, files, s.placeTable(), start)
	for err == nil && pos < size {
		var head record.Header
		if head, err = sc.header(pos); err != nil || head.NextOffset() > bound {
			break
		}
		if head.Count > 0 && head.MaxTimestamp > largest {
			largest, last = head.MaxTimestamp, head.LastOffset()
		}
		pos += int64(head.SizeBytes)
	}
	return largest, last, err
}

// timeFloor returns an offset below which no batch of the segment has a timestamp of ts or later.
func (s *segment) timeFloor(files *fileCache, ts int64) (ids.Offset, error) {
	// An entry holds the largest timestamp so far: with ts-1 everything up to it is too old.
	return s.timeEntryFloor(files, ts-1, timeEntryTimestamp)
}

// timeEntryFloor returns the offset of the last entry of the time index whose key is at most target, the segment's base where there is none.
func (s *segment) timeEntryFloor(files *fileCache, target int64, key indexKey) (ids.Offset, error) {
	h, err := s.times.openToRead(files, s)
	if err != nil {
		return 0, err
	}
	if h != nil {
		defer h.release()
	}
	var b [timeEntryBytes]byte
	i, err := s.times.floor(h, target, key, s.times.count(), b[:])
	if err != nil || i < 0 {
		return s.base, err
	}
	return s.base + ids.Offset(decodeTimeEntry(b[:]).relOffset), nil
}

// findRecord returns the first record at or above offset from whose timestamp is ts or later,
// looking from the batch that holds offset start.
func (s *segment) findRecord(files *fileCache, ts int64, start, from ids.Offset) (foundRecord, error) {
	size := s.sizeBytes.Load()
	if size == 0 {
		return foundRecord{}, nil
	}
	h, err := s.open(files)
	if err != nil {
		return foundRecord{}, err
	}
	defer h.release()
	sc := newHeaderScan(h, size)
	defer sc.free()
	pos, err := s.seek(sc, files, s.placeTable(), start)
	for err == nil && pos < size {
		var head record.Header
		if head, err = sc.header(pos); err != nil {
			break
		}
		if head.MaxTimestamp >= ts && head.LastOffset() >= from {
			f, err := findInBatch(h, pos, &head, ts, from)
			if err != nil || f.found {
				return f, err
			}
		}
		pos += int64(head.SizeBytes)
	}
	return foundRecord{}, err
}

func findInBatch(h *fileHandle, pos int64, head *record.Header, ts int64, from ids.Offset) (foundRecord, error) {
	buf := make([]byte, head.SizeBytes)
	if err := readFull(h, buf, pos); err != nil {
		return foundRecord{}, err
	}
	b := record.Batch(buf)
	off, found, ok, err := b.FindTimestamp(ts, from)
	return foundRecord{off, found, head.LeaderEpoch, ok}, err
}
