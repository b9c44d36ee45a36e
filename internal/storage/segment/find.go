package segment

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
)

// Match is the result of a search for a record. The other fields are valid only if Found is set.
type Match struct {
	Found     bool
	Offset    ids.Offset
	Timestamp int64 // in ms
	Epoch     ids.LeaderEpoch
}

// FindTimestamp returns the first record at or above offset from whose timestamp is at least the
// given one. Java: LogSegment.findOffsetByTimestamp.
func (r *Reader) FindTimestamp(timestamp int64, from ids.Offset) (Match, error) {
	// An entry holds the largest timestamp so far, so all batches up to this one are too old.
	start, err := r.timeIndexFloor(timeEntryTimestamp, timestamp-1)
	if err != nil {
		return Match{}, err
	}
	return r.scanForTimestamp(timestamp, start, from)
}

// MaxTimestampBelow returns the largest timestamp of the batches that lie entirely below bound.
func (r *Reader) MaxTimestampBelow(bound ids.Offset) (TimestampOffset, error) {
	start, err := r.timeIndexFloor(timeEntryOffset, int64(bound-1-r.base))
	if err != nil {
		return TimestampOffset{Timestamp: record.NoTimestamp, Offset: r.base}, err
	}
	return r.scanForMaxTimestamp(start, bound)
}

// NewestRecord returns the first record with the largest timestamp below bound. newest names the
// batch that should have it. If compaction has removed that record, the segment is scanned.
func (r *Reader) NewestRecord(newest TimestampOffset, bound ids.Offset) (Match, error) {
	m, err := r.scanForTimestamp(newest.Timestamp, newest.Offset, r.base)
	if err != nil || m.Found {
		return m, err
	}
	newest, err = r.scanForMaxTimestamp(r.base, bound)
	if err != nil || newest.Timestamp == record.NoTimestamp {
		return Match{}, err
	}
	return r.scanForTimestamp(newest.Timestamp, newest.Offset, r.base)
}

// FirstRecord returns the first record at or above offset from that is not a transaction marker.
// It reads the records of a batch only if the header does not determine the result.
func (r *Reader) FirstRecord(from ids.Offset) (Match, error) {
	sc := NewScanner(r.log, r.size)
	defer sc.Close()
	pos, err := r.seek(sc, from)
	if err != nil {
		return Match{}, err
	}
	for pos < r.size {
		h, err := sc.Header(pos)
		if err != nil {
			return Match{}, err
		}
		compacted := h.Count != h.LastOffsetDelta+1 || h.Attributes.HasDeleteHorizon()
		switch {
		case h.Attributes.Control() || h.Count == 0:
		case !compacted && h.Attributes.LogAppendTime():
			return Match{Found: true, Offset: max(from, h.BaseOffset), Timestamp: h.MaxTimestamp, Epoch: h.LeaderEpoch}, nil
		case !compacted && h.BaseOffset >= from:
			return Match{Found: true, Offset: h.BaseOffset, Timestamp: h.BaseTimestamp, Epoch: h.LeaderEpoch}, nil
		default:
			if m, err := r.findInBatch(pos, &h, math.MinInt64, from); err != nil || m.Found {
				return m, err
			}
		}
		pos += int64(h.SizeBytes)
	}
	return Match{}, nil
}

// timeIndexFloor returns the offset of the last time index entry whose key is at most target, or
// the base offset if there is none.
func (r *Reader) timeIndexFloor(key func(entry []byte) int64, target int64) (ids.Offset, error) {
	raw, found, err := r.times.floor(indexQuery{key: key, target: target, part: 1, of: 1})
	if err != nil || !found {
		return r.base, err
	}
	return r.base + ids.Offset(timeEntryOffset(raw[:])), nil
}

// scanForTimestamp is FindTimestamp from the batch that contains offset start on.
func (r *Reader) scanForTimestamp(timestamp int64, start, from ids.Offset) (Match, error) {
	sc := NewScanner(r.log, r.size)
	defer sc.Close()
	pos, err := r.seek(sc, start)
	if err != nil {
		return Match{}, err
	}
	for pos < r.size {
		h, err := sc.Header(pos)
		if err != nil {
			return Match{}, err
		}
		if h.MaxTimestamp >= timestamp && h.LastOffset() >= from {
			if m, err := r.findInBatch(pos, &h, timestamp, from); err != nil || m.Found {
				return m, err
			}
		}
		pos += int64(h.SizeBytes)
	}
	return Match{}, nil
}

// scanForMaxTimestamp returns the largest timestamp of the non-empty batches below bound, from the
// batch that contains offset start on.
func (r *Reader) scanForMaxTimestamp(start, bound ids.Offset) (TimestampOffset, error) {
	newest := TimestampOffset{Timestamp: record.NoTimestamp, Offset: r.base}
	sc := NewScanner(r.log, r.size)
	defer sc.Close()
	pos, err := r.seek(sc, start)
	if err != nil {
		return newest, err
	}
	for pos < r.size {
		h, err := sc.Header(pos)
		if err != nil || h.NextOffset() > bound {
			return newest, err
		}
		if h.Count > 0 && h.MaxTimestamp > newest.Timestamp {
			newest = TimestampOffset{Timestamp: h.MaxTimestamp, Offset: h.LastOffset()}
		}
		pos += int64(h.SizeBytes)
	}
	return newest, nil
}

// findInBatch reads the batch at pos, whose header is h, and searches its records.
func (r *Reader) findInBatch(pos int64, h *record.Header, timestamp int64, from ids.Offset) (Match, error) {
	b := make(record.Batch, h.SizeBytes)
	if err := fileio.ReadFull(r.log, b, pos); err != nil {
		return Match{}, err
	}
	offset, recordTimestamp, found, err := b.FindTimestamp(timestamp, from)
	return Match{Found: found, Offset: offset, Timestamp: recordTimestamp, Epoch: h.LeaderEpoch}, err
}
