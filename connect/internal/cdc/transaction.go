package cdc

import (
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
)

var (
	boundaryKeySchema = &connect.Schema{Type: connect.TypeStruct, Name: "io.debezium.connector.common.TransactionMetadataKey", Version: 1,
		Fields: []connect.Field{Field("id", String)}}
	countSchema = &connect.Schema{Type: connect.TypeStruct, Optional: true, Name: "event.collection", Version: 1,
		Fields: []connect.Field{Field("data_collection", String), Field("event_count", Int64)}}
	boundarySchema = &connect.Schema{Type: connect.TypeStruct, Name: "io.debezium.connector.common.TransactionMetadataValue", Version: 1,
		Fields: []connect.Field{
			Field("status", String), Field("id", String), Field("event_count", OptionalInt64),
			Field("data_collections", &connect.Schema{Type: connect.TypeArray, Optional: true, Value: countSchema}), Field("ts_ms", Int64),
		}}
)

// transactionField is the place of the field "transaction" in an envelope.
const transactionField = 3

// A Transaction numbers the events of a database transaction, and puts BEGIN and END records around
// them. One without events gets neither. A nil Transaction does nothing.
type Transaction struct {
	topic, id string
	millis    int64
	total     int64
	counts    map[string]int64 // by table
}

// Begin starts a transaction, or resumes it with the Counts that it had. It returns nil unless the
// options have a TransactionTopic.
func (o *Options) Begin(id string, at time.Time, counts map[string]int64) *Transaction {
	if o.TransactionTopic == "" {
		return nil
	}
	tx := &Transaction{topic: o.TransactionTopic, id: id, millis: at.UnixMilli(), counts: map[string]int64{}}
	for table, n := range counts {
		tx.counts[table] = n
		tx.total += n
	}
	return tx
}

// Counts returns a copy of the numbers of events so far, by table.
func (tx *Transaction) Counts() map[string]int64 {
	if tx == nil {
		return nil
	}
	return maps.Clone(tx.counts)
}

// Number numbers the events from records[first] on, which are those of one change of a table.
func (tx *Transaction) Number(records []connect.Record, first int, table *Table) []connect.Record {
	if tx == nil {
		return records
	}
	name, begun := table.String(), tx.total > 0
	for _, r := range records[first:] {
		if envelope, isEvent := r.Value.Value.(*connect.Struct); isEvent { // not a tombstone
			tx.total++
			tx.counts[name]++
			envelope.Values[transactionField] = &connect.Struct{Schema: transactionSchema, Values: []any{tx.id, tx.total, tx.counts[name]}}
		}
	}
	if begun || tx.total == 0 {
		return records
	}
	return slices.Insert(records, first, tx.boundary("BEGIN", nil, nil))
}

// End appends the END record.
func (tx *Transaction) End(records []connect.Record) []connect.Record {
	if tx == nil || tx.total == 0 {
		return records
	}
	var counts []any
	for _, table := range slices.Sorted(maps.Keys(tx.counts)) {
		counts = append(counts, &connect.Struct{Schema: countSchema, Values: []any{table, tx.counts[table]}})
	}
	return append(records, tx.boundary("END", tx.total, counts))
}

func (tx *Transaction) boundary(status string, total, counts any) connect.Record {
	key := &connect.Struct{Schema: boundaryKeySchema, Values: []any{tx.id}}
	value := &connect.Struct{Schema: boundarySchema, Values: []any{status, tx.id, total, counts, tx.millis}}
	return connect.Record{Topic: tx.topic, Key: connect.Data{Schema: boundaryKeySchema, Value: key}, Value: connect.Data{Schema: boundarySchema, Value: value}}
}
