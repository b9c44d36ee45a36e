package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tidwall/gjson"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrNotRecord matches the error for well-formed JSON that is something else than a record.
var ErrNotRecord = errors.New("the JSON value is not a record")

type notRecordError string

func (e notRecordError) Error() string        { return string(e) }
func (e notRecordError) Is(target error) bool { return target == ErrNotRecord }

// UnmarshalInput decodes one well-formed JSON value into an Input, or into a struct that embeds one.
func UnmarshalInput(raw []byte, in any) error {
	if raw[0] != '{' {
		return notRecordError("the JSON value is not an object")
	}
	if !utf8.Valid(raw) { // the decoder would silently substitute U+FFFD
		return errors.New("the JSON is not valid UTF-8; convert the input to UTF-8, or put binary data in key_base64 or value_base64")
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(in)
	if mistyped, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("field %q must be %s, not a JSON %s", strings.TrimPrefix(mistyped.Field, "Input."), describeType(mistyped.Type), mistyped.Value)
	}
	if err != nil {
		return notRecordError(strings.TrimPrefix(err.Error(), "json: "))
	}
	return checkFields(gjson.ParseBytes(raw))
}

// checkFields fails if an object that has been decoded names a field twice, of which the decoder keeps
// the last, in any letter case. Keys and values are data, and are not looked into.
func checkFields(object gjson.Result) (err error) {
	if !object.IsObject() {
		return nil
	}
	var seen []string // few, since unknown fields have been rejected
	object.ForEach(func(name, value gjson.Result) bool {
		is := func(other string) bool { return strings.EqualFold(name.Str, other) }
		switch {
		case slices.ContainsFunc(seen, is):
			err = fmt.Errorf("field %q is given twice; remove one", name.Str)
		case is("key_schema"), is("value_schema"):
			err = checkFields(value)
		case is("headers"):
			value.ForEach(func(_, header gjson.Result) bool {
				err = checkFields(header)
				return err == nil
			})
		}
		seen = append(seen, name.Str)
		return err == nil
	})
	return err
}

// Input is a record as put accepts it: a Line, with the field names of other Kafka tools
// as alternatives and with any JSON value as key or value.
type Input struct {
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
	Transaction Transaction     `json:"transaction"`
	Masked      bool            `json:"masked"`

	// What a Line has beside the bytes is ignored.
	KeySchemaID   int             `json:"key_schema_id"`
	KeyDecoded    json.RawMessage `json:"key_decoded"`
	ValueSchemaID int             `json:"value_schema_id"`
	ValueDecoded  json.RawMessage `json:"value_decoded"`
}

type inputHeader struct {
	Name        json.RawMessage `json:"name"`
	NameBase64  *string         `json:"name_base64"`
	Key         json.RawMessage `json:"key"`
	Value       json.RawMessage `json:"value"`
	ValueBase64 *string         `json:"value_base64"`
}

// describeType says in JSON's terms what a field of Input takes.
func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Int, reflect.Int32, reflect.Int64:
		return fmt.Sprintf("an integer of at most %d bits", t.Bits())
	case reflect.Struct:
		return "an object"
	}
	return `an array such as [{"name":"h","value":"x"}]`
}

// Record returns the record, without a topic. A key or value that is not a JSON string is stored as
// written or, if compact is set, without white space.
func (in *Input) Record(compact bool) (*kgo.Record, error) {
	r := &kgo.Record{Partition: NoPartition}
	if in.KeyDecoded != nil && in.KeyBase64 == nil && in.Key == nil || in.ValueDecoded != nil && in.ValueBase64 == nil && in.Value == nil {
		return nil, errors.New("key_decoded and value_decoded are not written; give the JSON as key or value, and name its schema")
	}
	if in.Masked {
		return nil, errors.New("it is from a masked export, and is not the record that was stored; have it exported by somebody who sees all of it")
	}
	const advice = `export committed records only (cat --isolation committed), or remove its field "transaction" to write it anyway`
	switch in.Transaction {
	case Aborted:
		return nil, errors.New("its transaction was aborted; " + advice)
	case Pending:
		return nil, errors.New("its transaction was not known to be committed, and may have been aborted since; " + advice)
	}
	var err error
	if r.Key, err = inputBytes("key", in.Key, in.KeyBase64, compact); err != nil {
		return nil, err
	}
	if r.Value, err = inputBytes("value", in.Value, in.ValueBase64, compact); err != nil {
		return nil, err
	}
	for i := range in.Headers {
		h, err := in.Headers[i].header(compact)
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
	return r, CheckTimestamp(*ms)
}

func (in *inputHeader) header(compact bool) (kgo.RecordHeader, error) {
	rawName := in.Name
	if rawName == nil {
		rawName = in.Key
	} else if in.Key != nil {
		return kgo.RecordHeader{}, errors.New("name and key are both set; remove one")
	}
	if in.NameBase64 != nil {
		rawName = nil // it has replacement characters
	}
	name, err := inputBytes("name", rawName, in.NameBase64, compact)
	if err != nil {
		return kgo.RecordHeader{}, err
	}
	if name == nil {
		return kgo.RecordHeader{}, errors.New(`it has no name; write a header as {"name":"h","value":"x"}`)
	}
	value, err := inputBytes("value", in.Value, in.ValueBase64, compact)
	return kgo.RecordHeader{Key: string(name), Value: value}, err
}

// inputBytes returns the bytes that a field and its _base64 counterpart stand for: nil for null, the
// content of a string, and the text of any other JSON value.
func inputBytes(field string, raw json.RawMessage, base *string, compact bool) ([]byte, error) {
	if raw == nil || string(raw) == "null" {
		return BytesOf(field, nil, base)
	}
	var text string
	if raw[0] != '"' && !compact {
		text = string(raw)
	} else if raw[0] != '"' {
		var buf bytes.Buffer
		if err := json.Compact(&buf, raw); err != nil {
			return nil, err
		}
		text = buf.String()
	} else if err := json.Unmarshal(raw, &text); err != nil {
		return nil, err
	} else if strings.ContainsRune(text, utf8.RuneError) && hasLoneSurrogate(raw) {
		return nil, fmt.Errorf(`%s has a \u escape that is half of a surrogate pair; correct the text, or use base64 for binary data`, field)
	}
	return BytesOf(field, &text, base)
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

// TimestampMsMax is the largest timestamp that survives franz-go, which computes in nanoseconds.
const TimestampMsMax = math.MaxInt64 / int64(time.Millisecond)

// CheckTimestamp returns an error if a record cannot be written with a timestamp.
func CheckTimestamp(ms int64) error {
	if ms > TimestampMsMax || ms < -TimestampMsMax {
		return fmt.Errorf("timestamp %d is out of range; it must be in milliseconds since 1970 and at most %d (the year 2262)", ms, TimestampMsMax)
	}
	return nil
}

// Size is the size of a record's key, value and headers.
func Size(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
