package capture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/position"
)

// A relation is a table as it was when a change was made.
type relation struct {
	*pglogrepl.RelationMessage
	columns []catalog.Column
	events  *event.Table // nil if the table is not captured
	// inspected says that the table has been compared with the catalog since the message was made.
	inspected bool
	checked   bool          // its events disclose no hidden column
	readAt    pglogrepl.LSN // the table's, when the message came
}

// describe joins the server's description of a table with the catalog's.
func (s *stream) describe(ctx context.Context, m *pglogrepl.RelationMessage) (*relation, error) {
	r := &relation{RelationMessage: m}
	if !s.Includes(m.Namespace, m.RelationName) {
		return r, nil
	}
	var current []catalog.Column
	err := s.query(ctx, func() (err error) {
		current, err = s.db.Columns(ctx, m.RelationID)
		return err
	})
	if err != nil {
		return nil, err
	}
	r.columns = catalog.SentColumns(m, current)
	table := catalog.Table{OID: m.RelationID, Schema: m.Namespace, Name: m.RelationName}
	if r.events, err = s.newTable(ctx, s.db, table, r.columns); err != nil {
		return nil, err
	}
	outside := func(i int) bool { return !catalog.InIdentity(m.Columns[i]) }
	if slices.ContainsFunc(m.Columns, catalog.InIdentity) && slices.ContainsFunc(r.events.KeyColumns(), outside) {
		s.logger.Error("a table's key is not in its replica identity, so a delete has no key and a change of the key leaves the old one behind; "+
			"set the table's REPLICA IDENTITY to FULL", "table", r.events.String())
	}
	return r, nil
}

// query runs f, which uses s.db. It reconnects once, because the connection may have been idle for days.
func (s *stream) query(ctx context.Context, f func() error) error {
	if err := f(); err == nil || !s.db.IsClosed() {
		return err
	}
	db, err := s.Server.Connect(ctx)
	if err != nil {
		return err
	}
	s.db = db
	return f()
}

func (s *stream) change(ctx context.Context, message pglogrepl.Message) error {
	switch m := message.(type) {
	case *pglogrepl.InsertMessage:
		if err := s.signalFromTable(ctx, m); err != nil {
			return err
		}
		return s.rowChange(ctx, cdc.Create, m.RelationID, nil, m.Tuple)
	case *pglogrepl.UpdateMessage:
		return s.rowChange(ctx, cdc.Update, m.RelationID, m.OldTuple, m.NewTuple)
	case *pglogrepl.DeleteMessage:
		return s.rowChange(ctx, cdc.Delete, m.RelationID, m.OldTuple, nil)
	case *pglogrepl.TruncateMessage:
		for _, id := range m.RelationIDs {
			if r := s.relations[id]; r != nil && r.events != nil {
				s.truncate(r)
			}
		}
	}
	return nil
}

func (s *stream) truncate(r *relation) {
	if s.Events.Skips(cdc.Truncate) {
		s.repairs.SkippedTruncation(r.name())
		return
	}
	s.precede(r)
	var deliver bool
	if s.position, deliver = s.position.Truncate(r.RelationID, s.commit); deliver {
		first := len(s.records)
		s.records = s.transaction.Number(append(s.records, r.events.Truncate(s.truncationOrigin(r))), first, r.events.Table)
	}
}

// truncationOrigin places a truncation that is repeated after the first snapshot at the end of that.
// Its own LSN would have a sink that orders several partitions keep the snapshot's rows.
func (s *stream) truncationOrigin(r *relation) event.Origin {
	origin := s.origin
	if parts := s.position.Parts; s.position.Repeats(r.RelationID, s.commit) {
		origin.LSN, origin.Time, origin.Snapshot = parts[len(parts)-1].LSN, time.Now(), cdc.InSnapshot
	}
	return origin
}

func (s *stream) rowChange(ctx context.Context, op cdc.Op, id uint32, oldTuple, newTuple *pglogrepl.TupleData) (err error) {
	r := s.relations[id]
	switch {
	case r == nil:
		return fmt.Errorf("the server has sent a change of table %d without describing the table", id)
	case r.events == nil || s.Events.Skips(op):
		return nil
	}
	s.precede(r)
	before, after := r.row(oldTuple, true), r.row(newTuple, false)
	keepUnchanged(before, after)
	if r.events.Removes(op, before, after) {
		s.position = s.position.Remove(id, s.commit)
	}
	// A new key can move a row from one part of the snapshot to another. Each side counts by itself.
	if before, err = s.unlessInSnapshot(ctx, r, before); err != nil {
		return err
	}
	if after, err = s.unlessInSnapshot(ctx, r, after); err != nil || before == nil && after == nil {
		return err
	}
	if !r.checked {
		if err := s.checkLogged(ctx, r); err != nil {
			return err
		}
		r.checked = true
	}
	if op == cdc.Update && after == nil {
		op = cdc.Delete
	} else if op == cdc.Update && before == nil && oldTuple != nil {
		op = cdc.Create
	}
	if err := s.emit(ctx, r, op, before, after); err != nil {
		return fmt.Errorf("the change of table %s.%s at %s: %w", r.Namespace, r.RelationName, s.origin.LSN, err)
	}
	return nil
}

// keepUnchanged fills the large values that an update has left alone from the old row, if it has them.
func keepUnchanged(before, after cdc.Row) {
	for i := range min(len(before), len(after)) {
		if after[i].State == cdc.Unchanged && before[i].State == cdc.Present {
			after[i] = before[i]
		}
	}
}

func (s *stream) emit(ctx context.Context, r *relation, op cdc.Op, before, after cdc.Row) (err error) {
	if s.commit < r.readAt {
		s.supersede(r)
	}
	wanted, err := s.needed(ctx, r, op, before, after)
	if err != nil {
		return err
	}
	if wanted != nil {
		if err := s.complete(ctx, r, after, wanted); err != nil {
			return fmt.Errorf("reading the unchanged value of column %s: %w", r.columns[wanted[0]].Name, err)
		}
		s.reread(r, after)
	}
	first := len(s.records)
	if s.records, err = r.events.Change(s.records, op, before, after, s.origin); err != nil {
		return err
	}
	s.records = s.transaction.Number(s.records, first, r.events.Table)
	return nil
}

// row converts a tuple. An old one has only the columns of the replica identity.
func (r *relation) row(tuple *pglogrepl.TupleData, old bool) cdc.Row {
	if tuple == nil {
		return nil
	}
	row := make(cdc.Row, len(tuple.Columns))
	for i, c := range tuple.Columns {
		switch {
		case c.DataType == pglogrepl.TupleDataTypeText:
			row[i].Text = string(c.Data)
		case c.DataType == pglogrepl.TupleDataTypeToast:
			row[i].State = cdc.Unchanged
		case old && !catalog.InIdentity(r.Columns[i]):
			row[i].State = cdc.Absent
		default:
			row[i].State = cdc.Null
		}
	}
	return row
}

// unlessInSnapshot returns nil if the snapshot contains the change to row. The server compares the
// keys, because only it knows their order. That is needed only for the table in which a snapshot was
// interrupted, and only for the changes up to its resumption.
func (s *stream) unlessInSnapshot(ctx context.Context, r *relation, row cdc.Row) (cdc.Row, error) {
	if row == nil {
		return nil, nil
	}
	contained, err := s.position.InParts(r.RelationID, s.commit, func(part position.Part) (within bool, _ error) {
		keys := catalog.Indexes(r.columns, part.Columns)
		if keys == nil || slices.ContainsFunc(keys, func(i int) bool { return row[i].State != cdc.Present }) {
			return true, nil // the key has changed; repeating a change is safer than losing it
		}
		var args []any
		for _, i := range keys {
			args = append(args, row[i].Text)
		}
		for _, value := range part.Key {
			args = append(args, value)
		}
		query := "SELECT " + catalog.Parameters(r.columns, keys, 1) + " <= " + catalog.Parameters(r.columns, keys, 1+len(keys))
		err := s.db.QueryRow(ctx, query, args...).Scan(&within)
		return within, err
	})
	if contained {
		return nil, err
	}
	return row, err
}
