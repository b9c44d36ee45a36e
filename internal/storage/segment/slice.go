package segment

import (
	"fmt"
	"io"
	"iter"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Slice is a range of whole batches in one segment's log file. It holds no data itself.
//
// A slice of a local segment keeps the file open until Release, even if retention deletes the
// segment. Copies of a slice share that one reference. The zero Slice is empty and needs no Release.
type Slice struct {
	log       *logFile
	handle    *Handle // nil unless the segment is local
	positions *positionCache
	position  int64
	bytes     int
	next      ids.Offset
}

// Len returns the number of bytes.
func (s Slice) Len() int { return s.bytes }

// NextOffset returns the offset at which the next read continues. It is valid only if the slice is
// not empty.
func (s Slice) NextOffset() ids.Offset { return s.next }

// Release drops the slice's reference to its file. Call it exactly once for a non-empty slice.
func (s Slice) Release() {
	if s.handle != nil {
		s.handle.Release()
	}
}

// RememberEnd caches the end of a non-empty slice, so that a read from NextOffset needs no search.
// The caller must have checked that no truncation overlapped the read.
func (s Slice) RememberEnd() { s.positions.addReadEnd(s.next, s.span().to) }

// Suspect makes the next read of these bytes verify their checksums. Call it if sending them failed
// with a read error.
func (s Slice) Suspect() {
	if s.log != nil {
		s.log.unverified.add(s.span())
	}
}

// ReadInto copies the start of the slice to dst. It returns the number of bytes, which is the
// smaller of Len and len(dst).
func (s Slice) ReadInto(dst []byte) (int, error) { return s.ReadAt(dst[:min(len(dst), s.bytes)], 0) }

// ReadAt implements io.ReaderAt over the slice.
func (s Slice) ReadAt(dst []byte, off int64) (int, error) {
	if off < 0 || off > int64(s.bytes) {
		return 0, fmt.Errorf("reading at %d of a slice of %d bytes: %w", off, s.bytes, io.EOF)
	}
	want := min(int64(len(dst)), int64(s.bytes)-off)
	if want == 0 && len(dst) == 0 {
		return 0, nil
	}
	n := 0
	if want > 0 {
		var err error
		n, err = s.log.ReadAt(dst[:want], s.position+off)
		if int64(n) < want {
			return n, fmt.Errorf("reading a segment: %w", shortRead(err))
		}
	}
	if n < len(dst) {
		return n, io.EOF
	}
	return n, nil
}

func shortRead(err error) error {
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Headers yields the header of each batch. It stops after an error.
func (s Slice) Headers() iter.Seq2[record.Header, error] {
	return func(yield func(record.Header, error) bool) {
		sc := NewScanner(s.log, s.span().to)
		defer sc.Close()
		for pos := s.position; pos < sc.limit; {
			h, err := sc.Header(pos)
			if !yield(h, err) || err != nil {
				return
			}
			pos += int64(h.SizeBytes)
		}
	}
}

// HasRecords reports whether the slice has a batch that is not empty, or one that cannot be read.
func (s Slice) HasRecords() bool {
	sc := NewScanner(s.log, s.span().to)
	defer sc.Close()
	return sc.skipEmpty(s.position, sc.limit) != sc.limit
}

// File returns the open file and the slice's position in it, for sendfile. The file stays open
// until Release. It is nil if the slice is empty or its segment is not local; use ReadAt then.
func (s Slice) File() (f vfs.File, position int64) {
	if s.handle == nil {
		return nil, 0
	}
	return s.handle.File, s.position
}

// span returns the slice's byte range in the log file.
func (s Slice) span() byteRange { return byteRange{from: s.position, to: s.position + int64(s.bytes)} }
