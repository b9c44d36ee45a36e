package incremental

import (
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

// A Shape is what the catalog says of a captured table, as far as that shows changes of its rows
// that replication does not send. Its slices and maps are never modified.
type Shape struct {
	OID uint32 `json:"oid"`
	// Membership is the OID of what publishes the table: the publication's entry for it, for a table
	// above it or for its schema, or else the publication.
	Membership uint32 `json:"membership,omitempty"`
	// Omitted has the operations that the publication leaves out, of c, u, d and t.
	Omitted string `json:"omitted,omitempty"`
	// Links has, by OID, the transaction that attached each partition that is published only while it is attached.
	Links map[uint32]uint32 `json:"links,omitempty"`
	// Files has the file of the table, or those of its partitions, by their OIDs.
	Files map[uint32]uint32 `json:"files,omitempty"`
	// Numbers is the highest number that a column has or had.
	Numbers int `json:"numbers,omitempty"`
	// Columns are those that events have, and Key the numbers of those in their key.
	Columns []Column `json:"columns,omitempty"`
	Key     []int    `json:"key,omitempty"`
	// Hidden are the columns that the config excludes or masks.
	Hidden []Hidden `json:"hidden,omitempty"`
}

// Hidden is a column with the name, as SCHEMA.TABLE.COLUMN, by which the config hides it.
type Hidden struct {
	Number int    `json:"i"`
	Name   string `json:"n"`
}

// Column returns the column with a number, if events have it.
func (s Shape) Column(number int) (_ Column, found bool) {
	i := slices.IndexFunc(s.Columns, func(c Column) bool { return c.Number == number })
	if i < 0 {
		return Column{}, false
	}
	return s.Columns[i], true
}

// A Column is a column of a Shape. The names are short because a table has many.
type Column struct {
	Number int    `json:"i"`
	Name   string `json:"n"`
	Type   uint32 `json:"t"`
	// Version is the transaction that last wrote the column's definition.
	Version uint32 `json:"v"`
	// Default is the OID of the default, which ALTER COLUMN TYPE replaces.
	Default uint32 `json:"d,omitempty"`
	// Filled says that the column was added with a default, and old rows were not rewritten.
	Filled bool `json:"f,omitempty"`
	// Labels has a hash for each value of an enum, or each attribute of a composite type.
	Labels []int32 `json:"l,omitempty"`
}

// Compare returns what has happened to a table that now has the given shape.
func (t Table) Compare(now Shape) (c Change) {
	switch was := t.Shape; {
	case was.OID == 0:
		c.MarkStale("the table was added")
		c.Added = true
		return c
	case was.OID != now.OID:
		return ledger.Replaced("the table was replaced by another of its name")
	case t.Gone:
		return ledger.Replaced("the table was added again")
	case was.Membership != now.Membership:
		return ledger.Replaced("the table's entry in the publication has changed")
	case was.OmitsMore(now):
		return ledger.Replaced("the publication has left out operations for a while")
	case was.reattached(now):
		return ledger.Replaced("a partition was detached and attached again")
	case !slices.Equal(was.Key, now.Key):
		return ledger.Replaced("the table's key has changed")
	}
	rewritten := t.Shape.compareFiles(now, &c)
	for _, column := range now.Columns {
		t.compareColumn(column, rewritten, &c)
	}
	return c
}

// OmitsMore reports whether s has an operation left out that the same table has in another shape.
func (s Shape) OmitsMore(other Shape) bool {
	return s.OID == other.OID && strings.ContainsFunc(s.Omitted, func(op rune) bool { return !strings.ContainsRune(other.Omitted, op) })
}

func (s Shape) reattached(now Shape) bool {
	for oid, link := range s.Links {
		if current, attached := now.Links[oid]; attached && current != link {
			return true
		}
	}
	return false
}

// compareFiles reports whether the table or a partition has a new file.
func (s Shape) compareFiles(now Shape, c *Change) (rewritten bool) {
	var lost bool
	for oid, file := range s.Files {
		current, exists := now.Files[oid]
		lost = lost || !exists
		rewritten = rewritten || exists && current != file
	}
	_, plain := s.Files[s.OID]
	switch {
	case lost:
		c.MarkRemoved("a partition was detached or dropped")
	case rewritten && !plain:
		// The truncation of a partition is not sent if changes are published as the parent's.
		c.MarkRemoved("a partition was truncated or rewritten")
	}
	for _, oid := range slices.Sorted(maps.Keys(now.Files)) {
		if _, known := s.Files[oid]; !known {
			c.Partitions = append(c.Partitions, oid)
		}
	}
	if c.Partitions != nil {
		c.Reasons = append(c.Reasons, "a partition was added")
	}
	return rewritten
}

func (t Table) compareColumn(now Column, rewritten bool, c *Change) {
	was, known := t.Shape.Column(now.Number)
	if !known {
		switch {
		case now.Number <= t.Shape.Numbers:
			c.MarkStale("column %s was included", now.Name)
		case now.Filled || rewritten:
			c.MarkStale("column %s was added with values", now.Name)
		case t.knows(now.Name):
			c.MarkStale("column %s was added again", now.Name)
		}
		return
	}
	switch {
	case was.converted(now, rewritten):
		c.MarkStale("the values of column %s were converted", now.Name)
		c.Removed = c.Removed || slices.Contains(t.Shape.Key, now.Number)
	case was.Name != now.Name:
		c.MarkStale("column %s was renamed to %s", was.Name, now.Name)
	}
}

// The OIDs of two types that have the same values.
const textType, varcharType = 25, 1043

// converted reports whether the values of c may have changed. VACUUM FULL, CLUSTER and TRUNCATE
// also give a table a new file, but write no column's definition, except to clear Filled.
func (c Column) converted(now Column, rewritten bool) bool {
	isText := func(oid uint32) bool { return oid == textType || oid == varcharType }
	cleared := c.Filled && !now.Filled && c.Default != 0 && c.Default == now.Default
	retyped := c.Type != now.Type && !(isText(c.Type) && isText(now.Type))
	relabeled := slices.ContainsFunc(c.Labels, func(label int32) bool { return !slices.Contains(now.Labels, label) })
	return retyped || relabeled || rewritten && c.Version != now.Version && !cleared
}

// Pristine reports whether the table still has its first file, and no column that was filled later.
func (s Shape) Pristine() bool {
	return s.Files[s.OID] == s.OID && !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Filled })
}

func (s Shape) has(name string) bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Name == name })
}

func (t Table) knows(name string) bool { return t.Shape.has(name) || slices.Contains(t.Former, name) }

// Unknown returns those of the names that no column is known to have or to have had.
func (t Table) Unknown(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), t.knows)
}

// Sent returns the table after events with the given columns, and what they show. Events with an
// unknown column in place of a known one were made while that had another name, which it has lost
// again before the catalog was read.
func (t Table) Sent(names []string) (_ Table, c Change) {
	unknown := t.Unknown(names)
	lacks := func(column Column) bool { return !slices.Contains(names, column.Name) }
	if len(unknown) > 0 && slices.ContainsFunc(t.Shape.Columns, lacks) {
		t.Former = slices.Concat(t.Former, unknown)
		c.MarkStale("a column was named %s for a while", unknown[0])
	}
	return t, c
}

// Predates reports whether a change that comes before the first chunk of an added table may be of a
// row that was gone without an event when the table was first seen.
func (t Table) Predates(relation, xid uint32) bool {
	return t.Job != nil && t.Job.Added && !t.Job.Truncate && t.Shape.MayHaveLost(relation, xid)
}

// MayHaveLost reports whether the row of an earlier change may be gone without an event: the change is
// of another table of that name, the key has been converted since, or its partition may have been dropped.
func (s Shape) MayHaveLost(relation, xid uint32) bool {
	file, plain := s.Files[s.OID]
	newerKey := func(c Column) bool { return slices.Contains(s.Key, c.Number) && int32(c.Version-xid) >= 0 }
	return relation != s.OID || !plain || file != s.OID && slices.ContainsFunc(s.Columns, newerKey)
}

// Reshape returns the table with a new shape.
func (t Table) Reshape(now Shape) Table {
	for _, c := range t.Shape.Columns {
		if !now.has(c.Name) && !slices.Contains(t.Former, c.Name) {
			t.Former = append(slices.Clip(t.Former), c.Name)
		}
	}
	t.Unhidden = slices.DeleteFunc(t.EverHidden(), func(name string) bool {
		return slices.ContainsFunc(now.Hidden, func(h Hidden) bool { return h.Name == name })
	})
	t.Shape, t.Gone = now, false
	return t
}
