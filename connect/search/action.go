package search

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/values"
)

// idBytesMax is the servers' limit. One longer ID would fail its whole bulk request.
const idBytesMax = 512

// An action is a record as an item of a bulk request.
type action struct {
	record  int // the position in the records of the Put
	target  target
	version int64 // noVersion if the server is to take the action whatever the document has
	delete  bool
	lines   []byte
}

const noVersion = -1

// rank orders the actions of a Put for one document: the highest is the one to keep.
func (a *action) rank() int64 {
	if a.version == noVersion {
		return int64(a.record)
	}
	return a.version
}

// document returns the line after the first, which is empty for a deletion.
func (a *action) document() []byte {
	_, doc, _ := bytes.Cut(a.lines, []byte("\n"))
	return doc
}

// A target identifies a document.
type target struct {
	Index string `json:"_index"`
	ID    string `json:"_id"`
}

// newAction returns the action that indexes r, or deletes its document if r is a tombstone.
func newAction(r *connect.Record, index string, keyed bool, cfg connect.Config) (a action, err error) {
	a = action{target: target{Index: index}, version: noVersion, delete: r.Value.Value == nil}
	if !keyed {
		a.target.ID = fmt.Sprintf("%s+%d+%d", r.Origin.Topic, r.Origin.Partition, r.Origin.Offset)
	} else if a.target.ID, err = documentID(r.Key.Value); err != nil {
		return a, err
	} else if a.version, err = version(r, cfg); err != nil {
		return a, err
	}
	if a.lines, err = a.firstLine(); err != nil || a.delete {
		return a, err
	}
	doc, err := document(r.Value)
	a.lines = append(append(a.lines, doc...), '\n')
	return a, err
}

func (a *action) firstLine() ([]byte, error) {
	meta := struct {
		target
		Version     *int64 `json:"version,omitempty"`
		VersionType string `json:"version_type,omitempty"`
	}{target: a.target}
	if a.version != noVersion {
		meta.Version, meta.VersionType = &a.version, "external"
	}
	verb := "index"
	if a.delete {
		verb = "delete"
	}
	text, err := json.Marshal(meta)
	return fmt.Appendf(nil, "{%q:%s}\n", verb, text), err
}

func documentID(key any) (id string, err error) {
	switch key := key.(type) {
	case nil:
		return "", errors.New("it has no key to be the document's ID; set key.ignore=true for such topics")
	case string:
		id = key
	case []byte:
		id = string(key)
	default:
		n, ok := values.Int(key)
		if !ok {
			return "", errors.New("its key is neither text nor a whole number; pick one field with the transform ExtractField$Key, or use StringConverter for keys")
		}
		id = strconv.FormatInt(n, 10)
	}
	if id == "" || len(id) > idBytesMax {
		return "", fmt.Errorf("its key has %d bytes, but a document's ID has 1 to %d", len(id), idBytesMax)
	}
	// JSON would replace the invalid bytes, and so give different keys one ID.
	if !utf8.ValidString(id) {
		return "", errors.New("its key is not UTF-8 text, as a document's ID must be; check key.converter")
	}
	return id, nil
}

func version(r *connect.Record, cfg connect.Config) (int64, error) {
	header := cfg["external.version.header"]
	switch {
	case header == "" && cfg.Bool(versionsSetting):
		return r.Origin.Offset, nil
	case header == "":
		return noVersion, nil
	}
	for _, h := range slices.Backward(r.Headers) {
		if h.Key != header {
			continue
		}
		n, err := strconv.ParseInt(h.Value.String(), 10, 64)
		if err != nil || n < 0 {
			return 0, fmt.Errorf("its header %q is not a version, which is a whole number from 0", header)
		}
		return n, nil
	}
	return 0, fmt.Errorf("it lacks the header %q that external.version.header names", header)
}

// document returns a value as a JSON object on one line. Text and bytes must be such an object.
func document(d connect.Data) ([]byte, error) {
	var text []byte
	switch v := d.Value.(type) {
	case *connect.Struct, map[string]any:
		if d.Schema == nil {
			return converters.JSON(d)
		}
		return converters.JSON(connect.Data{Value: withoutSchema(v)})
	case string:
		text = []byte(v)
	case []byte:
		text = v
	}
	var line bytes.Buffer
	if !utf8.Valid(text) || json.Compact(&line, text) != nil || line.Bytes()[0] != '{' {
		return nil, errors.New("its value is not a JSON object; check value.converter, or wrap the value with the transform HoistField$Value")
	}
	return line.Bytes(), nil
}

// withoutSchema rebuilds a value in the form that the servers can index: a date is then written in
// milliseconds rather than days, and a map with other keys than strings as a list of objects.
func withoutSchema(v any) any {
	switch v := v.(type) {
	case *connect.Struct:
		object := make(map[string]any, len(v.Values))
		for i, f := range v.Schema.Fields {
			object[f.Name] = withoutSchema(values.DefaultsIfRequired.Field(v, i))
		}
		return object
	case map[string]any:
		object := make(map[string]any, len(v))
		for name, value := range v {
			object[name] = withoutSchema(value)
		}
		return object
	case []any:
		list := make([]any, len(v))
		for i, element := range v {
			list[i] = withoutSchema(element)
		}
		return list
	case []connect.Entry:
		list := make([]any, len(v))
		for i, e := range v {
			list[i] = map[string]any{"key": withoutSchema(e.Key), "value": withoutSchema(e.Value)}
		}
		return list
	}
	return v
}
