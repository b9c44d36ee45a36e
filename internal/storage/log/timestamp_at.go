package log

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// TimestampAt returns the timestamp, in ms, of the first record from offset from on and below bound.
// Transaction markers are not records here. It reads at most one batch, and only its header if the
// record is the first one in it.
func (l *Log) TimestampAt(from, bound ids.Offset) (timestamp int64, found bool, err error) {
	f, err := l.find(func(segs segmentList) (foundRecord, error) {
		from := max(from, l.StartOffset())
		for _, s := range segs[max(0, segs.floor(from)):] {
			if s.base >= bound {
				break
			}
			if f, err := s.firstRecord(l.env.files, from); err != nil || f.found {
				return f, err
			}
		}
		return foundRecord{}, nil
	})
	if err != nil || !f.found || f.offset >= bound {
		return noTimestamp, false, err
	}
	return f.timestamp, true, nil
}

// firstRecord returns the first record at or above offset from that is not a transaction marker.
func (s *segment) firstRecord(files *fileCache, from ids.Offset) (foundRecord, error) {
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
	pos, err := s.seek(sc, files, s.placeTable(), from)
	for err == nil && pos < size {
		var head record.Header
		if head, err = sc.header(pos); err != nil {
			break
		}
		compacted := head.Count != head.LastOffsetDelta+1 || head.Attributes.HasDeleteHorizon()
		switch {
		case head.Attributes.Control() || head.Count == 0:
		case !compacted && head.Attributes.LogAppendTime():
			return foundRecord{max(from, head.BaseOffset), head.MaxTimestamp, head.LeaderEpoch, true}, nil
		case !compacted && head.BaseOffset >= from:
			return foundRecord{head.BaseOffset, head.BaseTimestamp, head.LeaderEpoch, true}, nil
		default:
			if f, err := findInBatch(h, pos, &head, math.MinInt64, from); err != nil || f.found {
				return f, err
			}
		}
		pos += int64(head.SizeBytes)
	}
	return foundRecord{}, err
}
