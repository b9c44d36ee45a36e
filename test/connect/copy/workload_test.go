//go:build manual && unix

package copy

import (
	"fmt"
	"slices"
	"strings"
)

// A step is one transaction in the source. If it violates a constraint, it has no effect.
type step struct {
	sql string
	// restored is what the owner of a restored copy runs there, if the step succeeds.
	restored string
	// done brings the generator's tables up to date, if the step succeeds.
	done func()
}

func (t *table) writable() []*column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return c.value == nil })
}

func (g *generator) insert(t *table) string {
	columns := t.writable()
	var values []string
	for _, c := range columns {
		values = append(values, c.value())
	}
	return fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s);", t, columnNames(columns), strings.Join(values, ", "))
}

// someRows returns a condition for up to n rows, which are the same in every run.
func (g *generator) someRows(t *table, n int) string {
	key := columnNames(t.columns[:t.keys])
	return fmt.Sprintf("(%s) IN (SELECT %[1]s FROM %s ORDER BY %[1]s OFFSET %[3]d LIMIT %d)", key, t, g.IntN(25), n)
}

func (g *generator) update(t *table, c *column, rows int) string {
	if c.value == nil {
		return g.insert(t)
	}
	return fmt.Sprintf("UPDATE %s SET %s = %s WHERE %s;", t, quote(c.name), c.value(), g.someRows(t, rows))
}

func (g *generator) change() string {
	t := pick(g, g.tables)
	switch n := g.IntN(10); {
	case t.keys == 0 || n < 4:
		return g.insert(t)
	case n < 7:
		return g.update(t, pick(g, t.columns), 1+g.IntN(5))
	case n < 9:
		return g.update(t, t.columns[0], 1)
	}
	return fmt.Sprintf("DELETE FROM %s WHERE %s;", t, g.someRows(t, 1+g.IntN(3)))
}

// nextStep returns a transaction of changes, or sometimes DDL.
func (g *generator) nextStep() step {
	if g.oneIn(15) {
		alter := pick(g, []func(*table) step{
			g.addColumn, g.addColumn, g.dropColumn, g.renameColumn, g.rewriteColumn, g.addTable, g.truncate, g.addPartition, g.dropPartition, g.vacuum,
		})
		if s := alter(pick(g, g.tables)); s.sql != "" {
			return s
		}
	}
	sql := g.change()
	for g.oneIn(3) {
		sql += g.change()
	}
	if g.oneIn(20) {
		sql = "BEGIN;" + sql + "ROLLBACK;"
	}
	return step{sql: sql}
}

// plainColumn returns a column that DDL may change, or nil. The rows of a table without a key cannot
// be sent again, so only an awkward seed alters it.
func (g *generator) plainColumn(t *table) *column {
	plain := slices.DeleteFunc(slices.Clone(t.columns), func(c *column) bool { return !c.plain })
	if len(plain) < 2 || t.keys == 0 && !g.awkward {
		return nil
	}
	return pick(g, plain)
}

func (g *generator) addColumn(t *table) step { return g.add(t, g.newColumn()) }

func (g *generator) add(t *table, c *column) step {
	if t.keys == 0 && c.constraints != "" && !g.awkward {
		return step{}
	}
	sql := fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s;", t, c.definition())
	return step{sql: sql, restored: sql, done: func() { t.columns = append(t.columns, c) }}
}

// The copy keeps a column that is dropped or renamed, because records that have it may be on their way.
func (g *generator) dropColumn(t *table) step {
	c := g.plainColumn(t)
	if c == nil {
		return step{}
	}
	return step{
		sql:  fmt.Sprintf("ALTER TABLE %s DROP COLUMN %s;", t, quote(c.name)),
		done: func() { t.columns = slices.DeleteFunc(t.columns, func(o *column) bool { return o == c }) },
	}
}

func (g *generator) renameColumn(t *table) step {
	c := g.plainColumn(t)
	if c == nil {
		return step{}
	}
	name := g.newName("r")
	return step{
		sql:      fmt.Sprintf("ALTER TABLE %s RENAME COLUMN %s TO %s;", t, quote(c.name), quote(name)),
		restored: fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s %s;", t, quote(name), c.sqlType.name),
		done:     func() { c.name = name },
	}
}

func (g *generator) rewriteColumn(t *table) step {
	c := g.plainColumn(t)
	if c == nil {
		return step{}
	}
	return step{sql: fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s TYPE %s USING %s;", t, quote(c.name), c.sqlType.name, c.value())}
}

func (g *generator) addTable(*table) step {
	t, sql := g.newTable()
	return step{sql: sql + g.insert(t), restored: sql, done: func() { g.tables = append(g.tables, t) }}
}

func (g *generator) truncate(t *table) step {
	return step{sql: fmt.Sprintf("TRUNCATE %s CASCADE;", t) + g.insert(t)}
}

func (g *generator) vacuum(t *table) step {
	if t.keys == 0 && !g.awkward {
		return step{}
	}
	return step{sql: fmt.Sprintf("VACUUM FULL %s", t)}
}

func (g *generator) addPartition(t *table) step {
	if t.partitioning != "RANGE" {
		return step{}
	}
	name := g.newName("p")
	sql := fmt.Sprintf("CREATE TABLE %s PARTITION OF %s FOR VALUES %s;", quote(t.schema, name), t, t.nextRange())
	return step{sql: sql, restored: sql, done: func() { t.partitions = append(t.partitions, name) }}
}

func (g *generator) dropPartition(t *table) step {
	if t.partitioning != "RANGE" || len(t.partitions) < 2 {
		return step{}
	}
	return step{sql: fmt.Sprintf("DROP TABLE %s;", quote(t.schema, t.partitions[0])), done: func() { t.partitions = t.partitions[1:] }}
}
