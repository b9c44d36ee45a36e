package verify

import (
	"context"
	"errors"

	"github.com/moldau/moldau/connect"
)

// A SourceOpener is a source task whose tables can be verified. It is not polled.
type SourceOpener interface {
	OpenSource(ctx context.Context) (Source, error)
}

// A CopyOpener is a sink task whose tables can be verified. It is given no records.
type CopyOpener interface {
	OpenCopy(ctx context.Context) (Copy, error)
}

// A Source is a connection to a captured database.
type Source interface {
	// Tables returns the names of the captured tables.
	Tables(ctx context.Context) ([]string, error)
	// Table describes one of those.
	Table(ctx context.Context, name string) (*SourceTable, error)
	// Former returns the tables that a source with these stored offsets has captured, and that Tables has not returned.
	Former(offsets []connect.SourceOffset) ([]FormerTable, error)
	Close()
}

// A FormerTable is a table that is not captured any more.
type FormerTable struct {
	Name   string
	Origin Origin
	Topic  string // before any transform
}

// A SourceTable is a captured table.
type SourceTable struct {
	Reader
	Origin  Origin
	Topic   string // before any transform
	Columns []SourceColumn
	Key     []int // places in Columns, in the order of the key
	// Mark notes the database's position now.
	Mark func(ctx context.Context) (Mark, error)
}

// An Origin is how change events name their table.
type Origin struct{ Database, Schema, Table string }

// A Mark returns what a source with these stored offsets has yet to write of a table, as it was when
// the mark was made, or "" if nothing.
type Mark func(offsets []connect.SourceOffset) (pending string, err error)

// A SourceColumn is a column of a captured table.
type SourceColumn struct {
	Column
	Field string // its name in records
	// Excluded says that the config leaves the column out of records, or masks it.
	Excluded bool
}

// A Copy is a connection to the database that a sink writes to.
type Copy interface {
	// TableName returns the name of the table for the events in a topic, as transforms have renamed it.
	TableName(topic string, from Origin) (string, error)
	// Table describes that table. It returns nil if it does not exist.
	Table(ctx context.Context, topic string, from Origin) (*CopyTable, error)
	Close()
}

// A CopyTable is a table that a sink writes to.
type CopyTable struct {
	Reader
	// Column returns the column for a field, or nil if there is none. Excluded says that the config
	// leaves the field out, unless it is in the key.
	Column func(field string) (c *Column, excluded bool)
	// KeyText returns the text that a field of a record's key has in its column.
	KeyText func(key connect.Data, field string) (string, error)
	// Withheld returns the rows that the sink has taken from the topic and not yet written, each as
	// texts by column.
	Withheld func(ctx context.Context) ([]map[string]string, error)
	// ShiftsTimes says that the sink converts between times with and without a zone by a zone other
	// than UTC.
	ShiftsTimes bool
}

// A Reader calls each for the rows that a query selects, in any order. Values are in PostgreSQL's text
// form, in UTC, and nil is NULL. They are valid only during the call.
type Reader func(ctx context.Context, q Query, each func(row [][]byte) error) error

// A Query selects columns of all rows, or of those with certain keys.
type Query struct {
	Columns []string
	// Keys, if any, each have values for the first columns. The result may have further rows, whose
	// keys the database takes for equal.
	Keys [][]string
}

// ErrKeyType is wrapped by a Reader's error if a column's type cannot hold a value in Query.Keys.
var ErrKeyType = errors.New("the key is not a value of its column's type")

// A Column is a column of either database.
type Column struct {
	Name string
	Type Type
}

// A Type is as much of a column's type as comparing its values takes.
type Type struct {
	Name    string // the database's
	Kind    Kind
	Element *Type // of an Array
	Padded  bool  // trailing spaces mean nothing
}

// A Kind is a family of types with one text form.
type Kind int

// The kinds. Text also stands for every type whose values are equal if their texts are.
const (
	Text Kind = iota
	Bool
	Number
	Float32
	Float64
	Bytes
	Bits
	Date
	Time
	ZonedTime
	Timestamp
	Instant
	Interval
	JSON
	Hstore
	Point
	Array
	Unreadable
)

// A Pipeline is what lies between the two databases.
type Pipeline interface {
	// Route returns where the records go that the source makes for a topic, or why their rows cannot
	// be traced to the copy.
	Route(ctx context.Context, topic string) (Route, error)
	// CheckRunning returns an error if a connector has failed, or is paused or stopped.
	CheckRunning(ctx context.Context) error
	SourceOffsets(ctx context.Context) ([]connect.SourceOffset, error)
	// SinkOffsets returns up to where the sink has written a topic.
	SinkOffsets(ctx context.Context, topic string) (Offsets, error)
	// EndOffsets returns the end of a topic, open transactions included. It is empty if there is no such topic.
	EndOffsets(ctx context.Context, topic string) (Offsets, error)
	// Keys calls each for the records between two ends, with no value for a key that cannot be decoded.
	Keys(ctx context.Context, topic string, from, to Offsets, each func(key connect.Data)) error
}

// A Route has a topic's name in the cluster, and its name after the sink's transforms.
type Route struct{ Topic, AtSink string }

// Offsets has an offset for each partition of a topic. One that is missing is 0.
type Offsets map[int32]int64
