package types

import (
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/internal/connect/values"
)

func (o *Options) number(t *Type) *Mapping {
	switch t.Name {
	case "bool":
		return boolean("t")
	case "int2":
		return integer[int16](connect.TypeInt16, 16)
	case "int4":
		return integer[int32](connect.TypeInt32, 32)
	case "int8", "oid":
		return integer[int64](connect.TypeInt64, 64)
	case "float4":
		return float[float32](connect.TypeFloat32, 32)
	case "float8":
		return float[float64](connect.TypeFloat64, 64)
	case "numeric":
		return o.numeric(t.Modifier)
	case "money":
		return o.money(int(t.Modifier))
	case "bit", "varbit":
		return o.bits(t)
	}
	return nil
}

func boolean(truth string) *Mapping {
	return &Mapping{Schema: &connect.Schema{Type: connect.TypeBoolean}, Zero: false, Parse: func(text string) (any, error) { return text == truth, nil }}
}

func integer[T int16 | int32 | int64](t connect.Type, bits int) *Mapping {
	return &Mapping{Schema: &connect.Schema{Type: t}, Zero: T(0), Parse: func(text string) (any, error) {
		n, err := strconv.ParseInt(text, 10, bits)
		return T(n), err
	}}
}

func float[T float32 | float64](t connect.Type, bits int) *Mapping {
	return &Mapping{Schema: &connect.Schema{Type: t}, Zero: T(0), Parse: func(text string) (any, error) {
		f, err := strconv.ParseFloat(text, bits)
		return T(f), err
	}}
}

func (o *Options) numeric(modifier int32) *Mapping {
	// After a header of 4, the upper half of the modifier is the precision, and 11 signed bits the scale.
	precision, scale := int(modifier-4)>>16, (int(modifier-4)&0x7ff^1024)-1024
	if modifier < 0 {
		scale = 0
	}
	switch {
	case o.Decimal == "double":
		return &Mapping{Schema: &connect.Schema{Type: connect.TypeFloat64}, Zero: float64(0), Parse: cdc.ParseDouble}
	case o.Decimal == "string":
		m := o.text("")
		m.Zero = connect.Decimal{Scale: scale}.String()
		m.Parse = func(text string) (any, error) {
			if special, ok := specialNumbers[text]; ok {
				return special, nil
			}
			return text, nil
		}
		return m
	case modifier < 0:
		return variableScale()
	}
	m := decimal(scale)
	m.Schema.Parameters["connect.decimal.precision"] = strconv.Itoa(precision)
	return m
}

var specialNumbers = map[string]string{"NaN": "NAN", "Infinity": "POSITIVE_INFINITY", "-Infinity": "NEGATIVE_INFINITY"}

func decimal(scale int) *Mapping {
	return &Mapping{Schema: connect.DecimalSchema(scale), Zero: connect.Decimal{Unscaled: new(big.Int), Scale: scale}, Parse: func(text string) (any, error) {
		d, err := cdc.ParseDecimal(text)
		d, exact := values.Rescale(d, scale)
		if !exact {
			err = fmt.Errorf("the number has more than %d digits after the point", scale)
		}
		return d, err
	}}
}

func variableScale() *Mapping {
	s := cdc.Named(connect.TypeStruct, "data.VariableScaleDecimal")
	s.Doc = "Variable scaled decimal"
	s.Fields = []connect.Field{{Name: "scale", Schema: &connect.Schema{Type: connect.TypeInt32}}, {Name: "value", Schema: &connect.Schema{Type: connect.TypeBytes}}}
	return &Mapping{Schema: s, Zero: &connect.Struct{Schema: s, Values: []any{int32(0), []byte{0}}}, Parse: func(text string) (any, error) {
		if strings.Contains(text, ".") {
			text = strings.TrimRight(text, "0")
		}
		d, err := cdc.ParseDecimal(text)
		if err != nil {
			return nil, err
		}
		return &connect.Struct{Schema: s, Values: []any{int32(d.Scale), values.TwosComplement(d.Unscaled)}}, nil
	}}
}

// money reads only the digits and the sign, because the rest depends on the server's locale.
func (o *Options) money(serverScale int) *Mapping {
	m := o.numeric(-1)
	if o.Decimal == "precise" {
		m = decimal(o.MoneyScale)
	}
	parse := m.Parse
	m.Parse = func(text string) (any, error) {
		if serverScale >= 0 && serverScale != o.MoneyScale {
			return nil, fmt.Errorf("the server's money has %d digits after the point; set money.fraction.digits=%[1]d", serverScale)
		}
		d, err := cdc.ParseDecimal(strings.Map(func(r rune) rune {
			if r < '0' || r > '9' {
				return -1
			}
			return r
		}, text))
		if err != nil {
			return nil, err
		}
		if d.Scale = o.MoneyScale; strings.ContainsAny(text, "-(") {
			d.Unscaled.Neg(d.Unscaled)
		}
		return parse(d.String())
	}
	return m
}

// bits maps a string of bits to the little-endian bytes of the number that it spells. A reader pads
// that number to the schema's length or, without one, takes its digits as they are.
func (o *Options) bits(t *Type) *Mapping {
	length := int(t.Modifier)
	if length == 1 {
		m := boolean("1")
		m.Parse = func(text string) (any, error) { return cdc.Lossy(text == "1", text == "", lossOfLength) }
		return m
	} else if length < 0 {
		length = math.MaxInt32
	}
	s := cdc.Named(connect.TypeBytes, "data.Bits")
	s.Parameters = map[string]string{"length": strconv.Itoa(length)}
	return &Mapping{Schema: s, Zero: []byte{}, Placeholder: []byte(o.Placeholder), Parse: func(text string) (any, error) {
		n, ok := new(big.Int).SetString("0"+text, 2)
		if !ok {
			return nil, fmt.Errorf("%.20q is not a string of bits", text)
		}
		b := append([]byte{}, n.Bytes()...)
		slices.Reverse(b)
		read := length
		if t.Modifier < 0 {
			read = max(n.BitLen(), 1)
		}
		return cdc.Lossy(b, len(text) != read, lossOfLength)
	}}
}
