package event

import (
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/types"
)

// EscapingStrategy is the value of topic.naming.strategy that sets [cdc.Naming.EscapeTopics].
const EscapingStrategy = "io.debezium.schema.SchemaUnicodeTopicNamingStrategy"

// Options are the settings that shape events.
type Options struct {
	cdc.Options
	Database string
	Types    types.Options
}

// A Table makes the events of a table with fixed columns. It is not safe for concurrent use.
type Table struct {
	*cdc.Table
	options         *Options
	columns         []catalog.Column
	snapshotSources map[cdc.Marker]*connect.Struct
}

// NewTable returns a table whose rows have the given columns.
func NewTable(o *Options, schema, name string, columns []catalog.Column) (*Table, error) {
	mapped := make([]cdc.Column, len(columns))
	for i, c := range columns {
		mapped[i] = cdc.Column{Name: c.Name, Key: c.Key, NotNull: c.NotNull, Map: func(form cdc.Form) *cdc.Mapping { return o.mapping(c, form) }}
	}
	t, err := cdc.NewTable(&o.Options, cdc.Name{Schema: schema, Table: name}, sourceSchema, mapped)
	if err != nil {
		return nil, err
	}
	return &Table{Table: t, options: o, columns: slices.Clone(columns), snapshotSources: map[cdc.Marker]*connect.Struct{}}, nil
}

// mapping gives no default to an optional field, because converters would write it in place of NULL.
func (o *Options) mapping(c catalog.Column, form cdc.Form) *cdc.Mapping {
	m := o.Types.Map(c.Type)
	if form.Text || c.Dimensions > 1 && m.Schema.Type == connect.TypeArray {
		m = o.Types.Text()
	}
	m.Schema.Optional = form.Optional || m.Schema.Optional && c.Key == 0
	if !m.Schema.Optional && !form.Hidden {
		m.Schema.Default = m.Default(c.Default)
	}
	return &cdc.Mapping{
		Schema: m.Schema, Parse: m.Parse, Zero: m.Zero, Placeholder: m.Placeholder,
		Characters: c.Type.Characters(), Numeric: c.Type.Name == "numeric" || c.Type.Name == "money",
	}
}

// SharedTopic returns the error for two tables whose topics cannot be told apart.
func SharedTopic(a, b catalog.Table, topic string) error {
	return cdc.SharedTopic(catalog.Quote(a.Schema, a.Name), catalog.Quote(b.Schema, b.Name), topic, EscapingStrategy)
}
