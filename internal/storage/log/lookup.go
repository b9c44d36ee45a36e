package log

import (
	"cmp"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// OffsetForTimestamp finds the first record below bound whose timestamp is at least ts, and returns
// its offset, timestamp and leader epoch. It skips segments and batches by their largest timestamp,
// and reads only the batch of the record. Java: UnifiedLog.fetchOffsetByTimestamp.
func (l *Log) OffsetForTimestamp(ts int64, bound ids.Offset) (off ids.Offset, foundTs int64, epoch ids.LeaderEpoch, found bool, err error) {
	f, err := l.find(func(segs segmentList) (segment.Match, error) {
		return l.findTimestamp(segs, ts, l.LocalStartOffset())
	})
	if err != nil || !f.Found || f.Offset >= min(bound, l.EndOffset()) {
		return ids.NoOffset, record.NoTimestamp, ids.NoLeaderEpoch, false, err
	}
	return f.Offset, f.Timestamp, f.Epoch, true, nil
}

// MaxTimestamp finds the first record with the largest timestamp below bound (KIP-734). It returns
// -1 for all three values if there is none. As in Kafka, the record may be below the log start
// offset.
func (l *Log) MaxTimestamp(bound ids.Offset) (off ids.Offset, ts int64, epoch ids.LeaderEpoch, err error) {
	f, err := l.find(func(segs segmentList) (segment.Match, error) { return l.findMaxTimestamp(segs, bound) })
	if err != nil || !f.Found || f.Offset >= min(bound, l.EndOffset()) {
		return ids.NoOffset, record.NoTimestamp, ids.NoLeaderEpoch, err
	}
	return f.Offset, f.Timestamp, f.Epoch, nil
}

// find runs a search over the segments, and repeats it if retention, the cleaner or a truncation
// changed them during the search.
func (l *Log) find(search func(segmentList) (segment.Match, error)) (segment.Match, error) {
	for {
		if err := l.Err(); err != nil {
			return segment.Match{}, err
		}
		before := l.view()
		f, err := search(*before.segments)
		if before.truncations != l.truncations.Load() || err != nil && before.outdated(l, err) {
			continue
		}
		if err != nil {
			return segment.Match{}, l.readError(err)
		}
		return f, nil
	}
}

// maxTimestampOf returns the largest timestamp of a segment. If it has to read the time index, it
// does so without holding mu, so that appends do not wait.
func (l *Log) maxTimestampOf(s *logSegment) (segment.TimestampOffset, error) {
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
		newest, err := l.maxTimestampOf(s)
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

// findMaxTimestamp searches the segments in descending order of their largest timestamp below
// bound. It may need more than one, because compaction can have removed the record with that
// timestamp.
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
		newest, err := l.maxTimestampOf(s)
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
