package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"unicode/utf16"
)

// A Record is a record of the topic. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// The types of key.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyContext       = "CONTEXT"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	// keyNoop is a barrier or, with a context, the highest id that the context has used. Confluent's
	// registry does not read the value of such a record.
	keyNoop = "NOOP"
)

// tenant is the only tenant outside Confluent's cloud.
const tenant = "default"

type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
	Context string `json:"context"`
}

// bytes returns the key exactly as Confluent's registry writes it, because compaction compares bytes.
func (k key) bytes() []byte {
	b := appendField([]byte("{"), "keytype", k.Type)
	if k.Type == keyContext {
		b = appendField(b, "tenant", tenant)
	}
	b = appendField(appendField(b, "context", k.Context), "subject", k.Subject)
	if k.Type == keySchema {
		return append(strconv.AppendInt(append(b, `"version":`...), int64(k.Version), 10), `,"magic":1}`...)
	}
	return append(b, `"magic":0}`...)
}

// appendField appends a field and a comma, unless value is empty. It escapes what Jackson escapes.
func appendField(b []byte, name, value string) []byte {
	if value == "" {
		return b
	}
	b = append(append(append(b, '"'), name...), `":"`...)
	for _, r := range value {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ' || r > 0xffff:
			for _, unit := range utf16.AppendRune(nil, r) {
				b = fmt.Appendf(b, `\u%04X`, unit)
			}
		default:
			b = append(b, string(r)...)
		}
	}
	return append(b, `",`...)
}

type schemaValue struct {
	Subject string `json:"subject"`
	Number  int    `json:"version"`
	ID      int    `json:"id"`
	// MD5 replaces the computed GUID. Confluent's registry sets it when it encrypts metadata.
	MD5 []byte `json:"md5,omitempty"`
	Content
	Deleted bool `json:"deleted"`
	// Form is canonicalForm if Text is known to be canonical here, and 0 for text from elsewhere.
	Form int `json:"moldauForm,omitempty"`
}

// canonicalForm must grow when the canonical text of a schema changes.
const canonicalForm = 1

type configValue struct {
	Subject string `json:"subject,omitempty"`
	Config
}

type modeValue struct {
	Subject string `json:"subject,omitempty"`
	Mode    Mode   `json:"mode"`
}

type contextValue struct {
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
}

type deleteSubjectValue struct {
	Subject string `json:"subject"`
	Version int    `json:"version"` // this one and all before it are soft-deleted
}

type maxIDValue struct {
	MaxID int `json:"maxId"`
}

func encode(value any) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // the values have no type that can fail
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

// put returns the records that set a key to value, or delete it if value is nil. Older releases of
// Confluent's registry spell some keys differently. Each spelling in the topic is written, or
// compaction would bring its old value back.
func (s *State) put(k key, value any) []Record {
	var encoded []byte
	if value != nil {
		encoded = encode(value)
	}
	records := []Record{{k.bytes(), encoded}}
	for _, spelling := range s.spellings[k] {
		records = append(records, Record{[]byte(spelling), encoded})
	}
	return records
}
