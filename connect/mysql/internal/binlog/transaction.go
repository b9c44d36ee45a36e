package binlog

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// A Transaction is a committed transaction, or a statement that stands alone.
type Transaction struct {
	// GTID is zero for an incident that MariaDB has logged between transactions.
	GTID position.GTID
	// Time is when the first server has committed it. MariaDB has whole seconds.
	Time   time.Time
	Server uint32
	Thread int64 // -1 if it is unknown
	// Begin is the offset of the event that has opened it.
	Begin int64
	content

	input  io.Reader // nil until the first event is read
	at     int64     // how much of it is read
	buffer frame
	event  Event
}

// content is what an XA transaction keeps from when it is prepared until it commits.
type content struct {
	// Gap, unless it is empty, says why the transaction may have changes that its events lack.
	Gap string
	// File is the one that has the events.
	File   string
	spool  spool
	undone []span // in order
}

// A span is a half-open range of a spool whose rows were rolled back. Its statements still count,
// because they may have changed tables that have no transactions.
type span struct{ from, to int64 }

func (c *content) undo(from int64) {
	for len(c.undone) > 0 && c.undone[len(c.undone)-1].from >= from {
		c.undone = c.undone[:len(c.undone)-1]
	}
	c.undone = append(c.undone, span{from: from, to: c.spool.size()})
}

// A Kind is the kind of an event.
type Kind int

// The kinds of events.
const (
	TableMap   Kind = iota // describes a table for the Rows after it
	Rows                   // has changed rows
	Statement              // is DDL, or a change in statement format
	Annotation             // has the text of the statement that the Rows after it come from
)

// An Event is a part of a transaction.
type Event struct {
	Kind   Kind
	Offset int64 // in the transaction's file
	// Data has a table's name and definition, the images of rows, or a statement's text.
	Data []byte

	// TableID links Rows to a TableMap.
	TableID uint64
	Op      cdc.Op
	// Before and After are bitmaps of the columns in each image, or nil if there is no such image.
	Before, After []byte
	// PartialJSON says that an image after an update can have differences in place of JSON values.
	PartialJSON bool
	// Unchecked says that the session had foreign keys turned off.
	Unchecked bool

	Session Session // of a Statement
}

// Next returns the next event, which is valid until the next call, or nil after the last.
func (t *Transaction) Next() (_ *Event, err error) {
	defer contain(&err)
	for t.at < t.spool.size() {
		if t.input == nil {
			t.input = t.spool.reader()
		}
		for len(t.undone) > 0 && t.undone[0].to <= t.at {
			t.undone = t.undone[1:]
		}
		undone := len(t.undone) > 0 && t.undone[0].from <= t.at
		if err := t.buffer.read(t.input); err != nil {
			return nil, fmt.Errorf("reading a transaction's temporary file: %w", err)
		}
		t.at += int64(len(t.buffer))
		if !undone || rowFormats[t.buffer.kind()].op == "" {
			return &t.event, t.event.decode(slices.Clip(t.buffer))
		}
	}
	return nil, nil
}

// tableHeaderSize is that of the table's ID and the flags, with which TableMap and Rows start.
const tableHeaderSize = 8

func tableID(f frame) uint64 { return le.Uint64(f.body()) & (1<<48 - 1) }

// tableName reads the start of the Data of a TableMap.
func tableName(data []byte) (database, table []byte) {
	database = data[1:][:data[0]]
	data = data[len(database)+2:]
	return database, data[1:][:data[0]]
}

func (e *Event) decode(f frame) (err error) {
	*e = Event{Offset: int64(f.offset())}
	switch f.kind() {
	case replication.TABLE_MAP_EVENT:
		e.Kind, e.TableID, e.Data = TableMap, tableID(f), f.body()[tableHeaderSize:]
	case replication.QUERY_EVENT, replication.MARIADB_QUERY_COMPRESSED_EVENT:
		var q replication.QueryEvent
		q, err = decodeQuery(f)
		e.Kind, e.Data, e.Session = Statement, q.Query, sessionOf(q)
	case replication.ROWS_QUERY_EVENT:
		e.Kind, e.Data = Annotation, f.body()[1:]
	case replication.MARIADB_ANNOTATE_ROWS_EVENT:
		e.Kind, e.Data = Annotation, f.body()
	default:
		err = e.decodeRows(f)
	}
	return err
}

// rowFormats describes the events that have rows, by type.
var rowFormats = [256]struct {
	op                cdc.Op
	extra, compressed bool
}{
	replication.WRITE_ROWS_EVENTv1:                      {op: cdc.Create},
	replication.UPDATE_ROWS_EVENTv1:                     {op: cdc.Update},
	replication.DELETE_ROWS_EVENTv1:                     {op: cdc.Delete},
	replication.WRITE_ROWS_EVENTv2:                      {op: cdc.Create, extra: true},
	replication.UPDATE_ROWS_EVENTv2:                     {op: cdc.Update, extra: true},
	replication.DELETE_ROWS_EVENTv2:                     {op: cdc.Delete, extra: true},
	replication.PARTIAL_UPDATE_ROWS_EVENT:               {op: cdc.Update, extra: true},
	replication.MARIADB_WRITE_ROWS_COMPRESSED_EVENT_V1:  {op: cdc.Create, compressed: true},
	replication.MARIADB_UPDATE_ROWS_COMPRESSED_EVENT_V1: {op: cdc.Update, compressed: true},
	replication.MARIADB_DELETE_ROWS_COMPRESSED_EVENT_V1: {op: cdc.Delete, compressed: true},
}

func (e *Event) decodeRows(f frame) (err error) {
	const noForeignKeyChecks = 2
	format := rowFormats[f.kind()]
	e.Kind, e.TableID, e.Op = Rows, tableID(f), format.op
	e.PartialJSON = f.kind() == replication.PARTIAL_UPDATE_ROWS_EVENT
	e.Unchecked = le.Uint16(f.body()[6:])&noForeignKeyChecks != 0
	data := f.body()[tableHeaderSize:]
	if format.extra {
		data = data[le.Uint16(data):]
	}
	columns, _, n := mysql.LengthEncodedInt(data)
	data = data[n:]
	size := (columns + 7) / 8
	if e.Op != cdc.Create {
		e.Before, data = data[:size], data[size:]
	}
	if e.Op != cdc.Delete {
		e.After, data = data[:size], data[size:]
	}
	if format.compressed {
		data, err = inflate(data)
	}
	e.Data = data
	return err
}
