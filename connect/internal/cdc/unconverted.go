package cdc

import "fmt"

// unconverted is the value of a record whose row has a column that its field cannot hold. The worker
// handles such a record as errors.tolerance says.
type unconverted struct {
	error
	row map[string]any
}

// Unconverted returns the value for the record of a row that has a column that its field cannot hold.
func Unconverted(cause error, row map[string]any) error { return &unconverted{error: cause, row: row} }

// Unconverted returns the row as text, without the columns that are excluded or masked.
func (u *unconverted) Unconverted() map[string]any { return u.row }

func (t *Table) unconverted(row Row, cause error) *unconverted {
	u := &unconverted{error: fmt.Errorf("table %s: %w", t, cause), row: map[string]any{}}
	for _, i := range t.valued {
		switch {
		case t.masks[i] != nil:
		case row[i].State == Present:
			u.row[t.fields[i]], _ = t.columns[i].Map(Form{Text: true}).Parse(row[i].Text) // a loss still gives text
		case row[i].State == Null:
			u.row[t.fields[i]] = nil
		}
	}
	return u
}
