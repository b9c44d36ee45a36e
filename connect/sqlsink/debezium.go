package sqlsink

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/unchanged"
	"github.com/moldau/moldau/internal/connect/values"
)

// changeEvent returns the operation and the new row, if a value is Debezium's envelope.
func changeEvent(v any) (op string, after any, ok bool) {
	if s, ok := v.(*connect.Struct); ok && s.Schema.Name != "" &&
		!strings.HasSuffix(s.Schema.Name, "Envelope") && !strings.HasSuffix(s.Schema.Name, ".MessageValue") {
		return "", nil, false
	}
	op, _ = fieldOf(v, "op").value.(string)
	if len(op) != 1 || fieldOf(fieldOf(v, "source").value, "connector").value == nil {
		return "", nil, false
	}
	// An unwrapped row can have op and source as added fields, but has no row nested in it.
	after = fieldOf(v, "after").value
	return op, after, hasFields(after) || op == "d" || op == "t" || op == "m"
}

// A sourceTable is the table whose change an event describes.
type sourceTable struct {
	Database string `json:"db,omitempty"`
	Schema   string `json:"schema,omitempty"`
	Table    string `json:"table,omitempty"`
}

func (t sourceTable) String() string {
	if t == (sourceTable{}) {
		return "records without a source"
	}
	parts := slices.DeleteFunc([]string{t.Database, t.Schema, t.Table}, func(part string) bool { return part == "" })
	return strings.Join(parts, ".")
}

// readSource takes what the field "source" of an envelope says.
func (r *row) readSource(envelope any) {
	source := fieldOf(envelope, "source").value
	r.source.Database, _ = fieldOf(source, "db").value.(string)
	r.source.Schema, _ = fieldOf(source, "schema").value.(string)
	r.source.Table, _ = fieldOf(source, "table").value.(string)
	r.position = positionOf(envelope)
	// Debezium gives this field a logical type, so it shows whether the converter keeps those.
	marker := fieldOf(source, "snapshot").schema
	r.logical = marker != nil && marker.Name != ""
}

// positionOf returns the zero position for a value that is no envelope.
func positionOf(envelope any) (p position) {
	source := fieldOf(envelope, "source").value
	p.LSN, _ = values.Int(fieldOf(source, "lsn").value)
	p.Millis, _ = values.Int(fieldOf(source, "ts_ms").value)
	marker := fieldOf(source, "snapshot").value
	p.Incremental = marker == "incremental" || marker == "true" && fieldOf(envelope, "op").value == "t"
	if source != nil {
		p.MadeNanos, _ = values.Int(fieldOf(envelope, "ts_ns").value)
	}
	return p
}

func (c *config) eventOperation(op string) (operation, error) {
	switch {
	case op == "c", op == "r", op == "u" && c.mode != opInsert:
		return c.mode, nil
	case op == "u" && (c.keyMode == "none" || c.keyMode == "kafka"):
		return 0, rejectf("an update event needs the row's key; set pk.mode=record_key")
	case op == "u":
		return opUpsert, nil
	case op == "d":
		return opDelete, nil
	case op == "t" && !c.truncates:
		return 0, rejectf("the record is a truncate event; set truncate.enabled=true, or have the source skip truncations")
	case op == "t":
		return opTruncate, nil
	case op == "m": // a logical decoding message
		return opNone, nil
	}
	return 0, rejectf("field \"op\" of the change event is %q, which is not known", op)
}

// A placeholder stands for a large value that an update has not changed and that the source
// therefore does not know. Debezium gives it a form for each type of column.
type placeholder struct {
	text  string
	texts []string // the text itself, its bytes in JSON, and an hstore as JSON
	uuid  string
}

// parsePlaceholder takes the setting as the source does.
func parsePlaceholder(setting string) (placeholder, error) {
	text, err := unchanged.ParsePlaceholder(setting)
	hstore, _ := appendJSON(nil, nil, map[string]any{text: text}) // empty unless the placeholder is text
	return placeholder{
		text:  text,
		texts: []string{text, base64.StdEncoding.EncodeToString([]byte(text)), string(hstore)},
		uuid:  unchanged.UUID(text),
	}, err
}

// unavailable reports whether a header says that a field is null only because its value is not known.
func unavailable(headers []connect.Header, field string) bool {
	return slices.ContainsFunc(headers, func(h connect.Header) bool {
		name, ok := strings.CutPrefix(h.Key, unchanged.HeaderPrefix)
		return ok && name == field
	})
}

func (p *placeholder) matches(v any) bool {
	if p.text == "" {
		return false
	}
	switch v := v.(type) {
	case string:
		return v != "" && slices.Contains(p.texts, v)
	case []byte:
		return string(v) == p.text
	case map[string]any:
		return len(v) == 1 && v[p.text] == p.text
	case []any:
		return len(v) == 1 && (v[0] == p.uuid || p.matches(v[0])) ||
			slices.EqualFunc(v, []byte(p.text), func(element any, b byte) bool { n, ok := values.Int(element); return ok && n == int64(int8(b)) })
	}
	return false
}
