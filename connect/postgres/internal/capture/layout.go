package capture

import (
	"context"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

// A layout says how a table's rows are selected and turned into events.
type layout struct {
	table   catalog.Table
	columns []catalog.Column
	events  *event.Table
	sortKey []string // nil if the rows have no order
	keys    []int    // the places of sortKey in a row
	carried bool     // sortKey is unique at all times, and every change has it
}

func (c *Config) describeTable(ctx context.Context, db catalog.DB, table catalog.Table) (*layout, error) {
	columns, err := db.Columns(ctx, table.OID)
	if err != nil {
		return nil, err
	}
	if table.Published != nil {
		columns = slices.DeleteFunc(columns, func(column catalog.Column) bool { return !slices.Contains(table.Published, column.Name) })
	}
	l := &layout{table: table, columns: columns}
	if l.events, err = c.newTable(ctx, db, table, columns); err != nil {
		return nil, err
	}
	if l.sortKey, l.carried, err = db.SortKey(ctx, table.OID); err != nil {
		return nil, err
	}
	if l.keys = catalog.Indexes(columns, l.sortKey); l.keys == nil {
		l.sortKey = nil
	}
	return l, nil
}

// selection returns a query for the rows that are published. It ends in a condition.
func (l *layout) selection() string {
	var names []string
	for _, c := range l.columns {
		names = append(names, catalog.Quote(c.Name))
	}
	query := "SELECT " + strings.Join(names, ", ") + " FROM " + l.table.SQL() + " WHERE true"
	if l.table.RowFilter != "" {
		query += " AND (" + l.table.RowFilter + ")"
	}
	return query
}

// query selects the rows that meet a condition, in key order. If resumed, the parameters are the
// key after which they start.
func (l *layout) query(condition string, resumed bool) string {
	var keys []string
	for _, name := range l.sortKey {
		keys = append(keys, catalog.Quote(name))
	}
	query := l.selection() + " AND (" + condition + ")"
	if resumed {
		query += " AND (" + strings.Join(keys, ", ") + ") > " + catalog.Parameters(l.columns, l.keys, 1)
	}
	if keys != nil {
		query += " ORDER BY " + strings.Join(keys, ", ")
	}
	return query
}

func (l *layout) sortValues(row cdc.Row) (values []string) {
	for _, i := range l.keys {
		values = append(values, row[i].Text)
	}
	return values
}

func parameters(values []string) (args [][]byte) {
	for _, value := range values {
		args = append(args, []byte(value))
	}
	return args
}

// fillRow copies the text of a query's values, and returns its size.
func fillRow(row cdc.Row, values [][]byte) (size int) {
	for i, text := range values {
		if row[i] = (cdc.Cell{Text: string(text)}); text == nil {
			row[i].State = cdc.Null
		}
		size += len(text)
	}
	return size
}
