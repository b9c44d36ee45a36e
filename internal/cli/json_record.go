package cli

import (
	"encoding/base64"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonRecord is a record as a line of JSON: what cat -o json prints and put -f json
// reads. Bytes that are not UTF-8 stand in the field that ends in _base64, and the other
// is null; both null is Kafka's null.
type jsonRecord struct {
	Topic       string       `json:"topic,omitempty"`
	Partition   *int32       `json:"partition,omitempty"`
	Offset      *int64       `json:"offset,omitempty"`
	TimestampMs *int64       `json:"timestamp_ms,omitempty"`
	Key         *string      `json:"key"`
	KeyBase64   *string      `json:"key_base64,omitempty"`
	Value       *string      `json:"value"`
	ValueBase64 *string      `json:"value_base64,omitempty"`
	Headers     []jsonHeader `json:"headers,omitempty"`
}

type jsonHeader struct {
	Name        string  `json:"name"`
	Value       *string `json:"value"`
	ValueBase64 *string `json:"value_base64,omitempty"`
}

func newJSONRecord(r *kgo.Record) jsonRecord {
	timestamp := r.Timestamp.UnixMilli()
	j := jsonRecord{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, TimestampMs: &timestamp}
	j.Key, j.KeyBase64 = jsonBytes(r.Key)
	j.Value, j.ValueBase64 = jsonBytes(r.Value)
	for _, h := range r.Headers {
		header := jsonHeader{Name: h.Key}
		header.Value, header.ValueBase64 = jsonBytes(h.Value)
		j.Headers = append(j.Headers, header)
	}
	return j
}

// jsonBytes returns b as text or, where JSON cannot carry it so, as base64.
func jsonBytes(b []byte) (text, base *string) {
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

// bytesOf is the reverse of jsonBytes.
func bytesOf(name string, text, base *string) ([]byte, error) {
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
