package segment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
)

// defaultChunkBytes is the default size of one read of a BatchReader.
const defaultChunkBytes = 1 << 20

// BatchReader reads whole batches sequentially through a large buffer, for recovery and the cleaner.
// Call SetFile before the first read. It is not safe for concurrent use.
type BatchReader struct {
	// ChunkBytes is the size of one read, or 0 for 1 MiB. A larger batch is read in one piece.
	ChunkBytes int64

	file  io.ReaderAt
	limit int64
	buf   []byte
	start int64 // position of buf in the file
	read  int64
}

// SetFile directs the reader to the first limit bytes of a file. It does nothing if the reader
// already uses that file. The buffer is reused, unless a large batch has grown it.
func (r *BatchReader) SetFile(file io.ReaderAt, limit int64) {
	if r.file == file {
		return
	}
	buf := r.buf[:0]
	if int64(cap(buf)) > r.chunkBytes() {
		buf = nil
	}
	*r = BatchReader{ChunkBytes: r.ChunkBytes, file: file, limit: limit, buf: buf}
}

// BytesRead returns the number of bytes that were read from the current file.
func (r *BatchReader) BytesRead() int64 { return r.read }

func (r *BatchReader) chunkBytes() int64 { return cmp.Or(r.ChunkBytes, defaultChunkBytes) }

// At returns the batch at pos, which is valid until the next call. It returns ErrCorrupt if no
// whole batch fits within the limit. It does not verify the checksum.
func (r *BatchReader) At(pos int64) (record.Batch, error) {
	want := int64(record.HeaderBytes)
	for {
		if r.limit-pos < want {
			return nil, fmt.Errorf("%w: %d of %d bytes at position %d", ErrCorrupt, r.limit-pos, want, pos)
		}
		if pos < r.start || pos+want > r.start+int64(len(r.buf)) {
			if err := r.fill(pos, want); err != nil {
				return nil, err
			}
		}
		head, err := record.ReadHeader(r.buf[pos-r.start:])
		if err != nil {
			return nil, fmt.Errorf("%w: at position %d: %w", ErrCorrupt, pos, err)
		}
		if want == int64(head.SizeBytes) || int64(head.SizeBytes) <= r.start+int64(len(r.buf))-pos {
			return record.Batch(r.buf[pos-r.start:][:head.SizeBytes:head.SizeBytes]), nil
		}
		want = int64(head.SizeBytes)
	}
}

func (r *BatchReader) fill(pos, want int64) error {
	n := min(max(want, r.chunkBytes()), r.limit-pos)
	r.read += n
	if int64(cap(r.buf)) < n {
		r.buf = make([]byte, n)
	}
	r.start, r.buf = pos, r.buf[:n]
	err := fileio.ReadFull(r.file, r.buf, pos)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w: the file ends before position %d", ErrCorrupt, pos+n)
	}
	if err != nil {
		r.buf = r.buf[:0]
	}
	return err
}

// FindValidBatch searches every position in [pos, size) for a batch with a valid checksum and a
// base offset of at least end. Recovery uses it to distinguish a torn write from damage in the
// middle of a log.
func FindValidBatch(h *Handle, pos, size int64, end ids.Offset) (at int64, found bool, err error) {
	const magicAt = 16
	r := BatchReader{file: h, limit: size}
	for pos+record.HeaderBytes <= size {
		if pos < r.start || pos+record.HeaderBytes > r.start+int64(len(r.buf)) {
			if err := r.fill(pos, record.HeaderBytes); err != nil {
				return 0, false, err
			}
		}
		i := bytes.IndexByte(r.buf[pos-r.start+magicAt:], 2)
		if i < 0 {
			pos = r.start + int64(len(r.buf)) - magicAt
			continue
		}
		pos += int64(i)
		b, err := r.At(pos)
		if err != nil && !errors.Is(err, ErrCorrupt) {
			return 0, false, err
		}
		if err == nil && b.BaseOffset() >= end && b.CheckCRC() {
			return pos, true, nil
		}
		pos++
	}
	return 0, false, nil
}
