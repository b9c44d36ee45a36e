package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordExample ends the errors about JSON that is well formed but not a record.
const recordExample = `-f json expects records such as {"key":"k","value":"v"} (see moldau put --help); to write each line as a value, omit -f json`

// jsonReader reads a sequence of JSON objects, or of arrays of them, one object at a time.
type jsonReader struct {
	decoder *json.Decoder
	limiter *recordLimiter
	lines   *lineIndex
	inArray bool
	records int
}

// readJSON returns the records of put -f json.
func readJSON(in io.Reader, batchBytes int32) recordSource {
	limiter := &recordLimiter{in: &textReader{in: in}, batchBytes: batchBytes}
	lines := &lineIndex{in: limiter}
	j := &jsonReader{decoder: json.NewDecoder(lines), limiter: limiter, lines: lines}
	return j.next
}

func (j *jsonReader) next() (*kgo.Record, position, error) {
	j.records++
	j.limiter.nextRecord()
	var raw json.RawMessage
	err := j.seekRecord()
	start := j.decoder.InputOffset()
	if err == nil {
		if err = j.decoder.Decode(&raw); err == nil {
			start = j.decoder.InputOffset() - int64(len(raw))
		}
	}
	at := position{line: j.lines.lineAt(start), record: j.records}
	var syntax *json.SyntaxError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF) && j.inArray:
		return nil, at, errors.New("the input ends in the middle of a JSON value; check that it is complete")
	case errors.As(err, &syntax):
		return nil, at, fmt.Errorf("invalid JSON: %w; %s", err, recordExample)
	case err != nil:
		return nil, at, err
	}
	r, err := parseJSONRecord(raw)
	return r, at, err
}

// seekRecord consumes the white space and the brackets of top-level arrays before the next record.
func (j *jsonReader) seekRecord() error {
	for {
		if j.decoder.More() {
			var first [1]byte
			_, _ = j.decoder.Buffered().Read(first[:]) // More has buffered it
			if j.inArray || first[0] != '[' {
				return nil
			}
		}
		// Token rejects a bracket that does not belong here, and repeats the error that stopped More.
		if _, err := j.decoder.Token(); err != nil {
			return err
		}
		j.inArray = !j.inArray
	}
}

// lineIndex maps offsets in the input to line numbers, for a decoder that reads ahead.
type lineIndex struct {
	in       io.Reader
	offset   int64   // bytes read so far
	passed   int     // line ends before the offset of the last lookup
	newlines []int64 // offsets of the later ones
}

func (l *lineIndex) Read(p []byte) (int, error) {
	n, err := l.in.Read(p)
	for i, b := range p[:n] {
		if b == '\n' {
			l.newlines = append(l.newlines, l.offset+int64(i))
		}
	}
	l.offset += int64(n)
	return n, err
}

// lineAt returns the line of an offset. Offsets must not decrease from call to call.
func (l *lineIndex) lineAt(offset int64) int {
	for len(l.newlines) > 0 && l.newlines[0] < offset {
		l.newlines = l.newlines[1:]
		l.passed++
	}
	return l.passed + 1
}

// inputRecord is a record as put accepts it: a jsonRecord, with the field names of other Kafka tools
// as alternatives and with any JSON value as key or value.
type inputRecord struct {
	Topic       string          `json:"topic"`  // ignored
	Offset      int64           `json:"offset"` // ignored
	Partition   *int32          `json:"partition"`
	TimestampMs *int64          `json:"timestamp_ms"`
	Timestamp   *int64          `json:"timestamp"`
	Key         json.RawMessage `json:"key"`
	KeyBase64   *string         `json:"key_base64"`
	Value       json.RawMessage `json:"value"`
	ValueBase64 *string         `json:"value_base64"`
	Headers     []inputHeader   `json:"headers"`
}

type inputHeader struct {
	Name        json.RawMessage `json:"name"`
	Key         json.RawMessage `json:"key"`
	Value       json.RawMessage `json:"value"`
	ValueBase64 *string         `json:"value_base64"`
}

// parseJSONRecord turns one well-formed JSON value into a record.
func parseJSONRecord(raw []byte) (*kgo.Record, error) {
	if raw[0] != '{' {
		return nil, errors.New("the JSON value is not an object; " + recordExample)
	}
	if !utf8.Valid(raw) { // the decoder would silently substitute U+FFFD
		return nil, errors.New("the JSON is not valid UTF-8; convert the input to UTF-8, or put binary data in key_base64 or value_base64")
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	var in inputRecord
	err := decoder.Decode(&in)
	if mistyped, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return nil, fmt.Errorf("field %q must be %s, not a JSON %s", mistyped.Field, describeType(mistyped.Type), mistyped.Value)
	}
	if err != nil {
		return nil, fmt.Errorf("%s; %s", strings.TrimPrefix(err.Error(), "json: "), recordExample)
	}
	return in.record()
}

// describeType says in JSON's terms what a field of inputRecord takes.
func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Int32, reflect.Int64:
		return fmt.Sprintf("an integer of at most %d bits", t.Bits())
	}
	return `an array such as [{"name":"h","value":"x"}]`
}

func (in *inputRecord) record() (*kgo.Record, error) {
	r := &kgo.Record{Partition: noPartition}
	var err error
	if r.Key, err = inputBytes("key", in.Key, in.KeyBase64); err != nil {
		return nil, err
	}
	if r.Value, err = inputBytes("value", in.Value, in.ValueBase64); err != nil {
		return nil, err
	}
	for i := range in.Headers {
		h, err := in.Headers[i].header()
		if err != nil {
			return nil, fmt.Errorf("header %d: %w", i+1, err)
		}
		r.Headers = append(r.Headers, h)
	}
	if in.Partition != nil {
		r.Partition = *in.Partition
	}
	ms := in.TimestampMs
	switch {
	case ms != nil && in.Timestamp != nil:
		return nil, errors.New("timestamp_ms and timestamp are both set; remove one")
	case ms == nil && in.Timestamp == nil:
		return r, nil
	case ms == nil:
		ms = in.Timestamp
	}
	r.Timestamp = time.UnixMilli(*ms)
	return r, checkTimestamp(*ms)
}

func (in *inputHeader) header() (kgo.RecordHeader, error) {
	rawName := in.Name
	if rawName == nil {
		rawName = in.Key
	} else if in.Key != nil {
		return kgo.RecordHeader{}, errors.New("name and key are both set; remove one")
	}
	name, err := inputBytes("name", rawName, nil)
	if err != nil {
		return kgo.RecordHeader{}, err
	}
	if name == nil {
		return kgo.RecordHeader{}, errors.New(`it has no name; write a header as {"name":"h","value":"x"}`)
	}
	value, err := inputBytes("value", in.Value, in.ValueBase64)
	return kgo.RecordHeader{Key: string(name), Value: value}, err
}

// inputBytes returns the bytes that a field and its _base64 counterpart stand for: nil for null, the
// content of a string, and the compact text of any other JSON value.
func inputBytes(field string, raw json.RawMessage, base *string) ([]byte, error) {
	if raw == nil || string(raw) == "null" {
		return bytesOf(field, nil, base)
	}
	var text string
	if raw[0] != '"' {
		var compact bytes.Buffer
		if err := json.Compact(&compact, raw); err != nil {
			return nil, err
		}
		text = compact.String()
	} else if err := json.Unmarshal(raw, &text); err != nil {
		return nil, err
	} else if strings.ContainsRune(text, utf8.RuneError) && hasLoneSurrogate(raw) {
		return nil, fmt.Errorf(`%s has a \u escape that is half of a surrogate pair; correct the text, or use base64 for binary data`, field)
	}
	return bytesOf(field, &text, base)
}

// hasLoneSurrogate reports whether a well-formed JSON string has an escape that is no character.
func hasLoneSurrogate(s []byte) bool {
	const escapeLen = len(`\u0000`)
	escapeAt := func(i int) rune {
		if !bytes.HasPrefix(s[i:], []byte(`\u`)) {
			return 0
		}
		n, _ := strconv.ParseUint(string(s[i+2:i+escapeLen]), 16, 16) // the decoder has checked the digits
		return rune(n)
	}
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			continue
		}
		if r := escapeAt(i); utf16.IsSurrogate(r) {
			i += escapeLen
			if utf16.DecodeRune(r, escapeAt(i)) == utf8.RuneError {
				return true
			}
		}
		i++ // the escaped byte may be a backslash
	}
	return false
}
