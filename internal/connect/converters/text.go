package converters

import (
	"context"

	"github.com/moldau/moldau/connect"
)

// TextClass names the converter that writes [Text].
const TextClass = "moldau.TextConverter"

// Text returns bytes and strings as they are, and other data as JSON, or as text if it is invalid.
func Text(d connect.Data) []byte {
	switch v := d.Value.(type) {
	case nil:
		return nil
	case []byte:
		return v
	case string:
		return []byte(v)
	}
	if text, err := JSON(d); err == nil {
		return text
	}
	return []byte(d.String())
}

// textConverter reads as a stringConverter for UTF-8 does.
type textConverter struct{ stringConverter }

func (textConverter) Encode(_ context.Context, _ string, d connect.Data) ([]byte, error) {
	return Text(d), nil
}
