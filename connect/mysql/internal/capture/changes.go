package capture

import (
	"context"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// rows are the rows of an event that are yet to be delivered.
type rows struct {
	event    *binlog.Event
	relation *relation
	data     []byte
	index    int32           // of the next row
	source   *connect.Struct // of the first row
}

func (s *stream) beginRows(e *binlog.Event) error {
	r := s.byID[e.TableID]
	if !r.captured && (e.Op == cdc.Create || s.keys.Cascades[r.name] == nil) {
		return nil
	}
	partial := func(present []byte) bool { return present != nil && !r.decoder.Complete(present) }
	switch {
	case r.decoder == nil:
		return s.unlogged(s.Unlogged, s.keys.Reach(r.name, s.Includes), "the change was logged while binlog_row_metadata was not FULL")
	case partial(e.Before) || partial(e.After):
		return s.unlogged(s.Unlogged, s.keys.Reach(r.name, s.Includes), "a session has logged only some columns, because its binlog_row_image is not FULL")
	}
	s.tx.rows = rows{event: e, relation: r, data: e.Data, source: s.sourceBlock(r.name, s.tx.origin)}
	return nil
}

// decode reads the next row. An image that the operation lacks is nil.
func (rs *rows) decode() (before, after cdc.Row, err error) {
	e, r := rs.event, rs.relation
	if e.Before != nil {
		before = r.before
		if rs.data, err = r.decoder.Row(before, rs.data, e.Before, nil); err != nil {
			return nil, nil, err
		}
	}
	if e.After != nil {
		var base cdc.Row
		if e.PartialJSON {
			base = before
		}
		after = r.after
		rs.data, err = r.decoder.Row(after, rs.data, e.After, base)
	}
	rs.index++
	return before, after, err
}

func (s *stream) nextRow(ctx context.Context) error {
	rs := &s.tx.rows
	r, raw := rs.relation, rs.data
	defer clear(r.before) // so that an idle table keeps no large value
	defer clear(r.after)
	before, after, err := rs.decode()
	if err != nil {
		return fmt.Errorf("table %s: %w", r.name, err)
	}
	raw = raw[:len(raw)-len(rs.data)]
	if before != nil && !rs.event.Unchecked {
		if err := s.checkCascades(r, before, after); err != nil {
			return err
		}
	}
	if !r.captured || s.deliveredBefore(r, raw) || s.tx.deliveredByDebezium(before, after) {
		return nil
	}
	if before == nil {
		err = s.signalFromTable(r.layout, after)
	}
	if err != nil || s.Events.Skips(rs.event.Op) {
		return err
	}
	if len(s.position.Parts) > 0 {
		// A new key can move a row from one part of the snapshot to another. Each side counts by itself.
		if before, err = s.unlessInSnapshot(ctx, r.layout, before); err != nil {
			return err
		}
		if after, err = s.unlessInSnapshot(ctx, r.layout, after); err != nil || before == nil && after == nil {
			return err
		}
	}
	s.size += len(raw)
	return s.emit(r, before, after, forRow(rs.source, rs.index-1))
}

// deliveredBefore counts a row, and reports whether an earlier piece of the transaction had it.
func (s *stream) deliveredBefore(r *relation, raw []byte) bool {
	tally, delivered := s.tx.tallies[r.quoted], s.tx.delivered[r.quoted]
	tally.Rows++
	tally.Sum = crc32.Update(tally.Sum, crc32.IEEETable, raw)
	s.tx.tallies[r.quoted] = tally
	if tally.Rows == delivered.Rows && tally.Sum != delivered.Sum {
		s.reread(r.name, "this server has logged other rows for the part of a transaction that was delivered")
	}
	return tally.Rows <= delivered.Rows
}

func (s *stream) emit(r *relation, before, after cdc.Row, source *connect.Struct) (err error) {
	op := cdc.Update
	if before == nil {
		op = cdc.Create
	} else if after == nil {
		op = cdc.Delete
	}
	if err := s.precede(r, before, after); err != nil {
		return err
	}
	first := len(s.records)
	if s.records, err = r.layout.events.Change(s.records, op, before, after, source); err != nil {
		return fmt.Errorf("table %s: %w", r.name, err)
	}
	s.records = s.tx.numbers.Number(s.records, first, r.layout.events)
	return nil
}

// unlessInSnapshot returns nil if the snapshot contains the change to row. The server compares the
// keys, because only it knows their order. That is needed only for the table in which a snapshot was
// interrupted, and only for the changes up to its resumption.
func (s *stream) unlessInSnapshot(ctx context.Context, l *layout, row cdc.Row) (cdc.Row, error) {
	if row == nil {
		return nil, nil
	}
	contained, err := s.position.InParts(l.name, s.tx.GTID, func(part position.Part) (bool, error) {
		key, end := l.literals(row), l.endOf(part)
		if key == nil || end == nil { // the key has changed; repeating changes is safer than losing one
			s.position = s.position.Void(l.name)
			return true, nil
		}
		a, aErr := strconv.ParseInt(key[0], 10, 64)
		b, bErr := strconv.ParseInt(end[0], 10, 64)
		if aErr == nil && bErr == nil && a != b {
			return a < b, nil
		}
		within, err := s.db.Row(ctx, "SELECT ("+strings.Join(key, ", ")+") <= ("+strings.Join(end, ", ")+")")
		return err == nil && within[0] != "0", err
	})
	if contained {
		return nil, err
	}
	return row, err
}
