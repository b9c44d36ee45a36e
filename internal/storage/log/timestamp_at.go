package log

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// TimestampAt returns the timestamp in ms of the first record in [from, bound), ignoring
// transaction markers. It reads at most one batch, and only the header if the record is the first
// of its batch.
func (l *Log) TimestampAt(from, bound ids.Offset) (timestamp int64, found bool, err error) {
	f, err := l.find(func(segs segmentList) (segment.Match, error) {
		from := max(from, l.LocalStartOffset())
		for _, s := range segs[max(0, segs.floor(from)):] {
			if s.Base() >= bound {
				break
			}
			if f, err := s.FirstRecord(from); err != nil || f.Found {
				return f, err
			}
		}
		return segment.Match{}, nil
	})
	if err != nil || !f.Found || f.Offset >= bound {
		return record.NoTimestamp, false, err
	}
	return f.Timestamp, true, nil
}
