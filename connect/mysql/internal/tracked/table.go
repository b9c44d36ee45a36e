package tracked

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

// A Ledger has the tables of a task.
type Ledger = ledger.Ledger[Table]

// A State says whether a table is captured. It is empty for one that has never been seen.
type State string

// The states of a table.
const (
	Empty State = "empty" // the log has its creation, and no row since
	Live  State = "live"
	Gone  State = "gone" // dropped, renamed or excluded; its topic may have rows
)

// A Table is what is stored of a table. Its methods return changed copies, and its slices are never modified.
type Table struct {
	State State `json:"state,omitempty"`
	// Shape is that of the last events, or zero.
	Shape Shape `json:"shape,omitzero"`
	// Altered says that a statement since then accounts for any other columns in the next events.
	Altered bool `json:"altered,omitempty"`
	// Former has the names of dropped and renamed columns. A copy may still have values under them.
	Former []string `json:"former,omitempty"`
	// Accepted says that the table was there at the first start or has had events, and so is not checked as a new one.
	Accepted bool `json:"accepted,omitempty"`
	// Hidden has the columns, as DATABASE.TABLE.COLUMN, that a config has masked or excluded at or since the last events.
	Hidden []string `json:"hidden,omitempty"`
	ledger.Work
}

// A Shape is a table's columns, as the config puts them into events.
type Shape struct {
	Columns []Column `json:"columns,omitempty"`
	Key     []string `json:"key,omitempty"`
	// KeyForm is [cdc.Table.KeyForm], or 0 if that is not known.
	KeyForm uint64 `json:"key_form,omitempty"`
}

// A Column is a column of a Shape. The names are short because a table has many.
type Column struct {
	Name string `json:"n"`
	// Type is zero if it is not known.
	Type Type `json:"t,omitzero"`
	// Primary is the column's place in the primary key, from 1, or 0.
	Primary int `json:"p,omitempty"`
	// Omitted says that events lack the column.
	Omitted bool `json:"o,omitempty"`
}

// Column returns the zero value if there is no such column.
func (s Shape) Column(name string) Column {
	for _, c := range s.Columns {
		if strings.EqualFold(c.Name, name) {
			return c
		}
	}
	return Column{}
}

// Missing returns the names of the columns that another shape lacks.
func (s Shape) Missing(other Shape) (names []string) {
	for _, c := range s.Columns {
		if other.Column(c.Name).Name == "" {
			names = append(names, c.Name)
		}
	}
	return names
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// With implements [ledger.Table].
func (t Table) With(w ledger.Work) Table {
	t.Work = w
	return t
}

// Captured implements [ledger.Table].
func (t Table) Captured() bool { return t.State == Empty || t.State == Live }

// Keyed implements [ledger.Table]. It is true if the key is not known.
func (t Table) Keyed() bool { return t.Shape.Columns == nil || t.Altered || t.Shape.Key != nil }

// Create returns the table once it is known to have no rows.
func (t Table) Create() Table { return Table{State: Empty, Former: t.Former, Work: t.Cancel()} }

// Leave returns the table once it is not captured any more.
func (t Table) Leave() Table {
	t.State = Gone
	return t.With(t.Cancel())
}

// Arrive returns the table after its name has come to stand for rows that have had no events.
func (t Table) Arrive(reason string) (Table, ledger.Change) {
	c := ledger.Change{Removed: t.State == Live || t.State == Gone}
	c.MarkStale("%s", reason)
	t.State = Live
	return t, c
}

// Sent returns the table after events of a shape, and what they show has happened to the other rows.
func (t Table) Sent(now Shape) (_ Table, c ledger.Change) {
	if !t.Captured() {
		t, c = t.Arrive("the table was added")
	} else if t.Shape.Columns != nil {
		c = t.compare(now)
	}
	t = t.retire(t.Shape.Missing(now)...)
	t.State, t.Shape, t.Altered = Live, now, false
	return t, c
}

func (t Table) compare(now Shape) (c ledger.Change) {
	if !slices.Equal(t.Shape.Key, now.Key) || t.Shape.KeyForm != 0 && t.Shape.KeyForm != now.KeyForm {
		return ledger.Replaced("the table's key has changed")
	}
	for _, column := range now.Columns {
		switch was := t.Shape.Column(column.Name); {
		case column.Omitted:
		case was.Omitted:
			c.MarkStale("column %s was included", column.Name)
		case was.Name == "" && !t.Altered:
			c.MarkStale("column %s has appeared without a statement", column.Name)
		}
	}
	return c
}

func (t Table) retire(names ...string) Table {
	for _, name := range names {
		if !hasName(t.Former, name) {
			t.Former = append(slices.Clip(t.Former), name)
		}
	}
	return t
}
