package sqlsource

import (
	"fmt"
	"strings"

	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
)

// A term is one expression of the order in which rows are read: the first of some columns that is not null.
type term struct {
	columns []int
	kind    db.Kind
	sql     string
	// name is stored with a position. It changes if values get another meaning.
	name string
}

// A place has values for the first terms of an order, as the server writes them. It lies after all
// rows that have these values; the empty place lies before all rows. Only the server orders places.
type place []string

func (l *layout) newTerm(columns ...int) term {
	var names, quoted []string
	for _, i := range columns {
		names = append(names, l.Columns[i].Name)
		quoted = append(quoted, l.syntax.Quote(l.Columns[i].Name))
	}
	t := term{columns: columns, kind: l.Columns[columns[0]].Kind, sql: quoted[0], name: strings.Join(names, " or ")}
	if len(columns) > 1 {
		t.sql = "COALESCE(" + strings.Join(quoted, ", ") + ")"
	}
	if t.kind == db.WallClock {
		t.name += " without time zone"
	}
	return t
}

// value is the same text for equal timestamps, also from columns that differ in precision.
func (t term) value(row db.Row) string {
	for _, i := range t.columns {
		switch {
		case row[i].Null:
		case len(t.columns) > 1:
			return fields.TrimFraction(row[i].Text)
		default:
			return row[i].Text
		}
	}
	return ""
}

func (l *layout) placeOf(row db.Row) place {
	p := make(place, len(l.order))
	for i, t := range l.order {
		p[i] = t.value(row)
	}
	return p
}

// names returns the names of the first n terms, or of all if there are fewer.
func (l *layout) names(n int) (names []string) {
	for _, t := range l.order[:min(n, len(l.order))] {
		names = append(names, t.name)
	}
	return names
}

func (l *layout) compare(i int, operator, value string) string {
	return l.order[i].sql + " " + operator + " " + l.syntax.Literal(l.order[i].kind, value)
}

// after returns the condition for the rows after a place. MySQL would use no index to compare tuples.
func (l *layout) after(p place) string {
	if len(p) == 0 {
		return "TRUE"
	}
	last := len(p) - 1
	condition := l.compare(last, ">", p[last])
	for i := last - 1; i >= 0; i-- {
		condition = fmt.Sprintf("%s AND (%s OR %s)", l.compare(i, ">=", p[i]), l.compare(i, ">", p[i]), condition)
	}
	return condition
}

// before returns the condition for the rows before a place.
func (l *layout) before(p place) string {
	switch len(p) {
	case 0:
		return "FALSE"
	case 1:
		return l.compare(0, "<=", p[0])
	}
	return fmt.Sprintf("%s AND NOT (%s)", l.compare(0, "<=", p[0]), l.after(p))
}

// placed returns the condition for the rows that have a place in the order, and meet further conditions.
func (l *layout) placed(conditions ...string) string {
	for _, t := range l.order[:l.polled] {
		conditions = append(conditions, t.sql+" IS NOT NULL")
	}
	return strings.Join(conditions, " AND ")
}

// sorted returns a query for rows, in the direction ASC or DESC.
func (l *layout) sorted(direction string, conditions ...string) string {
	query := "SELECT * FROM " + l.from + " WHERE " + l.placed(conditions...)
	separator := " ORDER BY "
	for _, t := range l.order {
		query += separator + t.sql + " " + direction
		separator = ", "
	}
	return query
}
