package values

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/connect"
)

// MillisPerDay is the length of a day in milliseconds.
const MillisPerDay = 24 * 60 * 60 * 1000

// ErrRequired is the error for a null where the schema allows none.
var ErrRequired = errors.New("the value is null or missing, but its schema is not optional")

// TypeOf returns the type of a value, or "" for nil, a decimal, a time, and anything that is no value.
func TypeOf(v any) connect.Type {
	switch v.(type) {
	case bool:
		return connect.TypeBoolean
	case int8:
		return connect.TypeInt8
	case int16:
		return connect.TypeInt16
	case int32:
		return connect.TypeInt32
	case int64:
		return connect.TypeInt64
	case float32:
		return connect.TypeFloat32
	case float64:
		return connect.TypeFloat64
	case string:
		return connect.TypeString
	case []byte:
		return connect.TypeBytes
	case []any:
		return connect.TypeArray
	case map[string]any, []connect.Entry:
		return connect.TypeMap
	case *connect.Struct:
		return connect.TypeStruct
	}
	return ""
}

// TypeName names the type of a value for a message.
func TypeName(v any) string {
	switch v.(type) {
	case nil:
		return "null"
	case connect.Decimal:
		return "decimal"
	case time.Time:
		return "date or time"
	}
	if t := TypeOf(v); t != "" {
		return string(t)
	}
	return fmt.Sprintf("Go type %T", v)
}

// Int returns the value of a whole number of any width.
func Int(v any) (int64, bool) {
	switch v := v.(type) {
	case int64:
		return v, true
	case int32:
		return int64(v), true
	case int16:
		return int64(v), true
	case int8:
		return int64(v), true
	}
	return 0, false
}

// Narrow returns n as a value of one of the four integer types, or an error if it does not fit.
func Narrow(n int64, t connect.Type) (any, error) {
	switch {
	case t == connect.TypeInt64:
		return n, nil
	case t == connect.TypeInt32 && n == int64(int32(n)):
		return int32(n), nil
	case t == connect.TypeInt16 && n == int64(int16(n)):
		return int16(n), nil
	case t == connect.TypeInt8 && n == int64(int8(n)):
		return int8(n), nil
	}
	return nil, RangeError(t)
}

// RangeError returns the error for a number that a type cannot hold.
func RangeError(t connect.Type) error {
	return fmt.Errorf("the number is outside the range of %s", t)
}

// IsTemporal reports whether a schema's name is that of a date, a time of day or a timestamp.
func IsTemporal(name string) bool {
	return name == connect.LogicalTimestamp || name == connect.LogicalDate || name == connect.LogicalTime
}

var errTimeOfDay = fmt.Errorf("a time of day must be between 0 and %d milliseconds", MillisPerDay)

// TimeNumber returns the number that stands for t in the logical type: days for a date, otherwise
// milliseconds. It returns the nearest number even with an error.
func TimeNumber(logical string, t time.Time) (int64, error) {
	millis := t.UnixMilli()
	switch {
	case logical == connect.LogicalDate && millis%MillisPerDay != 0:
		return millis / MillisPerDay, errors.New("a date must be at midnight UTC")
	case logical == connect.LogicalDate:
		return millis / MillisPerDay, nil
	case logical == connect.LogicalTime && (millis < 0 || millis > MillisPerDay):
		return millis, errTimeOfDay
	}
	return millis, nil
}

// TimeFromNumber is the inverse of [TimeNumber].
func TimeFromNumber(logical string, n int64) (time.Time, error) {
	switch {
	case logical == connect.LogicalDate && n != int64(int32(n)):
		return time.Time{}, RangeError(connect.TypeInt32)
	case logical == connect.LogicalDate:
		n *= MillisPerDay
	case logical == connect.LogicalTime && (n < 0 || n > MillisPerDay):
		return time.Time{}, errTimeOfDay
	}
	return time.UnixMilli(n).UTC(), nil
}

// The ISO 8601 forms in which Kafka Connect writes times as text.
const (
	DateLayout      = "2006-01-02"
	TimeLayout      = "15:04:05.000Z"
	TimestampLayout = DateLayout + "T" + TimeLayout
)

// Layout returns the shortest of those forms that holds t.
func Layout(t time.Time) string {
	switch millis := t.UnixMilli(); {
	case millis >= 0 && millis < MillisPerDay:
		return TimeLayout
	case millis%MillisPerDay == 0:
		return DateLayout
	}
	return TimestampLayout
}
