package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

// define follows a statement that defines or truncates tables.
func (s *stream) define(ctx context.Context, parsed statement.Statement) error {
	if len(s.tx.delivered) > 0 { // it is the start of a CREATE TABLE ... SELECT, which an earlier piece had
		return nil
	}
	if parsed.Kind == statement.DropDatabase {
		for _, name := range slices.Concat(s.tables.Names(), s.listing.unknown) {
			if name.Schema == parsed.Database {
				parsed.Tables = append(parsed.Tables, statement.Effect{Name: name, Dropped: true})
			}
		}
	}
	for i, e := range parsed.Tables {
		s.outdate(e.Name)
		s.outdate(e.To)
		if err := s.defineTable(ctx, parsed.Kind, withLastName(e, parsed.Tables[i+1:])); err != nil {
			return err
		}
		if e.To != (cdc.Name{}) {
			s.rename(e, parsed.Tables[i+1:])
		}
	}
	return nil
}

// withLastName returns an effect with the name that its table has after the rest of the statement.
func withLastName(e statement.Effect, later []statement.Effect) statement.Effect {
	for _, l := range later {
		if l.Name == e.To {
			e.To = l.To
		}
	}
	return e
}

// outdate forgets what queries have shown of a table. They may have run before the current statement.
func (s *stream) outdate(name cdc.Name) {
	s.listing.unknown = slices.DeleteFunc(s.listing.unknown, func(listed cdc.Name) bool { return listed == name })
	if s.held != nil && s.held.name == name {
		s.held = nil
	}
}

// follows reports whether the current transaction matters to a table's topic.
func (s *stream) follows(name cdc.Name) bool { return s.Includes(name) && !s.inSnapshot(name) }

func (s *stream) defineTable(ctx context.Context, kind statement.Kind, e statement.Effect) error {
	switch t := s.tables.Get(e.Name); {
	case kind == statement.Create && s.passesOver(e.Name):
		s.logger.Warn(fmt.Sprintf(workingTable, e.Name))
	case !s.follows(e.Name):
	case e.Dropped:
		s.leave(e.Name, "it was dropped")
	case kind == statement.Create && !(e.IfMissing && t.Captured()):
		return s.create(ctx, e, t)
	case kind == statement.Truncate && s.Events.Skips(cdc.Truncate) && t.State != tracked.Empty:
		s.repairs().SkippedTruncation(e.Name)
	case kind == statement.Alter, kind == statement.Rename:
		return s.alter(ctx, e, t)
	}
	return nil
}

// create needs no snapshot, because all rows follow in the log. Those of an earlier table of that name must go.
func (s *stream) create(ctx context.Context, e statement.Effect, t tracked.Table) error {
	if e.IfMissing && !s.listing.current { // the table may be an old one that the config has just included
		t, change := t.Arrive(added)
		s.repair(e.Name, t, change)
		return nil
	}
	s.tables.Stage(e.Name, t.Create())
	if t.State != tracked.Live && t.State != tracked.Gone {
		return nil
	}
	if s.Events.Skips(cdc.Truncate) {
		s.report(e.Name, "the table was replaced by another of its name", ledger.MayKeepRows)
	}
	return s.truncate(ctx, e.Name)
}

func (s *stream) alter(ctx context.Context, e statement.Effect, t tracked.Table) (err error) {
	name := cmp.Or(e.To, e.Name)
	if t.Shape.Columns == nil {
		if t.Shape, err = s.guessShape(ctx, name); err != nil {
			return err
		}
	}
	if err := s.checkRenames(e, t.Shape); err != nil {
		return err
	}
	if name != e.Name {
		if t.State == tracked.Live {
			s.tables.Stage(e.Name, t) // with the shape, for a table that takes its name
		}
		return nil
	}
	t, change := t.Alter(e, func(column string) bool { return s.Events.IncludesColumn(name.String() + "." + column) })
	if t.State == tracked.Empty {
		return nil
	}
	s.repair(name, t, change)
	return nil
}

// guessShape is for a table that has had no events. The catalog has its types only as they are after the statement.
func (s *stream) guessShape(ctx context.Context, name cdc.Name) (tracked.Shape, error) {
	current, err := s.db.types.Columns(ctx, s.db, name)
	var columns []tracked.Column
	for _, c := range current {
		columns = append(columns, tracked.Column{Name: c.Name, Primary: c.Key})
	}
	return s.shape(name, columns), err
}

func (s *stream) checkRenames(e statement.Effect, shape tracked.Shape) (errs error) {
	names := map[string]string{}
	for _, c := range shape.Columns {
		names[c.Name] = c.Name
	}
	for _, c := range e.Columns {
		names[c.From] = c.To
	}
	for _, from := range slices.Sorted(maps.Keys(names)) {
		if from != "" && names[from] != "" {
			errs = errors.Join(errs, s.checkHidden(e.Name, from, cmp.Or(e.To, e.Name), names[from]))
		}
	}
	return errs
}

// rename follows a table to its new name. later has the rest of the statement, which can move it on, or
// put another table in its place, as online migrations do.
func (s *stream) rename(e statement.Effect, later []statement.Effect) {
	replaced := slices.ContainsFunc(later, func(l statement.Effect) bool { return l.To == e.Name })
	if s.follows(e.Name) && !replaced {
		s.leave(e.Name, "it was renamed to "+e.To.String())
	}
	passes := slices.ContainsFunc(later, func(l statement.Effect) bool { return l.Name == e.To })
	if s.follows(e.To) && !passes {
		t, change := s.tables.Get(e.To).Arrive("table " + e.Name.String() + " was renamed to it")
		t.Altered = false
		s.repair(e.To, t, change)
	}
}
