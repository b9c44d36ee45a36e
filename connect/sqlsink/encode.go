package sqlsink

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/debezium"
	"github.com/moldau/moldau/internal/connect/values"
)

// An encoder appends values in the form that their columns take. It fails on any value that the
// database would round, cut or reinterpret without an error.
type encoder struct {
	zone *time.Location // of columns and values that have none
}

func mismatch(v any) error { return fmt.Errorf("the value is %s", describeValue(v)) }

// append encodes a value that is not nil.
func (e encoder) append(b []byte, c *column, s *connect.Schema, v any) ([]byte, error) {
	v, err := interpret(s, v)
	if err != nil {
		return nil, err
	}
	switch c.kind {
	case kindBool:
		return appendBool(b, v)
	case kindInteger, kindDecimal, kindFloat32, kindFloat64:
		return appendNumber(b, c, v)
	case kindYear:
		if n, ok := values.Int(v); ok && (n == 0 || n > 1900) { // the server expands years of two digits
			return fmt.Appendf(b, "%04d", n), nil
		}
		return nil, errors.New("the value is not a number from 1901 to 2155")
	case kindBytes:
		return appendBytes(b, c, s, v)
	case kindGeometry:
		return appendGeometry(b, c, s, v)
	case kindBits:
		return appendBits(b, c, v)
	case kindDate, kindTimestamp, kindInstant:
		return e.appendMoment(b, c, v)
	case kindTime, kindZonedTime:
		return appendTimeOfDay(b, c, v)
	case kindInterval:
		return appendInterval(b, c, v)
	case kindJSON:
		return appendDocument(b, c, s, v)
	case kindHstore:
		if _, isText := v.(string); !isText {
			return appendHstore(b, s, v)
		}
	case kindArray:
		if text, ok := v.(string); ok && s != nil {
			return appendArrayLiteral(b, c.element, text)
		}
		return e.appendArray(b, c.element, s, v)
	}
	return appendText(b, c, s, v)
}

func appendBool(b []byte, v any) ([]byte, error) {
	if n, ok := values.Int(v); ok && (n == 0 || n == 1) {
		v = n == 1
	}
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(b, v), nil
	case string:
		return append(b, v...), nil
	}
	return nil, mismatch(v)
}

// octalByte is how the type "char" shows a byte outside ASCII.
var octalByte = regexp.MustCompile(`^\\[23][0-7][0-7]$`)

func appendText(b []byte, c *column, s *connect.Schema, v any) (_ []byte, err error) {
	start := len(b)
	if text, ok := v.(string); ok {
		b = append(b, text...)
	} else if c.kind == kindPoint && debezium.HasFields(v) {
		b = fmt.Appendf(b, "(%v,%v)", fieldOf(v, "x").value, fieldOf(v, "y").value)
	} else if raw, ok := v.([]byte); ok {
		b = append(b, raw...)
	} else if text, ok := logicalText(v); ok {
		b = append(b, text...)
	} else if b, err = appendJSON(b, s, v); err != nil {
		return nil, err
	}
	switch text := b[start:]; {
	case !utf8.Valid(text):
		return nil, errors.New("the value is not valid UTF-8")
	case c.dialect == postgresDialect && bytes.IndexByte(text, 0) >= 0:
		return nil, errors.New("the value has a NUL character")
	case c.maxCharacters > 0 && len(text) > c.maxCharacters && utf8.RuneCount(text) > c.maxCharacters:
		return nil, fmt.Errorf("the value has %d characters", utf8.RuneCount(text))
	case c.maxBytes == 1 && c.dialect == postgresDialect && octalByte.Match(text):
	case c.maxBytes > 0 && len(text) > c.maxBytes:
		return nil, fmt.Errorf("the value has %d bytes", len(text))
	case c.kind == kindEnum && numberSyntax.Match(text) && !strings.Contains(c.declared, "'"+string(text)+"'"):
		return nil, errors.New("the value is not one of the members") // the server would take it as a position
	}
	return b, nil
}

func appendBytes(b []byte, c *column, s *connect.Schema, v any) (_ []byte, err error) {
	raw, ok := v.([]byte)
	if text, isText := v.(string); isText && s != nil {
		raw = []byte(text)
	} else if isText {
		if raw, err = base64.StdEncoding.DecodeString(text); err != nil {
			return nil, errors.New("the value is not Base64, which is how JSON carries bytes")
		}
	} else if !ok {
		return nil, mismatch(v)
	}
	switch {
	case c.maxBytes > 0 && len(raw) > c.maxBytes, c.padded && len(raw) < c.maxBytes:
		return nil, fmt.Errorf("the value has %d bytes", len(raw))
	case c.dialect == postgresDialect:
		return hex.AppendEncode(append(b, `\x`...), raw), nil
	}
	return append(b, raw...), nil
}

// appendGeometry writes MySQL's stored form, the SRID and then well-known binary, from that or from Debezium's struct.
func appendGeometry(b []byte, c *column, s *connect.Schema, v any) ([]byte, error) {
	if !debezium.HasFields(v) {
		return appendBytes(b, c, s, v)
	}
	srid, _ := values.Int(fieldOf(v, "srid").value)
	wkb := fieldOf(v, "wkb")
	return appendBytes(binary.LittleEndian.AppendUint32(b, uint32(srid)), c, wkb.schema, wkb.value)
}

func appendBits(b []byte, c *column, v any) ([]byte, error) {
	var digits string
	switch v := v.(type) {
	case bool:
		digits = strconv.Itoa(bit(v))
	case bitString:
		digits = string(v)
	case string:
		digits = v
	default:
		return nil, mismatch(v)
	}
	if c.maxCharacters > 0 && len(digits) > c.maxCharacters || c.padded && len(digits) < c.maxCharacters {
		return nil, fmt.Errorf("the value has %d bits", len(digits))
	}
	if c.dialect == postgresDialect {
		if strings.Trim(digits, "01") != "" && !strings.ContainsAny(digits[:1], "bBxX") { // the server reads those prefixes
			return nil, errors.New("the value is not binary digits")
		}
		return append(b, digits...), nil
	}
	n, err := strconv.ParseUint(digits, 2, 64)
	if err != nil {
		return nil, errors.New("the value is not 1 to 64 binary digits")
	}
	return binary.BigEndian.AppendUint64(b, n), nil
}

func bit(v bool) int {
	if v {
		return 1
	}
	return 0
}

// appendHstore takes an object whose values are strings or null.
func appendHstore(b []byte, s *connect.Schema, v any) ([]byte, error) {
	object, err := appendJSON(nil, s, v)
	if err != nil {
		return nil, err
	}
	var entries pgtype.Hstore
	if json.Unmarshal(object, (*map[string]*string)(&entries)) != nil {
		return nil, errors.New("the value is not an object of strings")
	}
	literal, err := entries.Value()
	text, _ := literal.(string)
	return append(b, text...), err
}

// appendArrayLiteral takes an array in PostgreSQL's own syntax.
func appendArrayLiteral(b []byte, element *column, text string) ([]byte, error) {
	if element.scale == anyScale {
		return append(b, text...), nil
	}
	if element.lastField != "" || checkFraction(strings.ReplaceAll(text, ",", " "), element.scale) != nil {
		return nil, errors.New("the value is the text of an array whose elements may be rounded")
	}
	return append(b, text...), nil
}

// appendArray writes an array literal of PostgreSQL.
func (e encoder) appendArray(b []byte, element *column, s *connect.Schema, v any) (_ []byte, err error) {
	// Change capture writes an array with several dimensions or other bounds as PostgreSQL's text.
	if text, isText := v.(string); isText && s != nil {
		if element.scale != anyScale {
			err = checkFraction(strings.ReplaceAll(text, ",", " "), element.scale)
		}
		return append(b, text...), err
	}
	values, ok := v.([]any)
	if !ok {
		return nil, mismatch(v)
	}
	if s != nil {
		s = s.Value
	}
	b = append(b, '{')
	for i, value := range values {
		if i > 0 {
			b = append(b, cmp.Or(element.delimiter, ','))
		}
		if _, nested := value.([]any); nested && element.kind != kindJSON {
			b, err = e.appendArray(b, element, s, value)
		} else if value == nil {
			b = append(b, "NULL"...)
		} else {
			var text []byte
			text, err = e.append(nil, element, s, value)
			b = append(append(append(b, '"'), arrayEscapes.Replace(string(text))...), '"')
		}
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
	}
	return append(b, '}'), nil
}

var arrayEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
