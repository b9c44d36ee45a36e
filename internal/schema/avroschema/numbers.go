package avroschema

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

// respell spells the numbers within v as Java does after parsing them. It modifies v's items.
func respell(v jsontree.Value) jsontree.Value {
	for i, item := range v.Items {
		v.Items[i] = respell(item)
	}
	switch {
	case v.Kind != jsontree.Number:
	case v.Text == "-0":
		v.Text = "0"
	case strings.ContainsAny(v.Text, ".eE"):
		return asJavaFloat(v, 64)
	}
	return v
}

// defaultOf returns a field's default as Java holds it: that of a float or a double may be quoted.
func defaultOf(typ *node, v jsontree.Value) jsontree.Value {
	if v.Kind == jsontree.String && (typ.kind == kindFloat || typ.kind == kindDouble) {
		if _, err := strconv.ParseFloat(v.Text, 64); err == nil {
			return asJavaFloat(v, 64)
		}
	}
	return respell(v)
}

// asJavaFloat spells the number in v.Text as Java's Double.toString or Float.toString does.
func asJavaFloat(v jsontree.Value, bits int) jsontree.Value {
	f, _ := strconv.ParseFloat(v.Text, bits) // out of range, it is an infinity
	if name := jsontree.NonFiniteName(f); name != "" {
		v.Kind, v.Text = jsontree.String, name
		return v
	}
	format := byte('E')
	if abs := math.Abs(f); abs == 0 || 1e-3 <= abs && abs < 1e7 {
		format = 'f'
	}
	digits, exponent, scientific := strings.Cut(strconv.FormatFloat(f, format, -1, bits), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if scientific {
		e, _ := strconv.Atoi(exponent)
		digits += "E" + strconv.Itoa(e)
	}
	v.Kind, v.Text = jsontree.Number, digits
	return v
}

// unscaled returns a decimal number times 10^scale, if that is an integer of at most digitsMax digits.
func unscaled(number string, scale, digitsMax int) (*big.Int, bool) {
	mantissa, exponent, scientific := strings.Cut(strings.ToLower(number), "e")
	if scientific {
		e, err := strconv.ParseInt(exponent, 10, 24)
		if err != nil {
			return nil, false
		}
		scale += int(e)
	}
	mantissa, negative := strings.CutPrefix(mantissa, "-")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := whole + fraction
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return nil, false
	}
	significant := strings.TrimRight(digits, "0")
	zeros := scale - len(fraction) + len(digits) - len(significant)
	if significant = strings.TrimLeft(significant, "0"); significant == "" {
		return new(big.Int), true
	}
	if zeros < 0 || len(significant)+zeros > digitsMax {
		return nil, false
	}
	n, _ := new(big.Int).SetString(significant+strings.Repeat("0", zeros), 10)
	if negative {
		n.Neg(n)
	}
	return n, true
}

// integerOf returns the value of a JSON number that is an integer of this many bits, as 1e3 is.
func integerOf(v *jsontree.Value, bits int) (int64, bool) {
	if v.Kind != jsontree.Number {
		return 0, false
	}
	if i, err := strconv.ParseInt(v.Text, 10, bits); err == nil {
		return i, true
	}
	n, ok := unscaled(v.Text, 0, len("9223372036854775807"))
	if !ok {
		return 0, false
	}
	i, err := strconv.ParseInt(n.String(), 10, bits)
	return i, err == nil
}
