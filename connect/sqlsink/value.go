package sqlsink

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// A kind is a family of types, of values or of columns.
type kind int

const (
	kindText kind = iota
	kindBool
	kindInteger
	kindFloat32
	kindFloat64
	kindDecimal
	kindBytes
	kindBits
	kindDate
	kindTime
	kindZonedTime
	kindTimestamp // without a zone
	kindInstant
	kindInterval
	kindJSON
	kindUUID
	kindArray
	kindPoint
	kindHstore
	kindEnum
	kindYear
	kindGeometry // of MySQL
)

// A valueType is what decides the type of a new column.
type valueType struct {
	kind    kind
	bits    int        // of kindInteger
	scale   int        // of kindDecimal, or anyScale
	element *valueType // of kindArray
}

const variableDecimal = "io.debezium.data.VariableScaleDecimal"

// logicalTypes has the named schemas of Connect and Debezium, with the unit of those that are counts.
var logicalTypes = map[string]struct {
	kind kind
	unit time.Duration
}{
	connect.LogicalDecimal:            {kind: kindDecimal},
	connect.LogicalDate:               {kind: kindDate},
	connect.LogicalTime:               {kind: kindTime},
	connect.LogicalTimestamp:          {kind: kindTimestamp},
	variableDecimal:                   {kind: kindDecimal},
	"io.debezium.data.Bits":           {kind: kindBits},
	"io.debezium.data.Json":           {kind: kindJSON},
	"io.debezium.data.Uuid":           {kind: kindUUID},
	"io.debezium.time.Date":           {kindDate, 24 * time.Hour},
	"io.debezium.time.Time":           {kindTime, time.Millisecond},
	"io.debezium.time.MicroTime":      {kindTime, time.Microsecond},
	"io.debezium.time.NanoTime":       {kindTime, time.Nanosecond},
	"io.debezium.time.Timestamp":      {kindTimestamp, time.Millisecond},
	"io.debezium.time.MicroTimestamp": {kindTimestamp, time.Microsecond},
	"io.debezium.time.NanoTimestamp":  {kindTimestamp, time.Nanosecond},
	"io.debezium.time.MicroDuration":  {kindInterval, time.Microsecond},
	"io.debezium.time.Interval":       {kind: kindInterval},
	"io.debezium.time.IsoDate":        {kind: kindDate},
	"io.debezium.time.IsoTime":        {kind: kindTime},
	"io.debezium.time.IsoTimestamp":   {kind: kindTimestamp},
	"io.debezium.time.ZonedTime":      {kind: kindZonedTime},
	"io.debezium.time.ZonedTimestamp": {kind: kindInstant},
}

var plainTypes = map[connect.Type]valueType{
	connect.TypeBoolean: {kind: kindBool}, connect.TypeString: {kind: kindText}, connect.TypeBytes: {kind: kindBytes},
	connect.TypeInt8: {kind: kindInteger, bits: 8}, connect.TypeInt16: {kind: kindInteger, bits: 16},
	connect.TypeInt32: {kind: kindInteger, bits: 32}, connect.TypeInt64: {kind: kindInteger, bits: 64},
	connect.TypeFloat32: {kind: kindFloat32}, connect.TypeFloat64: {kind: kindFloat64},
}

func typeOf(s *connect.Schema, v any) valueType {
	if s == nil {
		return inferType(v)
	}
	if logical, ok := logicalTypes[s.Name]; ok {
		scale, err := strconv.Atoi(s.Parameters["scale"])
		if err != nil {
			scale = anyScale
		}
		return valueType{kind: logical.kind, scale: scale}
	}
	if t, ok := plainTypes[s.Type]; ok {
		return t
	}
	if s.Type == connect.TypeArray {
		if element := typeOf(s.Value, nil); element.kind != kindJSON && element.kind != kindArray {
			return valueType{kind: kindArray, element: &element}
		}
	}
	return valueType{kind: kindJSON}
}

func inferType(v any) valueType {
	switch v.(type) {
	case string:
		return valueType{kind: kindText}
	case bool:
		return valueType{kind: kindBool}
	case int8, int16, int32, int64:
		return valueType{kind: kindInteger, bits: 64}
	case float32, float64:
		return valueType{kind: kindFloat64}
	case connect.Decimal:
		return valueType{kind: kindDecimal, scale: anyScale}
	case []byte:
		return valueType{kind: kindBytes}
	case time.Time:
		return valueType{kind: kindTimestamp}
	}
	return valueType{kind: kindJSON}
}

// The values that logical types have here, beside those of package connect. A time.Time is an instant.
type (
	date      struct{ time.Time } // at midnight UTC
	wallTime  struct{ time.Time } // a date and time without a zone, held as UTC
	timeOfDay time.Duration
	interval  int64  // microseconds
	bitString string // of 0 and 1
	jsonText  string
)

// maxScale is above the digits that any column holds, and bounds the text of a number.
const maxScale = 1 << 17

// interpret returns a value of a logical type in a form that needs no schema.
func interpret(s *connect.Schema, v any) (any, error) {
	if s == nil || s.Name == "" || v == nil {
		return v, nil
	}
	logical := logicalTypes[s.Name]
	if n, ok := values.Int(v); ok && logical.unit != 0 {
		return fromCount(logical.kind, logical.unit, n)
	}
	switch v := v.(type) {
	case time.Time:
		switch logical.kind {
		case kindDate:
			if days := v.Unix() / (24 * 60 * 60); days == math.MaxInt32 || days == math.MinInt32 {
				return fromCount(kindDate, 24*time.Hour, days)
			}
			return date{v.UTC()}, nil
		case kindTimestamp:
			if millis := v.UnixMilli(); millis == positiveInfinity || millis == negativeInfinity {
				return fromCount(kindTimestamp, time.Millisecond, millis)
			}
		case kindTime:
			return timeOfDay(v.Sub(time.Unix(0, 0))), nil
		}
	case string:
		if logical.kind == kindJSON {
			return jsonText(v), nil
		} else if strings.HasPrefix(s.Name, "io.debezium.time.Iso") {
			return strings.TrimSuffix(v, "Z"), nil // these have no zone, in spite of the letter
		}
	case []byte:
		if logical.kind == kindBits {
			return fromBits(v, s.Parameters["length"]), nil
		}
	case *connect.Struct:
		if s.Name == variableDecimal {
			return fromVariableDecimal(v)
		}
	}
	return v, nil
}

// fromBits reads bytes in little-endian order. The length is unknown for a column of varying length.
func fromBits(b []byte, length string) bitString {
	n := new(big.Int)
	for i := range b {
		n.Lsh(n, 8).Or(n, big.NewInt(int64(b[len(b)-1-i])))
	}
	width, err := strconv.Atoi(length)
	if err != nil || width > maxScale {
		width = 0
	}
	text := n.Text(2)
	return bitString(strings.Repeat("0", max(width-len(text), 0)) + text)
}

func fromVariableDecimal(s *connect.Struct) (any, error) {
	scale, hasScale := values.Int(s.Get("scale"))
	b, hasValue := s.Get("value").([]byte)
	if !hasScale || !hasValue {
		return nil, errors.New("the decimal lacks its scale or its value")
	}
	return connect.Decimal{Unscaled: values.FromTwosComplement(b), Scale: int(scale)}, nil
}

func describeValue(v any) string {
	switch v.(type) {
	case nil:
		return "null"
	case string:
		return "a string"
	case bool:
		return "a boolean"
	case int8, int16, int32, int64, float32, float64, connect.Decimal:
		return "a number"
	case []byte, bitString:
		return "binary"
	case date, wallTime, timeOfDay, interval, time.Time:
		return "a date or time"
	case []any:
		return "an array"
	case *connect.Struct, map[string]any, []connect.Entry, jsonText:
		return "an object"
	}
	return fmt.Sprintf("of Go type %T", v)
}
