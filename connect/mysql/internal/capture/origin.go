package capture

import (
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Flavor is what differs between the events of Debezium's two connectors. Either reads both products.
type Flavor struct {
	name   string
	source *connect.Schema
}

// NewFlavor returns the flavor "mysql" or "mariadb".
func NewFlavor(name string) *Flavor {
	return &Flavor{name: name, source: cdc.SourceSchema("io.debezium.connector."+name+".Source",
		cdc.Field("table", cdc.OptionalString), cdc.Field("server_id", cdc.Int64), cdc.Field("gtid", cdc.OptionalString),
		cdc.Field("file", cdc.String), cdc.Field("pos", cdc.Int64), cdc.Field("row", &connect.Schema{Type: connect.TypeInt32}),
		cdc.Field("thread", cdc.OptionalInt64), cdc.Field("query", cdc.OptionalString))}
}

// rowField is the place of "row" in a source block.
const rowField = 14

// An origin says where and when a change was made, or a row was read.
type origin struct {
	time   time.Time
	marker cdc.Marker
	server int64
	file   string
	offset int64
	// These are the values of optional fields.
	gtid, thread, query any
}

// sourceBlock returns the field "source" of an event.
func (c *Config) sourceBlock(table cdc.Name, o origin) *connect.Struct {
	return &connect.Struct{Schema: c.Flavor.source, Values: []any{
		cdc.Version, c.Flavor.name, c.Events.Prefix, o.time.UnixMilli(), string(o.marker),
		table.Schema, nil, o.time.UnixMicro(), o.time.UnixMicro() * 1000,
		table.Table, o.server, o.gtid, o.file, o.offset, int32(0), o.thread, o.query,
	}}
}

// forRow returns the source block of a row of an event, given that of its first row.
func forRow(first *connect.Struct, row int32) *connect.Struct {
	if row == 0 {
		return first
	}
	values := slices.Clone(first.Values)
	values[rowField] = row
	return &connect.Struct{Schema: first.Schema, Values: values}
}
