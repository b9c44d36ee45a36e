package format

import (
	"bytes"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// An inferred number knows how many digits its values have before and after the point, so that
// whole numbers, floats and decimals can share a column of decimals. A float counts as the shortest
// decimal that identifies it, which is the number that its JSON text had.
var (
	intType  = &dataType{kind: connect.TypeInt64, optional: true, digits: 16}
	wideType = &dataType{kind: connect.TypeInt64, optional: true, digits: 19, wide: true}
)

func inferFloat(f float64) *dataType {
	t := &dataType{kind: connect.TypeFloat64, optional: true, digits: math.MaxInt32 / 2} // more than any decimal has
	var buffer [32]byte
	if mantissa, exponent, finite := bytes.Cut(strconv.AppendFloat(buffer[:0], math.Abs(f), 'e', -1, 64), []byte("e")); finite {
		power, _ := strconv.Atoi(string(exponent))
		t.digits = max(power+1, 0)
		t.scale = max(len(bytes.TrimPrefix(mantissa[1:], []byte(".")))-power, 0)
	}
	return t
}

func inferDecimal(d connect.Decimal) *dataType {
	length := len(strings.TrimPrefix(connect.Decimal{Unscaled: d.Unscaled}.String(), "-"))
	t := &dataType{kind: kindDecimal, optional: true, digits: max(length-d.Scale, 0), scale: max(d.Scale, 0)}
	t.precision = max(defaultPrecision, t.digits+t.scale)
	return t
}

func (t *dataType) isNumber() bool {
	return t.kind == connect.TypeInt64 || t.kind == connect.TypeFloat64 || t.kind == kindDecimal
}

// mergeNumbers is merge for two numbers.
func mergeNumbers(a, b *dataType) *dataType {
	m := dataType{
		kind: connect.TypeInt64, optional: true, wide: a.wide || b.wide,
		digits: max(a.digits, b.digits), scale: max(a.scale, b.scale), precision: max(a.precision, b.precision),
	}
	switch {
	case a.kind == kindDecimal || b.kind == kindDecimal:
		if m.kind = kindDecimal; m.digits+m.scale > m.precision {
			return nil
		}
	case a.kind == connect.TypeFloat64 || b.kind == connect.TypeFloat64:
		if m.kind = connect.TypeFloat64; m.wide {
			return nil
		}
	}
	if m.kind == a.kind && m.wide == a.wide && m.digits == a.digits && m.scale == a.scale && m.precision == a.precision {
		return a
	}
	return new(m)
}

// decimalText returns a decimal as a row has it.
func decimalText(digits string, scale int) string { return digits + "/" + strconv.Itoa(scale) }

// unscaled returns a number of a row for a column of decimals, which is known to hold it.
func (t *dataType) unscaled(v any) *big.Int {
	var d connect.Decimal
	switch v := v.(type) {
	case int64:
		d.Unscaled = big.NewInt(v)
	case float64:
		d, _ = values.ParseDecimal(strconv.FormatFloat(v, 'e', -1, 64))
	case string:
		digits, scale, _ := strings.Cut(v, "/")
		d.Unscaled, _ = new(big.Int).SetString(digits, 10)
		d.Scale, _ = strconv.Atoi(scale)
	}
	d, _ = values.Rescale(d, t.scale)
	return d.Unscaled
}
