package cdc

import (
	"cmp"
	"errors"

	"github.com/moldau/moldau/connect"
)

// Version is that of the Debezium release whose events these equal.
const Version = "3.7.1.Final"

// An Op is the kind of an event.
type Op string

// The kinds of events.
const (
	Read     Op = "r"
	Create   Op = "c"
	Update   Op = "u"
	Delete   Op = "d"
	Truncate Op = "t"
)

// A Marker is an event's place in the snapshot.
type Marker string

// The values of the field source.snapshot.
const (
	Streamed     Marker = "false"
	InSnapshot   Marker = "true"
	First        Marker = "first"
	Last         Marker = "last"
	FirstInTable Marker = "first_in_data_collection"
	LastInTable  Marker = "last_in_data_collection"
)

// The schemas of plain fields. They must not be modified.
var (
	String         = &connect.Schema{Type: connect.TypeString}
	OptionalString = &connect.Schema{Type: connect.TypeString, Optional: true}
	Int64          = &connect.Schema{Type: connect.TypeInt64}
	OptionalInt64  = &connect.Schema{Type: connect.TypeInt64, Optional: true}
)

var (
	markerSchema = &connect.Schema{Type: connect.TypeString, Optional: true, Name: "io.debezium.data.Enum", Version: 1, Default: string(Streamed),
		Parameters: map[string]string{"allowed": "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental"}}
	transactionSchema = &connect.Schema{Type: connect.TypeStruct, Optional: true, Name: "event.block", Version: 1, Fields: []connect.Field{
		Field("id", String), Field("total_order", Int64), Field("data_collection_order", Int64),
	}}
)

// Field returns a field of a struct.
func Field(name string, schema *connect.Schema) connect.Field {
	return connect.Field{Name: name, Schema: schema}
}

// SourceSchema returns the schema of a source block: the fields that all connectors have, then own.
func SourceSchema(name string, own ...connect.Field) *connect.Schema {
	common := []connect.Field{
		Field("version", String), Field("connector", String), Field("name", String), Field("ts_ms", Int64), Field("snapshot", markerSchema),
		Field("db", String), Field("sequence", OptionalString), Field("ts_us", OptionalInt64), Field("ts_ns", OptionalInt64),
	}
	return &connect.Schema{Type: connect.TypeStruct, Name: name, Version: 1, Fields: append(common, own...)}
}

func envelopeSchema(namespace string, row, source *connect.Schema) *connect.Schema {
	return &connect.Schema{Type: connect.TypeStruct, Name: namespace + ".Envelope", Version: 2, Fields: []connect.Field{
		Field("before", row), Field("after", row), Field("source", source), Field("transaction", transactionSchema),
		Field("op", String), Field("ts_ms", OptionalInt64), Field("ts_us", OptionalInt64), Field("ts_ns", OptionalInt64),
	}}
}

func (t *Table) record(op Op, key connect.Data, before, after Image, source *connect.Struct) connect.Record {
	if after.failed != nil {
		return connect.Record{Topic: t.topic, Key: key, Value: connect.Data{Value: after.failed}}
	}
	now := t.options.Clock.now()
	schema := cmp.Or(after.envelope, t.envelope)
	envelope := &connect.Struct{Schema: schema, Values: []any{before.value, after.value, source, nil, string(op), now.UnixMilli(), now.UnixMicro(), now.UnixNano()}}
	return connect.Record{Topic: t.topic, Key: key, Value: connect.Data{Schema: schema, Value: envelope}}
}

// Read returns the event for a row of a snapshot. Events may share their source.
func (t *Table) Read(row Image, source *connect.Struct) connect.Record {
	return t.record(Read, row.key, Image{}, row, source)
}

// Truncate returns the event for a truncation.
func (t *Table) Truncate(source *connect.Struct) connect.Record {
	return t.record(Truncate, connect.Data{}, Image{}, Image{}, source)
}

// ErrDeleteWithoutKey is the error for a delete whose old row lacks a column of the primary key.
var ErrDeleteWithoutKey = errors.New("the delete lacks the primary key")

// Change appends the events for an insert, update or delete. An update that changes the key becomes
// a delete and an insert, each with the other's key in a header.
func (t *Table) Change(records []connect.Record, op Op, oldRow, newRow Row, source *connect.Struct) ([]connect.Record, error) {
	t.admitNulls(oldRow, newRow)
	before, err := t.Image(oldRow)
	if err != nil {
		return records, err
	}
	after, err := t.Image(newRow)
	if err != nil {
		return records, err
	}
	if op == Delete {
		if t.key != nil && !t.customKey && !t.hasKey(oldRow) {
			return records, ErrDeleteWithoutKey
		}
		return t.deletion(records, before, source, nil), nil
	}
	var headers []connect.Header
	if t.keyChanged(oldRow, newRow) {
		records = t.deletion(records, before, source, []connect.Header{{Key: "__debezium.newkey", Value: after.key}})
		op, before, headers = Create, Image{}, []connect.Header{{Key: "__debezium.oldkey", Value: before.key}}
	}
	changed := t.record(op, after.key, before, after, source)
	changed.Headers = t.markUnavailable(headers, newRow)
	return append(records, changed), nil
}

func (t *Table) deletion(records []connect.Record, row Image, source *connect.Struct, headers []connect.Header) []connect.Record {
	if row.failed != nil && row.key.Value == nil { // with a key, the delete can do without its old row
		return append(records, connect.Record{Topic: t.topic, Value: connect.Data{Value: row.failed}})
	}
	deleted := t.record(Delete, row.key, row, Image{}, source)
	deleted.Headers = headers
	if records = append(records, deleted); t.options.Tombstones {
		records = append(records, connect.Record{Topic: t.topic, Key: row.key, Headers: headers})
	}
	return records
}
