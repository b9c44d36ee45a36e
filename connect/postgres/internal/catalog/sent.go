package catalog

import (
	"slices"

	"github.com/jackc/pglogrepl"
)

// InIdentity reports whether a column is part of its table's replica identity.
func InIdentity(c *pglogrepl.RelationMessageColumn) bool { return c.Flags&1 != 0 }

// SentColumns returns the columns of a table as they were when a change was made. It takes names,
// types and, if it can, the key from the message, because the catalog may have changed since. The
// current columns add the rest.
func SentColumns(m *pglogrepl.RelationMessage, current []Column) []Column {
	columns := make([]Column, len(m.Columns))
	hasIdentity := slices.ContainsFunc(m.Columns, InIdentity)
	for i, c := range counterparts(m.Columns, current) {
		sent := m.Columns[i]
		if c.TypeOID != sent.DataType {
			c.Default = ""
		}
		c.Name, c.TypeOID, c.Modifier = sent.Name, sent.DataType, sent.TypeModifier
		switch {
		case m.ReplicaIdentity != 'd', c.Deferrable && !hasIdentity: // the message does not show the primary key
		case !InIdentity(sent):
			c.Key = 0
		case c.Key == 0:
			c.Key, c.NotNull = len(m.Columns)+i, true
		}
		columns[i] = c
	}
	return columns
}

// counterparts returns what each sent column is now, or the zero Column if it is gone. A column whose
// name is gone counts as renamed if one of its type with a new name is in its place. Otherwise the
// rename of a key's column would cut the key of the changes before it.
func counterparts(sent []*pglogrepl.RelationMessageColumn, current []Column) []Column {
	found := make([]Column, len(sent))
	isNew := func(c Column) bool {
		return !slices.ContainsFunc(sent, func(s *pglogrepl.RelationMessageColumn) bool { return s.Name == c.Name })
	}
	next := 0 // the place in current after the last counterpart
	for i, s := range sent {
		if named := Indexes(current, []string{s.Name}); named != nil {
			found[i], next = current[named[0]], named[0]+1
		} else if next < len(current) && current[next].TypeOID == s.DataType && isNew(current[next]) {
			found[i], next = current[next], next+1
		}
	}
	return found
}
