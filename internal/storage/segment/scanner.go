package segment

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
)

// Scanner reads the batch headers of a log file through a small window, without reading the records
// of large batches. Scanners are pooled and are not safe for concurrent use.
type Scanner struct {
	file   io.ReaderAt
	limit  int64 // nothing at or after this position is read
	start  int64 // position of the window in the file
	filled int   // valid bytes in the window
	window *[windowBytes]byte
}

var scanners = sync.Pool{New: func() any { return &Scanner{window: new([windowBytes]byte)} }}

// NewScanner returns a scanner of the first limit bytes of a file. The caller must close it.
func NewScanner(file io.ReaderAt, limit int64) *Scanner {
	sc := scanners.Get().(*Scanner)
	sc.file = file
	sc.limit = limit
	sc.filled = 0
	return sc
}

// Close returns the scanner to the pool. It does not close the file.
func (sc *Scanner) Close() {
	sc.file = nil
	scanners.Put(sc)
}

// Header returns the header of the batch at pos, which must be a batch boundary. It returns
// ErrCorrupt if the bytes there cannot be a batch that ends within the limit.
func (sc *Scanner) Header(pos int64) (record.Header, error) {
	if sc.limit-pos < record.HeaderBytes {
		return record.Header{}, errShortBatch(pos, sc.limit)
	}
	if pos < sc.start || pos+record.HeaderBytes > sc.start+int64(sc.filled) {
		if err := sc.fill(pos); err != nil {
			return record.Header{}, err
		}
	}
	h, err := record.ReadHeader(sc.window[pos-sc.start : sc.filled])
	if err != nil {
		return record.Header{}, fmt.Errorf("%w: at position %d: %w", ErrCorrupt, pos, err)
	}
	if int64(h.SizeBytes) > sc.limit-pos || h.LastOffsetDelta < 0 || h.BaseOffset < 0 {
		return record.Header{}, errInvalidHeader(pos, h)
	}
	return h, nil
}

// RawHeader returns the encoded header that the last call of Header, with the same pos, has read.
// It is valid until the next call.
func (sc *Scanner) RawHeader(pos int64) record.Batch {
	return sc.window[pos-sc.start:][:record.HeaderBytes]
}

func (sc *Scanner) fill(pos int64) error {
	n, err := fileio.ReadAtLeast(sc.file, sc.window[:min(windowBytes, sc.limit-pos)], pos, record.HeaderBytes)
	sc.start = pos
	sc.filled = n
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file ends at position %d", ErrCorrupt, pos+int64(n))
	}
	return err
}

// skipEmpty returns the position of the first batch in [pos, end) that has records or cannot be
// read, or end if there is none.
func (sc *Scanner) skipEmpty(pos, end int64) int64 {
	for pos < end {
		h, err := sc.Header(pos)
		// The count has not been verified by a checksum yet, so the size must agree with it.
		if err != nil || h.Count > 0 || h.SizeBytes > record.HeaderBytes {
			break
		}
		pos += int64(h.SizeBytes)
	}
	return pos
}

// indexedBatch returns the position and last offset of the batch that contains the offset of an
// index entry. ok is false if the log file does not confirm the entry.
//
// That batch normally starts at the entry's position and ends at its offset. Kafka before 4.1 wrote
// one entry for all batches of an append, with the position of the first, and its cleaner used the
// offset of the last retained record.
func (sc *Scanner) indexedBatch(base ids.Offset, e offsetEntry) (pos int64, last ids.Offset, ok bool) {
	o := base + ids.Offset(e.relOffset)
	next := ids.Offset(0)
	for pos = int64(e.position); pos < sc.limit; {
		h, err := sc.Header(pos)
		if err != nil || h.BaseOffset < next || h.BaseOffset > o {
			break
		}
		if h.LastOffset() >= o {
			return pos, h.LastOffset(), true
		}
		pos += int64(h.SizeBytes)
		next = h.NextOffset()
	}
	return 0, 0, false
}

func errShortBatch(pos, limit int64) error {
	return fmt.Errorf("%w: %d bytes at position %d are less than a batch", ErrCorrupt, limit-pos, pos)
}

func errInvalidHeader(pos int64, h record.Header) error {
	return fmt.Errorf("%w: the batch at position %d declares %d bytes and an offset delta of %d",
		ErrCorrupt, pos, h.SizeBytes, h.LastOffsetDelta)
}
