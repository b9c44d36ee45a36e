package filesink

import (
	"encoding/base64"
	"errors"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
)

// packHeaders returns an array of objects with "key", and "value" for text or "base64" for bytes.
func packHeaders(r *connect.Record) connect.Data {
	headers := make([]any, len(r.Headers))
	for i, h := range r.Headers {
		header := map[string]any{"key": h.Key, "value": nil}
		text := converters.Text(h.Value)
		if _, isBytes := h.Value.Value.([]byte); isBytes || !utf8.Valid(text) {
			header["base64"] = base64.StdEncoding.EncodeToString(text)
		} else if h.Value.Value != nil {
			header["value"] = string(text)
		}
		headers[i] = header
	}
	return connect.Data{Value: headers}
}

// UnpackHeaders returns the headers in a value of a file of headers.
func UnpackHeaders(d connect.Data) (headers []connect.Header, _ error) {
	elements, ok := d.Value.([]any)
	if !ok {
		return nil, errNotHeaders
	}
	for _, e := range elements {
		get := func(name string) any {
			if s, ok := e.(*connect.Struct); ok {
				return s.Get(name)
			}
			object, _ := e.(map[string]any)
			return object[name]
		}
		key, ok := get("key").(string)
		value := get("value")
		if encoded, isBytes := get("base64").(string); isBytes && ok {
			var err error
			value, err = base64.StdEncoding.DecodeString(encoded)
			ok = err == nil
		}
		if !ok {
			return nil, errNotHeaders
		}
		headers = append(headers, connect.Header{Key: key, Value: connect.Data{Value: value}})
	}
	return headers, nil
}

var errNotHeaders = errors.New(`headers must be an array of objects with "key" and "value"`)
