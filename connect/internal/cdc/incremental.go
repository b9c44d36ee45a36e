package cdc

import "github.com/moldau/moldau/connect"

// Incremental is the marker of a row that is read while changes are streamed.
const Incremental Marker = "incremental"

// A Finding is a row of an incremental snapshot, or the key of one that does not exist.
type Finding struct {
	Image   Image
	Missing bool
}

// Found appends the events for a chunk of an incremental snapshot.
func (t *Table) Found(records []connect.Record, findings []Finding, source *connect.Struct) []connect.Record {
	for _, f := range findings {
		switch {
		case !f.Missing:
			records = append(records, t.record(Read, f.Image.key, Image{}, f.Image, source))
		case !t.options.Skips(Delete):
			records = t.deletion(records, f.Image, source, nil)
		}
	}
	return records
}

// Unsent returns the columns of row that events have, and whose values are unchanged.
func (t *Table) Unsent(row Row) (columns []int) {
	for i, cell := range row {
		if cell.State == Unchanged && t.mappings[i] != nil {
			columns = append(columns, i)
		}
	}
	return columns
}

// Removes reports whether a change takes a key out of the table.
func (t *Table) Removes(op Op, oldRow, newRow Row) bool {
	return op == Delete && t.hasKey(oldRow) || t.keyChanged(oldRow, newRow)
}
