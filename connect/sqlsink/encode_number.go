package sqlsink

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

var numberSyntax = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,4})?$`)

// notFinite maps the spellings of Go, Java and Debezium to PostgreSQL's.
var notFinite = map[string]string{
	"NaN": "NaN", "NAN": "NaN", "+Inf": "Infinity", "Infinity": "Infinity", "POSITIVE_INFINITY": "Infinity",
	"-Inf": "-Infinity", "-Infinity": "-Infinity", "NEGATIVE_INFINITY": "-Infinity",
}

// appendNumber leaves the range to the database, unless the column has a precision.
func appendNumber(b []byte, c *column, v any) ([]byte, error) {
	start := len(b)
	b, err := appendDigits(b, c, v)
	if err != nil || c.precision == 0 || b[len(b)-1] > '9' { // or it is not finite
		return b, err
	}
	if whole, _, _ := bytes.Cut(bytes.TrimLeft(b[start:], "+-0"), []byte(".")); len(whole) > max(c.precision-c.scale, 0) {
		return nil, fmt.Errorf("%.50s is out of range", b[start:])
	}
	return b, nil
}

func appendDigits(b []byte, c *column, v any) ([]byte, error) {
	exact := c.kind == kindInteger || c.kind == kindDecimal
	if n, ok := values.Int(v); ok && exact && c.scale >= 0 {
		return strconv.AppendInt(b, n, 10), nil
	}
	if f, ok := v.(float64); ok && exact && !math.IsNaN(f) && !math.IsInf(f, 0) { // the usual fraction, without a string
		text := strconv.AppendFloat(b, f, 'f', -1, 64)
		if _, fraction, _ := bytes.Cut(text[len(b):], []byte(".")); len(fraction) <= c.scale {
			return text, nil
		}
	}
	text, err := numberText(v)
	if err != nil {
		return nil, err
	}
	if name, ok := notFinite[text]; ok {
		if c.dialect != postgresDialect {
			return nil, fmt.Errorf("the value is %s", name)
		}
		return append(b, name...), nil
	}
	if !exact && !fitsFloat(c.kind, v, text) {
		return nil, fmt.Errorf("%.50s would be rounded", text)
	}
	if c.scale == anyScale {
		return append(b, text...), nil
	}
	return appendScaled(b, text, c.scale)
}

// numberText returns the decimal digits of a value. Those of a float are the fewest that identify
// it, which are the ones that a JSON document had.
func numberText(v any) (string, error) {
	if n, ok := values.Int(v); ok {
		return strconv.FormatInt(n, 10), nil
	}
	switch v := v.(type) {
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), nil
	case float32:
		return strconv.FormatFloat(float64(v), 'f', -1, 32), nil
	case bool:
		return strconv.Itoa(bit(v)), nil
	case interval:
		return strconv.FormatInt(int64(v), 10), nil
	case connect.Decimal:
		if v.Scale > maxScale || v.Scale < -maxScale {
			return "", fmt.Errorf("the decimal has scale %d", v.Scale)
		}
		return v.String(), nil
	case string:
		if len(v) > maxScale || notFinite[v] == "" && !numberSyntax.MatchString(v) {
			return "", errors.New("the value is a string that is not a number")
		}
		return v, nil
	}
	return "", mismatch(v)
}

// fitsFloat reports whether a float column holds the number exactly, or gives back its digits.
func fitsFloat(k kind, v any, text string) bool {
	bits := 64
	if k == kindFloat32 {
		bits = 32
	}
	switch v := v.(type) {
	case float32:
		return true
	case float64:
		if bits == 64 || float64(float32(v)) == v {
			return true
		}
	}
	f, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return false
	}
	want, _ := new(big.Rat).SetString(text)
	for _, places := range []int{-1, 15, 16} { // some programs write 0.1 as 0.10000000000000001
		if printed, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', places, bits)); want.Cmp(printed) == 0 {
			return true
		}
	}
	return want.Cmp(new(big.Rat).SetFloat64(f)) == 0
}

// appendScaled appends a number that must have at most scale digits after the point. A negative
// scale asks for that many zeros before it.
func appendScaled(b []byte, text string, scale int) ([]byte, error) {
	if _, fraction, _ := strings.Cut(text, "."); len(fraction) <= scale && !strings.ContainsAny(text, "eE") {
		return append(b, strings.TrimSuffix(text, ".")...), nil
	}
	n, _ := new(big.Rat).SetString(text)
	shift, _ := new(big.Rat).SetString("1e" + strconv.Itoa(scale))
	if !shift.Mul(shift, n).IsInt() {
		return nil, fmt.Errorf("%.50s would be rounded", text)
	}
	return append(b, n.FloatString(max(scale, 0))...), nil
}
