package converters

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func numberPlugins() []connect.Plugin {
	plugin := func(name, what string, t connect.Type, size int) connect.Plugin {
		return stateless("converters."+name+"Converter", "Reads and writes "+what+".",
			numberConverter{&connect.Schema{Type: t, Optional: true}, size})
	}
	return []connect.Plugin{
		plugin("Boolean", "a boolean as one byte, 0 or 1", connect.TypeBoolean, 1),
		plugin("Short", "an int16 as 2 bytes, big-endian", connect.TypeInt16, 2),
		plugin("Integer", "an int32 as 4 bytes, big-endian", connect.TypeInt32, 4),
		plugin("Long", "an int64 as 8 bytes, big-endian", connect.TypeInt64, 8),
		plugin("Float", "a float32 as 4 bytes, big-endian", connect.TypeFloat32, 4),
		plugin("Double", "a float64 as 8 bytes, big-endian", connect.TypeFloat64, 8),
	}
}

// numberConverter converts the values of one type of fixed size.
type numberConverter struct {
	schema *connect.Schema
	size   int
}

func (c numberConverter) Encode(_ context.Context, _ string, d connect.Data) ([]byte, error) {
	switch want := c.schema.Type; {
	case want == connect.TypeBoolean && d.Schema != nil && d.Schema.Type != want:
		return nil, wrongConverter(want, string(d.Schema.Type))
	case d.Value == nil:
		return nil, nil
	case values.TypeOf(d.Value) != want:
		return nil, wrongConverter(want, values.TypeName(d.Value))
	}
	return binary.Append(nil, binary.BigEndian, d.Value)
}

func (c numberConverter) Decode(_ context.Context, _ string, b []byte) (connect.Data, error) {
	d := connect.Data{Schema: c.schema}
	if b == nil {
		return d, nil
	}
	if len(b) != c.size {
		return connect.Data{}, fmt.Errorf("a value of type %s has length %d, not %d", c.schema.Type, c.size, len(b))
	}
	switch c.schema.Type {
	case connect.TypeBoolean:
		if b[0] > 1 {
			return connect.Data{}, errors.New("a boolean must be the byte 0 or 1")
		}
		d.Value = b[0] == 1
	case connect.TypeInt16:
		d.Value = int16(binary.BigEndian.Uint16(b))
	case connect.TypeInt32:
		d.Value = int32(binary.BigEndian.Uint32(b))
	case connect.TypeInt64:
		d.Value = int64(binary.BigEndian.Uint64(b))
	case connect.TypeFloat32:
		d.Value = math.Float32frombits(binary.BigEndian.Uint32(b))
	case connect.TypeFloat64:
		d.Value = math.Float64frombits(binary.BigEndian.Uint64(b))
	}
	return d, nil
}
