package sqlsource

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

// The fields of an offset. All but ownField are those of Confluent's connector.
const (
	numberField = "incrementing"
	millisField = "timestamp"
	nanosField  = "timestamp_nanos" // the whole fraction of the second
	ownField    = "moldau"          // a position as JSON

	positionVersion = 1
	uncounted       = -1
)

// A position is how far a table is read. Its slices and maps are replaced, never changed.
type position struct {
	// Version is 0 if only Plain is known, as in an offset from Confluent's connector or from a user.
	Version int `json:"version"`
	// Plain repeats the offset's other fields. If a user has changed those, the rest is void.
	Plain map[string]int64 `json:"plain,omitempty"`

	At place    `json:"at,omitempty"`
	By []string `json:"by,omitempty"` // the names of At's terms
	// Floor is where timestamp.initial has made the table start.
	Floor place `json:"floor,omitempty"`
	// Rows is the most rows that can be between Floor and At if none was missed, or uncounted.
	Rows int64 `json:"rows"`
	// Missed is the number of missed rows for which the task has stopped.
	Missed int64 `json:"missed,omitempty"`
	// Replaced is the evidence for which the task has stopped. Later rows can make that vanish from the table.
	Replaced string `json:"replaced,omitempty"`

	Query   uint32 `json:"query,omitempty"` // a checksum
	Storage string `json:"storage,omitempty"`
	Last    sample `json:"last,omitzero"`
	// ServerStart is when the server that had Last was started, in seconds since 1970.
	ServerStart int64 `json:"server_start,omitempty"`

	Bulk bool `json:"bulk,omitempty"`
	// Finished is when the last bulk poll ended, in milliseconds since 1970, or 0 during one.
	Finished int64 `json:"finished,omitempty"`
}

// MarshalJSON escapes the values, since a key need not be UTF-8.
func (p place) MarshalJSON() ([]byte, error) {
	escaped := make([]string, len(p))
	for i, value := range p {
		escaped[i] = url.PathEscape(value)
	}
	return json.Marshal(escaped)
}

func (p *place) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*[]string)(p))
	for i := 0; err == nil && i < len(*p); i++ {
		(*p)[i], err = url.PathUnescape((*p)[i])
	}
	return err
}

func (p position) offset() map[string]any {
	text, _ := json.Marshal(p) // strings and integers cannot fail
	offset := map[string]any{ownField: string(text)}
	for name, n := range p.Plain {
		offset[name] = n
	}
	return offset
}

func parsePosition(offset map[string]any) (p position, err error) {
	plain, err := parsePlain(offset)
	if err != nil || offset[ownField] == nil {
		return position{Plain: plain}, err
	}
	text, _ := offset[ownField].(string)
	err = json.Unmarshal([]byte(text), &p)
	switch {
	case err != nil || p.Version != positionVersion || len(p.At) != len(p.By) || len(p.Floor) > len(p.At):
		return p, fmt.Errorf("the offset's field %q is damaged or from a later release; store the offset without it", ownField)
	case !maps.Equal(plain, p.Plain):
		return position{Plain: plain}, nil
	}
	return p, nil
}

func parsePlain(offset map[string]any) (map[string]int64, error) {
	plain := map[string]int64{}
	for name, value := range offset {
		switch n, whole := value.(int64); {
		case name == ownField:
		case name != numberField && name != millisField && name != nanosField:
			return nil, fmt.Errorf("an offset has no field %q; use %s, %s and %s", name, numberField, millisField, nanosField)
		case !whole:
			return nil, fmt.Errorf("the offset's field %q must be a whole number", name)
		case name == nanosField && (n < 0 || n >= int64(time.Second) || offset[millisField] == nil):
			return nil, fmt.Errorf("the offset's field %q must be from 0 to 999999999, and needs %q", name, millisField)
		default:
			plain[name] = n
		}
	}
	return plain, nil
}

func validateOffset(o connect.SourceOffset) error {
	if o.Offset == nil {
		return nil
	}
	_, ofTable := o.Partition["table"].(string)
	switch size := len(o.Partition); {
	case size == 1 && (ofTable || o.Partition["query"] == "query"), size == 2 && ofTable && o.Partition["protocol"] == "1":
		_, err := parsePosition(o.Offset)
		return err
	}
	return errors.New(`the partition must be {"protocol": "1", "table": "SCHEMA.TABLE"} or {"query": "query"}`)
}

// partition returns the newest form of a table's source partition that has an offset, or else the usual one.
func (c *config) partition(t db.Table, task *connect.SourceTask) (usual map[string]any) {
	if c.query != "" {
		return map[string]any{"query": "query"}
	}
	for _, name := range c.fullNames(t) {
		if usual = (map[string]any{"protocol": "1", "table": name}); task.Offset(usual) != nil {
			return usual
		}
	}
	if oldest := (map[string]any{"table": t.Name}); task.Offset(oldest) != nil {
		return oldest
	}
	return usual
}
