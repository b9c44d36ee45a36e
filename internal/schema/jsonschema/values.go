package jsonschema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/schema/jsontree"
)

// numberDigitsMax bounds the length and the exponent of a number. The validator computes exactly, so
// 1e999999999 would cost it minutes.
const numberDigitsMax = 1000

// toAny converts a value that was parsed from text to the form that the validator takes.
func toAny(text string, v *jsontree.Value) (_ any, err error) {
	switch v.Kind {
	case jsontree.Null:
		return nil, nil
	case jsontree.Bool:
		return v.Text == "true", nil
	case jsontree.String:
		return v.Text, nil
	case jsontree.Number:
		if !moderate(v.Text) {
			return nil, fmt.Errorf("%s: the number has more than %d digits", jsontree.Position(text, v.Offset), numberDigitsMax)
		}
		return json.Number(v.Text), nil
	case jsontree.Array:
		array := make([]any, len(v.Items))
		for i := 0; i < len(array) && err == nil; i++ {
			array[i], err = toAny(text, &v.Items[i])
		}
		return array, err
	}
	object := make(map[string]any, len(v.Items))
	for i := 0; i < len(v.Items) && err == nil; i++ {
		object[v.Items[i].Key], err = toAny(text, &v.Items[i])
	}
	return object, err
}

// exponentOf splits a number before its exponent. One that is no int is returned as the nearest.
func exponentOf(number string) (mantissa string, exponent int) {
	i := strings.IndexAny(number, "eE")
	if i < 0 {
		return number, 0
	}
	exponent, _ = strconv.Atoi(number[i+1:])
	return number[:i], exponent
}

func moderate(number string) bool {
	_, e := exponentOf(number)
	return len(number) <= numberDigitsMax && -numberDigitsMax <= e && e <= numberDigitsMax
}

// spell returns a JSON text that is the same for equal values, and only for those.
func spell(v any) string { return string(appendSpelling(nil, v)) }

func appendSpelling(dst []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return jsontree.AppendString(dst, v)
	case json.Number:
		return appendNumber(dst, string(v))
	case bool:
		return strconv.AppendBool(dst, v)
	case []any:
		dst = append(dst, '[')
		for _, item := range v {
			dst = append(appendSpelling(dst, item), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte{','}), ']')
	case map[string]any:
		dst = append(dst, '{')
		for _, key := range sortedKeys(v) {
			dst = append(appendSpelling(append(jsontree.AppendString(dst, key), ':'), v[key]), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte{','}), '}')
	}
	return append(dst, "null"...)
}

// appendNumber spells a moderate number without an exponent, unless that needs many zeros.
func appendNumber(dst []byte, number string) []byte {
	const zeros = "000000000000"
	mantissa, exponent := exponentOf(number)
	whole, fraction, _ := strings.Cut(strings.TrimPrefix(mantissa, "-"), ".")
	padded := strings.TrimLeft(whole+fraction, "0")
	digits := strings.TrimRight(padded, "0")
	if digits == "" {
		return append(dst, '0')
	}
	if number[0] == '-' {
		dst = append(dst, '-')
	}
	exponent += len(padded) - len(digits) - len(fraction)
	switch point := len(digits) + exponent; {
	case exponent > len(zeros) || -point > len(zeros):
		return strconv.AppendInt(append(append(dst, digits...), 'e'), int64(exponent), 10)
	case exponent >= 0:
		return append(append(dst, digits...), zeros[:exponent]...)
	case point > 0:
		return append(append(append(dst, digits[:point]...), '.'), digits[point:]...)
	default:
		return append(append(append(dst, "0."...), zeros[:-point]...), digits...)
	}
}

// pointerTo returns the JSON pointer of a path.
func pointerTo(path ...string) string {
	var b strings.Builder
	for _, step := range path {
		b.WriteString("/" + strings.ReplaceAll(strings.ReplaceAll(step, "~", "~0"), "/", "~1"))
	}
	return b.String()
}
