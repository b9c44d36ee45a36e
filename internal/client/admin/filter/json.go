package filter

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unsafe"

	"github.com/tidwall/gjson"
)

// A path names a field in the JSON of a key or value. Its steps are escaped for gjson.
type path struct {
	ofKey bool
	steps []string
	// compared says that the field is an operand of a comparison.
	compared bool
}

// A document is a key or value that is validated as JSON when its first field is read.
type document struct {
	name string
	raw  []byte // nil for Kafka's null, of which every field is nil
	root gjson.Result
	// transient says that no field is used after raw has changed, so fields may share its memory.
	transient bool
}

func (d *document) text() string {
	if d.transient {
		return unsafe.String(unsafe.SliceData(d.raw), len(d.raw))
	}
	return string(d.raw)
}

// get decodes one field, or the whole document if there are no steps.
func (d *document) get(p path, b *allowance) (any, error) {
	if d.raw == nil {
		return nil, nil
	}
	if !d.root.Exists() {
		if !valid(d.raw) { // gjson finds fields in broken JSON too
			return nil, fmt.Errorf("the %s is not JSON", d.name)
		}
		d.root = gjson.Parse(d.text())
	}
	at := d.root
	for _, step := range p.steps {
		if at.Type != gjson.JSON {
			return nil, nil
		}
		at = at.Get(step)
	}
	if err := b.work(len(d.raw), decodingCost(at)); err != nil {
		return nil, err
	}
	switch at.Type {
	case gjson.Number:
		return p.number(strings.TrimSpace(at.Raw), at.Num), nil
	case gjson.JSON:
		decoder := json.NewDecoder(strings.NewReader(at.Raw))
		decoder.UseNumber()
		var v any
		err := decoder.Decode(&v)
		return convertNumbers(v), err
	}
	return at.Value(), nil
}

// decodingCost is 0 for what needs no copy.
func decodingCost(field gjson.Result) int64 {
	switch {
	case field.Type == gjson.JSON:
		return int64(len(field.Raw)) * elementCost
	case field.Type == gjson.String && len(field.Str) != len(field.Raw)-len(`""`): // it has escapes
		return int64(len(field.Raw))
	}
	return 0
}

// valid reports whether b is JSON. gjson's validator is the faster one, but recurses without a limit, so
// it gets only text that cannot be nested deeper than encoding/json allows.
func valid(b []byte) bool {
	const maxDepth = 10_000
	if len(b) > maxDepth && bytes.Count(b, []byte("["))+bytes.Count(b, []byte("{")) > maxDepth {
		return json.Valid(b)
	}
	return gjson.ValidBytes(b)
}

// decodeArgument implements json(TEXT).
func decodeArgument(args ...any) (any, error) {
	switch arg := args[0].(type) {
	case nil:
		return nil, nil
	case string:
		return (&document{name: "argument of json()", raw: []byte(arg)}).get(path{}, &allowance{left: math.MaxInt64}) // a meter has charged for it
	}
	return nil, fmt.Errorf("json() takes text, not %T", args[0])
}

// number converts the JSON number at p, for which gjson has found the nearest float.
func (p path) number(literal string, nearest float64) any {
	if nearest != math.Trunc(nearest) { // a fraction, which need not be parsed again
		return nearest
	}
	v := number(literal)
	if _, float := v.(float64); float && p.compared {
		if n, ok := largeInteger(literal); ok {
			return n
		}
	}
	return v
}

// number converts a JSON number. One that neither an int nor a float64 can stand for stays text.
func number(literal string) any {
	if !strings.ContainsAny(literal, ".eE") {
		if n, err := strconv.Atoi(literal); err == nil {
			return n
		}
	} else if f, err := strconv.ParseFloat(literal, 64); err == nil {
		return f
	}
	return literal
}

// convertNumbers replaces each json.Number in v.
func convertNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		return number(string(v))
	case []any:
		for i, element := range v {
			v[i] = convertNumbers(element)
		}
	case map[string]any:
		for name, field := range v {
			v[name] = convertNumbers(field)
		}
	}
	return v
}
