package capture

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

var _ connect.Snapshotter = (*source)(nil)

func (s *source) Snapshots() []connect.SnapshotProgress { return s.ledger.Progress() }

func (s *source) Snapshot(ctx context.Context, request connect.SnapshotRequest) error {
	if request.Cancel {
		return s.cancel(request.Table)
	}
	db, err := s.Server.Connect(ctx)
	if err != nil {
		return err
	}
	defer catalog.Close(db)
	table, err := s.find(ctx, db, request.Table)
	if err != nil {
		return err
	}
	if err := s.checkRequest(ctx, db, table, request.Keys); err != nil {
		return fmt.Errorf("table %s: %w", table, err)
	}
	return s.ledger.Accept(nameOf(table), request.Keys)
}

// spells reports whether text is a table's name, plain or with both parts in quotes.
func spells(text string, name incremental.Name) bool {
	return text == name.String() || text == catalog.Quote(name.Schema, name.Table)
}

func (s *source) cancel(text string) error {
	if !s.ledger.Cancel(func(name incremental.Name) bool { return spells(text, name) }) {
		return fmt.Errorf("table %q is not captured; write its name as SCHEMA.TABLE", text)
	}
	return nil
}

func (s *source) find(ctx context.Context, db catalog.DB, text string) (catalog.Table, error) {
	tables, err := s.capturedLately(ctx, db)
	tables = slices.DeleteFunc(tables, func(t catalog.Table) bool { return !spells(text, nameOf(t)) })
	switch {
	case err != nil:
		return catalog.Table{}, err
	case len(tables) == 0:
		return catalog.Table{}, fmt.Errorf("table %q is not captured; write its name as SCHEMA.TABLE, and check that publication %s and table.include.list have it",
			text, catalog.Quote(s.Publication))
	case len(tables) > 1:
		return catalog.Table{}, fmt.Errorf("%q is the name of several tables; write it as %s", text, catalog.Quote(tables[0].Schema, tables[0].Name))
	}
	return tables[0], nil
}

// checkRequest tries the request's query without reading a row. A request for the whole of a locked
// table passes, because its snapshot can wait and the stream must not.
func (s *source) checkRequest(ctx context.Context, db catalog.DB, table catalog.Table, keys [][]string) error {
	if _, err := db.Exec(ctx, beginChunk+"; LOCK TABLE "+table.SQL()+" IN ACCESS SHARE MODE"); catalog.Code(err) == lockTimeout && len(keys) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	l, err := s.describeTable(ctx, db, table)
	switch {
	case err != nil:
		return err
	case len(keys) == 0 && l.sortKey == nil:
		return errNoKey
	case len(keys) == 0:
		_, err := db.Exec(ctx, l.selection()+" LIMIT 0")
		return err
	}
	l.table.RowFilter = "false"
	return (&heldChunk{events: l.events}).lookUp(ctx, db, l, keys)
}
