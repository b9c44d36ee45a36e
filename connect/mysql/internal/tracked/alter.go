package tracked

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"

	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
)

// Alter returns the table after an ALTER TABLE, and what that has done to the rows in its topic.
// includes reports whether the config puts a column into events.
func (t Table) Alter(e statement.Effect, includes func(column string) bool) (Table, ledger.Change) {
	switch {
	case !t.Captured(), t.State == Empty && e.Filled:
		return t.Arrive(cmp.Or(e.Rows.Reason(), "the table was added"))
	case t.State == Empty:
		return t, ledger.Change{}
	}
	c := e.Rows
	c.Reasons = slices.Clone(c.Reasons)
	for _, column := range e.Columns { // first, because the statement can give the name to another column
		if column.From != "" && column.From != column.To {
			t = t.retire(column.From)
		}
	}
	for _, column := range e.Columns {
		switch reason := t.judge(column); {
		case hasName(t.Shape.Key, column.From) && (reason != "" || !t.keepsKey(column)):
			c.MarkStale("column %s of the key was changed", column.From)
			c.Removed = true
		case reason != "" && includes(column.To):
			c.MarkStale("%s", reason)
		}
	}
	t.Altered = true
	return t, c
}

// keepsKey reports whether a column whose values stay also keeps its field. Keys of another type go to other partitions.
func (t Table) keepsKey(e statement.ColumnEffect) bool {
	was := t.Shape.Column(e.From).Type
	return e.To != "" && (was == TypeOf(e.Type) && !integers[was.Name] || was.Name == "varchar")
}

// judge returns why the topic lacks a column's values, or "".
func (t Table) judge(e statement.ColumnEffect) string {
	switch added := e.From == ""; {
	case e.To == "":
	case added && hasName(t.Former, e.To):
		return fmt.Sprintf("column %s was added again", e.To)
	case added && e.IfMissing && t.Shape.Column(e.To).Type != Type{}:
	case added && e.Computed:
		return fmt.Sprintf("column %s was added with values", e.To)
	case added:
	case e.From != e.To || t.Shape.Column(e.From).Name != e.To && t.Shape.Column(e.From).Name != "":
		return fmt.Sprintf("column %s was renamed to %s", e.From, e.To)
	case e.Computed || !t.Shape.Column(e.From).Type.fits(e.Type):
		return fmt.Sprintf("the values of column %s may have been converted", e.To)
	}
	return ""
}

// A Type is as much of a column's type as tells whether another keeps its values.
type Type struct {
	Name string `json:"n"`
	// Size is the length of a string, the digits after the point, or the number of members.
	Size int `json:"s,omitempty"`
	// Members is a hash of those of an ENUM or SET.
	Members uint64 `json:"m,omitempty"`
}

// TypeOf returns the stored form of a type.
func TypeOf(t statement.Type) Type {
	stored := Type{Name: t.Name}
	switch {
	case t.Name == "enum", t.Name == "set":
		h := fnv.New64a()
		fmt.Fprintf(h, "%q", t.Arguments)
		stored.Size, stored.Members = len(t.Arguments), h.Sum64()
	case len(t.Arguments) == 0, t.Name == "decimal" && len(t.Arguments) == 1:
	default:
		stored.Size, _ = strconv.Atoi(t.Arguments[len(t.Arguments)-1])
	}
	return stored
}

var (
	integers = map[string]bool{"tinyint": true, "smallint": true, "mediumint": true, "int": true, "integer": true, "bigint": true}
	// texts has the types of strings, each of which holds all values of those before it.
	texts = []string{"varchar", "text", "mediumtext", "longtext"}
)

// fits reports whether a strict conversion to another type leaves every value as it is. Even that
// rounds numbers and times, cuts spaces, pads bytes, and finds members in any case of letters.
func (t Type) fits(to statement.Type) bool {
	now := TypeOf(to)
	switch t.Name {
	case "enum", "set":
		to.Arguments = to.Arguments[:min(t.Size, len(to.Arguments))]
		return t == TypeOf(to)
	case "char", "varchar", "text", "mediumtext", "longtext":
		larger := slices.Index(texts, now.Name) > max(slices.Index(texts, t.Name), 0) && now.Size == 0
		return larger || t == now || t.Size > 0 && t.Size <= now.Size && (now.Name == t.Name || now.Name == "varchar")
	case "datetime": // whose events count milliseconds up to three digits, and microseconds beyond
		return now.Name == t.Name && t.Size <= now.Size && (t.Size > 3 || now.Size <= 3)
	case "decimal", "time", "varbinary":
		return now.Name == t.Name && t.Size <= now.Size
	case "date", "year", "json", "blob", "mediumblob", "longblob":
		return now.Name == t.Name
	}
	return integers[t.Name] && integers[now.Name]
}
