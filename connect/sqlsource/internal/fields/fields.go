package fields

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

// Options hold the settings that choose between mappings.
type Options struct {
	Numeric     string // numeric.mapping
	Granularity string // timestamp.granularity; empty if the user has not chosen
	Zone        *time.Location
	NullZeros   bool // a zero date is null
	AsText      func(column string) bool
}

// A parser can return a value together with a [cdc.Loss].
type parser func(text string) (any, error)

// A Converter converts the rows of one result. It is not safe for concurrent use.
type Converter struct {
	// Lost hears of the first value of each column that is written inexactly.
	Lost func(column string, loss error)

	origin  string
	columns []db.Column
	schema  *connect.Schema
	parsers []parser
	lost    []bool
}

// New returns a converter to structs with the given name. Errors begin with origin.
func (o Options) New(origin, name string, columns []db.Column) *Converter {
	c := &Converter{origin: origin, columns: columns, schema: &connect.Schema{Type: connect.TypeStruct, Name: name}, lost: make([]bool, len(columns))}
	for _, column := range columns {
		schema, parse := o.mapping(column)
		// A field that Confluent's connector lacks can join a topic's schema only if it is optional.
		schema.Optional = !column.NotNull || column.Kind == db.Other
		c.schema.Fields = append(c.schema.Fields, connect.Field{Name: column.Name, Schema: schema})
		c.parsers = append(c.parsers, parse)
	}
	return c
}

// Fits reports whether the converter is for such columns.
func (c *Converter) Fits(columns []db.Column) bool {
	return slices.EqualFunc(c.columns, columns, func(a, b db.Column) bool {
		a.Counter = b.Counter
		return a == b
	})
}

func (o Options) mapping(c db.Column) (*connect.Schema, parser) {
	switch kind := c.Kind; {
	case kind == db.Text, kind == db.Other, o.AsText(c.Name):
		return &connect.Schema{Type: connect.TypeString}, func(text string) (any, error) { return readable(kind, text), nil }
	case kind == db.Boolean:
		return &connect.Schema{Type: connect.TypeBoolean}, func(text string) (any, error) { return db.Cell{Text: text}.True(), nil }
	case kind == db.Bytes:
		return &connect.Schema{Type: connect.TypeBytes}, func(text string) (any, error) { return []byte(text), nil }
	case kind == db.Hex:
		return &connect.Schema{Type: connect.TypeBytes}, func(text string) (any, error) { return hex.DecodeString(strings.TrimPrefix(text, `\x`)) }
	case kind == db.Time:
		return connect.TimeSchema(), o.timeOfDay
	case kind == db.Year, kind == db.Date:
		return connect.DateSchema(), o.withZeros(date)
	case kind == db.WallClock, kind == db.Instant:
		schema, parse := o.timestamp(kind)
		return schema, o.withZeros(parse)
	}
	return o.number(c)
}

// readable returns a value as valid text.
func readable(kind db.Kind, text string) string {
	switch kind {
	case db.Bytes:
		return hex.EncodeToString([]byte(text))
	case db.Bits:
		return bitsAsNumber(text)
	}
	return text
}

// Value returns the value of a row's record.
func (c *Converter) Value(row db.Row) connect.Data {
	values := make([]any, len(row))
	for i, cell := range row {
		var err error
		if !cell.Null {
			values[i], err = c.parsers[i](cell.Text)
		}
		switch {
		case err != nil && !cdc.IsLoss(err):
			return connect.Data{Value: c.unconverted(row, i, err)}
		case err != nil && !c.lost[i]:
			c.lost[i] = true
			c.Lost(c.columns[i].Name, err)
		case values[i] == nil && !c.schema.Fields[i].Schema.Optional:
			c.makeOptional(i)
		}
	}
	return connect.Data{Schema: c.schema, Value: &connect.Struct{Schema: c.schema, Values: values}}
}

// makeOptional is for a null in a column that is NOT NULL, from an outer join or a zero date.
func (c *Converter) makeOptional(i int) {
	field := *c.schema.Fields[i].Schema
	field.Optional = true
	schema := *c.schema
	schema.Fields = slices.Clone(schema.Fields)
	schema.Fields[i].Schema = &field
	c.schema = &schema
}

func (c *Converter) unconverted(row db.Row, failed int, cause error) error {
	texts := map[string]any{}
	for i, column := range c.columns {
		if texts[column.Name] = nil; !row[i].Null {
			texts[column.Name] = readable(column.Kind, row[i].Text)
		}
	}
	name := c.columns[failed].Name
	return cdc.Unconverted(fmt.Errorf("%s, column %q: %.40q %w; column.as.text.list keeps every value of a column", c.origin, name, texts[name], cause), texts)
}
