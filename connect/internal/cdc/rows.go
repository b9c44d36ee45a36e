package cdc

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/unchanged"
)

// A Row has a cell for each column of its table.
type Row []Cell

// A Cell is the value of a column.
type Cell struct {
	Text  string
	State State
}

// A State says whether a cell has a value.
type State uint8

// The states of a cell.
const (
	Present     State = iota
	Null              // SQL's NULL
	Unchanged         // a large value that an update has not changed, and that is not sent
	Absent            // a column of an old row that is not part of the replica identity
	Unavailable       // an unchanged value that is needed, and that the table no longer has
)

// Needed returns the columns of newRow that are unchanged, and for which no placeholder can stand:
// their type has none, they are in the key, or the row is new under its key, so that no earlier
// event has their values. The caller must make them present, null or unavailable.
func (t *Table) Needed(op Op, oldRow, newRow Row) (columns []int) {
	for i, cell := range newRow {
		if m := t.mappings[i]; cell.State == Unchanged && m != nil &&
			(m.Placeholder == nil || slices.Contains(t.keyed, i) || op == Create || t.keyChanged(oldRow, newRow)) {
			columns = append(columns, i)
		}
	}
	return columns
}

func (t *Table) hasKey(row Row) bool {
	return row != nil && t.key != nil && !slices.ContainsFunc(t.keyed, func(i int) bool { return row[i].State >= Unchanged })
}

func (t *Table) keyChanged(oldRow, newRow Row) bool {
	return t.hasKey(oldRow) && t.hasKey(newRow) && slices.ContainsFunc(t.keyed, func(i int) bool { return oldRow[i] != newRow[i] })
}

// markUnavailable appends a header for each field that is null because its value is unavailable.
func (t *Table) markUnavailable(headers []connect.Header, row Row) []connect.Header {
	for _, i := range t.valued {
		if row[i].State == Unavailable {
			headers = append(headers, connect.Header{Key: unchanged.HeaderPrefix + t.fields[i]})
		}
	}
	return headers
}

// An Image is a converted row.
type Image struct {
	key   connect.Data // zero if the table has no key, or the row lacks it
	value any          // a struct, or nil for no row
	// envelope is the schema that fits value. A later row can change the table's.
	envelope *connect.Schema
	// failed is set if the row could not be converted. It then has no value, and a key if that could be.
	failed *unconverted
}

// Image converts a row, which may be nil. The error names the column.
func (t *Table) Image(row Row) (image Image, _ error) {
	if row == nil {
		return image, nil
	}
	t.admitNulls(row)
	image.envelope = t.envelope
	value, err := t.convert(t.row, t.valued, row)
	if t.hasKey(row) {
		key, keyErr := t.convert(t.key, t.keyed, row)
		if keyErr == nil {
			image.key = connect.Data{Schema: t.key, Value: key}
		}
		err = cmp.Or(err, keyErr)
	}
	switch {
	case err == nil:
		image.value = value
	case t.options.Tolerant:
		image.failed = t.unconverted(row, err)
	default:
		return Image{}, err
	}
	return image, nil
}

// parse converts the text of a column for the key or for the value.
func (t *Table) parse(i int, text string, inKey bool) (any, error) {
	value, err := t.mappings[i].Parse(text)
	if loss, lost := err.(*Loss); lost {
		err = t.judge(i, loss, inKey)
	}
	if mask := t.masks[i]; mask != nil && value != nil && err == nil && !inKey {
		value = mask.apply(value, t.mappings[i])
	}
	return value, err
}

// judge returns an error unless the config allows a loss.
func (t *Table) judge(i int, loss *Loss, inKey bool) error {
	const accept = "To write it as Debezium does, set lossy.conversion.handling.mode=warn"
	switch {
	case loss.Chosen && !inKey:
	case loss.Chosen && !t.options.AcceptLoss:
		return fmt.Errorf("rows could get the same key, because %w. %s", loss, accept)
	case !t.options.AcceptLoss:
		return fmt.Errorf("%w. %s", loss, accept)
	case !t.lossLogged[i]:
		t.lossLogged[i] = true
		t.options.Logger.Warn("values of a column are not written exactly", "table", t.String(), "column", t.columns[i].Name, "cause", loss.Error())
	}
	return nil
}

func (t *Table) convert(schema *connect.Schema, columns []int, row Row) (_ *connect.Struct, err error) {
	s := connect.NewStruct(schema)
	for field, i := range columns {
		switch m := t.mappings[i]; {
		case row[i].State == Present:
			if s.Values[field], err = t.parse(i, row[i].Text, schema == t.key); err != nil {
				return nil, fmt.Errorf("column %s: %w", t.columns[i].Name, err)
			}
		case row[i].State == Unchanged:
			s.Values[field] = m.Placeholder
		case m.Schema.Default != nil:
			s.Values[field] = m.Schema.Default
		case !m.Schema.Optional:
			s.Values[field] = m.zero()
		}
	}
	return s, nil
}
