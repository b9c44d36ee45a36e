package cdc

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"

	"github.com/moldau/moldau/connect"
)

func (t *Table) findKey() error {
	var names []string
	for i, c := range t.columns {
		if names = append(names, c.Name); c.Key > 0 {
			t.keyed = append(t.keyed, i)
		}
	}
	slices.SortFunc(t.keyed, func(a, b int) int { return cmp.Compare(t.columns[a].Key, t.columns[b].Key) })
	custom, err := t.options.KeyColumns(t.String(), names)
	if custom != nil {
		t.keyed, t.customKey = nil, true
	}
	for _, name := range custom {
		t.keyed = append(t.keyed, slices.Index(names, name))
	}
	return err
}

// KeyColumns returns the places of the key's columns in a row.
func (t *Table) KeyColumns() []int { return t.keyed }

// KeyNames returns the names of the key's columns.
func (t *Table) KeyNames() (names []string) {
	for _, i := range t.keyed {
		names = append(names, t.columns[i].Name)
	}
	return names
}

// CustomKey reports whether message.key.columns has chosen the key.
func (t *Table) CustomKey() bool { return t.customKey }

// Identity returns a text that is the same for rows whose events have the same key, however their
// cells spell it. It is empty for a row, which may be nil, that has no such key.
func (t *Table) Identity(row Row) string {
	if !t.hasKey(row) {
		return ""
	}
	key, err := t.convert(t.key, t.keyed, row)
	if err != nil {
		return ""
	}
	var text []byte
	for _, value := range key.Values {
		if parts, isStruct := value.(*connect.Struct); isStruct {
			value = parts.Values
		}
		if value != nil {
			text = strconv.AppendQuote(text, fmt.Sprint(value))
		}
		text = append(text, ',')
	}
	return string(text)
}

// KeyForm returns a hash of the schemas of the key's fields, or 0 without a key. Converters write the
// schema or its ID into each key, so a row's key gets other bytes and another partition when it changes.
func (t *Table) KeyForm() uint64 {
	if t.key == nil {
		return 0
	}
	h := fnv.New64a()
	for _, f := range t.key.Fields {
		s := f.Schema
		fmt.Fprintln(h, f.Name, s.Type, s.Name, s.Optional, s.Parameters, s.Default)
	}
	return h.Sum64()
}
