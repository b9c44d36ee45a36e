package sqlsink

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
)

// logicalText returns the text of a value that JSON has no type for.
func logicalText(v any) (string, bool) {
	switch v := v.(type) {
	case time.Time:
		return v.UTC().Format(time.RFC3339Nano), true
	case date:
		return v.Format(time.DateOnly), true
	case wallTime:
		return v.Format(wallLayout), true
	case timeOfDay:
		return v.String(), true
	case interval:
		return v.String(), true
	case bitString:
		return string(v), true
	}
	return "", false
}

// appendDocument encodes a value for a column of JSON.
func appendDocument(b []byte, c *column, s *connect.Schema, v any) (_ []byte, err error) {
	if text, ok := v.(string); ok && s != nil {
		v = jsonText(text)
	}
	start := len(b)
	if b, err = appendJSON(b, s, v); err != nil || c.dialect != mysqlDialect {
		return b, err
	}
	return b, checkMySQLNumbers(b[start:])
}

// checkMySQLNumbers fails on a number that MySQL's JSON would round: it has 64-bit integers and doubles.
// It leaves errors of syntax to the server.
func checkMySQLNumbers(document []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return nil
		}
		if n, ok := token.(json.Number); ok && !fits64Bits(string(n)) {
			return fmt.Errorf("MySQL would round the number %.100s in it; make the column a longtext", n)
		}
	}
}

func fits64Bits(number string) bool {
	_, signedErr := strconv.ParseInt(number, 10, 64)
	_, unsignedErr := strconv.ParseUint(number, 10, 64)
	if signedErr == nil || unsignedErr == nil {
		return true
	}
	f, err := strconv.ParseFloat(number, 64)
	return err == nil && significantDigits(strconv.FormatFloat(f, 'e', -1, 64)) == significantDigits(number)
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

func appendJSON(b []byte, s *connect.Schema, v any) ([]byte, error) {
	if text, ok := v.(jsonText); ok {
		return append(b, text...), nil
	}
	plain, err := plainJSON(s, v)
	if err != nil {
		return nil, err
	}
	buffer := bytes.NewBuffer(b)
	out := json.NewEncoder(buffer)
	out.SetEscapeHTML(false)
	if err := out.Encode(plain); err != nil {
		return nil, err
	}
	return buffer.Bytes()[:buffer.Len()-1], nil // without the newline
}

// plainJSON returns a value in the Go types that package json writes as intended.
func plainJSON(s *connect.Schema, v any) (_ any, err error) {
	if v, err = interpret(s, v); err != nil {
		return nil, err
	}
	if text, ok := logicalText(v); ok {
		return text, nil
	}
	if s == nil {
		s = new(connect.Schema)
	}
	switch v := v.(type) {
	case string:
		if !utf8.ValidString(v) { // package json would replace the bytes
			return nil, errors.New("the value is not valid UTF-8")
		}
	case jsonText:
		return json.RawMessage(v), nil
	case connect.Decimal:
		text, err := numberText(v)
		return json.Number(text), err
	case *connect.Struct, map[string]any:
		return plainObject(s.Value, v)
	case []any:
		return plainArray(v, func(element any) (any, error) { return plainJSON(s.Value, element) })
	case []connect.Entry:
		return plainArray(v, func(e connect.Entry) (any, error) {
			key, keyErr := plainJSON(s.Key, e.Key)
			value, err := plainJSON(s.Value, e.Value)
			return []any{key, value}, errors.Join(keyErr, err)
		})
	}
	return v, nil
}

// plainObject converts a struct, or a map whose values have the given schema.
func plainObject(values *connect.Schema, v any) (_ any, err error) {
	object := map[string]any{}
	for _, f := range appendFields(nil, v, false) {
		if f.schema == nil {
			f.schema = values
		}
		if object[f.name], err = plainJSON(f.schema, f.value); err != nil {
			return nil, fmt.Errorf("field %.100q: %w", f.name, err)
		}
	}
	return object, nil
}

func plainArray[T any](elements []T, convert func(T) (any, error)) (_ any, err error) {
	array := make([]any, len(elements))
	for i, element := range elements {
		if array[i], err = convert(element); err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return array, nil
}
