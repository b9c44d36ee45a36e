package capture

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

// A tracker compares the catalog with what is stored of each table. It starts a snapshot when rows
// have come or changed without events, and reports what a snapshot will not repair.
type tracker struct {
	*Config
	ledger  *incremental.Ledger
	logger  *slog.Logger
	repairs ledger.Repairer
	surveys surveys
	// listed is the last result of captured. published has the tables before they were filtered, and
	// says of each whether it has been captured since it was created. It is nil before the first.
	listed    []catalog.Table
	published map[uint32]bool
}

func nameOf(t catalog.Table) incremental.Name {
	return incremental.Name{Schema: t.Schema, Table: t.Name}
}

// captured returns the tables that are captured now.
func (k *tracker) captured(ctx context.Context, db catalog.DB) ([]catalog.Table, error) {
	tables, err := db.Tables(ctx, k.Publication)
	if err != nil {
		return nil, err
	}
	all, err := db.PublishesAll(ctx, k.Publication)
	if err != nil {
		return nil, err
	}
	published := map[uint32]bool{}
	for _, t := range tables {
		fromStart, known := k.published[t.OID]
		published[t.OID] = (fromStart || !known && all && k.published != nil) && k.Includes(t.Schema, t.Name)
	}
	k.listed, k.published = k.Filter(tables), published
	return slices.Clone(k.listed), nil
}

// capturedLately is captured, but returns the last result instead of waiting. Listing a
// publication locks each table that has a row filter, and so waits for any ALTER TABLE of one.
func (k *tracker) capturedLately(ctx context.Context, db catalog.DB) ([]catalog.Table, error) {
	if k.published == nil {
		return k.captured(ctx, db)
	}
	defer rollback(ctx, db)
	if _, err := db.Exec(ctx, beginChunk); err != nil {
		return nil, err
	}
	tables, err := k.captured(ctx, db)
	if catalog.Code(err) == lockTimeout {
		return slices.Clone(k.listed), nil
	}
	return tables, err
}

// shapes describes tables as their events have them. It leaves out one that has just lost its name.
func (k *tracker) shapes(ctx context.Context, db catalog.DB, tables []catalog.Table) (map[incremental.Name]catalog.Shaped, error) {
	byOID, err := db.Shapes(ctx, k.Publication, catalog.OIDs(tables))
	if err != nil {
		return nil, err
	}
	shapes := map[incremental.Name]catalog.Shaped{}
	for _, t := range tables {
		if shaped := byOID[t.OID]; shaped.Name == nameOf(t) {
			shaped.Shape = k.narrow(shaped)
			shapes[shaped.Name] = shaped
		}
	}
	return shapes, cmp.Or(k.checkHidden(shapes), k.checkNew(shapes))
}

// narrow applies the config's choice of columns and key.
func (k *tracker) narrow(t catalog.Shaped) incremental.Shape {
	shape := t.Shape
	shape.Omitted = k.unskipped(shape.Omitted)
	numbers := map[string]int{}
	for _, c := range shape.Columns {
		numbers[c.Name] = c.Number
		if name := t.Name.String() + "." + c.Name; k.Secrecy.Hides(name) {
			shape.Hidden = append(shape.Hidden, incremental.Hidden{Number: c.Number, Name: name})
		}
	}
	// If the setting does not fit the table, the task fails with the table's first event.
	if custom, _ := k.Events.KeyColumns(t.Name.String(), t.Published); custom != nil {
		shape.Key = nil
		for _, name := range custom {
			shape.Key = append(shape.Key, numbers[name])
		}
	}
	shape.Columns = slices.DeleteFunc(shape.Columns, func(c incremental.Column) bool {
		return !k.Events.IncludesColumn(t.Name.String()+"."+c.Name) && !slices.Contains(shape.Key, c.Number)
	})
	if len(shape.Columns) == 0 {
		shape.Columns = nil // as after a restart
	}
	return shape
}

// unskipped returns those of some operations that the config does not skip.
func (k *tracker) unskipped(operations string) string {
	for _, op := range k.Events.Skipped {
		if op != "none" {
			operations = strings.ReplaceAll(operations, op, "")
		}
	}
	return operations
}

// adopt takes the tables as they are, because their topics are about to be or are taken to be complete.
// readAt is the place of their snapshot, or zero if there is none.
func (k *tracker) adopt(ctx context.Context, db catalog.DB, tables []catalog.Table, readAt pglogrepl.LSN) error {
	shapes, err := k.shapes(ctx, db, tables)
	for name, shaped := range shapes {
		t := k.ledger.Get(name).Reshape(shaped.Shape)
		t.ReadAt = readAt
		k.ledger.Stage(name, t)
	}
	return err
}

// compare stages what has happened to the table of a name. now is zero if none is captured.
func (k *tracker) compare(name incremental.Name, now incremental.Shape) {
	t := k.ledger.Get(name)
	t.Shape.Omitted = k.unskipped(t.Shape.Omitted)
	switch {
	case t.Shape.OID == 0 && len(now.Key) == 0 && k.published[now.OID] && now.Pristine() && k.lastShape(name, now.OID).OID == 0:
		// No snapshot could read it, and none is needed: the stream has all of its rows.
		k.ledger.Stage(name, t.Reshape(now))
	case now.OID != 0 && (t.Gone || !reflect.DeepEqual(t.Shape, now)):
		if !t.Gone && now.OmitsMore(t.Shape) {
			k.repairs.Report(name, "publish leaves out "+now.Omitted, "the publication has stopped sending some changes of a table, so a copy differs until it sends them again")
		}
		k.repair(name, t.Reshape(now), t.Compare(now))
	case now.OID == 0 && (!t.Gone || t.Job != nil):
		k.repairs.Left(name, "it was dropped, renamed, or taken out of the publication or the config")
		k.ledger.Stage(name, t.Leave())
	}
}

// repair stages a table with the snapshot that a change calls for.
func (k *tracker) repair(name incremental.Name, t incremental.Table, c incremental.Change) {
	k.ledger.Stage(name, t.With(k.repairs.Repair(name, t.Work, c)))
}
