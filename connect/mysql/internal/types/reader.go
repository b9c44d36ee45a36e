package types

import "errors"

var errMalformed = errors.New("the log's bytes do not fit the type")

// A reader consumes bytes. After a failure it has none left, and returns zeros.
type reader struct {
	rest []byte
	err  error // the first
}

// fail does nothing if err is nil.
func (r *reader) fail(err error) {
	if r.err == nil && err != nil {
		r.rest, r.err = nil, err
	}
}

func (r *reader) more() bool { return len(r.rest) > 0 }

func (r *reader) take(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.fail(errMalformed)
		return nil
	}
	taken := r.rest[:n:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) little(size int) uint64 { return littleEndian(r.take(size)) }

func (r *reader) big(size int) uint64 { return bigEndian(r.take(size)) }

func (r *reader) int(size int) int { return int(r.little(size)) }

func (r *reader) signed(size int) int64 {
	unused := 64 - 8*size
	return int64(r.little(size)) << unused >> unused
}

// packed reads what the protocol calls a length-encoded integer.
func (r *reader) packed() int {
	switch first := r.int(1); first {
	case 0xfc:
		return r.int(2)
	case 0xfd:
		return r.int(3)
	case 0xfe:
		return r.int(8)
	default:
		return first
	}
}

// index reads a packed number below a limit.
func (r *reader) index(limit int) (int, bool) {
	i := r.packed()
	if i < 0 || i >= limit {
		r.fail(errMalformed)
	}
	return i, r.err == nil
}

// counted reads bytes that follow their packed number.
func (r *reader) counted() []byte { return r.take(r.packed()) }

func (r *reader) bitmap(bits int) bitmap { return r.take((bits + 7) / 8) }

// A bitmap starts with the lowest bit of its first byte.
type bitmap []byte

func (b bitmap) has(i int) bool { return i/8 < len(b) && b[i/8]>>(i%8)&1 == 1 }

func littleEndian[T string | []byte](b T) (n uint64) {
	for i := range len(b) {
		n |= uint64(b[i]) << (8 * i)
	}
	return n
}

func bigEndian[T string | []byte](b T) (n uint64) {
	for i := range len(b) {
		n = n<<8 | uint64(b[i])
	}
	return n
}
