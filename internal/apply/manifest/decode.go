package manifest

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/moldau/moldau/internal/base/settings"
)

// Decode stores the value at p in what into points to. name is what messages call the value. The
// error joins the problems, each with its file and line. A field of type Position takes any value,
// to be decoded later or not at all.
func Decode(p Position, name string, into any) error {
	var d decoder
	d.value(p, field{name: name}, reflect.ValueOf(into).Elem())
	return errors.Join(d.problems...)
}

type decoder struct{ problems []error }

func (d *decoder) reject(err error) {
	if err != nil && len(d.problems) <= settings.ProblemsMax {
		d.problems = append(d.problems, err)
	}
}

func (d *decoder) value(p Position, f field, v reflect.Value) {
	switch kind := v.Kind(); {
	case v.Type() == positionType:
		v.Set(reflect.ValueOf(p))
	case p.IsNull():
		if kind != reflect.Map && kind != reflect.Slice && kind != reflect.Interface {
			d.reject(p.Errorf("%s has no value; give one, in quotes if it is empty or null, or delete the line", f.name))
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		d.value(p, f, v.Elem())
	case kind == reflect.Struct:
		d.object(p, f.name, v)
	case kind == reflect.Map:
		d.mapping(p, v)
	case kind == reflect.Slice:
		d.list(p, f, v)
	case kind == reflect.Interface:
		v.Set(reflect.ValueOf(d.freeForm(p, f)))
	case p.node.Kind != yaml.ScalarNode:
		d.reject(p.Errorf("%s must be a single value; check the indentation, or put the value in quotes", f.name))
	default:
		d.reject(scalar(p, f, v))
	}
}

func (d *decoder) object(p Position, name string, v reflect.Value) {
	entries, err := p.Entries()
	if err != nil {
		d.reject(err)
		return
	}
	if own := v.FieldByName("Position"); own.IsValid() && own.Type() == positionType {
		own.Set(reflect.ValueOf(p))
	}
	fields := fieldsOf(v.Type())
	for _, e := range entries {
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == e.Key })
		if i < 0 {
			d.reject(e.Value.Errorf("unknown field %q in %s; the fields are %s", e.Key, name, fieldNames(fields)))
			continue
		}
		d.value(e.Value, fields[i], v.FieldByIndex(fields[i].index))
	}
	for _, f := range fields {
		if !f.optional && !slices.ContainsFunc(entries, func(e Entry) bool { return e.Key == f.name }) {
			d.reject(p.Errorf("the field %s is missing in %s", f.name, name))
		}
	}
}

func fieldNames(fields []field) string {
	var names []string
	for _, f := range fields {
		names = append(names, f.name)
	}
	return strings.Join(names, ", ")
}

func (d *decoder) mapping(p Position, v reflect.Value) {
	entries, err := p.Entries()
	d.reject(err)
	v.Set(reflect.MakeMapWithSize(v.Type(), len(entries)))
	for _, e := range entries {
		element := reflect.New(v.Type().Elem()).Elem()
		if v.Type() == configsType && e.Value.node.Kind == yaml.SequenceNode {
			var list []string
			d.list(e.Value, field{name: e.Key}, reflect.ValueOf(&list).Elem())
			element.SetString(strings.Join(list, ","))
		} else {
			d.value(e.Value, field{name: e.Key}, element)
		}
		v.SetMapIndex(reflect.ValueOf(e.Key), element)
	}
}

func (d *decoder) list(p Position, f field, v reflect.Value) {
	if p.node.Kind != yaml.SequenceNode {
		d.reject(p.Errorf(`%s must be a list; start each element with "- ", or write [a, b]`, f.name))
		return
	}
	elements := p.elements()
	v.Set(reflect.MakeSlice(v.Type(), len(elements), len(elements)))
	for i, e := range elements {
		d.value(e, f, v.Index(i))
	}
}

// freeForm returns a value as encoding/json does with UseNumber. A scalar that JSON would not take
// for a number or a bool is a string.
func (d *decoder) freeForm(p Position, f field) any {
	switch n := p.node; {
	case n.Kind == yaml.MappingNode:
		var m map[string]any
		d.mapping(p, reflect.ValueOf(&m).Elem())
		return m
	case n.Kind == yaml.SequenceNode:
		var list []any
		d.list(p, f, reflect.ValueOf(&list).Elem())
		return list
	case n.Tag == "!!bool":
		return strings.EqualFold(n.Value, "true")
	case (n.Tag == "!!int" || n.Tag == "!!float") && json.Valid([]byte(n.Value)):
		return json.Number(n.Value)
	}
	return p.node.Value
}

var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func scalar(p Position, f field, v reflect.Value) error {
	switch text := p.node.Value; {
	case v.Kind() == reflect.Bool:
		b, ok := booleans[strings.ToLower(text)]
		if !ok {
			return p.Errorf("%s must be true or false, not %q", f.name, text)
		}
		v.SetBool(b)
	case v.CanInt():
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		switch {
		case errors.Is(err, strconv.ErrRange):
			return p.Errorf("%s is out of range: %s", f.name, text)
		case err != nil:
			return p.Errorf("%s must be a whole number, not %q", f.name, text)
		case f.least != nil && n < *f.least:
			return p.Errorf("%s must be %d or more, not %d", f.name, *f.least, n)
		}
		v.SetInt(n)
	case f.enum != nil:
		i := slices.IndexFunc(f.enum, func(choice string) bool { return sameWord(choice, text) })
		if i < 0 {
			return p.Errorf("%s cannot be %q; the choices are %s", f.name, text, strings.Join(f.enum, ", "))
		}
		v.SetString(f.enum[i])
	default:
		v.SetString(text)
	}
	return nil
}

var separators = strings.NewReplacer("-", "", "_", "")

// sameWord reports whether a and b differ only as DescribeConfigs, DESCRIBE_CONFIGS and
// describe-configs do.
func sameWord(a, b string) bool {
	return strings.EqualFold(separators.Replace(a), separators.Replace(b))
}
