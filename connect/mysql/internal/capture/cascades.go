package capture

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

// foreignKeys are those that the catalog had at some time, which the stream may not have reached.
type foreignKeys struct {
	catalog.Cascades
	// The catalog was read after the transactions of since, and before any that until lacks.
	since, until position.Set
	// blind says that rows may have changed since the stream last knew the keys of its own time.
	blind bool
}

// A cascade is a foreign key through which changes of a relation reach captured tables.
type cascade struct {
	statement.Reference
	columns []int // of the relation; -1 for one that had another name
	tables  []cdc.Name
	reason  string
}

var (
	namesForeignKey = regexp.MustCompile(`(?i)\bREFERENCES\b`)
	dropsForeignKey = regexp.MustCompile(`(?i)\bDROP\s+(FOREIGN|CONSTRAINT)\b`)
)

func (s *stream) readForeignKeys(ctx context.Context) (err error) {
	var keys foreignKeys
	if keys.since, err = s.db.Executed(ctx); err != nil {
		return err
	}
	if keys.Cascades, err = s.db.Cascades(ctx); err != nil {
		return fmt.Errorf("reading the foreign keys: %w", err)
	}
	keys.until, err = s.db.Executed(ctx)
	s.keys = keys
	clear(s.wanted)
	clear(s.byDefinition)
	return err
}

// followForeignKeys reads the keys again after DDL that concerns them. If the catalog already had that
// DDL, it has not shown the keys under which earlier changes were made.
func (s *stream) followForeignKeys(ctx context.Context, parsed statement.Statement, text string) error {
	concerned := namesForeignKey.MatchString(text)
	for _, e := range parsed.Tables {
		concerned = concerned || s.keys.Involves(e.Name)
		if !s.keys.blind || !s.keys.until.Has(s.tx.GTID) {
			continue
		}
		var tables []cdc.Name
		if parsed.Kind == statement.Alter && dropsForeignKey.MatchString(text) {
			tables = s.keys.Reach(e.Name, s.Includes)
		}
		for _, r := range s.keys.Cascades[e.To] {
			tables = append(tables, s.keys.Reach(r.Child, s.Includes)...)
		}
		h := s.Cascading
		if h.Mode == "fail" { // which is no use for a key that is gone
			h.Mode = "snapshot"
		}
		if err := s.unlogged(h, tables, "a foreign key was dropped or changed before the connector could see whether it cascades"); err != nil {
			return err
		}
	}
	if !concerned || s.keys.since.Has(s.tx.GTID) {
		return nil
	}
	if err := s.db.Await(ctx, s.tx.GTID); err != nil {
		return err
	}
	return s.readForeignKeys(ctx)
}

func (s *stream) cascadesOf(name cdc.Name, columns []types.Column) (all []cascade) {
	for _, r := range s.keys.Cascades[name] {
		c := cascade{
			Reference: r,
			tables:    s.keys.Reach(r.Child, s.Includes),
			reason:    fmt.Sprintf("a row of %s was deleted or given another key, and the server does not log how the foreign key of %s cascades", name, r.Child),
		}
		for _, referenced := range r.Columns {
			c.columns = append(c.columns, slices.IndexFunc(columns, func(column types.Column) bool { return strings.EqualFold(column.Name, referenced) }))
		}
		all = append(all, c)
	}
	return all
}

// checkCascades handles an update or a delete that may have changed rows which refer to its row.
func (s *stream) checkCascades(r *relation, before, after cdc.Row) error {
	changed := func(i int) bool { return i < 0 || before[i] != after[i] }
	for _, c := range r.cascades {
		if after == nil && c.OnDelete || after != nil && c.OnUpdate && slices.ContainsFunc(c.columns, changed) {
			if err := s.unlogged(s.Cascading, c.tables, c.reason); err != nil {
				return err
			}
		}
	}
	return nil
}
