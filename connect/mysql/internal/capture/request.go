package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
)

var _ connect.Snapshotter = (*source)(nil)

func (s *source) Snapshots() []connect.SnapshotProgress { return s.tables.Progress() }

func (s *source) Snapshot(ctx context.Context, request connect.SnapshotRequest) error {
	named := func(name cdc.Name) bool {
		return request.Table == name.String() || request.Table == catalog.QuoteTable(name)
	}
	if request.Cancel && s.tables.Cancel(named) {
		return nil
	}
	db, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	tables, err := db.Tables(ctx, func(name cdc.Name) bool { return named(name) && s.Includes(name) })
	switch {
	case err != nil:
		return err
	case len(tables) == 0:
		return fmt.Errorf("table %q is not captured; write its name as DATABASE.TABLE, and check that the user may read it and table.include.list has it", request.Table)
	case len(tables) > 1:
		return fmt.Errorf("%q is the name of several tables; write it as %s", request.Table, catalog.QuoteTable(tables[0].Name))
	case request.Cancel:
		return nil
	}
	if err := db.checkRequest(ctx, tables[0].Name, request.Keys); err != nil {
		return fmt.Errorf("table %s: %w", tables[0], err)
	}
	return s.tables.Accept(tables[0].Name, request.Keys)
}

// checkRequest reads no row. A request for the whole of a locked table passes, because its snapshot
// can wait and the stream must not.
func (s *session) checkRequest(ctx context.Context, name cdc.Name, keys [][]string) error {
	if err := s.lock(ctx, name); errors.Is(err, errLocked) && len(keys) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	l, err := s.describe(ctx, name)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		if sorted, err := l.sorted(ctx, s.DB); !sorted {
			return cmp.Or(err, errNoKey)
		}
		return nil
	}
	rows, _, err := l.selectKeys(ctx, s, keys)
	for _, row := range rows {
		if _, err := l.events.Image(row); err != nil {
			return err
		}
	}
	return err
}
