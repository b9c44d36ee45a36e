package sqlsink

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
)

// streamRows is the fewest records for which streaming is worth the second transaction that it may take.
const streamRows = 500

// stream commits the inserts at the start of a Put that have the same table and columns. It encodes
// them while the database loads them, where put would do one after the other. It leaves all else to
// put, including the search for a record that the database rejects.
func (s *sink) stream(ctx context.Context, records []connect.Record) error {
	bulk, ok := s.db.(copier)
	if !ok || s.mode != opInsert || len(records) < streamRows || len(s.rejected) > 0 || s.written(&records[0]) {
		return nil
	}
	defer s.batch.reset()
	err := s.plan(ctx, &records[0])
	if err == nil && s.batch.changes[0].copyable() && !s.row.event {
		err = s.copyAll(ctx, bulk, records)
	}
	if isRejection(err) {
		return nil
	}
	return err
}

// copyAll stores the offsets last, because only then does it know how many records it has copied.
// The transaction of a task that has lost its partitions fails all the same.
func (s *sink) copyAll(ctx context.Context, bulk copier, records []connect.Record) error {
	first, n := s.batch.changes[0], 1
	rows := func(yield func([]cell) bool) {
		for cells := first.cells; yield(cells) && n < len(records) && s.planLike(&first, &records[n]); n++ {
			cells = s.batch.changes[n].cells
		}
	}
	if err := s.db.setReplica(ctx, first.role == roleReplica); err != nil {
		return err
	}
	return s.commit(ctx, func() (states, error) {
		if err := bulk.copy(ctx, first.table, first.columns, rows); err != nil {
			return nil, fmt.Errorf("writing to table %s: %w", first.table.quoted, err)
		}
		if err := checkTypes(ctx, s.db, s.batch.changes[:1]); err != nil {
			return nil, err
		}
		next, _ := s.after(s.batch.changes[:n])
		return next, s.settle(ctx, next)
	})
}

// planLike adds a record to the batch, and reports whether it is an insert like first. It does not
// use the connection.
func (s *sink) planLike(first *change, r *connect.Record) bool {
	if r.Topic != first.record.Topic || s.written(r) || s.read(r, &s.row) != nil || s.row.op != opInsert || s.row.event {
		return false
	}
	if s.batch.add(change{record: r, table: first.table, target: first.target, role: first.role}, &s.row) != nil {
		return false
	}
	// add leaves out a field that has no column.
	columns := s.batch.changes[len(s.batch.changes)-1].columns
	return len(columns) == len(s.row.fields) && slices.Equal(columns, first.columns)
}
