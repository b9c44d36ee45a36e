package event

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

// An Origin says where and when a change was made.
type Origin struct {
	Time        time.Time
	Transaction int64
	// LSN is that of the change, and Previous the end of the transaction before, or zero.
	LSN, Previous pglogrepl.LSN
	Snapshot      cdc.Marker
	// Node and NodeLSN are the replication origin, if the change was itself replicated.
	Node    string
	NodeLSN pglogrepl.LSN
}

var sourceSchema = cdc.SourceSchema("io.debezium.connector.postgresql.Source",
	cdc.Field("schema", cdc.String), cdc.Field("table", cdc.String), cdc.Field("txId", cdc.OptionalInt64), cdc.Field("lsn", cdc.OptionalInt64),
	cdc.Field("xmin", cdc.OptionalInt64), cdc.Field("origin", cdc.OptionalString), cdc.Field("origin_lsn", cdc.OptionalInt64))

func (t *Table) source(o Origin) *connect.Struct {
	sequence := []byte("[null")
	if o.Previous != 0 {
		sequence = append(strconv.AppendUint([]byte(`["`), uint64(o.Previous), 10), '"')
	}
	sequence = append(strconv.AppendUint(append(sequence, `,"`...), uint64(o.LSN), 10), `"]`...)
	var node, nodeLSN any
	if o.Node != "" {
		node, nodeLSN = o.Node, int64(o.NodeLSN)
	}
	return &connect.Struct{Schema: sourceSchema, Values: []any{
		cdc.Version, "postgresql", t.options.Prefix, o.Time.UnixMilli(), string(o.Snapshot),
		t.options.Database, string(sequence), o.Time.UnixMicro(), o.Time.UnixMicro() * 1000,
		t.Name().Schema, t.Name().Table, o.Transaction, int64(o.LSN), nil, node, nodeLSN,
	}}
}

// Read returns the event for a row of a snapshot. The origins of one table differ only in Snapshot.
func (t *Table) Read(row cdc.Image, o Origin) connect.Record {
	if t.snapshotSources[o.Snapshot] == nil {
		t.snapshotSources[o.Snapshot] = t.source(o)
	}
	return t.Table.Read(row, t.snapshotSources[o.Snapshot])
}

// Truncate returns the event for a truncation.
func (t *Table) Truncate(o Origin) connect.Record { return t.Table.Truncate(t.source(o)) }

// Found appends the events for a chunk of an incremental snapshot.
func (t *Table) Found(records []connect.Record, findings []cdc.Finding, o Origin) []connect.Record {
	return t.Table.Found(records, findings, t.source(o))
}

var errDeleteWithoutKey = fmt.Errorf("%w, which is not in the table's replica identity; give the table "+
	"REPLICA IDENTITY DEFAULT or FULL, or name the identity's columns in message.key.columns. Then delete the connector's offsets, to take a new snapshot",
	cdc.ErrDeleteWithoutKey)

// Change appends the events for an insert, update or delete.
func (t *Table) Change(records []connect.Record, op cdc.Op, oldRow, newRow cdc.Row, o Origin) ([]connect.Record, error) {
	records, err := t.Table.Change(records, op, oldRow, newRow, t.source(o))
	if errors.Is(err, cdc.ErrDeleteWithoutKey) {
		return records, errDeleteWithoutKey
	}
	return records, err
}

// Begin is [cdc.Options.Begin] for the transaction that commits at commit.
func (o *Options) Begin(origin Origin, commit pglogrepl.LSN, counts map[string]int64) *cdc.Transaction {
	if o.TransactionTopic == "" {
		return nil
	}
	return o.Options.Begin(fmt.Sprintf("%d:%d", origin.Transaction, uint64(commit)), origin.Time, counts)
}
