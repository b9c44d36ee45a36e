package cdc

import (
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"strconv"
	"time"

	"github.com/moldau/moldau/connect"
)

// A Column is a column of a table.
type Column struct {
	Name string
	// Key is the column's place in the primary key, from 1, or 0.
	Key     int
	NotNull bool
	// Map returns a new mapping. It is called again if a required field has to become optional.
	Map func(Form) *Mapping
}

// A Form is what the config and the rows ask of a column's field.
type Form struct {
	Optional bool
	// Text asks for a plain string, whatever the column's type.
	Text bool
	// Hidden says that a mask replaces the values, so that the schema must not show the default.
	Hidden bool
}

// A Mapping converts the values of one column. It is not safe for concurrent use.
type Mapping struct {
	Schema *connect.Schema
	// Parse converts the Text of a cell. It can return a value together with a [Loss].
	Parse func(text string) (any, error)
	// Zero fills a required field whose cell is [Absent]. If it is nil, the schema decides.
	Zero any
	// Placeholder stands for a cell that is [Unchanged]. It is nil if the type cannot hold one.
	Placeholder any
	// Characters is the declared length of a character type, to which a hash is cut, or 0.
	Characters int
	// Numeric says that a string holds a number, which a mask must not cut.
	Numeric bool
}

func (m *Mapping) zero() any {
	if m.Zero != nil {
		return m.Zero
	}
	return zeroOf(m.Schema)
}

var zeros = map[connect.Type]any{
	connect.TypeBoolean: false, connect.TypeInt8: int8(0), connect.TypeInt16: int16(0), connect.TypeInt32: int32(0), connect.TypeInt64: int64(0),
	connect.TypeFloat32: float32(0), connect.TypeFloat64: 0.0, connect.TypeString: "", connect.TypeBytes: []byte{}, connect.TypeArray: []any{},
}

func zeroOf(s *connect.Schema) any {
	switch {
	case s.Optional:
		return nil
	case s.Name == connect.LogicalDecimal:
		scale, _ := strconv.Atoi(s.Parameters["scale"])
		return connect.Decimal{Unscaled: new(big.Int), Scale: scale}
	case s.Name == connect.LogicalDate, s.Name == connect.LogicalTime, s.Name == connect.LogicalTimestamp:
		return time.Unix(0, 0).UTC()
	case s.Name == "io.debezium.time.ZonedTimestamp":
		return "1970-01-01T00:00:00Z"
	case s.Type == connect.TypeStruct:
		value := connect.NewStruct(s)
		for i, f := range s.Fields {
			value.Values[i] = zeroOf(f.Schema)
		}
		return value
	}
	return zeros[s.Type]
}

// Named returns a schema with one of Debezium's logical types.
func Named(t connect.Type, name string) *connect.Schema {
	return &connect.Schema{Type: t, Name: "io.debezium." + name, Version: 1}
}

// BinaryEncoder returns the encoding that a value of binary.handling.mode names, or nil for bytes.
func BinaryEncoder(mode string) func([]byte) string {
	return map[string]func([]byte) string{
		"base64": base64.StdEncoding.EncodeToString, "base64-url-safe": base64.URLEncoding.EncodeToString, "hex": hex.EncodeToString,
	}[mode]
}
