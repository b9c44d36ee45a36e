package sqlsource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
)

// A layout is how a table or the query is read, as it is defined at the moment.
type layout struct {
	db.Description
	table  db.Table // zero for the query
	syntax db.Syntax
	from   string
	// order begins with the terms that the mode polls by, of which there are polled. The rest of the
	// primary key follows, so that a scan can resume between two rows that are equal in those.
	order  []term
	polled int
}

// title names a table or the query in a message.
func title(t db.Table) string {
	if t == (db.Table{}) {
		return "the query"
	}
	return "table " + t.String()
}

// within calls use in a read-only transaction, during which the layout stays valid.
func (c *config) within(ctx context.Context, session db.Session, t db.Table, use func(*layout) error) error {
	if err := session.Exec(ctx, "START TRANSACTION READ ONLY"); err != nil {
		return err
	}
	l, err := c.describe(ctx, session, t)
	if err == nil {
		err = use(l)
	}
	ended := session.Exec(ctx, "ROLLBACK")
	if err != nil {
		return fmt.Errorf("%s: %w", title(t), err)
	}
	return ended
}

func (c *config) describe(ctx context.Context, session db.Session, t db.Table) (_ *layout, err error) {
	l := &layout{table: t, syntax: session, from: session.Quote(t.Schema) + "." + session.Quote(t.Name)}
	if c.query != "" {
		l.from = subquery(c.query)
	}
	described := l.from
	if statement := c.verbatim(l); statement != "" {
		described, t = subquery(statement), db.Table{}
	}
	if l.Description, err = session.Describe(ctx, described, t); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, column := range l.Columns {
		if seen[column.Name] {
			return nil, fmt.Errorf("two columns are named %q; rename one with AS", column.Name)
		}
		seen[column.Name] = true
	}
	return l, c.arrange(l)
}

// subquery allows for a comment at the end of the query.
func subquery(query string) string { return "(" + query + "\n) AS polled" }

// verbatim returns the statement of a bulk poll if the user has a say in its order, or else "".
func (c *config) verbatim(l *layout) string {
	switch {
	case c.bulk() && c.query != "":
		return c.query + "\n" + c.suffix
	case c.bulk() && c.suffix != "":
		return "SELECT * FROM " + l.from + " " + c.suffix
	}
	return ""
}

// arrange decides on the order.
func (c *config) arrange(l *layout) error {
	if c.byTime {
		if err := c.pollBy(l, c.timeColumns, l.checkTimestamps); err != nil {
			return err
		}
	}
	if c.byNumber {
		if err := c.pollBy(l, c.numberColumns, l.checkNumber); err != nil {
			return err
		}
	}
	l.polled = len(l.order)
	for _, i := range l.Key {
		if !slices.ContainsFunc(l.order, func(t term) bool { return slices.Equal(t.columns, []int{i}) }) {
			l.order = append(l.order, l.newTerm(i))
		}
	}
	return nil
}

func (c *config) pollBy(l *layout, choice columnChoice, check func(columns []int) error) error {
	names, err := choice.of(c.fullNames(l.table))
	if err != nil {
		return err
	}
	columns, err := l.find(names)
	if err == nil {
		err = check(columns)
	}
	if err != nil {
		return settingError(choice.setting, "%w", err)
	}
	nullable := !slices.ContainsFunc(columns, func(i int) bool { return l.Columns[i].NotNull })
	if nullable && c.refuseNullable && strings.HasSuffix(l.table.Type, "TABLE") {
		return settingError(choice.setting, "column %q can be null, and such rows are not read; make it NOT NULL, or set validate.non.null=false", l.Columns[columns[0]].Name)
	}
	l.order = append(l.order, l.newTerm(columns...))
	return nil
}

// find returns the named columns or, without names, the one that the server numbers.
func (l *layout) find(names []string) (columns []int, err error) {
	if i := slices.IndexFunc(l.Columns, func(c db.Column) bool { return c.Serial }); len(names) == 0 && i >= 0 {
		return []int{i}, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(l.Columns, func(c db.Column) bool { return c.Name == name })
		if i < 0 { // as an unquoted name, which may have the alias of a table
			bare := strings.TrimSpace(name[strings.LastIndex(name, ".")+1:])
			i = slices.IndexFunc(l.Columns, func(c db.Column) bool { return strings.EqualFold(c.Name, bare) })
		}
		if i < 0 {
			return nil, fmt.Errorf("there is no column %q; name another, or leave the table out", name)
		}
		columns = append(columns, i)
	}
	return columns, nil
}

func (l *layout) checkTimestamps(columns []int) error {
	for _, i := range columns {
		switch c, first := l.Columns[i], l.Columns[columns[0]]; {
		case c.Kind != db.WallClock && c.Kind != db.Instant:
			return fmt.Errorf("column %q has no date with a time; name another, or convert it in a query", c.Name)
		case c.Kind != first.Kind:
			return fmt.Errorf("only one of the columns %q and %q has a time zone; convert one in a query", first.Name, c.Name)
		}
	}
	return nil
}

func (l *layout) checkNumber(columns []int) error {
	if len(columns) != 1 {
		return fmt.Errorf("%d columns are named or numbered by the server; name one, or leave the table out", len(columns))
	}
	if c := l.Columns[columns[0]]; !c.Whole() {
		return fmt.Errorf("column %q does not have whole numbers; name another, or use mode=timestamp", c.Name)
	}
	return nil
}

// columnNames returns the names by which column.as.text.list knows a column.
func columnNames(t db.Table, column string) []string {
	return []string{column, t.String() + "." + column}
}

func (c *config) fieldOptions(t db.Table) fields.Options {
	options := c.fields
	options.AsText = func(column string) bool {
		return slices.ContainsFunc(c.asText, func(p pattern) bool { return p.matches(columnNames(t, column)) })
	}
	return options
}
