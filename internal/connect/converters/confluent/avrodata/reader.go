package avrodata

import (
	"encoding/binary"
	"errors"
	"math"
	"unicode/utf8"

	"github.com/moldau/moldau/internal/connect/converters/confluent/mapping"
)

var errMalformed = errors.New("the Avro data is truncated, or was written with another schema")

// A reader reads Avro's binary encoding. After the first error its methods return zero values.
type reader struct {
	data []byte
	pos  int
	// text is a copy of data from textAt on, made for the first string. All strings are slices of it.
	text   string
	textAt int
	budget int // the values that may still be read
	err    error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// keep returns v, and notes the error of making it.
func (r *reader) keep(v any, err error) any {
	r.fail(err)
	return v
}

func (r *reader) spend(values int) {
	if r.budget -= values; r.budget < 0 {
		r.fail(mapping.ErrTooManyValues)
	}
}

func (r *reader) long() int64 {
	v, n := binary.Varint(r.data[r.pos:])
	if n <= 0 || r.err != nil {
		r.fail(errMalformed)
		return 0
	}
	r.pos += n
	return v
}

// index reads the number of a union's branch or an enum's symbol.
func (r *reader) index(count int) (int, bool) {
	i := r.long()
	if i < 0 || i >= int64(count) {
		r.fail(errMalformed)
	}
	return int(i), r.err == nil
}

func (r *reader) take(n int64) []byte {
	if n < 0 || n > int64(len(r.data)-r.pos) || r.err != nil {
		r.fail(errMalformed)
		return nil
	}
	r.pos += int(n)
	return r.data[r.pos-int(n) : r.pos : r.pos]
}

func (r *reader) bytes() []byte { return r.take(r.long()) }

func (r *reader) string() string {
	n := len(r.bytes())
	if n == 0 {
		return ""
	}
	if r.text == "" {
		r.textAt = r.pos - n
		r.text = string(r.data[r.textAt:])
	}
	text := r.text[r.pos-n-r.textAt : r.pos-r.textAt]
	if !utf8.ValidString(text) {
		r.fail(mapping.ErrNotText)
	}
	return text
}

func readString(r *reader) any { return r.string() }

func readBool(r *reader) any {
	b := r.take(1)
	if b != nil && b[0] > 1 {
		r.fail(errMalformed)
	}
	return b != nil && b[0] == 1
}

func readFloat(r *reader) any {
	if b := r.take(4); b != nil {
		return math.Float32frombits(binary.LittleEndian.Uint32(b))
	}
	return nil
}

func readDouble(r *reader) any {
	if b := r.take(8); b != nil {
		return math.Float64frombits(binary.LittleEndian.Uint64(b))
	}
	return nil
}

// blocks calls item for each item of an array or a map.
func (r *reader) blocks(item func()) {
	for count := r.long(); count != 0; count = r.long() {
		if count < 0 {
			count = -count
			r.long() // the block's size
		}
		for ; count != 0 && r.err == nil; count-- {
			r.spend(1)
			item()
		}
	}
}

func (r *reader) array(element read) []any {
	elements := []any{}
	r.blocks(func() {
		if len(elements) == 0 {
			elements = make([]any, 0, 4)
		}
		elements = append(elements, element(r))
	})
	return elements
}
