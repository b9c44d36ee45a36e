package checksum

import (
	"hash/crc32"
	"io"
	"unsafe"
)

// step is how many bytes lie between two checksums that are kept, a power of two. At both ends of a part up to so many
// bytes are read again.
const step = 4 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Of returns the CRC-32C of p.
func Of(p []byte) uint32 { return crc32.Checksum(p, castagnoli) }

// Add returns the CRC-32C of the bytes that sum is of, 0 for none, and then p.
func Add(sum uint32, p []byte) uint32 { return crc32.Update(sum, castagnoli, p) }

// Sums are checksums of the beginnings of a run of bytes. Their user sees to it that the bytes do not change while he asks
// for checksums of them. A nil *Sums has none.
type Sums struct {
	p  []byte   // what has come
	at []uint32 // at[i] is the CRC-32C of p[:(i+1)*step]
}

// Extend says that p has come: the bytes that it was told before, which may lie elsewhere now, and others behind them.
func (s *Sums) Extend(p []byte) {
	var sum uint32
	if len(s.at) > 0 {
		sum = s.at[len(s.at)-1]
	}
	for rest := p[len(s.at)*step:]; len(rest) >= step; rest = rest[step:] {
		sum = crc32.Update(sum, castagnoli, rest[:step])
		s.at = append(s.at, sum)
	}
	s.p = p
}

// PieceBytes is how much to read before it is summed up: it fits into the cache of a core, and is worth a system call.
const PieceBytes = 256 << 10

// Read fills p from r and sums it up. An error is that of io.ReadFull.
func (s *Sums) Read(r io.Reader, p []byte) error {
	for n := 0; n < len(p); {
		m, err := io.ReadAtLeast(r, p[n:min(len(p), n+PieceBytes)], 1)
		if err != nil {
			if n > 0 && err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
		n += m
		s.Extend(p[:n])
	}
	return nil
}

// Reset forgets the bytes.
func (s *Sums) Reset() { s.p, s.at = nil, s.at[:0] }

// Of returns the CRC-32C of p. It reads little of p where that is a part of what has come, and else all.
func (s *Sums) Of(p []byte) uint32 {
	from, ok := s.find(p)
	if !ok {
		return Of(p)
	}
	first, last := (from+step-1)/step, (from+len(p))/step // the steps that p has whole lie between them
	if first >= last {
		return Of(p)
	}
	sum := Of(p[:first*step-from])
	if first > 0 {
		sum ^= s.at[first-1]
	}
	sum = extended(sum, last-first) ^ s.at[last-1]
	return crc32.Update(sum, castagnoli, p[last*step-from:])
}

// find returns where in s.p the bytes of p lie.
func (s *Sums) find(p []byte) (from int, ok bool) {
	if s == nil || len(p) < 2*step || len(p) > len(s.p) {
		return 0, false
	}
	distance := uintptr(unsafe.Pointer(unsafe.SliceData(p))) - uintptr(unsafe.Pointer(unsafe.SliceData(s.p)))
	return int(distance), distance <= uintptr(len(s.p)-len(p))
}
