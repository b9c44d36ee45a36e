package sqlsink

import (
	"bytes"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
)

// A change is a record, encoded for its table.
type change struct {
	record  *connect.Record
	op      operation
	table   *table
	columns []*column // those of the key come first; shared between changes
	cells   []cell    // one for each column
	keys    int
	absent  string // as in row

	role     role
	target   *target  // nil if the change adds no row
	position position // zero unless the record is a change event
}

func (c *change) copyable() bool {
	return c.op == opInsert && !c.table.needsInsert && !slices.ContainsFunc(c.columns[:c.keys], isGenerated)
}

func isGenerated(c *column) bool { return c.generated }

// inserted returns the columns that an INSERT names. Only those of the key can be generated.
func (c *change) inserted() []*column { return slices.DeleteFunc(slices.Clone(c.columns), isGenerated) }

// deletion returns the change that deletes the row.
func (c change) deletion() change {
	c.op, c.columns, c.cells = opDelete, c.columns[:c.keys], c.cells[:c.keys]
	return c
}

// from names the table in an UPDATE or DELETE. In a copy, the tables that inherit from it have their
// own events.
func (c *change) from() string {
	if c.role != roleWriter && c.table.inheritedFrom {
		return "ONLY " + c.table.quoted
	}
	return c.table.quoted
}

// stepwise reports whether an upsert takes an UPDATE and then an INSERT, because PostgreSQL's ON
// CONFLICT cannot use the key, would match another one, or cannot set an identity column.
func (c *change) stepwise() bool {
	key := c.columns[:c.keys]
	return c.table.dialect == postgresDialect && (slices.ContainsFunc(key, isInexact) || c.hasIdentity() ||
		slices.ContainsFunc(c.table.deferrableKeys, func(index []*column) bool { return sameColumns(index, key) }))
}

func isInexact(c *column) bool { return c.inexact }

// hasIdentity reports whether there is a column outside the key that only an INSERT can set.
func (c *change) hasIdentity() bool {
	return slices.ContainsFunc(c.columns[c.keys:], func(c *column) bool { return c.identity })
}

// A batch holds the changes of a Put. Their cells share its buffers, which the next Put reuses.
type batch struct {
	encoder
	changes []change
	cells   []cell
	text    []byte
	columns []*column // of the row that is being added
	last    []*column // of the last change that had any
}

// keptBytes is the largest buffer that outlives its Put.
const keptBytes = 4 << 20

func (b *batch) reset() {
	clear(b.changes)
	clear(b.cells)
	b.changes, b.cells, b.text = b.changes[:0], b.cells[:0], b.text[:0]
	if b.text == nil || cap(b.text) > keptBytes {
		b.text = make([]byte, 0, 4096) // not nil, so that an empty cell is not NULL
	}
}

// skip adds a change that only advances the offset.
func (b *batch) skip(record *connect.Record, at position) {
	b.changes = append(b.changes, change{record: record, position: at})
}

// add completes a change with a row, for a table that has columns for its fields. Its errors are
// rejections.
func (b *batch) add(added change, r *row) error {
	t := added.table
	start := len(b.cells)
	b.columns = b.columns[:0]
	for i := range r.fields {
		f := &r.fields[i]
		c := t.column(f.name)
		if c == nil && i < r.keys {
			return rejectf("field %.100q of the key has no column in table %s", f.name, t.quoted)
		}
		if c == nil || c.generated && i >= r.keys {
			continue
		}
		if c.name != f.name && slices.ContainsFunc(r.fields, func(o field) bool { return o.name != f.name && t.column(o.name) == c }) {
			return rejectf("field %.100q and another field both belong to column %s of table %s; rename one", f.name, c.quoted, t.quoted)
		}
		if err := b.addCell(c, f, r.event); err != nil {
			return rejectf("field %.100q does not fit column %s (%.100s) of table %s: %w", f.name, c.quoted, c.declared, t.quoted, err)
		}
		b.columns = append(b.columns, c)
	}
	if len(b.columns) == 0 && r.op != opTruncate {
		return rejectf("the record has no field for a column of table %s", t.quoted)
	}
	if err := b.checkKeyCells(r, t, b.cells[start:]); err != nil {
		return err
	}
	added.op = r.op
	if r.op == opInsert && r.position.Incremental && r.keys > 0 && t.checkKey(b.columns[:r.keys]) == nil {
		added.op = opUpsert
	}
	if r.op != opInsert && r.op != opTruncate {
		if err := t.checkKey(b.columns[:r.keys]); err != nil {
			return err
		}
	}
	if !slices.Equal(b.columns, b.last) {
		b.last = slices.Clone(b.columns)
	}
	added.columns, added.cells, added.keys = b.last, b.cells[start:], r.keys
	added.absent, added.position = r.absent, r.position
	b.changes = append(b.changes, added)
	return nil
}

// checkKeyCells rejects a key that the column would take for another, or that would replace a
// different field of the same name.
func (b *batch) checkKeyCells(r *row, t *table, cells []cell) error {
	for i, c := range b.columns[:r.keys] {
		if c.trimmed && bytes.HasSuffix(cells[i], []byte(" ")) && utf8.RuneCount(cells[i]) < c.maxCharacters {
			return rejectf("field %.100q of the key ends in a space, which column %s (%.100s) of table %s ignores; make it a varchar", c.name, c.quoted, c.declared, t.quoted)
		}
	}
	for _, twin := range r.twins {
		i := slices.Index(b.columns, t.column(twin.name))
		if value, err := b.append(nil, b.columns[i], twin.schema, twin.value); err != nil || !bytes.Equal(value, cells[i]) {
			return rejectf("field %.100q differs between the key and the value, and both belong to column %s of table %s; "+
				"rename one, or leave the value's out with fields.whitelist", twin.name, b.columns[i].quoted, t.quoted)
		}
	}
	return nil
}

func (b *batch) addCell(c *column, f *field, event bool) error {
	if f.value == nil {
		if c.replacesNull {
			return errors.New("the value is null")
		}
		b.cells = append(b.cells, nil)
		return nil
	}
	if text, ok := f.value.(string); ok && event && f.schema == nil && c.kind == kindDecimal {
		// Debezium writes decimals in Base64 by default, and that can consist of digits.
		if _, err := base64.StdEncoding.DecodeString(text); err == nil {
			return errors.New("the value may be a decimal in Base64, whose scale only the schema has; use a converter that keeps schemas")
		}
	}
	if text, ok := f.value.(string); ok && event && f.schema != nil && f.schema.Name == "" && c.kind == kindBytes && c.dialect == postgresDialect {
		if !strings.HasPrefix(text, `\x`) { // PostgreSQL's own form
			return errors.New("the value is text, which may be bytes in any encoding; set binary.handling.mode=bytes on the source")
		}
		b.cells = append(b.cells, cell(text))
		return nil
	}
	text, err := b.append(b.text, c, f.schema, f.value)
	if err == nil {
		b.cells, b.text = append(b.cells, text[len(b.text):]), text
	}
	return err
}
