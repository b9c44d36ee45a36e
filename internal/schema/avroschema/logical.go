package avroschema

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

const (
	// precisionMax is the largest precision of a decimal; one with more is treated as plain bytes.
	precisionMax = 2000
	// decimalBytesMax bounds a decimal in a payload, since printing it takes more than linear time.
	decimalBytesMax = 1024
)

// logical is a valid logical type, or the zero value. As the specification demands, one that is
// unknown or does not fit its underlying type is ignored.
type logical struct {
	name             string
	precision, scale int    // of a decimal
	clock            *clock // of a date, a time or a timestamp
}

// A clock converts between a count of units since the epoch or midnight and its text.
type clock struct {
	kind      kind
	perSecond int64 // 0 if the unit is a day
	layout    string
}

const (
	timeLayout  = "15:04:05.999999999"
	localLayout = time.DateOnly + "T" + timeLayout
	secondsADay = 24 * 60 * 60
)

var clocks = map[string]*clock{
	"date":                   {kindInt, 0, time.DateOnly},
	"time-millis":            {kindInt, 1e3, timeLayout},
	"time-micros":            {kindLong, 1e6, timeLayout},
	"timestamp-millis":       {kindLong, 1e3, time.RFC3339Nano},
	"timestamp-micros":       {kindLong, 1e6, time.RFC3339Nano},
	"timestamp-nanos":        {kindLong, 1e9, time.RFC3339Nano},
	"local-timestamp-millis": {kindLong, 1e3, localLayout},
	"local-timestamp-micros": {kindLong, 1e6, localLayout},
	"local-timestamp-nanos":  {kindLong, 1e9, localLayout},
}

func logicalOf(n *node, v *jsontree.Value) logical {
	name, _ := v.GetString("logicalType")
	switch c := clocks[name]; {
	case c != nil && c.kind == n.kind:
		return logical{name: name, clock: c}
	case name == "uuid" && (n.kind == kindString || n.kind == kindFixed && n.size == 16),
		name == "duration" && n.kind == kindFixed && n.size == 12:
		return logical{name: name}
	case name == "decimal" && (n.kind == kindBytes || n.kind == kindFixed && n.size <= decimalBytesMax):
		precision, scale := intAttribute(v, "precision"), intAttribute(v, "scale")
		fits := n.kind == kindBytes || float64(precision) <= float64(8*n.size-1)*math.Log10(2)
		if fits && 0 < precision && precision <= precisionMax && 0 <= scale && scale <= precision {
			return logical{name: name, precision: precision, scale: scale}
		}
	}
	return logical{}
}

// intAttribute returns 0 for an attribute that is absent and -1 for one that is not an integer.
func intAttribute(v *jsontree.Value, key string) int {
	a := v.Get(key)
	if a == nil {
		return 0
	}
	if i, ok := integerOf(a, 32); ok {
		return int(i)
	}
	return -1
}

// time returns the time that a count stands for, if the layout can show it.
func (c *clock) time(count int64) (time.Time, bool) {
	seconds, nanos := count*secondsADay, int64(0)
	if c.perSecond != 0 {
		seconds, nanos = count/c.perSecond, count%c.perSecond*(1e9/c.perSecond)
	}
	t := time.Unix(seconds, nanos).UTC()
	if c.layout == timeLayout {
		return t, count >= 0 && seconds < secondsADay
	}
	return t, 0 <= t.Year() && t.Year() <= 9999
}

// count is the reverse of time. It fails if text is more precise than the unit, or out of range.
func (c *clock) count(text string) (int64, bool) {
	t, err := time.Parse(c.layout, text)
	if err != nil {
		return 0, false
	}
	if c.layout == timeLayout {
		t = t.AddDate(1970, 0, 0)
	}
	count := t.Unix() / secondsADay
	if c.perSecond != 0 {
		count = t.Unix()*c.perSecond + int64(t.Nanosecond())/(1e9/c.perSecond)
	}
	back, _ := c.time(count)
	return count, back.Equal(t)
}

// appendJSON appends the content of a bytes or fixed value.
func (l logical) appendJSON(dst, b []byte) []byte {
	switch l.name {
	case "decimal":
		return appendDecimal(dst, b, l.scale)
	case "uuid":
		return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	case "duration":
		le := binary.LittleEndian
		return fmt.Appendf(dst, `{"months":%d,"days":%d,"milliseconds":%d}`, le.Uint32(b), le.Uint32(b[4:]), le.Uint32(b[8:]))
	}
	text := make([]byte, 0, 64)
	for _, c := range b {
		text = append(text, string(rune(c))...)
	}
	return jsontree.AppendString(dst, text)
}

// bytesOf is the reverse of appendJSON. size is that of a fixed type, or 0.
func (l logical) bytesOf(v *jsontree.Value, size int) ([]byte, bool) {
	switch l.name {
	case "decimal":
		n, ok := unscaled(v.Text, l.scale, l.precision)
		if !ok {
			return nil, false
		}
		return twosComplement(n, size), true
	case "uuid":
		b, err := hex.DecodeString(strings.ReplaceAll(v.Text, "-", ""))
		return b, err == nil && v.Kind == jsontree.String
	case "duration":
		return durationBytes(v)
	}
	b := make([]byte, 0, len(v.Text))
	for _, r := range v.Text {
		if r > 0xff {
			return nil, false
		}
		b = append(b, byte(r))
	}
	return b, v.Kind == jsontree.String
}

func durationBytes(v *jsontree.Value) (b []byte, ok bool) {
	for _, key := range []string{"months", "days", "milliseconds"} {
		part := v.Get(key)
		if part == nil {
			return nil, false
		}
		i, ok := integerOf(part, 64)
		if !ok || i < 0 || i > math.MaxUint32 {
			return nil, false
		}
		b = binary.LittleEndian.AppendUint32(b, uint32(i))
	}
	return b, len(v.Items) == 3
}

func appendDecimal(dst, b []byte, scale int) []byte {
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))), n)
		dst = append(dst, '-')
	}
	digits := n.Append(nil, 10)
	if scale == 0 {
		return append(dst, digits...)
	}
	digits = append(bytes.Repeat([]byte{'0'}, max(0, scale+1-len(digits))), digits...)
	point := len(digits) - scale
	return append(append(append(dst, digits[:point]...), '.'), digits[point:]...)
}

// twosComplement returns n in big-endian order, in as few bytes as possible but at least size.
func twosComplement(n *big.Int, size int) []byte {
	negative := n.Sign() < 0
	if negative {
		n = new(big.Int).Not(n)
	}
	b := n.FillBytes(make([]byte, max(size, n.BitLen()/8+1)))
	if negative {
		for i := range b {
			b[i] = ^b[i]
		}
	}
	return b
}
