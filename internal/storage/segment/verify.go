package log

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// unchecked is the parts of a segment's file that nobody has read since it was opened. What is appended later has been in
// memory, and is checked before. A file that is not used is closed soon, so that what comes from the disk, and may have rotted
// there, is checked by the first who reads it; whoever comes after is sent the file as it is.
type unchecked struct {
	end atomic.Int64 // of the last range; 0 for none. Reads from there on take no lock

	mu struct {
		sync.Mutex             // leaf
		ranges     []byteRange // in order, with room between them
	}
}

// byteRange is the bytes of a file in [from, to).
type byteRange struct{ from, to int64 }

// uncheckedMax bounds the ranges of a file: where readers at more places than that leave gaps, something is checked twice.
const uncheckedMax = 64

// overlaps tells whether something in r has not been checked.
func (u *unchecked) overlaps(r byteRange) bool {
	if r.from >= u.end.Load() {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	i := u.after(r.from)
	return i < len(u.mu.ranges) && u.mu.ranges[i].from < r.to
}

// after returns the index of the first range that ends above a position. mu is held.
func (u *unchecked) after(pos int64) int {
	i, _ := slices.BinarySearchFunc(u.mu.ranges, pos, func(r byteRange, pos int64) int {
		if r.to <= pos {
			return -1
		}
		return 1
	})
	return i
}

// add has r checked by whoever reads it next.
func (u *unchecked) add(r byteRange) {
	if r.from >= r.to {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	first := u.after(r.from - 1) // one that ends where r begins becomes part of it
	last := first
	for ; last < len(u.mu.ranges) && u.mu.ranges[last].from <= r.to; last++ {
		r = byteRange{min(r.from, u.mu.ranges[last].from), max(r.to, u.mu.ranges[last].to)}
	}
	u.replaceLocked(first, last, r)
}

// remove notes that r has been checked.
func (u *unchecked) remove(r byteRange) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := u.after(r.from)
	last := first
	var left []byteRange
	for ; last < len(u.mu.ranges) && u.mu.ranges[last].from < r.to; last++ {
		if was := u.mu.ranges[last]; was.from < r.from {
			left = append(left, byteRange{was.from, r.from})
		}
		if was := u.mu.ranges[last]; was.to > r.to {
			left = append(left, byteRange{r.to, was.to})
		}
	}
	u.replaceLocked(first, last, left...)
}

func (u *unchecked) replaceLocked(first, last int, by ...byteRange) {
	ranges := slices.Replace(u.mu.ranges, first, last, by...)
	if n := len(ranges); n > uncheckedMax {
		ranges = append(ranges[:0], byteRange{ranges[0].from, ranges[n-1].to})
	}
	u.mu.ranges = ranges
	var end int64
	if n := len(ranges); n > 0 {
		end = ranges[n-1].to
	}
	u.end.Store(end)
}

// span is where the slice is in its file.
func (s Slice) span() byteRange { return byteRange{s.position, s.position + int64(s.bytes)} }

// checkedMax is how much a read checks before it answers, but for a larger batch: nothing of a partition changes hands meanwhile.
const checkedMax = 1 << 20

// checked returns the slice, which a read from an offset begins with, up to the first batch that is damaged. It looks only at what
// nobody has checked before. Where that is the first batch of all, it returns an error.
func (s Slice) checked(from ids.Offset) (Slice, error) {
	if !s.file.unchecked.overlaps(s.span()) {
		return s, nil
	}
	good, next, err := s.check(from, checkedMax)
	if err != nil && good == 0 {
		return s, err
	}
	if good < s.bytes {
		s.bytes, s.next = good, next
	}
	return s, nil
}

// check returns how many bytes at the slice's beginning are whole batches as they were written, the offset after these, and what
// is wrong with the next one; it ends behind the batch that reaches most bytes. They need no other check.
func (s Slice) check(from ids.Offset, most int) (good int, next ids.Offset, err error) {
	c := checkers.Get().(*checker)
	c.file, c.limit, c.window = s.file, s.span().to, nil
	at, after := 0, ids.Offset(0) // behind the last batch that has passed its checksum
	for good < most && err == nil {
		var head record.Header
		if at < s.bytes {
			head, err = c.header(s.position + int64(at))
		}
		if err == nil && at < s.bytes && (head.BaseOffset < after || head.NextOffset() <= from) {
			// No checksum covers the offset: it may be that of the batch before which is wrong.
			err = fmt.Errorf("%w: offset %d follows %d at position %d", ErrCorrupt, head.BaseOffset, max(after-1, from), s.position+int64(at))
			break
		}
		if good, next = at, after; err != nil || at == s.bytes || at >= most {
			break
		}
		if head.NextOffset() > s.next {
			err = fmt.Errorf("%w: the batch at position %d has offset %d, and %d follows", ErrCorrupt, s.position+int64(at), head.BaseOffset, s.next)
		} else if err = c.sum(&head, s.position+int64(at)); err == nil {
			at, after = at+head.SizeBytes, head.NextOffset()
		}
	}
	c.file = nil
	checkers.Put(c)
	s.file.unchecked.remove(byteRange{s.position, s.position + int64(good)})
	return good, next, err
}

var checkers = sync.Pool{New: func() any { return new(checker) }}

// checkedAtOnce is how many bytes of a file are read to be checked.
const checkedAtOnce = 64 << 10

// checker goes through the batches of a file.
type checker struct {
	file   *fileHandle
	limit  int64 // nothing at or after this position is read
	at     int64 // of the window
	window []byte
	buf    [checkedAtOnce]byte
}

// header returns the header of the batch at pos. The error is ErrCorrupt where no whole one begins there.
func (c *checker) header(pos int64) (record.Header, error) {
	p, err := c.read(pos, record.HeaderBytes)
	if err != nil {
		return record.Header{}, err
	}
	h, err := record.ReadHeader(p)
	if err != nil {
		return h, fmt.Errorf("%w: at position %d: %w", ErrCorrupt, pos, err)
	}
	if int64(h.SizeBytes) > c.limit-pos || h.LastOffsetDelta < 0 {
		return h, fmt.Errorf("%w: the batch at position %d says %d bytes and an offset delta of %d", ErrCorrupt, pos, h.SizeBytes, h.LastOffsetDelta)
	}
	return h, nil
}

// sum compares the checksum of the batch at pos with its bytes.
func (c *checker) sum(h *record.Header, pos int64) error {
	var sum uint32
	for at, end := pos+record.SummedFrom, pos+int64(h.SizeBytes); at < end; {
		p, err := c.read(at, 1)
		if err != nil {
			return err
		}
		p = p[:min(int64(len(p)), end-at)]
		sum, at = checksum.Add(sum, p), at+int64(len(p))
	}
	if sum != h.CRC {
		return fmt.Errorf("%w: the batch at offset %d, %d bytes at position %d of its segment, fails its checksum", ErrCorrupt, h.BaseOffset, h.SizeBytes, pos)
	}
	return nil
}

// read returns what begins at pos, at least n bytes, valid until the next call.
func (c *checker) read(pos int64, n int) ([]byte, error) {
	if c.limit-pos < int64(n) {
		return nil, fmt.Errorf("%w: %d bytes at position %d are less than a batch", ErrCorrupt, c.limit-pos, pos)
	}
	if pos < c.at || pos+int64(n) > c.at+int64(len(c.window)) {
		got, err := readAtLeast(c.file, c.buf[:min(checkedAtOnce, c.limit-pos)], pos, n) // a bad sector ends it
		c.at, c.window = pos, c.buf[:got]
		if err != nil {
			return nil, fmt.Errorf("checking what is at position %d: %w", pos, err)
		}
	}
	return c.window[pos-c.at:], nil
}
