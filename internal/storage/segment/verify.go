package segment

import (
	"fmt"
	"io"
	"sync"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/fileio"
)

// verifyBytesMax limits how much one read verifies, apart from a single larger batch. The
// partition's leader cannot change during a read, so a read must be short.
const verifyBytesMax = 1 << 20

// Verify checks the checksum of every batch of a non-empty slice, even if it was verified before.
// If it finds damage, later reads do not return the damaged batch.
func (s Slice) Verify() error {
	s.log.unverified.add(s.span())
	_, _, err := s.verify(ids.NoOffset, s.bytes)
	return err
}

// verifiedPrefix shortens a slice that was read from the given offset to the batches that are known
// to be intact. It does no I/O if all of them were verified before. It returns an error only if the
// first batch fails.
func (s Slice) verifiedPrefix(from ids.Offset) (Slice, error) {
	if !s.log.unverified.overlaps(s.span()) {
		return s, nil
	}
	good, next, err := s.verify(from, verifyBytesMax)
	if err != nil && good == 0 {
		return s, err
	}
	if good < s.bytes {
		s.bytes, s.next = good, next
	}
	return s, nil
}

// verify checks the batches at the start of the slice, up to the one that reaches bytesMax, and
// marks the intact ones as verified. It returns their size, the offset after them, and the error of
// the next batch.
func (s Slice) verify(from ids.Offset, bytesMax int) (good int, next ids.Offset, err error) {
	c := verifiers.Get().(*verifier)
	c.file = s.log
	c.limit = s.span().to
	c.window = nil
	at, after := 0, ids.Offset(0) // the end of the last batch that passed its checksum
	for good < bytesMax && err == nil {
		var head record.Header
		if at < s.bytes {
			head, err = c.header(s.position + int64(at))
		}
		if err == nil && at < s.bytes && (head.BaseOffset < after || head.NextOffset() <= from) {
			// The checksum does not cover the base offset, so the previous batch may be the damaged
			// one. It does not count as intact either.
			err = fmt.Errorf("%w: offset %d follows %d at position %d",
				ErrCorrupt, head.BaseOffset, max(after-1, from), s.position+int64(at))
			break
		}
		good, next = at, after
		if err != nil || at == s.bytes || at >= bytesMax {
			break
		}
		if head.NextOffset() > s.next {
			err = fmt.Errorf("%w: the batch at position %d has offset %d, and %d follows",
				ErrCorrupt, s.position+int64(at), head.BaseOffset, s.next)
			break
		}
		err = c.checksum(&head, s.position+int64(at))
		if err == nil {
			at = at + head.SizeBytes
			after = head.NextOffset()
		}
	}
	c.file = nil
	verifiers.Put(c)
	s.log.unverified.remove(byteRange{from: s.position, to: s.position + int64(good)})
	return good, next, err
}

var verifiers = sync.Pool{New: func() any { return new(verifier) }}

// verifyWindowBytes is the size of one read during verification.
const verifyWindowBytes = 64 << 10

// verifier computes the checksums of the batches of a file through a fixed buffer.
type verifier struct {
	file   io.ReaderAt
	limit  int64 // nothing at or after this position is read
	at     int64 // of the window
	window []byte
	buf    [verifyWindowBytes]byte
}

// header returns the header of the batch at pos, or ErrCorrupt if no whole batch starts there.
func (c *verifier) header(pos int64) (record.Header, error) {
	p, err := c.read(pos, record.HeaderBytes)
	if err != nil {
		return record.Header{}, err
	}
	h, err := record.ReadHeader(p)
	if err != nil {
		return h, fmt.Errorf("%w: at position %d: %w", ErrCorrupt, pos, err)
	}
	if int64(h.SizeBytes) > c.limit-pos || h.LastOffsetDelta < 0 {
		return h, errInvalidHeader(pos, h)
	}
	return h, nil
}

// checksum returns ErrCorrupt if the batch at pos does not match its CRC.
func (c *verifier) checksum(h *record.Header, pos int64) error {
	var sum uint32
	for at, end := pos+record.SummedFrom, pos+int64(h.SizeBytes); at < end; {
		p, err := c.read(at, 1)
		if err != nil {
			return err
		}
		p = p[:min(int64(len(p)), end-at)]
		sum = checksum.Add(sum, p)
		at = at + int64(len(p))
	}
	if sum != h.CRC {
		return fmt.Errorf("%w: the batch at offset %d, %d bytes at position %d of its segment, fails its checksum",
			ErrCorrupt, h.BaseOffset, h.SizeBytes, pos)
	}
	return nil
}

// read returns at least n bytes from pos on. They are valid until the next call.
func (c *verifier) read(pos int64, n int) ([]byte, error) {
	if c.limit-pos < int64(n) {
		return nil, errShortBatch(pos, c.limit)
	}
	if pos < c.at || pos+int64(n) > c.at+int64(len(c.window)) {
		// The read may stop early at a bad sector, which fails only the batch that needs it.
		got, err := fileio.ReadAtLeast(c.file, c.buf[:min(verifyWindowBytes, c.limit-pos)], pos, n)
		c.at = pos
		c.window = c.buf[:got]
		if err != nil {
			return nil, fmt.Errorf("verifying the batch at position %d: %w", pos, err)
		}
	}
	return c.window[pos-c.at:], nil
}
