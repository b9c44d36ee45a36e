package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Reader is a read-only segment. It finds batches by offset, records by timestamp, and aborted
// transactions, and reads its files only through io.ReaderAt.
//
// NewReader returns one for a sealed segment whose files can be stored anywhere. A Segment builds
// one on the stack for each lookup, so both kinds of segment run the same search code.
//
// A Reader returns every error to its caller and remembers none, so a failed call can be retried.
// If a read fails after some whole batches, Read may return those, and the error is reported by the
// read that starts at the failed batch. A Reader is safe for concurrent use if its files are.
type Reader struct {
	base      ids.Offset
	size      int64 // of the log file
	log       *logFile
	offsets   indexSource
	times     indexSource
	txns      txnSource
	txnCache  *txnCache
	positions *positionCache
}

// File is one file of a sealed segment. The zero value is a file that does not exist.
type File struct {
	Data io.ReaderAt
	Size int64 // in bytes; it is an error if Data ends earlier
}

// Files are the files of a sealed segment. Without an offset or time index, lookups scan from the
// start of the log file. A missing transaction index means that no transaction was aborted.
type Files struct {
	Log         File
	OffsetIndex File
	TimeIndex   File
	TxnIndex    File
}

// NewReader returns a reader of the sealed segment with the given base offset. It does no I/O. The
// files must not change, and must stay readable while the reader or one of its slices is in use.
// Each batch's checksum is verified the first time that Read returns it.
func NewReader(base ids.Offset, files Files) *Reader {
	log := &logFile{ReaderAt: sizedFile(files.Log)}
	log.unverified.add(byteRange{from: 0, to: files.Log.Size})
	return &Reader{
		base:      base,
		size:      files.Log.Size,
		log:       log,
		offsets:   newIndexFile(files.OffsetIndex, offsetEntryBytes),
		times:     newIndexFile(files.TimeIndex, timeEntryBytes),
		txns:      &txnFile{file: sizedFile(files.TxnIndex), name: FileName(base, TxnIndexSuffix)},
		txnCache:  new(txnCache),
		positions: new(positionCache),
	}
}

func newIndexFile(f File, entryBytes int) *indexFile {
	return &indexFile{file: sizedFile(f), entries: int(f.Size / int64(entryBytes)), entryBytes: entryBytes}
}

// sizedFile is an io.ReaderAt that returns io.EOF only at the declared size. Otherwise a truncated
// transaction index would look complete, and consumers would see aborted records.
type sizedFile File

func (f sizedFile) ReadAt(p []byte, off int64) (int, error) {
	if off >= f.Size {
		return 0, io.EOF
	}
	want := int(min(int64(len(p)), f.Size-off))
	n, err := f.Data.ReadAt(p[:want], off)
	switch {
	case n < want && errors.Is(err, io.EOF): // it must not wrap io.EOF either
		return n, fmt.Errorf("%w at byte %d of %d: %v", io.ErrUnexpectedEOF, off+int64(n), f.Size, err)
	case n < want:
		return n, shortRead(err)
	case n < len(p):
		return n, io.EOF
	}
	return n, nil
}

// ReadRequest selects a range of batches in a segment.
type ReadRequest struct {
	// From selects the first batch: the one that contains this offset, or else the next one.
	From ids.Offset
	// Bound is exclusive: only batches that lie entirely below it are returned.
	Bound ids.Offset
	// BoundIsEnd promises that Bound is where the segment ends, which saves searching for it.
	BoundIsEnd bool

	MaxBytes int32
	// MinOneBatch returns the first batch even if it is larger than MaxBytes.
	MinOneBatch bool
	// SkipEmptyBatches skips leading batches without records, unless the range has no others.
	SkipEmptyBatches bool
}

// Read returns the whole batches that req selects. found is false if the segment has no batch in
// that range. If found is true and the slice is empty, the first batch exceeds MaxBytes.
//
// The slice ends before a damaged batch, and a read that starts at one returns ErrCorrupt. Only
// batch headers are decoded, and only as many as are needed to find both ends.
func (r *Reader) Read(req ReadRequest) (s Slice, found bool, err error) {
	sc := NewScanner(r.log, r.size)
	defer sc.Close()
	pos, err := r.seek(sc, req.From)
	if err != nil || pos >= r.size {
		return Slice{}, false, err
	}
	end := boundary{offset: req.Bound, position: r.size}
	if !req.BoundIsEnd {
		end, err = r.seekBound(sc, pos, req.Bound)
		if err != nil || end.position <= pos {
			return Slice{}, false, err
		}
	}
	if req.SkipEmptyBatches {
		if first := sc.skipEmpty(pos, end.position); first < end.position {
			pos = first
		}
	}
	if end.position-pos > int64(req.MaxBytes) {
		end, err = r.seekSizeLimit(sc, pos, end.position, req)
		if err != nil {
			return Slice{}, false, err
		}
		if end.position == pos {
			return Slice{}, true, nil
		}
	}
	s = Slice{log: r.log, positions: r.positions, position: pos, bytes: int(end.position - pos), next: end.offset}
	s, err = s.verifiedPrefix(req.From)
	if err != nil {
		return Slice{}, false, err
	}
	return s, true, nil
}

// CollectAborted appends to dst the aborted transactions that overlap the offsets [from, to) and
// whose marker is in this segment. If complete is false, later segments may hold more of them.
func (r *Reader) CollectAborted(dst []AbortedTxn, from, to ids.Offset) (txns []AbortedTxn, complete bool, err error) {
	err = r.txnCache.each(r.txns, from, func(t AbortedTxn) bool {
		if t.Overlaps(from, to) {
			dst = append(dst, t)
		}
		complete = t.LastStableOffset >= to
		return !complete
	})
	return dst, complete, err
}
