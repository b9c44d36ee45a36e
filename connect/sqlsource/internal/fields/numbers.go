package fields

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

const (
	// openScale is the scale of a numeric that declares none, as in Confluent's connector.
	openScale = 127
	// int64Digits is the number of digits that every int64 holds.
	int64Digits = 18
)

func (o Options) number(c db.Column) (*connect.Schema, parser) {
	switch o.mappedKind(c) {
	case db.Bits:
		schema, parse := integer[int8](connect.TypeInt8)
		return schema, func(text string) (any, error) { return parse(bitsAsNumber(text)) }
	case db.Int8:
		return integer[int8](connect.TypeInt8)
	case db.Int16:
		return integer[int16](connect.TypeInt16)
	case db.Int32:
		return integer[int32](connect.TypeInt32)
	case db.Int64:
		return integer[int64](connect.TypeInt64)
	case db.Float32:
		return &connect.Schema{Type: connect.TypeFloat32}, func(text string) (any, error) {
			f, err := strconv.ParseFloat(text, 32)
			return float32(f), err
		}
	case db.Float64:
		return &connect.Schema{Type: connect.TypeFloat64}, func(text string) (any, error) {
			if c.Kind != db.Numeric {
				return strconv.ParseFloat(text, 64)
			}
			f, err := cdc.ParseDouble(text)
			if err != nil {
				return nil, errors.New("has more digits than the double that numeric.mapping asks for")
			}
			return f, nil
		}
	}
	return decimal(c)
}

// mappedKind applies numeric.mapping.
func (o Options) mappedKind(c db.Column) db.Kind {
	fits := strings.HasPrefix(o.Numeric, "best_fit")
	switch digits := c.Precision - min(c.Scale, 0); {
	case c.Kind != db.Numeric, c.Precision == 0, o.Numeric == "none", c.Scale != 0 && !fits:
		return c.Kind
	case c.Scale > 0 && (digits <= int64Digits || o.Numeric == "best_fit_eager_double"):
		return db.Float64
	case digits > int64Digits:
		return c.Kind
	case digits > 9:
		return db.Int64
	case digits > 4:
		return db.Int32
	case digits > 2:
		return db.Int16
	}
	return db.Int8
}

func integer[T int8 | int16 | int32 | int64](t connect.Type) (*connect.Schema, parser) {
	return &connect.Schema{Type: t}, func(text string) (any, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || int64(T(n)) != n {
			return nil, fmt.Errorf("does not fit an %s", t)
		}
		return T(n), nil
	}
}

func bitsAsNumber(text string) string { return new(big.Int).SetBytes([]byte(text)).String() }

func decimal(c db.Column) (*connect.Schema, parser) {
	scale := max(c.Scale, 0)
	if c.Precision == 0 {
		scale = openScale
	}
	schema := connect.DecimalSchema(scale)
	if c.Precision > 0 {
		schema.Parameters["connect.decimal.precision"] = strconv.Itoa(max(c.Precision-min(c.Scale, 0), scale))
	}
	return schema, func(text string) (any, error) {
		whole, fraction, _ := strings.Cut(TrimFraction(text), ".")
		d, err := cdc.ParseDecimal(whole + "." + fraction + strings.Repeat("0", max(scale-len(fraction), 0)))
		if err != nil || d.Scale != scale {
			return nil, fmt.Errorf("does not fit a decimal of scale %d", scale)
		}
		return d, nil
	}
}

// TrimFraction removes the trailing zeros of a text that ends in a decimal fraction.
func TrimFraction(text string) string {
	if !strings.HasSuffix(strings.TrimRight(text, "0123456789"), ".") {
		return text
	}
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}
