package catalog

import (
	"context"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
)

// Cascades are the foreign keys that change their tables, by the table that they refer to. InnoDB makes
// those changes below the log.
type Cascades map[cdc.Name][]statement.Reference

// Cascades reads the foreign keys of the tables that the user sees. It takes their actions from the
// definitions, because MariaDB shows REFERENTIAL_CONSTRAINTS only to users who may write.
func (db *DB) Cascades(ctx context.Context) (Cascades, error) {
	children, err := db.Strings(ctx, `SELECT DISTINCT CAST(TABLE_SCHEMA AS BINARY), CAST(TABLE_NAME AS BINARY)
		FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_NAME IS NOT NULL`)
	if err != nil {
		return nil, err
	}
	all := Cascades{}
	for _, child := range children {
		name := db.Name(child[0], child[1])
		definition, err := db.Row(ctx, "SHOW CREATE TABLE "+QuoteTable(name))
		if Is(err, NoSuchTable, NoSuchDatabase, TableDenied) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, r := range statement.References(definition[1], statement.Context{Database: name.Schema, LowerCase: db.LowerCase}) {
			if r.OnDelete || r.OnUpdate {
				all[r.Parent] = append(all[r.Parent], r)
			}
		}
	}
	return all, nil
}

// Reach returns a table and those that a change of it can cascade to, as far as includes accepts them.
func (c Cascades) Reach(table cdc.Name, includes func(cdc.Name) bool) []cdc.Name {
	reached := []cdc.Name{table}
	for i := 0; i < len(reached); i++ {
		for _, r := range c[reached[i]] {
			if !slices.Contains(reached, r.Child) {
				reached = append(reached, r.Child)
			}
		}
	}
	return slices.DeleteFunc(reached, func(name cdc.Name) bool { return !includes(name) })
}

// Involves reports whether a table is at either end of one of the keys.
func (c Cascades) Involves(table cdc.Name) bool {
	for parent, references := range c {
		if parent == table || slices.ContainsFunc(references, func(r statement.Reference) bool { return r.Child == table }) {
			return true
		}
	}
	return false
}
