package capture

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

// checkHidden fails if a column that the config excludes or masks has a new name, or its table has,
// under which its values would reach the topic.
func (k *tracker) checkHidden(shapes map[incremental.Name]catalog.Shaped) error {
	for name, now := range shapes {
		for _, was := range k.lastShape(name, now.Shape.OID).Hidden {
			column, sent := now.Shape.Column(was.Number)
			if err := k.Secrecy.CheckRename(was.Name, "is now", name.String()+"."+column.Name); sent && err != nil {
				return err
			}
		}
	}
	return nil
}

// lastShape returns what is stored of a table, under its name or an earlier one. It is zero for a new table.
func (k *tracker) lastShape(name incremental.Name, oid uint32) incremental.Shape {
	if own := k.ledger.Get(name); own.Shape.OID == oid && !own.Gone {
		return own.Shape
	}
	var last incremental.Shape
	for t := range k.ledger.All() {
		if t.Shape.OID == oid && (last.OID == 0 || !t.Gone) {
			last = t.Shape
		}
	}
	return last
}

// checkNew fails if a table that has come since the first start may be a copy of one with a hidden column.
func (k *tracker) checkNew(shapes map[incremental.Name]catalog.Shaped) error {
	var added []secrecy.Table
	for name, now := range shapes {
		if k.Secrecy.Any && k.lastShape(name, now.Shape.OID).OID == 0 {
			added = append(added, secrecy.Table{Name: name, Columns: now.Published})
		}
	}
	return k.checkAdded(added...)
}

func (k *tracker) checkAdded(added ...secrecy.Table) (errs error) {
	if len(added) == 0 || incremental.Blank(k.ledger) {
		return nil
	}
	others := slices.Clone(added)
	for _, name := range k.ledger.Names() {
		if t := k.storedNames(name); t.Columns != nil {
			others = append(others, t)
		}
	}
	for _, t := range added {
		errs = errors.Join(errs, k.Secrecy.CheckNew(t, others))
	}
	return errs
}

func (k *tracker) storedNames(name incremental.Name) secrecy.Table {
	shape := k.ledger.Get(name).Shape
	t := secrecy.Table{Name: name, Accepted: true}
	for _, c := range shape.Columns {
		t.Columns = append(t.Columns, c.Name)
	}
	for _, h := range shape.Hidden {
		if _, sent := shape.Column(h.Number); !sent {
			t.Columns = append(t.Columns, strings.TrimPrefix(h.Name, t.Qualify("")))
		}
	}
	return t
}

// checkLogged is called before a relation's first event. The other checks see only the catalog's names.
func (s *stream) checkLogged(ctx context.Context, r *relation) error {
	t := s.ledger.Get(r.name())
	hidden := t.EverHidden()
	if !s.Secrecy.Any && len(hidden) == 0 {
		return nil
	}
	logged := secrecy.Table{Name: r.name()}
	for _, c := range r.columns {
		logged.Columns = append(logged.Columns, c.Name)
	}
	err := s.query(ctx, func() error {
		shapes, err := s.db.Shapes(ctx, s.Publication, []uint32{r.RelationID})
		now := shapes[r.RelationID]
		return cmp.Or(err, s.Secrecy.CheckLogged(logged, secrecy.Table{Name: now.Name, Columns: now.Published}, hidden))
	})
	if err == nil && s.lastShape(r.name(), r.RelationID).OID == 0 { // it may be dropped already
		err = s.checkAdded(logged)
	}
	if err == nil {
		s.forgetHidden(logged)
	}
	return err
}

// forgetHidden notes the columns that were hidden once, and now have events that expose them.
func (s *stream) forgetHidden(logged secrecy.Table) {
	t := s.ledger.Get(logged.Name)
	left := slices.DeleteFunc(slices.Clone(t.Unhidden), func(name string) bool {
		return !s.Secrecy.Hides(name) && slices.ContainsFunc(logged.Columns, func(c string) bool { return logged.Qualify(c) == name })
	})
	if len(left) < len(t.Unhidden) {
		t.Unhidden = left
		s.ledger.Stage(logged.Name, t)
	}
}
