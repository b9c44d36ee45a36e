package capture

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

// A layout is a table with fixed columns.
type layout struct {
	name    cdc.Name
	columns []types.Column
	// primary has the places of the primary key's columns, whatever message.key.columns says.
	primary []int
	events  *cdc.Table
}

func (c *Config) newLayout(name cdc.Name, columns []types.Column) (*layout, error) {
	l := &layout{name: name, columns: columns}
	for i, column := range columns {
		if column.Key > 0 {
			l.primary = append(l.primary, i)
		}
	}
	slices.SortFunc(l.primary, func(a, b int) int { return cmp.Compare(columns[a].Key, columns[b].Key) })
	described, err := c.Types.Describe(columns)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	options := &c.Events
	if len(columns) == 0 { // the table is gone, and can only have a truncate event
		options = new(c.Events)
		options.KeyColumns = func(string, []string) ([]string, error) { return nil, nil }
	}
	l.events, err = cdc.NewTable(options, name, c.Flavor.source, described)
	return l, err
}

func (l *layout) primaryNames() (names []string) {
	for _, i := range l.primary {
		names = append(names, l.columns[i].Name)
	}
	return names
}

// sorted reports whether the server can read the table from any primary key on, without sorting it.
func (l *layout) sorted(ctx context.Context, db *catalog.DB) (bool, error) {
	if l.primary == nil || slices.ContainsFunc(l.primary, func(i int) bool { return !l.columns[i].Sortable() }) {
		return false, nil
	}
	return db.SortsBy(ctx, l.name, l.primaryNames())
}

// query returns the SELECT of all rows. A column that is in no event is NULL.
func (l *layout) query() string {
	list := make([]string, len(l.columns))
	for i, c := range l.columns {
		list[i] = "NULL"
		if l.events.Field(i) != "" || c.Key > 0 {
			list[i] = c.Select()
		}
	}
	return "SELECT " + strings.Join(list, ", ") + " FROM " + catalog.QuoteTable(l.name)
}

// page returns the SELECT of the rows after a primary key, which is given as literals or is nil.
// The condition is spelled out, because the servers use no index for a comparison of rows.
func (l *layout) page(after []string, limit int) string {
	names := l.primaryNames()
	for i, name := range names {
		names[i] = catalog.QuoteTable(l.name) + "." + catalog.Quote(name)
	}
	var condition, equal string
	joiner := " WHERE "
	for i, literal := range after {
		condition += joiner + equal + names[i] + " > " + literal
		equal += names[i] + " = " + literal + " AND "
		joiner = " OR "
	}
	return fmt.Sprintf("%s%s ORDER BY %s LIMIT %d", l.query(), condition, strings.Join(names, ", "), limit)
}

// literals returns the primary key of a row as SQL, or nil if it has no such form.
func (l *layout) literals(row cdc.Row) (all []string) {
	for _, i := range l.primary {
		literal, ok := l.columns[i].Literal(row[i])
		if !ok {
			return nil
		}
		all = append(all, literal)
	}
	return all
}

// order returns a text that changes if a key's columns are renamed, or get another type or collation.
func (l *layout) order(literals []string) string { return fmt.Sprint(l.primaryNames(), literals) }

// endAt makes a part end with a row of a query.
func (l *layout) endAt(part *position.Part, row cdc.Row) {
	for _, i := range l.primary {
		part.Key = append(part.Key, []byte(row[i].Text))
	}
	part.Order = l.order(l.literals(row))
}

// endOf returns the key with which a part ends as literals, or nil if the table is ordered otherwise now.
func (l *layout) endOf(part position.Part) []string {
	if len(part.Key) != len(l.primary) {
		return nil
	}
	row := make(cdc.Row, len(l.columns))
	for n, i := range l.primary {
		row[i].Text = string(part.Key[n])
	}
	if literals := l.literals(row); l.order(literals) == part.Order {
		return literals
	}
	return nil
}

// A cursor reads the result of one of a layout's queries.
type cursor struct {
	rows    *sql.Rows
	values  []sql.RawBytes
	targets []any // point to values
}

func (l *layout) open(ctx context.Context, db *catalog.DB, query string) (*cursor, error) {
	rows, err := db.Query(ctx, query)
	if err != nil {
		return nil, err
	}
	c := &cursor{rows: rows, values: make([]sql.RawBytes, len(l.columns))}
	for i := range c.values {
		c.targets = append(c.targets, &c.values[i])
	}
	return c, nil
}

// next returns a new row and its size. After the last it returns nil, and the cursor is closed.
func (c *cursor) next() (row cdc.Row, size int, _ error) {
	if !c.rows.Next() {
		return nil, 0, jdbc.MySQLError(cmp.Or(c.rows.Err(), c.rows.Close()))
	}
	if err := c.rows.Scan(c.targets...); err != nil {
		return nil, 0, jdbc.MySQLError(err)
	}
	row = make(cdc.Row, len(c.values))
	for i, value := range c.values {
		if row[i].Text = string(value); value == nil {
			row[i].State = cdc.Null
		}
		size += len(value)
	}
	return row, size, nil
}

// close reads the rest of the result, unless the query's context has ended.
func (c *cursor) close() { _ = c.rows.Close() }
