package search

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/unchanged"
	"github.com/moldau/moldau/internal/connect/converters"
)

// placeholders are the forms, in a document's JSON, of the value that change capture puts in the place
// of a large one that an update has left alone.
type placeholders [][]byte

func newPlaceholders(setting string) (placeholders, error) {
	text, err := unchanged.ParsePlaceholder(setting)
	if err != nil || text == "" {
		return nil, err
	}
	var numbers []any
	for _, b := range []byte(text) {
		numbers = append(numbers, int64(int8(b)))
	}
	hstore, _ := converters.JSON(connect.Data{Value: object{text: text}})
	var forms placeholders
	for _, v := range []any{text, []byte(text), string(hstore), []any{unchanged.UUID(text)}, numbers} {
		if form, err := converters.JSON(connect.Data{Value: v}); err == nil {
			forms = append(forms, form)
		}
	}
	return forms, nil
}

const lacksValueAdvice = "so its document would lose the value; give the source table REPLICA IDENTITY FULL, " +
	"or set the source's unavailable.value.placeholder to the empty string"

// check returns an error if a record lacks a value that its document has.
func (p placeholders) check(r *connect.Record, doc []byte) error {
	for _, h := range r.Headers {
		if field, ok := strings.CutPrefix(h.Key, unchanged.HeaderPrefix); ok {
			return fmt.Errorf("change capture could not read its field %q, %s", field, lacksValueAdvice)
		}
	}
	for _, form := range p {
		if bytes.Contains(doc, form) {
			return errors.New("it has change capture's placeholder for an unchanged large value, " + lacksValueAdvice)
		}
	}
	return nil
}

var errTruncate = errors.New("it is a truncate event, and the index still has the table's rows; " +
	"delete the documents that were written before it, and move the connector's offset past it")

// isTruncate reports whether a value is Debezium's event for TRUNCATE.
func isTruncate(v any) bool {
	return fieldOf(v, "op") == "t" && fieldOf(fieldOf(v, "source"), "connector") != nil && fieldOf(v, "after") == nil
}

func fieldOf(v any, name string) any {
	if s, ok := v.(*connect.Struct); ok {
		return s.Get(name)
	}
	fields, _ := v.(object)
	return fields[name]
}
