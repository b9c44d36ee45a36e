package streams

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strconv"

	"google.golang.org/protobuf/proto"
)

// Serde converts between values and their bytes in topics and stores. It never sees a null. It
// must be safe for concurrent use, and, for keys, always give equal values the same bytes.
//
// An error fails the record, unless it wraps one with the method SerdeFailure() (temporary bool),
// which says that the serde itself is at fault, as when a schema registry is down. Such a record is
// never skipped: the task waits and calls the serde again if the failure is temporary, and otherwise
// the application stops.
type Serde[T any] interface {
	// Encode appends the bytes of v to dst and returns the result.
	Encode(dst []byte, v T) ([]byte, error)
	// Decode returns the value of data. It must neither change nor keep data.
	Decode(data []byte) (T, error)
}

// The built-in serdes. Numbers have the bytes of Java's serdes: big-endian, with 8 for an int.
var (
	String  Serde[string]  = stringSerde{}
	Bytes   Serde[[]byte]  = bytesSerde{}
	Int     Serde[int]     = longSerde[int]{}
	Int32   Serde[int32]   = int32Serde{}
	Int64   Serde[int64]   = longSerde[int64]{}
	Float64 Serde[float64] = float64Serde{}
	// Decimal writes an integer as text, such as "-42".
	Decimal Serde[int64] = decimalSerde{}
)

// JSON returns a serde that uses package encoding/json.
func JSON[T any]() Serde[T] { return jsonSerde[T]{} }

// Protobuf returns a serde for a generated message type, as in Protobuf[*pb.Order](). It writes
// plain messages, without the header of a schema registry.
func Protobuf[T proto.Message]() Serde[T] { return protobufSerde[T]{} }

type stringSerde struct{}

func (stringSerde) Encode(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil }
func (stringSerde) Decode(data []byte) (string, error)          { return string(data), nil }

type bytesSerde struct{}

func (bytesSerde) Encode(dst, v []byte) ([]byte, error) { return append(dst, v...), nil }
func (bytesSerde) Decode(data []byte) ([]byte, error)   { return bytes.Clone(data), nil }

type longSerde[T int | int64] struct{}

func (longSerde[T]) Encode(dst []byte, v T) ([]byte, error) {
	return binary.BigEndian.AppendUint64(dst, uint64(v)), nil
}

func (longSerde[T]) Decode(data []byte) (T, error) {
	if len(data) != 8 {
		return 0, sizeError(data, 8)
	}
	return T(binary.BigEndian.Uint64(data)), nil
}

type int32Serde struct{}

func (int32Serde) Encode(dst []byte, v int32) ([]byte, error) {
	return binary.BigEndian.AppendUint32(dst, uint32(v)), nil
}

func (int32Serde) Decode(data []byte) (int32, error) {
	if len(data) != 4 {
		return 0, sizeError(data, 4)
	}
	return int32(binary.BigEndian.Uint32(data)), nil
}

type float64Serde struct{}

func (float64Serde) Encode(dst []byte, v float64) ([]byte, error) {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(v)), nil
}

func (float64Serde) Decode(data []byte) (float64, error) {
	if len(data) != 8 {
		return 0, sizeError(data, 8)
	}
	return math.Float64frombits(binary.BigEndian.Uint64(data)), nil
}

func sizeError(data []byte, want int) error {
	return fmt.Errorf("a binary number has %d bytes, and this has %d; for integers written as text, use streams.Decimal", want, len(data))
}

type decimalSerde struct{}

func (decimalSerde) Encode(dst []byte, v int64) ([]byte, error) {
	return strconv.AppendInt(dst, v, 10), nil
}

func (decimalSerde) Decode(data []byte) (int64, error) {
	v, err := strconv.ParseInt(string(bytes.TrimSpace(data)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%.40q is not a decimal integer of at most 64 bits", data)
	}
	return v, nil
}

type jsonSerde[T any] struct{}

func (jsonSerde[T]) Encode(dst []byte, v T) ([]byte, error) {
	// Through a pointer, so that a MarshalJSON method on *T is used, as UnmarshalJSON is.
	data, err := json.Marshal(&v)
	return append(dst, data...), err
}

func (jsonSerde[T]) Decode(data []byte) (v T, err error) {
	// The first record of a file that was piped into a topic may have a byte order mark.
	err = json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), &v)
	return v, err
}

type protobufSerde[T proto.Message] struct{}

func (protobufSerde[T]) Encode(dst []byte, v T) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, v)
}

func (protobufSerde[T]) Decode(data []byte) (T, error) {
	var zero T
	v := zero.ProtoReflect().New().Interface().(T)
	return v, proto.Unmarshal(data, v)
}

// The names of the formats are stored in the layouts of stores, so they never change.

func (stringSerde) format() string      { return "text" }
func (bytesSerde) format() string       { return "bytes" }
func (longSerde[T]) format() string     { return "binary" }
func (int32Serde) format() string       { return "binary" }
func (float64Serde) format() string     { return "binary" }
func (decimalSerde) format() string     { return "text" }
func (jsonSerde[T]) format() string     { return "JSON" }
func (protobufSerde[T]) format() string { return "Protobuf" }
