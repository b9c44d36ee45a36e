package segment

import (
	"errors"
	"io/fs"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// TimestampOffset is the largest timestamp of a range of batches. Java: TimestampOffset.
type TimestampOffset struct {
	Timestamp int64      // in ms, or record.NoTimestamp if no batch has one
	Offset    ids.Offset // last offset of the first batch that has it
}

// MaxTimestamp returns the segment's largest timestamp. For a sealed segment that was loaded from
// disk it is unknown until the result of ReadMaxTimestamp is passed to SetMaxTimestamp. The steps
// are separate so that the read needs no lock. Writer only.
func (s *Segment) MaxTimestamp() (newest TimestampOffset, known bool) {
	return s.maxTimestamp, s.maxTimestampKnown
}

// SetMaxTimestamp sets what MaxTimestamp returns. Writer only.
func (s *Segment) SetMaxTimestamp(newest TimestampOffset) {
	s.maxTimestamp = newest
	s.maxTimestampKnown = true
}

// ReadMaxTimestamp reads the largest timestamp of a sealed segment from the last entry of its time
// index. found is false if the index is missing.
func (s *Segment) ReadMaxTimestamp() (newest TimestampOffset, found bool, err error) {
	h, err := s.times.open(false)
	if errors.Is(err, fs.ErrNotExist) && !s.Removed() {
		return newest, false, nil
	}
	if err != nil {
		return newest, false, err
	}
	h.Release()
	n := s.times.count()
	if n == 0 {
		return TimestampOffset{Timestamp: record.NoTimestamp, Offset: s.base}, true, nil
	}
	newest, err = s.timeEntryAt(n - 1)
	return newest, err == nil, err
}

// FirstTimestamp returns the largest timestamp of the first batch, from which segment.ms counts.
// It is record.NoTimestamp if that batch has none or has not been read. Writer only.
func (s *Segment) FirstTimestamp() int64 { return s.firstTimestamp }

// SetFirstTimestamp sets what FirstTimestamp returns. Writer only.
func (s *Segment) SetFirstTimestamp(ms int64) { s.firstTimestamp = ms }
