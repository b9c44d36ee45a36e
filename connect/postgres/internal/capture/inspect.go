package capture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

// inspectShare is the inverse of the largest share of the stream's time that goes to inspectAll.
const inspectShare = 20

// inspection is what the stream has last read of the catalog.
type inspection struct {
	tables map[incremental.Name]catalog.Table
	view   incremental.View // is not newer than what inspectAll has read
	next   time.Time
}

// inspectAll compares every table with the catalog. Nothing in the stream says that a table was
// added or altered until one of its rows changes, so this is repeated.
func (s *stream) inspectAll(ctx context.Context) error {
	start := time.Now()
	moment, err := s.db.Moment(ctx)
	if err != nil {
		return err
	}
	tables, err := s.list(ctx)
	if err != nil {
		return err
	}
	shapes, err := s.shapes(ctx, s.db, tables)
	if err != nil {
		return err
	}
	for name, shaped := range shapes {
		s.compare(name, shaped.Shape)
	}
	for _, name := range s.ledger.Names() {
		if _, listed := s.inspected.tables[name]; !listed {
			s.compare(name, incremental.Shape{})
		}
	}
	s.pruneAttempts(moment.View)
	s.inspected.view = moment.View
	s.inspected.next = time.Now().Add(max(s.StatusInterval, inspectShare*time.Since(start)))
	return nil
}

func (s *stream) list(ctx context.Context) ([]catalog.Table, error) {
	tables, err := s.capturedLately(ctx, s.db)
	if err != nil {
		return nil, err
	}
	s.inspected.tables = map[incremental.Name]catalog.Table{}
	for _, t := range tables {
		s.inspected.tables[nameOf(t)] = t
	}
	return tables, nil
}

// inspectRelation compares a table with the catalog, unless that was done after the server described it.
func (s *stream) inspectRelation(ctx context.Context, r *relation) error {
	if r.inspected {
		return nil
	}
	return s.query(ctx, func() error {
		if _, err := s.list(ctx); err != nil {
			return err
		}
		table, listed := s.inspected.tables[r.name()]
		if !listed {
			r.inspected = true
			return nil
		}
		shapes, err := s.shapes(ctx, s.db, []catalog.Table{table})
		if shaped, found := shapes[r.name()]; found {
			s.compare(r.name(), shaped.Shape)
		}
		r.inspected = err == nil
		return err
	})
}

func (r *relation) name() incremental.Name {
	return incremental.Name{Schema: r.Namespace, Table: r.RelationName}
}

// notice looks at once into a table that the server describes, if it or one of its columns is news.
func (s *stream) notice(ctx context.Context, r *relation) error {
	if r.events == nil {
		return nil
	}
	r.inspected, r.readAt = s.inspected.view.Sees(s.xid()), s.ledger.Get(r.name()).ReadAt
	var names []string
	for _, c := range r.columns {
		if s.Events.IncludesColumn(r.name().String() + "." + c.Name) {
			names = append(names, c.Name)
		}
	}
	if t := s.ledger.Get(r.name()); t.Shape.OID != r.RelationID || len(t.Unknown(names)) > 0 {
		if err := s.inspectRelation(ctx, r); err != nil {
			return fmt.Errorf("reading the definition of table %s: %w", r.name(), err)
		}
	}
	if t := s.ledger.Get(r.name()); t.Predates(r.RelationID, s.xid()) && !s.Events.Skips(cdc.Truncate) {
		s.ledger.Stage(r.name(), t.Scan(t.Job.Reason, true))
	}
	if t := s.ledger.Get(r.name()); t.Shape.OID == r.RelationID {
		if t, change := t.Sent(names); change.Stale {
			s.repair(r.name(), t, change)
		}
	}
	return nil
}

// supersede has a table read again, because a change from before its snapshot is delivered after that.
// The later changes follow too, but not what an ALTER TABLE has done to the row since.
func (s *stream) supersede(r *relation) {
	t := s.ledger.Get(r.name())
	t.ReadAt, r.readAt = 0, 0
	keyed := len(t.Shape.Key) > 0 // without a key, a change replaces no row
	s.repair(r.name(), t, incremental.Change{
		Reasons: []string{"changes from before its snapshot were repeated"},
		Stale:   keyed,
		Removed: keyed && t.Shape.MayHaveLost(r.RelationID, s.xid()),
	})
}

// needed returns the unchanged values of after for which no placeholder can stand. That is all of
// them while the topic may lack the row.
func (s *stream) needed(ctx context.Context, r *relation, op cdc.Op, before, after cdc.Row) ([]int, error) {
	unsent := r.events.Unsent(after)
	if unsent == nil {
		return nil, nil
	}
	if err := s.inspectRelation(ctx, r); err != nil {
		return nil, err
	}
	if s.ledger.Get(r.name()).Incomplete(s.commit) || s.position.Repeats(r.RelationID, s.commit) {
		return unsent, nil
	}
	return r.events.Needed(op, before, after), nil
}

// reread has a row read again whose event lacks a value because a column has been renamed or
// retyped. A row that is only gone needs nothing, because its deletion follows.
func (s *stream) reread(r *relation, row cdc.Row) {
	const reason = "a large value could not be read"
	t := s.ledger.Get(r.name())
	unavailable := slices.ContainsFunc(row, func(c cdc.Cell) bool { return c.State == cdc.Unavailable })
	altered := slices.ContainsFunc(r.columns, func(sent catalog.Column) bool {
		return !slices.ContainsFunc(t.Shape.Columns, func(c incremental.Column) bool { return c.Name == sent.Name && c.Type == sent.TypeOID })
	})
	if !unavailable || !altered || t.Gone || t.Shape.OID != r.RelationID || t.Job.ReadsAll() {
		return
	}
	var key []string
	for _, i := range r.events.KeyColumns() {
		if row[i].State == cdc.Present {
			key = append(key, row[i].Text)
		}
	}
	repaired, err := t.Read(reason, [][]string{key})
	if err != nil || len(key) == 0 || len(key) != len(t.Shape.Key) {
		repaired = t.Scan(reason, false)
	}
	s.ledger.Stage(r.name(), repaired)
}
