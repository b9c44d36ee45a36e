package mapping

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// An Encoder appends the payload for a value of one Connect schema. It is not safe for concurrent use.
type Encoder func(b []byte, v any) ([]byte, error)

// A Decoder reads the payloads of one registered schema. It is not safe for concurrent use.
type Decoder struct {
	Schema *connect.Schema // nil for values without a schema
	Decode func(payload []byte) (any, error)
	// Size estimates the decoder's memory in bytes.
	Size int
}

// ValuesMax bounds how many more values than bytes a payload may have. Empty records and absent
// fields take no bytes, so a short payload could otherwise fill the memory.
const ValuesMax = 1 << 22

// ErrTooManyValues is the error for a payload beyond ValuesMax.
var ErrTooManyValues = fmt.Errorf("the record holds more than %d values", ValuesMax)

// ValueError returns the error for a value of another Go type than its schema says.
func ValueError(v any) error {
	if v == nil {
		return values.ErrRequired
	}
	return fmt.Errorf("a value of type %s does not fit its schema", values.TypeName(v))
}

// Typed returns the Encoder for values of one Go type.
func Typed[T any](write func(b []byte, v T) []byte) Encoder {
	return func(b []byte, v any) ([]byte, error) {
		typed, ok := v.(T)
		if !ok {
			return nil, ValueError(v)
		}
		return write(b, typed), nil
	}
}

// IsInteger reports whether a type is one of the four for whole numbers.
func IsInteger(t connect.Type) bool {
	return t == connect.TypeInt64 || t == connect.TypeInt32 || t == connect.TypeInt16 || t == connect.TypeInt8
}

// Number returns a whole number, or the number that stands for a date, time or timestamp.
func Number(s *connect.Schema, v any) (int64, error) {
	if t, ok := v.(time.Time); ok && values.IsTemporal(s.Name) {
		return values.TimeNumber(s.Name, t)
	}
	if n, ok := values.Int(v); ok {
		return n, nil
	}
	return 0, ValueError(v)
}

// FromNumber is the inverse of Number.
func FromNumber(s *connect.Schema, n int64) (any, error) {
	if values.IsTemporal(s.Name) {
		return values.TimeFromNumber(s.Name, n)
	}
	return values.Narrow(n, s.Type)
}

// Decimal returns a decimal at a scale, or an error if that would lose digits.
func Decimal(v any, scale int) (connect.Decimal, error) {
	d, ok := v.(connect.Decimal)
	if !ok {
		return d, ValueError(v)
	}
	if d.Scale < -values.MaxScale || d.Scale > values.MaxScale {
		return d, fmt.Errorf("the decimal's scale is beyond ±%d", values.MaxScale)
	}
	if d, ok = values.Rescale(d, scale); !ok {
		return d, fmt.Errorf("the decimal has more digits after the point than its schema's scale of %d", scale)
	}
	return d, nil
}

// StructValues returns a function that gives the values of a struct of s.
func StructValues(s *connect.Schema) func(v any) ([]any, error) {
	checked := s // the last schema that was found to have the fields of s
	return func(v any) ([]any, error) {
		record, ok := v.(*connect.Struct)
		switch {
		case !ok || record == nil:
			return nil, ValueError(v)
		case len(record.Values) != len(s.Fields), record.Schema != checked && (record.Schema == nil || !SameFields(s, record.Schema)):
			return nil, errors.New("the struct does not match its schema")
		}
		checked = record.Schema
		return record.Values, nil
	}
}

// Fallback returns what is written in place of a field's null. keepNulls is ignore.default.for.nullables.
func Fallback(s *connect.Schema, keepNulls bool) any {
	if s.Optional && keepNulls {
		return nil
	}
	return s.Default
}

// ErrNotText is the error for a string that is not UTF-8, which both binary formats require.
var ErrNotText = errors.New("the string is not UTF-8; use the type bytes for it")

// Text returns the Encoder for strings.
func Text(write func(b []byte, text string) []byte) Encoder {
	return func(b []byte, v any) ([]byte, error) {
		text, ok := v.(string)
		if !ok {
			return nil, ValueError(v)
		} else if !utf8.ValidString(text) {
			return nil, ErrNotText
		}
		return write(b, text), nil
	}
}

// LossySetting lets a converter change or drop what the other side cannot hold.
const LossySetting = "allow.lossy.values"

// LossError returns the error for a loss that LossySetting would allow. result says what it would do.
func LossError(problem, result string) error {
	return fmt.Errorf("%s; set %s=true to %s", problem, LossySetting, result)
}

// CheckUnion returns an error if several members of a union are set, since a format holds only one.
func CheckUnion(members []any) error {
	isSet := func(v any) bool { return v != nil }
	if first := slices.IndexFunc(members, isSet); slices.ContainsFunc(members[first+1:], isSet) {
		return errors.New("several fields of a union are set")
	}
	return nil
}

// CheckLogical returns an error if a registered schema gives a logical type's name to another type.
func CheckLogical(s *connect.Schema) error {
	if s.Name == connect.LogicalDecimal && s.Type != connect.TypeBytes || values.IsTemporal(s.Name) && !IsInteger(s.Type) {
		return fmt.Errorf("%s cannot be of type %s", s.Name, s.Type)
	}
	return nil
}
