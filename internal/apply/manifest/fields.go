package manifest

import (
	"reflect"
	"strconv"
	"strings"
	"sync"
)

// Configs are settings by name. A value may be written as a list, which stands for its elements
// with commas between them.
type Configs map[string]string

var (
	positionType = reflect.TypeFor[Position]()
	configsType  = reflect.TypeFor[Configs]()
)

// A field is the tags of a struct's field.
type field struct {
	index    []int
	name     string
	doc      string
	optional bool
	enum     []string
	least    *int64
}

var fieldCache sync.Map // reflect.Type to []field

// fieldsOf returns the tagged fields of a struct, with those of the structs that it embeds.
func fieldsOf(t reflect.Type) []field {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.([]field)
	}
	var fields []field
	for _, s := range reflect.VisibleFields(t) {
		f := field{index: s.Index, doc: s.Tag.Get("doc")}
		f.name, f.optional = strings.CutSuffix(s.Tag.Get("yaml"), ",omitempty")
		if values := s.Tag.Get("enum"); values != "" {
			f.enum = strings.Split(values, ",")
		}
		if least, err := strconv.ParseInt(s.Tag.Get("min"), 10, 64); err == nil {
			f.least = &least
		}
		if f.name != "" {
			fields = append(fields, f)
		}
	}
	fieldCache.Store(t, fields)
	return fields
}
