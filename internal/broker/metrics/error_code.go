package metrics

import (
	"reflect"
	"sync"
)

// errorFields caches the result of errorFieldsOf by type.
var errorFields sync.Map

// firstErrorCode returns the first field named ErrorCode that is not 0, at any depth of a kmsg
// response. It uses reflection so that no API, present or future, has to list where its codes are.
func firstErrorCode(v reflect.Value) int16 {
	switch v.Kind() {
	case reflect.Int16:
		return int16(v.Int())
	case reflect.Pointer:
		return firstErrorCode(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			if code := firstErrorCode(v.Index(i)); code != 0 {
				return code
			}
		}
	case reflect.Struct:
		for _, i := range errorFieldsOf(v.Type()) {
			if code := firstErrorCode(v.Field(i)); code != 0 {
				return code
			}
		}
	}
	return 0
}

// errorFieldsOf returns the indexes of a struct's fields that are an error code, or a list of
// structs that contain one.
func errorFieldsOf(t reflect.Type) []int {
	if known, ok := errorFields.Load(t); ok {
		return known.([]int)
	}
	var fields []int
	for i := range t.NumField() {
		f := t.Field(i)
		isList := f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct
		if f.Name == "ErrorCode" || isList && len(errorFieldsOf(f.Type.Elem())) > 0 {
			fields = append(fields, i)
		}
	}
	errorFields.Store(t, fields)
	return fields
}
