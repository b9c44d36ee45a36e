package verify

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// A table is a source's table and its copy, reduced to the columns that are compared.
type table struct {
	described    *SourceTable
	copied       *CopyTable
	topic        string
	source, copy side
	// keys is the number of columns at the start that identify a row. It is 0 if rows cannot be looked up.
	keys   int
	fields []string
}

// A side is one of the two tables.
type side struct {
	name    string
	read    Reader
	columns []string
	forms   []form
}

// planTable pairs the columns, and reports those that have no counterpart.
func planTable(source *SourceTable, copied *CopyTable, topic string, report *TableReport) (*table, error) {
	t := &table{
		described: source,
		copied:    copied,
		topic:     topic,
		source:    side{name: "the source", read: source.Reader},
		copy:      side{name: "the copy", read: copied.Reader},
	}
	searchable := true
	for _, i := range source.Key {
		searchable = t.addColumn(source.Columns[i], true, report) && searchable
	}
	if searchable {
		t.keys = len(source.Key)
		report.KeyColumns = slices.Clone(t.source.columns)
	}
	for i, c := range source.Columns {
		if !slices.Contains(source.Key, i) {
			t.addColumn(c, false, report)
		}
	}
	if len(t.fields) == 0 {
		return nil, errors.New("no column can be compared")
	}
	return t, nil
}

// addColumn reports whether the column is compared, and both tables can be searched by its values.
func (t *table) addColumn(c SourceColumn, inKey bool, report *TableReport) (searchable bool) {
	copied, excluded := t.copied.Column(c.Field)
	if !inKey && (c.Excluded || excluded) {
		report.Excluded = append(report.Excluded, c.Name)
		return false
	}
	if copied == nil {
		report.skip(fmt.Sprintf("column %s: the copy has no such column", c.Name))
		return false
	}
	forms, ok := pairTypes(c.Type, copied.Type, t.copied.ShiftsTimes)
	if !ok {
		report.skip(fmt.Sprintf("column %s: its type %s cannot be compared with the copy's %s", c.Name, c.Type.Name, copied.Type.Name))
		return false
	}
	t.source.add(c.Name, forms.source)
	t.copy.add(copied.Name, forms.copy)
	t.fields = append(t.fields, c.Field)
	return forms.searchable
}

func (s *side) add(column string, f form) {
	s.columns = append(s.columns, column)
	s.forms = append(s.forms, f)
}

// A key has the canonical values of a row's key, each ended by a zero byte, which no value of a
// source contains. The key of a row that cannot be looked up is empty.
type key string

func joinKey(values []string) key { return key(strings.Join(values, "\x00") + "\x00") }

func (k key) values() []string { return strings.Split(string(k[:len(k)-1]), "\x00") }

// seed is random, so that no data makes two rows collide in every run.
var seed = maphash.MakeSeed()

// nullHash stands for NULL.
const nullHash = 0x9e3779b97f4a7c15

// rows calls each with the key of every row that has one of the keys, or of all rows if there are
// none, and with a hash of each column. The hashes are valid only during the call.
func (t *table) rows(ctx context.Context, s *side, keys []key, each func(k key, hashes []uint64) error) error {
	q := Query{Columns: s.columns}
	for _, k := range keys {
		q.Keys = append(q.Keys, k.values())
	}
	values := make([]string, len(s.columns))
	hashes := make([]uint64, len(s.columns))
	err := s.read(ctx, q, func(row [][]byte) error {
		searchable := t.keys > 0
		for i, text := range row {
			values[i], hashes[i] = "", nullHash
			if text != nil {
				values[i] = s.forms[i](string(text))
				hashes[i] = maphash.String(seed, values[i])
			}
			if i < t.keys && (text == nil || strings.ContainsRune(values[i], 0)) {
				searchable = false
			}
		}
		if !searchable {
			return each("", hashes)
		}
		return each(joinKey(values[:t.keys]), hashes)
	})
	if err != nil {
		return fmt.Errorf("reading %s: %w", s.name, err)
	}
	return nil
}

// hashRow returns a hash that depends on the order of the columns.
func hashRow(hashes []uint64) (h uint64) {
	for _, column := range hashes {
		h = maphash.Comparable(seed, [2]uint64{h, column})
	}
	return h
}
