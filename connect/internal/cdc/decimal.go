package cdc

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
)

var lossOfDigits = &Loss{Reason: "decimal.handling.mode=double rounds it; choose another mode, or " + AsText, Chosen: true}

// exactDigits is the number of decimal digits that every double keeps.
const exactDigits = 15

// ParseDouble converts a decimal number for decimal.handling.mode=double.
func ParseDouble(text string) (any, error) {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil, fmt.Errorf("a double cannot hold %.20s...; set decimal.handling.mode to precise or string", text)
	}
	if strings.Contains(text, ".") {
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	return Lossy(f, len(text) > exactDigits && text != strconv.FormatFloat(f, 'f', -1, 64), lossOfDigits)
}

// ParseDecimal reads a number without an exponent. Its scale is the number of digits after the point.
func ParseDecimal(text string) (connect.Decimal, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	if small, err := strconv.ParseInt(whole+fraction, 10, 64); err == nil {
		return connect.Decimal{Unscaled: big.NewInt(small), Scale: len(fraction)}, nil
	}
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	if !ok {
		return connect.Decimal{}, fmt.Errorf("a decimal cannot hold %.20s; set decimal.handling.mode to string or double", text)
	}
	return connect.Decimal{Unscaled: unscaled, Scale: len(fraction)}, nil
}
