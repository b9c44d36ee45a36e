package types

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Decoder reads the rows of a table with fixed columns. It is not safe for concurrent use.
type Decoder struct {
	fields    []field
	columns   []Column
	documents int   // the number of JSON columns
	ends      []int // by column, where its cell ends in the text of a row
}

// NewDecoder returns the decoder for a full table map. current has the catalog's columns, which may be
// newer or nil. They never decide how bytes are read.
func (s *Server) NewDecoder(ctx context.Context, q Querier, m *TableMap, current []Column) (*Decoder, error) {
	d := &Decoder{fields: slices.Clone(m.fields), documents: len(m.of(documents))}
	for i := range d.fields {
		f := &d.fields[i]
		if err := f.check(); err != nil {
			return nil, err
		}
		if err := s.collate(ctx, q, f); err != nil {
			return nil, fmt.Errorf("column %s: %w", f.Name, err)
		}
		now := m.successor(i, current)
		if s.MariaDB {
			f.unmask(now)
		}
		if f.Type == now.Type && f.Length == now.Length && f.Scale == now.Scale && slices.Equal(f.Members, now.Members) {
			f.preset, f.scaled = now.preset, now.scaled
		}
		if !f.hidden {
			d.columns = append(d.columns, f.Column)
		}
	}
	d.ends = make([]int, len(d.columns))
	return d, nil
}

var characterTwins = strings.NewReplacer("binary", "char", "blob", "text")

func (s *Server) collate(ctx context.Context, q Querier, f *field) error {
	if f.family() != octets && f.family() != choices {
		return nil
	}
	c, err := s.collation(f.collationID)
	if err != nil {
		return err
	}
	if err := s.setCharset(ctx, q, &f.Column, c.charset, c.name); err != nil {
		return err
	}
	if f.Charset != "" {
		f.Type, f.Length = characterTwins.Replace(f.Type), f.Length/c.bytesMax
	} else if f.code == codeString {
		f.padded = f.Length
	}
	for _, label := range f.labels {
		if f.encoding != nil {
			label, _ = f.encoding.decode(label)
		}
		f.Members = append(f.Members, asInCatalog(label))
	}
	return nil
}

// successor returns the current column with a field's name, or one with a new name in its place, or none.
func (m *TableMap) successor(i int, current []Column) Column {
	if same := slices.IndexFunc(current, func(c Column) bool { return c.Name == m.fields[i].Name }); same >= 0 {
		return current[same]
	}
	if len(current) != len(m.fields) || slices.ContainsFunc(m.fields, func(f field) bool { return f.Name == current[i].Name }) {
		return Column{}
	}
	renamed := current[i]
	renamed.preset = preset{} // it may also be another column
	return renamed
}

// hashName is that of the column behind a unique index on long values.
var hashName = regexp.MustCompile(`^DB_ROW_HASH_\d+$`)

// unmask recognizes what MariaDB logs as something else.
func (f *field) unmask(now Column) {
	switch {
	case f.family() == floats:
		f.oneZero = true
	case f.Type == "bigint":
		f.hidden = hashName.MatchString(f.Name) && now.Name != f.Name
	case f.Type == "varbinary" && now.Type == "vector", f.padded > 0 && f.padded == identifierSizes[now.Type]:
		f.Type, f.Length = now.Type, 0
	case f.padded == identifierSizes["uuid"] || f.padded == identifierSizes["inet4"]:
		f.uncertain = now.family() != octets
	}
}

// Columns returns those that a query can select.
func (d *Decoder) Columns() []Column { return d.columns }

// Complete reports whether the bitmap of a rows event has all of Columns.
func (d *Decoder) Complete(present []byte) bool {
	for i := range d.fields {
		if !d.fields[i].hidden && !bitmap(present).has(i) {
			return false
		}
	}
	return true
}

var (
	// scratch has buffers for the text of a row. The cells then share one string.
	scratch = sync.Pool{New: func() any { return new([]byte) }}

	errIncomplete = errors.New("the log lacks columns of the row")
)

// Row decodes one complete image into a cell for each of Columns, and returns the data after it.
// before is nil, except for the new image of a partial update. No cell refers to data.
func (d *Decoder) Row(into cdc.Row, data, present []byte, before cdc.Row) (rest []byte, err error) {
	if !d.Complete(present) {
		return nil, errIncomplete
	}
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	r := &reader{rest: data}
	if *buffer, err = d.appendRow((*buffer)[:0], r, into, present, before); err != nil {
		return nil, err
	}
	text, start := string(*buffer), 0
	for i, end := range d.ends {
		into[i].Text, start = text[start:end], end
	}
	return r.rest, nil
}

// appendRow appends the text of each cell, and sets its state and its end.
func (d *Decoder) appendRow(out []byte, r *reader, into cdc.Row, present bitmap, before cdc.Row) ([]byte, error) {
	partial, nulls := d.readBitmaps(r, present, before != nil)
	var sent, column, document int
	for i := range d.fields {
		if !present.has(i) {
			continue
		}
		f, state := &d.fields[i], cdc.Present
		switch {
		case nulls.has(sent):
			state = cdc.Null
		case f.hidden:
			r.take(f.size)
		case f.code == codeJSON && partial.has(document):
			out = appendPatched(out, r, before[column].Text)
		default:
			out = f.appendValue(out, r)
		}
		if r.err != nil {
			return nil, fmt.Errorf("column %s: %w", f.Name, r.err)
		}
		sent++
		if f.code == codeJSON {
			document++
		}
		if !f.hidden {
			into[column], d.ends[column] = cdc.Cell{State: state}, len(out)
			column++
		}
	}
	return out, nil
}

// readBitmaps returns which of the JSON columns are lists of changes, and which of the present columns are NULL.
func (d *Decoder) readBitmaps(r *reader, present bitmap, withOptions bool) (partial, nulls bitmap) {
	const partialJSON = 1
	if withOptions {
		if options := r.packed(); options == partialJSON {
			partial = r.bitmap(d.documents)
		} else if options != 0 {
			r.fail(fmt.Errorf("the row has the unknown options %d; clear binlog_row_value_options", options))
		}
	}
	sent := 0
	for i := range d.fields {
		if present.has(i) {
			sent++
		}
	}
	return partial, r.bitmap(sent)
}
