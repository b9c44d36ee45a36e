package api

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/client/admin/records"
)

// What a response shows of a record's headers. Their values together get the room of one value.
const (
	headersShownMax    = 1000
	headerNameBytesMax = 1 << 10
)

// A Payload is a key, a value, or the value of a header.
type Payload struct {
	Format    string `json:"format" enum:"json,text,binary,avro,protobuf,json_schema,int16,int32,int64,float32,float64" doc:"A number only if key_format or value_format asks for it"`
	Text      string `json:"text" doc:"The UTF-8 text, or the JSON decoded with the schema; empty for the format binary"`
	Base64    string `json:"base64" doc:"The stored bytes, for the format binary and with raw=true; else empty"`
	Size      int    `json:"size" doc:"Of the stored bytes"`
	Truncated bool   `json:"truncated" doc:"Whether text or base64 was cut at value_bytes_max"`
	SchemaID  *int   `json:"schema_id"`
	Error     string `json:"error" doc:"Why the data could not be read with its schema, or in the format that was asked for; else empty"`

	Masked string `json:"masked,omitempty" enum:"fields,whole,bytes" doc:"What masking withholds: some fields, all of it, or only the stored bytes. base64 is then empty, and size is that of the text."`
}

// A Record is a record as the API shows it.
type Record struct {
	Partition      int32          `json:"partition"`
	Offset         int64          `json:"offset"`
	TimestampMs    int64          `json:"timestamp_ms"`
	Key            *Payload       `json:"key"`
	Value          *Payload       `json:"value"`
	Headers        []RecordHeader `json:"headers"`
	HeadersOmitted int            `json:"headers_omitted,omitempty" doc:"How many headers follow the first 1,000"`

	Transaction records.Transaction `json:"transaction,omitempty" enum:"committed,aborted,pending" doc:"Absent for a record outside transactions. pending is unknown yet: its own transaction or an earlier one is open."`
}

// A RecordHeader is a header of a Record.
type RecordHeader struct {
	Name  string   `json:"name"`
	Value *Payload `json:"value"`

	NameBase64    string `json:"name_base64,omitempty" doc:"The bytes of a name that is not UTF-8"`
	NameTruncated bool   `json:"name_truncated,omitempty" doc:"The name was cut at 1 KiB"`
}

func newRecordHeader(name string, value *Payload) RecordHeader {
	h := RecordHeader{Value: value, NameTruncated: len(name) > headerNameBytesMax}
	shown := cutText([]byte(name), headerNameBytesMax)
	if h.Name = string(shown); !utf8.Valid(shown) {
		h.NameBase64 = base64.StdEncoding.EncodeToString(shown)
	}
	return h
}

// RecordFormatParams say how keys and values are read, also by the filter.
type RecordFormatParams struct {
	KeyFormat   records.Format `query:"key_format" default:"auto" enum:"auto,text,binary,int16,int32,int64,float32,float64" doc:"auto uses the schema if there is a schema id. The numbers are big-endian, as Java's serializers write them."`
	ValueFormat records.Format `query:"value_format" default:"auto" enum:"auto,text,binary,int16,int32,int64,float32,float64" doc:"As key_format"`
}

// RecordViewParams say how records are shown. Huma finds parameters only in exported embedded types.
type RecordViewParams struct {
	ValueBytesMax int  `query:"value_bytes_max" default:"65536" minimum:"0" maximum:"1048576" doc:"Where keys and values are truncated"`
	Raw           bool `query:"raw" doc:"Add the stored bytes as base64 to every payload"`
}

// view returns a record for a response, and about how many bytes it takes there.
func (v RecordViewParams) view(ctx context.Context, l *lens, r visibleRecord, t records.Transaction) (Record, int) {
	decoder := l.decoderOf(r)
	part := func(p records.Part) *Payload {
		if decoded, ok := decoder.Decode(ctx, r.Record, p); ok {
			return v.payload(*p.Of(r.Record), decoder.Format(p), &decoded)
		}
		return r.cover(p).mark(v.payload(*p.Of(r.Record), decoder.Format(p), nil))
	}
	shown := Record{
		Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli(), Key: part(records.Key), Value: part(records.Value),
		Headers: []RecordHeader{}, HeadersOmitted: max(0, len(r.Headers)-headersShownMax), Transaction: t,
	}
	size := shown.Key.responseBytes() + shown.Value.responseBytes()
	for i, h := range r.Headers[:len(r.Headers)-shown.HeadersOmitted] {
		header := newRecordHeader(h.Key, r.headers[i].mark(v.payload(h.Value, records.Auto, nil)))
		v.ValueBytesMax = max(0, v.ValueBytesMax-len(h.Value))
		shown.Headers, size = append(shown.Headers, header), size+len(header.Name)+len(header.NameBase64)+header.Value.responseBytes()
	}
	return shown, size
}

func (p *Payload) responseBytes() int {
	const fields = 128
	if p == nil {
		return fields
	}
	return fields + len(p.Text) + len(p.Base64) + len(p.Error)
}

// payload takes nil for decoded if the data has no schema id.
func (v RecordViewParams) payload(data []byte, asked records.Format, decoded *records.Decoded) *Payload {
	if data == nil {
		return nil
	}
	p := &Payload{Size: len(data)}
	var text []byte
	p.Format, text = asText(data, asked, decoded)
	p.Text, p.Truncated = string(cutText(text, v.ValueBytesMax)), len(text) > v.ValueBytesMax
	if p.Format == formatBinary || v.Raw {
		p.Base64 = base64.StdEncoding.EncodeToString(data[:min(len(data), v.ValueBytesMax)])
		p.Truncated = p.Truncated || len(data) > v.ValueBytesMax
	}
	if decoded != nil && decoded.SchemaID > 0 {
		p.SchemaID = new(decoded.SchemaID)
	}
	if decoded != nil && decoded.Err != nil {
		p.Error = string(cutText([]byte(decoded.Err.Error()), 1<<10))
	}
	if asked == records.Text && !utf8.Valid(data) {
		p.Error = "it is not UTF-8, so it is shown as binary"
	}
	return p
}

const formatBinary = "binary"

// asText returns the format of data and, unless that is binary, its text.
func asText(data []byte, asked records.Format, decoded *records.Decoded) (format string, text []byte) {
	switch {
	case asked == records.Binary:
		return formatBinary, nil
	case asked == records.Text && utf8.Valid(data):
		return "text", data
	case asked.IsNumber() && decoded.Err == nil:
		return string(asked), decoded.JSON
	}
	if decoded != nil && decoded.Err == nil {
		switch decoded.Type {
		case sr.TypeProtobuf:
			return "protobuf", decoded.JSON
		case sr.TypeJSON:
			return "json_schema", decoded.JSON
		}
		return "avro", decoded.JSON
	}
	// Small binary integers are valid UTF-8. The escape is for logs with colours.
	isControl := func(b byte) bool { return b < ' ' && b != '\t' && b != '\n' && b != '\r' && b != '\x1b' }
	if !utf8.Valid(data) || slices.ContainsFunc(data, isControl) {
		return formatBinary, nil
	}
	if start := bytes.TrimSpace(data); len(start) > 0 && (start[0] == '{' || start[0] == '[') && json.Valid(data) {
		return "json", data
	}
	return "text", data
}

// cutText returns at most n bytes of text, and no part of a character.
func cutText(text []byte, n int) []byte {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}
