package converters

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// primitives has one required schema for each type, so that caches by address find them again.
var primitives = func() map[connect.Type]*connect.Schema {
	schemas := map[connect.Type]*connect.Schema{}
	for _, t := range append([]connect.Type{connect.TypeBoolean, connect.TypeString, connect.TypeBytes}, numberTypes...) {
		schemas[t] = &connect.Schema{Type: t}
	}
	return schemas
}()

// numberTypes is ordered from narrow to wide.
var numberTypes = []connect.Type{
	connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64, connect.TypeFloat32, connect.TypeFloat64,
}

var headerTimes = []struct {
	layout string
	schema *connect.Schema
}{
	{values.TimestampLayout, connect.TimestampSchema()},
	{values.TimeLayout, connect.TimeSchema()},
	{values.DateLayout, connect.DateSchema()},
}

var wholeDecimal = connect.DecimalSchema(0)

// A headerParser infers a value and its schema from the text of a header. Its methods report false
// if the text is not one, which makes the whole header a string.
type headerParser struct {
	rest string
}

func (p *headerParser) consume(token string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, token)
	return ok
}

// punctuation consumes a token and the spaces around it.
func (p *headerParser) punctuation(token string) bool {
	rest, ok := strings.CutPrefix(strings.TrimLeft(p.rest, " "), token)
	if ok {
		p.rest = strings.TrimLeft(rest, " ")
	}
	return ok
}

func (p *headerParser) value(depth int) (connect.Data, bool) {
	switch {
	case p.rest == "" || depth > maxDepth:
		return connect.Data{}, false
	case p.rest[0] == '"':
		s := scanner{text: p.rest}
		text, err := s.string()
		p.rest = p.rest[s.pos:]
		return typed(text), err == nil
	case p.consume("null"):
		return connect.Data{}, true
	case p.consume("true"):
		return typed(true), true
	case p.consume("false"):
		return typed(false), true
	case p.punctuation("["):
		return p.array(depth + 1)
	case p.punctuation("{"):
		return p.entries(depth + 1)
	case p.rest[0] != '-' && p.rest[0]-'0' > 9:
		return connect.Data{}, false
	}
	if d, ok := p.time(); ok {
		return d, true
	}
	return p.number()
}

func typed(v any) connect.Data { return connect.Data{Schema: primitives[values.TypeOf(v)], Value: v} }

func (p *headerParser) time() (connect.Data, bool) {
	for _, form := range headerTimes {
		if len(p.rest) < len(form.layout) || p.rest[2] != ':' && p.rest[4] != '-' {
			continue
		}
		text := p.rest[:len(form.layout)]
		if t, err := time.Parse(form.layout, text); err == nil && t.Format(form.layout) == text {
			if form.layout == values.TimeLayout {
				t = t.AddDate(1970, 0, 0)
			}
			p.consume(text)
			return connect.Data{Schema: form.schema, Value: t}, true
		}
	}
	return connect.Data{}, false
}

// number returns a number in the narrowest type that is written as the same text.
func (p *headerParser) number() (connect.Data, bool) {
	s := scanner{text: p.rest}
	text, whole, err := s.number()
	if p.rest = p.rest[s.pos:]; err != nil {
		return connect.Data{}, false
	}
	if !whole {
		for _, t := range []connect.Type{connect.TypeFloat32, connect.TypeFloat64} {
			if f, err := parseFloat(text, t); err == nil && typed(f).String() == text {
				return typed(f), true
			}
		}
		return connect.Data{}, false
	}
	if digits := strings.TrimPrefix(text, "-"); digits[0] == '0' && text != "0" {
		return connect.Data{}, false
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		switch n {
		case int64(int8(n)):
			return typed(int8(n)), true
		case int64(int16(n)):
			return typed(int16(n)), true
		case int64(int32(n)):
			return typed(int32(n)), true
		}
		return typed(n), true
	}
	d, err := values.ParseDecimal(text)
	return connect.Data{Schema: wholeDecimal, Value: d}, err == nil
}

func (p *headerParser) array(depth int) (connect.Data, bool) {
	var elements []connect.Data
	for !p.punctuation("]") {
		if len(elements) > 0 && !p.punctuation(",") {
			return connect.Data{}, false
		}
		element, ok := p.value(depth)
		if !ok {
			return connect.Data{}, false
		}
		elements = append(elements, element)
	}
	schema, list := unify(elements)
	return connect.Data{Schema: &connect.Schema{Type: connect.TypeArray, Value: schema}, Value: list}, true
}

func (p *headerParser) entries(depth int) (connect.Data, bool) {
	var keys, elements []connect.Data
	for !p.punctuation("}") {
		if len(keys) > 0 && !p.punctuation(",") {
			return connect.Data{}, false
		}
		key, ok := p.value(depth)
		if !ok || key.Value == nil || !p.punctuation(":") {
			return connect.Data{}, false
		}
		element, ok := p.value(depth)
		if !ok {
			return connect.Data{}, false
		}
		keys, elements = append(keys, key), append(elements, element)
	}
	return headerMap(keys, elements)
}

func headerMap(keys, elements []connect.Data) (connect.Data, bool) {
	s := &connect.Schema{Type: connect.TypeMap}
	var keyList, valueList []any
	s.Key, keyList = unify(keys)
	if s.Key != nil {
		s.Value, valueList = unify(elements)
	} else { // as in Kafka, values have a schema only if the keys have one
		for _, e := range elements {
			valueList = append(valueList, e.Value)
		}
	}
	if hasStringKeys(s) {
		m := make(map[string]any, len(keyList))
		for i, key := range keyList {
			m[key.(string)] = valueList[i]
		}
		return connect.Data{Schema: s, Value: m}, len(m) == len(keyList)
	}
	entries := make([]connect.Entry, len(keyList))
	for i, key := range keyList {
		entries[i] = connect.Entry{Key: key, Value: valueList[i]}
	}
	return connect.Data{Schema: s, Value: entries}, true
}

// unify returns the schema that all elements have once whole numbers are widened to the widest among
// them, and their values. The schema is nil if there is no such schema.
func unify(elements []connect.Data) (common *connect.Schema, list []any) {
	width := func(s *connect.Schema) int {
		if s == nil || s.Name != "" {
			return -1
		}
		return slices.Index(numberTypes[:4], s.Type)
	}
	list = make([]any, len(elements))
	for i, e := range elements {
		list[i] = e.Value
		switch {
		case i == 0:
			common = e.Schema
		case width(common) >= 0 && width(e.Schema) >= 0:
			common = primitives[numberTypes[max(width(common), width(e.Schema))]]
		case !common.Equal(e.Schema):
			common = nil
		}
	}
	if width(common) >= 0 {
		for i, v := range list {
			n, _ := values.Int(v)
			list[i], _ = values.Narrow(n, common.Type)
		}
	}
	return common, list
}
