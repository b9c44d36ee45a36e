package converters

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

var (
	optionalString = &connect.Schema{Type: connect.TypeString, Optional: true}
	optionalBytes  = &connect.Schema{Type: connect.TypeBytes, Optional: true}
)

var stringSettings = connect.Settings{{
	Name:    "converter.encoding",
	Default: "UTF-8",
	Doc:     "The character set: UTF-8, UTF-16, UTF-16BE, UTF-16LE, US-ASCII, or a single-byte set such as ISO-8859-1 or windows-1252.",
}}

// stringConverter passes UTF-8 on without checking it, so that text survives even if it is invalid.
type stringConverter struct {
	charset encoding.Encoding // nil for UTF-8
}

func newStringConverter(cfg connect.Config, _ connect.Part) (connect.Converter, error) {
	name := cfg["converter.encoding"]
	switch charsetKey(name) {
	case "", "UTF8", "USASCII", "ASCII":
		return stringConverter{}, nil
	case "UTF16":
		return stringConverter{unicode.UTF16(unicode.BigEndian, unicode.UseBOM)}, nil
	case "UTF16BE":
		return stringConverter{unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)}, nil
	case "UTF16LE":
		return stringConverter{unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)}, nil
	case "LATIN1":
		return stringConverter{charmap.ISO8859_1}, nil
	}
	for _, charset := range charmap.All {
		if charsetKey(fmt.Sprint(charset)) == charsetKey(name) {
			return stringConverter{charset}, nil
		}
	}
	return nil, &connect.SettingError{Name: "converter.encoding", Err: fmt.Errorf(
		"the character set %q is not supported; use UTF-8, UTF-16, or a single-byte set such as ISO-8859-1", name)}
}

var charsetSpelling = strings.NewReplacer("-", "", "_", "", " ", "", "CP125", "WINDOWS125")

func charsetKey(name string) string { return charsetSpelling.Replace(strings.ToUpper(name)) }

func (c stringConverter) Encode(_ context.Context, _ string, d connect.Data) ([]byte, error) {
	if d.Value == nil {
		return nil, nil
	}
	b := []byte(d.String())
	if c.charset == nil || len(b) == 0 {
		return b, nil
	}
	b, err := c.charset.NewEncoder().Bytes(b)
	if err != nil {
		return nil, fmt.Errorf("the text has a character that %v lacks; set converter.encoding to UTF-8", c.charset)
	}
	return b, nil
}

func (c stringConverter) Decode(_ context.Context, _ string, b []byte) (connect.Data, error) {
	if b == nil {
		return connect.Data{Schema: optionalString}, nil
	}
	if c.charset != nil {
		var err error
		if b, err = c.charset.NewDecoder().Bytes(b); err != nil {
			return connect.Data{}, fmt.Errorf("the bytes are not text in %v: %w", c.charset, err)
		}
	}
	return connect.Data{Schema: optionalString, Value: string(b)}, nil
}

type bytesConverter struct{}

func (bytesConverter) Encode(_ context.Context, _ string, d connect.Data) ([]byte, error) {
	b, ok := d.Value.([]byte)
	switch {
	case !ok && d.Value != nil:
		return nil, wrongConverter(connect.TypeBytes, values.TypeName(d.Value))
	case d.Schema != nil && d.Schema.Type != connect.TypeBytes:
		return nil, wrongConverter(connect.TypeBytes, string(d.Schema.Type))
	case ok && b == nil:
		return []byte{}, nil
	}
	return b, nil
}

func (bytesConverter) Decode(_ context.Context, _ string, b []byte) (connect.Data, error) {
	if b == nil {
		return connect.Data{Schema: optionalBytes}, nil
	}
	return connect.Data{Schema: optionalBytes, Value: b}, nil
}

func wrongConverter(want connect.Type, got string) error {
	return fmt.Errorf("the converter writes only %s, not %s; use JsonConverter or StringConverter, which write any type", want, got)
}
