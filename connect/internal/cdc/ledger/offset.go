package ledger

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// format is the version of the stored form. See docs/develop/format/postgres-offsets.md and mysql-offsets.md.
const format = 1

// Owner returns the table whose offset is stored under a source partition, if it is a table's.
func Owner(partition map[string]any) (name cdc.Name, ok bool) {
	name.Schema, _ = partition["schema"].(string)
	name.Table, ok = partition["table"].(string)
	return name, ok
}

// Offset returns the stored form of a table.
func Offset[T Table[T]](server string, name cdc.Name, t T) connect.SourceOffset {
	state, _ := json.Marshal(t) // numbers and strings cannot fail
	return connect.SourceOffset{
		Partition: map[string]any{"server": server, "schema": name.Schema, "table": name.Table},
		Offset:    map[string]any{"format": int64(format), "state": string(state)},
	}
}

// Parse returns the table that an offset describes, and the zero table for nil.
func Parse[T Table[T]](offset map[string]any) (t T, _ error) {
	if offset == nil {
		return t, nil
	}
	state, _ := offset["state"].(string)
	valid := fmt.Sprint(offset["format"]) == fmt.Sprint(format) && json.Unmarshal([]byte(state), &t) == nil
	if job := t.Snapshot().Job; !valid || job != nil && len(job.After) != len(job.Columns) {
		var zero T
		return zero, errors.New("a table's offset is not as this release writes it; delete it to have the table read again")
	}
	return t, nil
}
