package log

import (
	"cmp"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// OffsetForTimestamp finds the first record below bound whose timestamp is ts or later, with its
// timestamp and leader epoch. Segments go by their largest timestamp, batches by theirs;
// the record is found by reading its batch. Java: UnifiedLog.fetchOffsetByTimestamp.
func (l *Log) OffsetForTimestamp(ts int64, bound ids.Offset) (off ids.Offset, foundTs int64, epoch ids.LeaderEpoch, found bool, err error) {
	f, err := l.find(func(segs segmentList) (segment.Match, error) { return l.findTimestamp(segs, ts, l.StartOffset()) })
	if err != nil || !f.Found || f.Offset >= min(bound, l.EndOffset()) {
		return ids.NoOffset, record.NoTimestamp, ids.NoLeaderEpoch, false, err
	}
	return f.Offset, f.Timestamp, f.Epoch, true, nil
}

// MaxTimestamp finds the first record below bound with the largest timestamp of the log's segments, -1 where
// there is none (KIP-734). As in Kafka it may lie below the log start.
func (l *Log) MaxTimestamp(bound ids.Offset) (off ids.Offset, ts int64, epoch ids.LeaderEpoch, err error) {
	f, err := l.find(func(segs segmentList) (segment.Match, error) { return l.findMaxTimestamp(segs, bound) })
	if err != nil || !f.Found || f.Offset >= min(bound, l.EndOffset()) {
		return ids.NoOffset, record.NoTimestamp, ids.NoLeaderEpoch, err
	}
	return f.Offset, f.Timestamp, f.Epoch, nil
}

// find looks through the segments, once more where retention took them away meanwhile.
func (l *Log) find(look func(segmentList) (segment.Match, error)) (segment.Match, error) {
	for {
		if err := l.Err(); err != nil {
			return segment.Match{}, err
		}
		before := l.view()
		f, err := look(*before.segments)
		if before.truncations != l.truncations.Load() || err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return segment.Match{}, l.readError(err)
		}
		return f, nil
	}
}

// segmentTimes returns the largest timestamp of a segment and the last offset of the first batch that has it. No append waits while
// the time index is read for that.
func (l *Log) segmentTimes(s *logSegment) (segment.TimestampOffset, error) {
	l.mu.Lock()
	newest, known := s.MaxTimestamp()
	l.mu.Unlock()
	if known {
		return newest, nil
	}
	stored, found, err := s.ReadMaxTimestamp()
	l.mu.Lock()
	defer l.mu.Unlock()
	// A truncation may have made it the active segment, and cut the index during the read.
	if current, known := s.MaxTimestamp(); known {
		return current, nil
	}
	if err != nil || !found {
		return newest, err
	}
	s.SetMaxTimestamp(stored)
	return stored, nil
}

func (l *Log) findTimestamp(segs segmentList, ts int64, from ids.Offset) (segment.Match, error) {
	for _, s := range segs {
		newest, err := l.segmentTimes(s)
		if err != nil {
			return segment.Match{}, err
		}
		if newest.Timestamp < ts {
			continue
		}
		f, err := s.FindTimestamp(ts, from)
		if err != nil || f.Found {
			return f, err
		}
	}
	return segment.Match{}, nil
}

// findMaxTimestamp goes through the segments from the largest timestamp below bound down. Compaction may have taken the records of the batch that
// has it: then another segment may have a newer one than what is left.
func (l *Log) findMaxTimestamp(segs segmentList, bound ids.Offset) (segment.Match, error) {
	type candidate struct {
		segment *logSegment
		newest  segment.TimestampOffset
	}
	var candidates []candidate
	for _, s := range segs {
		if s.Base() >= bound {
			break
		}
		newest, err := l.segmentTimes(s)
		if err == nil && newest.Offset >= bound {
			newest, err = s.MaxTimestampBelow(bound)
		}
		if err != nil {
			return segment.Match{}, err
		}
		candidates = append(candidates, candidate{segment: s, newest: newest})
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int {
		return cmp.Compare(b.newest.Timestamp, a.newest.Timestamp)
	})
	newest := segment.Match{Timestamp: record.NoTimestamp}
	for _, c := range candidates {
		if c.newest.Timestamp <= newest.Timestamp {
			break
		}
		f, err := c.segment.NewestRecord(c.newest, bound)
		if err != nil {
			return segment.Match{}, err
		}
		if f.Found && f.Timestamp > newest.Timestamp {
			newest = f
		}
	}
	return newest, nil
}
