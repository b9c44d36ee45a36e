package segment

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// The lookups of a Segment open its log file and run on a Reader of its current contents. The
// indexes are opened only if the lookup needs them.

// reader returns a Reader of the segment's indexes, without a log file.
func (s *Segment) reader() Reader {
	return Reader{base: s.base, offsets: &s.offsets, times: &s.times, txns: s, txnCache: &s.txns}
}

// openReader returns a Reader of the segment and the handle that keeps it valid. The handle is nil
// if the segment is empty, or after an error.
func (s *Segment) openReader() (Reader, *Handle, error) {
	r := s.reader()
	// The cache is loaded before the size. Otherwise a position from before a truncation could be
	// stored in the cache that the truncation has installed.
	r.positions = s.positionCache()
	r.size = s.Size()
	if r.size == 0 {
		return r, nil, nil
	}
	h, err := s.Open()
	if err != nil {
		return r, nil, err
	}
	r.log = &h.log
	return r, h, nil
}

// Read is Reader.Read on the segment. The slice keeps the log file open until it is released.
func (s *Segment) Read(req ReadRequest) (slice Slice, found bool, err error) {
	r, h, err := s.openReader()
	if h == nil {
		return Slice{}, false, err
	}
	slice, found, err = r.Read(req)
	if slice.log == nil {
		h.Release()
	} else {
		slice.handle = h
		h.ahead.After(h.File, slice.span().to, int64(slice.bytes), r.size)
	}
	return slice, found, err
}

// FindTimestamp is Reader.FindTimestamp on the segment.
func (s *Segment) FindTimestamp(timestamp int64, from ids.Offset) (Match, error) {
	r, h, err := s.openReader()
	if h == nil {
		return Match{}, err
	}
	defer h.Release()
	return r.FindTimestamp(timestamp, from)
}

// FirstRecord is Reader.FirstRecord on the segment.
func (s *Segment) FirstRecord(from ids.Offset) (Match, error) {
	r, h, err := s.openReader()
	if h == nil {
		return Match{}, err
	}
	defer h.Release()
	return r.FirstRecord(from)
}

// MaxTimestampBelow is Reader.MaxTimestampBelow on the segment.
func (s *Segment) MaxTimestampBelow(bound ids.Offset) (TimestampOffset, error) {
	r, h, err := s.openReader()
	if h == nil {
		return TimestampOffset{Timestamp: record.NoTimestamp, Offset: s.base}, err
	}
	defer h.Release()
	return r.MaxTimestampBelow(bound)
}

// NewestRecord is Reader.NewestRecord on the segment.
func (s *Segment) NewestRecord(newest TimestampOffset, bound ids.Offset) (Match, error) {
	r, h, err := s.openReader()
	if h == nil {
		return Match{}, err
	}
	defer h.Release()
	return r.NewestRecord(newest, bound)
}

// CollectAborted is Reader.CollectAborted on the segment. It does not open the log file.
func (s *Segment) CollectAborted(dst []AbortedTxn, from, to ids.Offset) (txns []AbortedTxn, complete bool, err error) {
	r := s.reader()
	return r.CollectAborted(dst, from, to)
}

// PositionOf returns the position of the first batch whose last offset is at least o, or the
// scanner's limit if there is none. sc must scan the segment's log file.
func (s *Segment) PositionOf(sc *Scanner, o ids.Offset) (int64, error) {
	r := s.reader()
	r.positions = s.positionCache()
	return r.seek(sc, o)
}

// LastIndexedPosition returns the position of the last batch in the offset index. It returns 0 if
// there is none, or if the log file does not confirm the entry. sc must scan that file.
func (s *Segment) LastIndexedPosition(sc *Scanner) int64 {
	r := s.reader()
	if pos, ok := r.floorByPosition(sc, sc.limit); ok {
		return pos
	}
	return 0
}
