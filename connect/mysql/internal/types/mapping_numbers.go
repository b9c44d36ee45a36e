package types

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

var lossOfSign = &cdc.Loss{Reason: "the number is above 2^63-1, and would become negative; set bigint.unsigned.handling.mode=precise"}

// unsignedDigits is the precision of BIGINT UNSIGNED.
const unsignedDigits = 20

func (o Options) integer(c Column) *cdc.Mapping {
	switch {
	case c.Type == "year":
		return &cdc.Mapping{Schema: cdc.Named(connect.TypeInt32, "time.Year"), Parse: parseInteger[int32](32)}
	case c.Type == "tinyint" && !c.Unsigned:
		return plain(connect.TypeInt8, parseInteger[int8](8))
	case c.Type == "tinyint", c.Type == "smallint" && !c.Unsigned:
		return plain(connect.TypeInt16, parseInteger[int16](16))
	case c.Type == "smallint", c.Type == "mediumint", c.Type == "int" && !c.Unsigned:
		return plain(connect.TypeInt32, parseInteger[int32](32))
	case c.Type == "int", !c.Unsigned:
		return plain(connect.TypeInt64, parseInteger[int64](64))
	case o.unsignedMode == "precise":
		return precise(unsignedDigits, 0)
	}
	return plain(connect.TypeInt64, func(cell string) (any, error) {
		n, err := strconv.ParseUint(cell, 10, 64)
		if err != nil {
			return nil, err
		}
		return cdc.Lossy(int64(n), n > math.MaxInt64, lossOfSign)
	})
}

func parseInteger[T int8 | int16 | int32 | int64](size int) func(string) (any, error) {
	return func(cell string) (any, error) {
		n, err := strconv.ParseInt(cell, 10, size)
		return T(n), err
	}
}

func (c Column) float() *cdc.Mapping {
	if c.Type == "double" || c.scaled {
		return plain(connect.TypeFloat64, func(cell string) (any, error) { return strconv.ParseFloat(cell, 64) })
	}
	return plain(connect.TypeFloat32, func(cell string) (any, error) {
		f, err := strconv.ParseFloat(cell, 32)
		return float32(f), err
	})
}

func (o Options) decimal(c Column) *cdc.Mapping {
	switch o.decimalMode {
	case "double":
		return plain(connect.TypeFloat64, cdc.ParseDouble)
	case "string":
		return c.text()
	}
	return precise(c.Length, c.Scale)
}

func precise(precision, scale int) *cdc.Mapping {
	s := connect.DecimalSchema(scale)
	s.Parameters["connect.decimal.precision"] = strconv.Itoa(precision)
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) { return cdc.ParseDecimal(cell) }}
}

func (c Column) bits() *cdc.Mapping {
	if c.Length == 1 {
		return plain(connect.TypeBoolean, func(cell string) (any, error) { return strconv.ParseBool(cell) })
	}
	s := cdc.Named(connect.TypeBytes, "data.Bits")
	s.Parameters = map[string]string{"length": strconv.Itoa(c.Length)}
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		n, err := strconv.ParseUint(cell, 10, 64)
		return binary.LittleEndian.AppendUint64(nil, n)[:(c.Length+7)/8], err
	}}
}
