package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// IsSystem reports whether a database is the server's own. Those are never captured.
func IsSystem(database string) bool {
	return database == "mysql" || database == "sys" || database == "information_schema" || database == "performance_schema"
}

// A Table is a table or a MariaDB sequence.
type Table struct {
	cdc.Name
	Engine string
	// Versioned marks MariaDB's WITH SYSTEM VERSIONING.
	Versioned bool
	Sequence  bool
}

// Tables returns the tables that the user sees and includes accepts, in the order of a snapshot. It leaves out sequences.
func (db *DB) Tables(ctx context.Context, includes func(cdc.Name) bool) ([]Table, error) {
	tables, err := db.tables(ctx, "TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')")
	tables = slices.DeleteFunc(tables, func(t Table) bool { return t.Sequence || !includes(t.Name) })
	slices.SortFunc(tables, func(a, b Table) int { return position.CompareNames(a.Name, b.Name) })
	return tables, err
}

// Table returns the zero value if the user sees no such table.
func (db *DB) Table(ctx context.Context, name cdc.Name) (Table, error) {
	tables, err := db.tables(ctx, "TABLE_SCHEMA = ? AND TABLE_NAME = ?", name.Schema, name.Table)
	for _, t := range tables {
		if t.Name == name { // the comparison may have ignored case
			return t, err
		}
	}
	return Table{}, err
}

func (db *DB) tables(ctx context.Context, condition string, args ...any) (tables []Table, _ error) {
	rows, err := db.Strings(ctx, "SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE, TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_TYPE <> 'VIEW' AND "+condition, args...)
	for _, row := range rows {
		tables = append(tables, Table{Name: db.Name(row[0], row[1]), Engine: row[2], Versioned: row[3] == "SYSTEM VERSIONED", Sequence: row[3] == "SEQUENCE"})
	}
	return tables, err
}

// Transactional reports whether a view shows the table as it was at the view's start.
func (t Table) Transactional() bool { return t.Engine == "InnoDB" || t.Engine == "ROCKSDB" }

// borrowing lists the engines that show rows which are stored and changed elsewhere.
var borrowing = []string{"FEDERATED", "MRG_MYISAM", "CONNECT", "SPIDER"}

// Check fails if the log does not describe the changes of what a query of the table returns.
func (t Table) Check() error {
	switch {
	case t.Versioned:
		return fmt.Errorf("table %s has system versioning, so the log has its history as rows and its deletes as updates; exclude the table", t)
	case slices.Contains(borrowing, strings.ToUpper(t.Engine)):
		return fmt.Errorf("table %s has the engine %s, whose rows change without events; exclude the table", t, t.Engine)
	}
	return nil
}

// CheckReadable fails if the user may not read each column of a table, whether or not that exists.
// The catalog hides what the user may not read, and the log does not.
func (db *DB) CheckReadable(ctx context.Context, name cdc.Name) error {
	switch err := db.Exec(ctx, "SELECT * FROM "+QuoteTable(name)+" LIMIT 0"); {
	case Is(err, DatabaseDenied, TableDenied, ColumnDenied):
		return fmt.Errorf("the config captures table %s, which the user may not read; exclude it, or run: GRANT SELECT ON %s TO %s", name, QuoteTable(name), db.Account)
	case Is(err, NoSuchTable, NoSuchDatabase):
		return nil
	default:
		return err
	}
}

// SortsBy reports whether a unique index has the rows in the ascending order of some columns.
func (db *DB) SortsBy(ctx context.Context, name cdc.Name, columns []string) (bool, error) {
	rows, err := db.Strings(ctx, "SHOW INDEX FROM "+QuoteTable(name))
	indexes := map[string][]string{}
	for _, row := range rows {
		notUnique, index, column, order, prefix, kind := row[1], row[2], row[4], row[5], row[7], row[10]
		if notUnique != "0" || order != "A" || prefix != "" || kind == "HASH" {
			column = ""
		}
		indexes[index] = append(indexes[index], column)
	}
	for _, indexed := range indexes {
		if slices.Equal(indexed, columns) {
			return true, err
		}
	}
	return false, err
}
