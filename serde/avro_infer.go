package serde

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/twmb/avro"
)

func inferAvro[T any]() (*avro.Schema, error) {
	switch t := reflect.TypeFor[T](); t.Kind() {
	case reflect.String:
		return avro.Parse(`"string"`)
	case reflect.Bool:
		return avro.Parse(`"boolean"`)
	case reflect.Int32:
		return avro.Parse(`"int"`)
	case reflect.Int, reflect.Int64:
		return avro.Parse(`"long"`)
	case reflect.Float32:
		return avro.Parse(`"float"`)
	case reflect.Float64:
		return avro.Parse(`"double"`)
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return avro.Parse(`"bytes"`)
		}
	}
	s, err := avro.SchemaFor[T](avro.WithName(recordName(reflect.TypeFor[T]())))
	if err != nil {
		return nil, fmt.Errorf("cannot infer a schema, so give one with WithSchema: %w", err)
	}
	return s, nil
}

// recordName returns the name of t, with change[example.com/shop.row] spelled change_row.
func recordName(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if !strings.Contains(t.Name(), "[") {
		return t.Name()
	}
	unqualified := regexp.MustCompile(`[\w./%~-]*\.|·\d+`).ReplaceAllString(t.Name(), "")
	return strings.Join(regexp.MustCompile(`\w+`).FindAllString(unqualified, -1), "_")
}
