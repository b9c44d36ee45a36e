package jsonschema

import (
	"encoding/json"
	"fmt"
	"math/big"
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

func moderate(number string) bool {
	if i := strings.IndexAny(number, "eE"); i >= 0 {
		if e, err := strconv.Atoi(number[i+1:]); err != nil || e < -numberDigitsMax || e > numberDigitsMax {
			return false
		}
	}
	return len(number) <= numberDigitsMax
}

// spell returns a JSON text that is the same for equal values.
func spell(v any) string {
	var parts []string
	switch v := v.(type) {
	case string:
		return string(jsontree.AppendString(nil, v))
	case json.Number:
		r, _ := new(big.Rat).SetString(string(v))
		return decimal(r)
	case bool:
		return strconv.FormatBool(v)
	case []any:
		for _, item := range v {
			parts = append(parts, spell(item))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case map[string]any:
		for _, key := range sortedKeys(v) {
			parts = append(parts, spell(key)+":"+spell(v[key]))
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "null"
}

// pointerTo returns the JSON pointer of a path.
func pointerTo(path ...string) string {
	var b strings.Builder
	for _, step := range path {
		b.WriteString("/" + strings.ReplaceAll(strings.ReplaceAll(step, "~", "~0"), "/", "~1"))
	}
	return b.String()
}
