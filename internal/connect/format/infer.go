package format

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// maxColumns bounds an inferred type, which would otherwise grow with keys that are data.
const maxColumns = 1000

var (
	unknownType = &dataType{kind: kindUnknown, optional: true}
	boolType    = &dataType{kind: connect.TypeBoolean, optional: true}
	stringType  = &dataType{kind: connect.TypeString, optional: true}
	bytesType   = &dataType{kind: connect.TypeBytes, optional: true}
	instantType = &dataType{kind: kindTimestamp, optional: true}
)

// infer returns the type of a value without a schema. Everything in it is optional, and an object is
// a struct with its fields in the order of their names.
func infer(v any, depth int) (*dataType, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	switch v := v.(type) {
	case nil:
		return unknownType, nil
	case bool:
		return boolType, nil
	case float32:
		return inferFloat(float64(v)), nil
	case float64:
		return inferFloat(v), nil
	case string:
		return stringType, nil
	case []byte:
		return bytesType, nil
	case time.Time:
		return instantType, nil
	case connect.Decimal:
		if f, ok := values.PrintedFloat(v); ok {
			return inferFloat(f), nil
		}
		return inferDecimal(v), nil
	case []any:
		return inferArray(v, depth)
	case map[string]any:
		return inferObject(v, depth)
	}
	switch n, ok := values.Int(v); {
	case !ok:
		return nil, fmt.Errorf("a %s needs a schema", values.TypeName(v))
	case n < -1<<53 || n > 1<<53:
		return wideType, nil
	}
	return intType, nil
}

func inferArray(elements []any, depth int) (*dataType, error) {
	all := unknownType
	for _, e := range elements {
		t, err := infer(e, depth+1)
		if err != nil {
			return nil, err
		}
		if all = merge(all, t); all == nil {
			return nil, errors.New("the elements of the array have different types, which one column cannot hold")
		}
		if len(all.fields) > maxColumns {
			return nil, errTooWide
		}
	}
	return &dataType{kind: connect.TypeArray, optional: true, element: all}, nil
}

var errTooWide = fmt.Errorf("it has more than %d fields; give it a schema with a map, or use JsonFormat", maxColumns)

func inferObject(object map[string]any, depth int) (*dataType, error) {
	fields := make([]field, 0, len(object))
	for name, v := range object {
		t, err := infer(v, depth+1)
		if name == "" || !utf8.ValidString(name) {
			err = errors.New("a column's name must be UTF-8 text and not empty")
		}
		if err != nil {
			return nil, values.InField(name, err)
		}
		fields = append(fields, field{name, t})
	}
	slices.SortFunc(fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
	return &dataType{kind: connect.TypeStruct, optional: true, fields: fields}, nil
}

// merge returns the inferred type that holds the values of both a and b without loss, or nil if there
// is none. It returns a itself if that does.
func merge(a, b *dataType) *dataType {
	switch {
	case a == b, b == unknownType:
		return a
	case a == unknownType:
		return b
	case a.isNumber() && b.isNumber():
		return mergeNumbers(a, b)
	case a.kind != b.kind:
		return nil
	case a.kind == connect.TypeStruct:
		return mergeFields(a, b)
	case a.kind != connect.TypeArray:
		return a
	}
	switch element := merge(a.element, b.element); element {
	case nil:
		return nil
	case a.element:
		return a
	default:
		return &dataType{kind: connect.TypeArray, optional: true, element: element}
	}
}

// search finds a field of an inferred struct, or its place.
func (t *dataType) search(name string) (int, bool) {
	return slices.BinarySearchFunc(t.fields, name, func(f field, name string) int { return strings.Compare(f.name, name) })
}

func mergeFields(a, b *dataType) *dataType {
	merged := a
	for _, f := range b.fields {
		i, found := merged.search(f.name)
		if found {
			if f.dataType = merge(merged.fields[i].dataType, f.dataType); f.dataType == nil {
				return nil
			} else if f.dataType == merged.fields[i].dataType {
				continue
			}
		}
		if merged == a {
			merged = &dataType{kind: connect.TypeStruct, optional: true, fields: slices.Clone(a.fields)}
		}
		if found {
			merged.fields[i].dataType = f.dataType
		} else {
			merged.fields = slices.Insert(merged.fields, i, f)
		}
	}
	return merged
}

// detach returns a copy of an inferred type that shares no memory with the records that it is from.
// Their field names are slices of their whole text.
func detach(t *dataType) *dataType {
	if t.kind != connect.TypeStruct && t.kind != connect.TypeArray {
		return t
	}
	c := &dataType{kind: t.kind, optional: true, fields: make([]field, len(t.fields))}
	if t.element != nil {
		c.element = detach(t.element)
	}
	for i, f := range t.fields {
		c.fields[i] = field{strings.Clone(f.name), detach(f.dataType)}
	}
	return c
}

// resolve settles what inference has left open. A field that was always null is left out, so that it
// cannot contradict its type in other files. An object that was always empty is a map.
func resolve(t *dataType) *dataType {
	switch {
	case t == unknownType:
		return stringType
	case t.kind == connect.TypeArray:
		return &dataType{kind: t.kind, optional: true, element: resolve(t.element)}
	case t.kind != connect.TypeStruct:
		return t
	case len(t.fields) == 0:
		return &dataType{kind: connect.TypeMap, optional: true, element: stringType}
	}
	var known *dataType
	all := &dataType{kind: t.kind, optional: true}
	for _, f := range t.fields {
		resolved := field{f.name, resolve(f.dataType)}
		if all.fields = append(all.fields, resolved); f.dataType != unknownType {
			known = cmp.Or(known, &dataType{kind: t.kind, optional: true})
			known.fields = append(known.fields, resolved)
		}
	}
	return cmp.Or(known, all)
}
