package records

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Line is a record as a line of JSON: what cat -o json prints and put -f json
// reads. Bytes that are not UTF-8 stand in the field that ends in _base64, and the other
// is null; both null is Kafka's null.
type Line struct {
	Topic       string       `json:"topic,omitempty"`
	Partition   *int32       `json:"partition,omitempty"`
	Offset      *int64       `json:"offset,omitempty"`
	TimestampMs *int64       `json:"timestamp_ms,omitempty"`
	Key         *string      `json:"key"`
	KeyBase64   *string      `json:"key_base64,omitempty"`
	Value       *string      `json:"value"`
	ValueBase64 *string      `json:"value_base64,omitempty"`
	Headers     []LineHeader `json:"headers,omitempty"`
	// Transaction is set in an export and by cat, if it is Aborted or Pending.
	Transaction Transaction `json:"transaction,omitempty"`
	// Masked is set in an export that lacks some of the stored record. Such a line cannot be written back.
	Masked bool `json:"masked,omitempty"`

	// These are set by Decoder.Line, beside the bytes, so that a line can always be written back.
	KeySchemaID   int             `json:"key_schema_id,omitempty"`
	KeyDecoded    json.RawMessage `json:"key_decoded,omitempty"`
	ValueSchemaID int             `json:"value_schema_id,omitempty"`
	ValueDecoded  json.RawMessage `json:"value_decoded,omitempty"`
}

// A LineHeader is a header of a Line.
type LineHeader struct {
	Name        string  `json:"name"`
	NameBase64  *string `json:"name_base64,omitempty"` // if the name is not UTF-8; it takes precedence
	Value       *string `json:"value"`
	ValueBase64 *string `json:"value_base64,omitempty"`
}

// NewLine returns the line of r, which points into r.
func NewLine(r *kgo.Record) Line {
	timestamp := r.Timestamp.UnixMilli()
	j := Line{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, TimestampMs: &timestamp}
	j.Key, j.KeyBase64 = TextOrBase64(r.Key)
	j.Value, j.ValueBase64 = TextOrBase64(r.Value)
	for _, h := range r.Headers {
		header := LineHeader{Name: h.Key}
		_, header.NameBase64 = TextOrBase64([]byte(h.Key))
		header.Value, header.ValueBase64 = TextOrBase64(h.Value)
		j.Headers = append(j.Headers, header)
	}
	return j
}

// TextOrBase64 returns b as text or, where JSON cannot carry it so, as base64.
func TextOrBase64(b []byte) (text, base *string) {
	if b == nil {
		return nil, nil
	}
	if utf8.Valid(b) {
		s := string(b)
		return &s, nil
	}
	s := base64.StdEncoding.EncodeToString(b)
	return nil, &s
}

// BytesOf is the reverse of TextOrBase64.
func BytesOf(name string, text, base *string) ([]byte, error) {
	switch {
	case base != nil && text != nil:
		return nil, fmt.Errorf("%s and %s_base64 are both set; remove one", name, name)
	case base != nil:
		b, err := base64.StdEncoding.DecodeString(*base)
		if err != nil {
			return nil, fmt.Errorf("%s_base64 is not valid base64: %w", name, err)
		}
		return append([]byte{}, b...), nil
	case text != nil:
		return []byte(*text), nil
	}
	return nil, nil
}
