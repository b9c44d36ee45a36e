package types

import (
	"bytes"
	"compress/flate"
	"io"
	"math"
	"strconv"
	"time"
)

// appendValue reads a value of the log, and appends its cell.
func (f *field) appendValue(out []byte, r *reader) []byte {
	switch f.code {
	case codeTiny, codeShort, codeInt24, codeLong, codeLongLong:
		if f.Unsigned {
			return strconv.AppendUint(out, r.little(f.size), 10)
		}
		return strconv.AppendInt(out, r.signed(f.size), 10)
	case codeFloat:
		return f.appendFloat(out, float64(math.Float32frombits(uint32(r.little(4)))))
	case codeDouble:
		return f.appendFloat(out, math.Float64frombits(r.little(8)))
	case codeDecimal:
		return appendDecimal(out, r, f.Length, f.Scale)
	case codeBit:
		return strconv.AppendUint(out, r.big(f.size), 10)
	case codeYear, codeDate, codeTime, codeDatetime, codeTimestamp:
		return f.appendTemporal(out, r)
	case codeEnum, codeSet:
		return f.appendChoice(out, r)
	case codeJSON:
		out, err := appendDocument(out, r.take(r.int(f.size)))
		r.fail(err)
		return out
	case codeCompressedBlob, codeCompressedVarchar:
		out, err := appendInflated(out, r.take(r.int(f.size)))
		r.fail(err)
		return out
	}
	value := r.take(r.int(f.size))
	out = append(out, value...)
	return append(out, make([]byte, max(f.padded-len(value), 0))...)
}

func (f *field) appendFloat(out []byte, value float64) []byte {
	if value == 0 && f.oneZero {
		return append(out, '0')
	}
	return strconv.AppendFloat(out, value, 'g', -1, 64)
}

func (f *field) appendTemporal(out []byte, r *reader) []byte {
	switch f.code {
	case codeYear:
		if year := r.int(1); year > 0 {
			return appendDigits(out, 1900+year, 4)
		}
		return append(out, '0')
	case codeDate:
		n := r.int(3)
		return moment{year: n >> 9, month: n >> 5 & 15, day: n & 31}.appendDate(out)
	case codeTime:
		return unpackTime(readPacked(r, 3, f.Scale)).appendTime(out, f.Scale)
	case codeDatetime:
		return unpackDatetime(readPacked(r, 5, f.Scale)).appendDatetime(out, f.Scale)
	}
	size := (f.Scale + 1) / 2
	seconds, micros := int64(r.big(4)), int64(r.big(size))*int64(powersOfTen[6-2*size])
	var m moment
	if seconds != 0 || micros != 0 {
		m = momentOf(time.Unix(seconds, micros*1000).UTC())
	}
	return m.appendDatetime(out, f.Scale)
}

// readPacked reads a TIME or DATETIME: one number, offset by half its range, whose last bytes hold two
// digits of the fraction each. It returns the packed form, whose last 24 bits are microseconds.
func readPacked(r *reader, wholeSize, scale int) int64 {
	size := (scale + 1) / 2
	n := int64(r.big(wholeSize+size) - 1<<(8*(wholeSize+size)-1))
	unit := int64(1) << (8 * size)
	return n/unit<<24 + n%unit*int64(powersOfTen[6-2*size])
}

func (f *field) appendChoice(out []byte, r *reader) []byte {
	n := r.little(f.size)
	out = append(strconv.AppendUint(out, n, 10), ':')
	switch {
	case n == 0:
	case f.code == codeEnum && n <= uint64(len(f.labels)):
		out = append(out, f.labels[n-1]...)
	case f.code == codeSet && n>>len(f.labels) == 0:
		start := len(out)
		for i, label := range f.labels {
			if n>>i&1 == 0 {
				continue
			}
			if len(out) > start {
				out = append(out, f.encoding.comma()...)
			}
			out = append(out, label...)
		}
	default:
		r.fail(errMalformed)
	}
	return out
}

// A DECIMAL is stored in groups of nine digits, with a shorter group at each end. groupSizes has the bytes by digits.
const groupDigits = 9

var groupSizes = [groupDigits + 1]int{0, 1, 1, 2, 2, 3, 3, 4, 4, 4}

func appendDecimal(out []byte, r *reader, precision, scale int) []byte {
	if !r.more() || scale > precision {
		r.fail(errMalformed)
		return out
	}
	negative, whole := r.rest[0] < 0x80, precision-scale
	digits := make([]byte, 0, 96)
	for len(digits) < precision {
		width := min(precision-len(digits), groupDigits)
		if len(digits) == 0 && whole%groupDigits > 0 {
			width = whole % groupDigits
		}
		size := groupSizes[width]
		group := r.big(size)
		if len(digits) == 0 { // the sign
			group ^= 1 << (8*size - 1)
		}
		if negative {
			group ^= 1<<(8*size) - 1
		}
		if group >= uint64(powersOfTen[width]) {
			r.fail(errMalformed)
			return out
		}
		digits = appendDigits(digits, int(group), width)
	}
	return appendPointed(out, negative, digits, whole)
}

// appendPointed appends a number with the point after some of its digits.
func appendPointed(out []byte, negative bool, digits []byte, whole int) []byte {
	zeros := len(digits) - len(bytes.TrimLeft(digits, "0"))
	if negative && zeros < len(digits) {
		out = append(out, '-')
	}
	if zeros < whole {
		out = append(out, digits[zeros:whole]...)
	} else {
		out = append(out, '0')
	}
	if whole < len(digits) {
		out = append(append(out, '.'), digits[whole:]...)
	}
	return out
}

// inflatedBytesMax is the highest max_allowed_packet, which no value exceeds.
const inflatedBytesMax = 1 << 30

// appendInflated appends a value of one of MariaDB's COMPRESSED columns. Its first byte has the method,
// a bit for the absence of zlib's header, and the size of the length that follows.
func appendInflated(out, value []byte) ([]byte, error) {
	const methodZlib, bare = 8, 8
	r := &reader{rest: value}
	header := r.int(1)
	if header == 0 {
		return append(out, r.rest...), nil
	}
	length := int64(r.big(header & 7))
	if header&bare == 0 {
		r.take(2)
	}
	if r.err != nil || header>>4 != methodZlib || length > inflatedBytesMax {
		return out, errMalformed
	}
	buffer := bytes.NewBuffer(out)
	if n, err := buffer.ReadFrom(io.LimitReader(flate.NewReader(bytes.NewReader(r.rest)), length+1)); err != nil || n != length {
		return out, errMalformed
	}
	return buffer.Bytes(), nil
}
