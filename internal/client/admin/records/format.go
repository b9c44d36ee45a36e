package records

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
)

// A Format says how the bytes of a key or value are read. "" is Auto.
type Format string

// The formats. The numbers are big-endian, as Java's serializers write them.
const (
	Auto    Format = "auto"   // with its schema if it has a schema id
	Text    Format = "text"   // never with a schema
	Binary  Format = "binary" // likewise
	Int16   Format = "int16"
	Int32   Format = "int32"
	Int64   Format = "int64"
	Float32 Format = "float32"
	Float64 Format = "float64"
)

var numberBytes = map[Format]int{Int16: 2, Int32: 4, Int64: 8, Float32: 4, Float64: 8}

// IsNumber reports whether f is one of Java's numbers.
func (f Format) IsNumber() bool { return numberBytes[f] > 0 }

// Format returns the format that d has for a part.
func (d *Decoder) Format(p Part) Format {
	if p == Key {
		return d.KeyFormat
	}
	return d.ValueFormat
}

// decode is Decoder.Decode for a format that was chosen.
func (f Format) decode(p Part, data []byte) (Decoded, bool) {
	switch size := numberBytes[f]; {
	case data == nil || size == 0:
		return Decoded{}, false
	case len(data) != size:
		return Decoded{Err: fmt.Errorf("the %s is no %s: it has %d bytes instead of %d", p, f, len(data), size)}, true
	}
	return Decoded{JSON: f.number(data)}, true
}

func (f Format) number(data []byte) []byte {
	switch f {
	case Int16:
		return strconv.AppendInt(nil, int64(int16(binary.BigEndian.Uint16(data))), 10)
	case Int32:
		return strconv.AppendInt(nil, int64(int32(binary.BigEndian.Uint32(data))), 10)
	case Int64:
		return strconv.AppendInt(nil, int64(binary.BigEndian.Uint64(data)), 10)
	case Float32:
		return floatJSON(float64(math.Float32frombits(binary.BigEndian.Uint32(data))), 32)
	}
	return floatJSON(math.Float64frombits(binary.BigEndian.Uint64(data)), 64)
}

// floatJSON returns a string for the values that JSON has no number for.
func floatJSON(x float64, bits int) []byte {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return strconv.AppendQuote(nil, strconv.FormatFloat(x, 'g', -1, bits))
	}
	if abs := math.Abs(x); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		return strconv.AppendFloat(nil, x, 'e', -1, bits)
	}
	return strconv.AppendFloat(nil, x, 'f', -1, bits)
}
