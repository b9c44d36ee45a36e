package capture

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

// writtenMax bounds the keys that are remembered of one transaction, at about 40 bytes each.
const writtenMax = 1 << 20

// writtenKeys watches tables with a deferrable primary key, under which two rows can have the same
// key until their transaction commits. A consumer holds only the later row, so the next event for that
// key is wrong if it is about the earlier one, or deletes one and leaves the other.
type writtenKeys struct {
	commit pglogrepl.LSN
	seed   maphash.Seed
	rows   map[uint64]uint64 // the hash of the row that the transaction last wrote, by that of its key
}

// checkDeferred fails if a change would lose a row that shares its key. It must see every change of a
// transaction, also those that were delivered before a restart.
func (s *stream) checkDeferred(ctx context.Context, message pglogrepl.Message) error {
	var id uint32
	var oldTuple, newTuple *pglogrepl.TupleData
	switch m := message.(type) {
	case *pglogrepl.InsertMessage:
		id, newTuple = m.RelationID, m.Tuple
	case *pglogrepl.UpdateMessage:
		id, oldTuple, newTuple = m.RelationID, m.OldTuple, m.NewTuple
	case *pglogrepl.DeleteMessage:
		id, oldTuple = m.RelationID, m.OldTuple
	}
	r := s.relations[id]
	if r == nil || r.events == nil || !r.events.Deferrable() || !slices.ContainsFunc(r.Columns, catalog.InIdentity) {
		return nil
	}
	if s.written.commit != s.commit {
		s.written = writtenKeys{commit: s.commit, seed: maphash.MakeSeed(), rows: map[uint64]uint64{}}
	}
	before, after := r.row(oldTuple, true), r.row(newTuple, false)
	keepUnchanged(before, after)
	shared, vacated := s.written.note(r, before, after)
	if vacated {
		var err error
		if shared, err = s.hasRow(ctx, r, before); err != nil {
			return err
		}
	}
	if shared || len(s.written.rows) > writtenMax {
		return fmt.Errorf("the transaction at %s may give two rows of table %s the same key for a while, and a copy would lose one; %s. "+
			"Then delete the connector's offsets, to take a new snapshot", s.commit, r.events, event.FixForDeferrable)
	}
	return nil
}

// note records a change. shared reports that the old row's key is known to hold another row. vacated
// reports that the row has left a key that it got in this transaction, where another may remain.
func (w *writtenKeys) note(r *relation, before, after cdc.Row) (shared, vacated bool) {
	var oldKey, newKey uint64
	if after != nil {
		newKey = w.hashKey(r, after)
	}
	if before != nil {
		oldKey = w.hashKey(r, before)
		last, written := w.rows[oldKey]
		if written && last != w.hashRow(r, before) {
			return true, false
		}
		if !written && oldKey == newKey {
			return false, false
		}
		vacated = written && oldKey != newKey
		delete(w.rows, oldKey)
	}
	if after != nil {
		w.rows[newKey] = w.hashRow(r, after)
	}
	return false, vacated
}

func (w *writtenKeys) hashKey(r *relation, row cdc.Row) uint64 {
	var h maphash.Hash
	h.SetSeed(w.seed)
	maphash.WriteComparable(&h, r.RelationID)
	for _, i := range r.events.KeyColumns() {
		maphash.WriteComparable(&h, row[i])
	}
	return h.Sum64()
}

func (w *writtenKeys) hashRow(r *relation, row cdc.Row) uint64 {
	var h maphash.Hash
	h.SetSeed(w.seed)
	for i, c := range r.Columns {
		if catalog.InIdentity(c) {
			maphash.WriteComparable(&h, row[i])
		}
	}
	return h.Sum64()
}

// hasRow reports whether the table has a row with the key of row now. If it has none, a row that
// remained there has since been moved or deleted, and that change is yet to come.
func (s *stream) hasRow(ctx context.Context, r *relation, row cdc.Row) (found bool, err error) {
	keys := r.events.KeyColumns()
	lookup := catalog.Lookup{Table: r.RelationID, Columns: r.columns, Keys: keys, Wanted: keys}
	for _, i := range keys {
		lookup.Key = append(lookup.Key, []byte(row[i].Text))
	}
	err = s.query(ctx, func() error {
		if err := s.awaitVisible(ctx); err != nil {
			return err
		}
		values, err := s.db.Reread(ctx, lookup)
		found = len(values) > 0
		return err
	})
	return found, err
}
