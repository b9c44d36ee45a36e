package cdc

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/moldau/moldau/connect"
)

// Options are the settings that shape events.
type Options struct {
	Prefix     string
	Tombstones bool
	Skipped    []string // operations
	// IncludesColumn reports whether a column, given as schema.table.column, is in the value.
	IncludesColumn func(name string) bool
	// KeyColumns returns the columns that replace the primary key of schema.table, or nil.
	KeyColumns func(table string, columns []string) ([]string, error)
	// AsText reports whether a column is left as the database's text, and Mask returns its mask, or nil.
	AsText func(name string) bool
	Mask   func(name string) *Mask
	Naming Naming
	// TransactionTopic gets the BEGIN and END records of transactions. If it is empty, there are none.
	TransactionTopic string
	// AcceptLoss has a value that its field cannot hold exactly logged, where it would be an error.
	AcceptLoss bool
	// Tolerant has a row that cannot be converted passed to the worker, where it would be an error.
	Tolerant bool
	Clock    *Clock
	Logger   *slog.Logger
}

// Skips reports whether an operation is left out of the stream.
func (o *Options) Skips(op Op) bool { return slices.Contains(o.Skipped, string(op)) }

// A Table makes the events of a table with fixed columns. It is not safe for concurrent use.
type Table struct {
	options *Options
	name    Name
	source  *connect.Schema
	topic   string
	columns []Column

	mappings           []*Mapping // by column; nil for one that is in neither key nor value
	fields             []string   // by column
	masks              []*Mask    // by column
	lossLogged         []bool     // by column
	keyed, valued      []int      // the columns of the key and of the value
	customKey          bool
	key, row, envelope *connect.Schema // key is nil if the table has none
}

// NewTable returns a table whose rows have the given columns. source is a [SourceSchema].
func NewTable(o *Options, name Name, source *connect.Schema, columns []Column) (*Table, error) {
	t := &Table{
		options: o, name: name, source: source, topic: o.Topic(name.Schema, name.Table), columns: slices.Clone(columns),
		mappings: make([]*Mapping, len(columns)), masks: make([]*Mask, len(columns)), lossLogged: make([]bool, len(columns)),
	}
	if len(t.topic) > topicLengthMax {
		return nil, fmt.Errorf("the topic of table %s would have %d characters, and %d are allowed; shorten topic.prefix or the table's name, or exclude the table",
			t, len(t.topic), topicLengthMax)
	}
	if err := t.findKey(); err != nil {
		return nil, err
	}
	for i := range columns {
		included := o.IncludesColumn(t.qualified(i))
		if included {
			t.valued = append(t.valued, i)
			t.masks[i] = o.Mask(t.qualified(i))
		}
		if included || slices.Contains(t.keyed, i) {
			t.mapColumn(i)
		}
	}
	if err := t.nameFields(); err != nil {
		return nil, err
	}
	t.buildSchemas()
	return t, nil
}

// Name returns the table's name.
func (t *Table) Name() Name { return t.name }

func (t *Table) String() string { return t.name.String() }

func (t *Table) qualified(column int) string { return t.String() + "." + t.columns[column].Name }

func (t *Table) mapColumn(i int) {
	c, hidden := t.columns[i], t.masks[i].hides()
	t.mappings[i] = c.Map(Form{Optional: !c.NotNull, Text: hidden || t.options.AsText(t.qualified(i)), Hidden: hidden})
}

func (t *Table) buildSchemas() {
	namespace := t.options.namespace(t.name.Schema, t.name.Table)
	structOf := func(name string, columns []int) *connect.Schema {
		s := &connect.Schema{Type: connect.TypeStruct, Name: namespace + "." + name}
		for _, i := range columns {
			s.Fields = append(s.Fields, connect.Field{Name: t.fields[i], Schema: t.mappings[i].Schema})
		}
		return s
	}
	if t.keyed != nil {
		t.key = structOf("Key", t.keyed)
	}
	t.row = structOf("Value", t.valued)
	t.row.Optional = true
	t.envelope = envelopeSchema(namespace, t.row, t.source)
}

// admitNulls makes the fields optional that have no value in the rows. The catalog says NOT NULL as
// of now, and a change can be older than the constraint.
func (t *Table) admitNulls(rows ...Row) {
	for _, row := range rows {
		for i, cell := range row {
			m := t.mappings[i]
			if m != nil && !m.Schema.Optional && (cell.State == Null || cell.State == Unavailable || cell.State == Unchanged && m.Placeholder == nil) {
				t.columns[i].NotNull = false
				t.mapColumn(i)
				t.buildSchemas()
			}
		}
	}
}
