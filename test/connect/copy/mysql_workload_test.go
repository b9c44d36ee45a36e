//go:build manual && unix

package copy

import (
	"fmt"
	"slices"
	"strings"
)

// A mysqlGenerator makes the statements that differ from PostgreSQL's.
type mysqlGenerator struct{ *generator }

// shadow is a table that is not captured, as gh-ost would name it.
var shadow = &table{schema: "public", name: "_t_gho"}

func (g mysqlGenerator) newColumn() *column { return g.columnOf(pick(g.generator, g.types)) }

// newTable returns a table, and what follows its name in CREATE TABLE.
func (g mysqlGenerator) newTable() (_ *table, definition string) {
	t := &table{schema: "logs", name: g.newName("t")}
	var definitions, constraints []string
	if !g.keyless || !g.oneIn(4) {
		t.schema = "public"
		g.addKey(t)
		constraints = g.addConstraints(t)
	}
	for range 2 + g.IntN(10) {
		t.columns = append(t.columns, g.newColumn())
	}
	for _, c := range t.columns {
		definitions = append(definitions, c.definition())
	}
	definition = "(" + strings.Join(append(definitions, constraints...), ", ") + ")"
	if slices.ContainsFunc(t.columns, isSpatial) {
		t.partitioning = ""
	}
	if t.partitioning != "" {
		definition += fmt.Sprintf(" PARTITION BY RANGE (%s) (%s, %s)", quote(t.columns[0].name), g.nextPartition(t), g.nextPartition(t))
	}
	return t, definition
}

// isSpatial reports whether a column is one that a partitioned table cannot have.
func isSpatial(c *column) bool { return c.show == showGeometry }

func (g mysqlGenerator) addKey(t *table) {
	t.columns = []*column{g.newKeyColumn(pick(g.generator, mysqlKeyTypes))}
	switch g.IntN(6) {
	case 0:
		t.partitioning, t.columns[0] = "RANGE", g.newKeyColumn(integerKey)
	case 1:
		t.columns[0] = g.newKeyColumn(integerKey)
	}
	for len(t.columns) < 3 && g.oneIn(3) {
		t.columns = append(t.columns, g.newKeyColumn(pick(g.generator, mysqlKeyTypes)))
	}
	t.keys = len(t.columns)
}

func (g mysqlGenerator) addConstraints(t *table) []string {
	constraints := list(pick(g.generator, list("PRIMARY KEY", "PRIMARY KEY", "UNIQUE")) + " (" + columnNames(t.columns) + ")")
	if t.partitioning != "" {
		return constraints
	}
	if g.oneIn(3) {
		unique := &column{sqlType: integerKey.sqlType, name: g.newName("u"), constraints: "UNIQUE", value: func() string { return fmt.Sprint(g.IntN(4 * keySpace)) }}
		generated := fmt.Sprintf("AS (%s + 1) %s", quote(unique.name), pick(g.generator, list("STORED", "VIRTUAL")))
		t.columns = append(t.columns, unique, &column{sqlType: integerKey.sqlType, name: g.newName("g"), constraints: generated})
	}
	parents := slices.DeleteFunc(slices.Clone(g.tables), func(p *table) bool { return p.keys != 1 || p.partitioning != "" })
	if len(parents) == 0 || !g.oneIn(3) {
		return constraints
	}
	parent := pick(g.generator, parents)
	key := quote(parent.columns[0].name)
	c := &column{sqlType: parent.columns[0].sqlType, name: g.newName("f"), value: func() string {
		return fmt.Sprintf("(SELECT %s FROM %s ORDER BY 1 LIMIT %d, 1)", key, parent, g.IntN(20))
	}}
	t.columns, t.linked, parent.linked = append(t.columns, c), true, true
	action := pick(g.generator, list("", "ON DELETE SET NULL", "ON UPDATE CASCADE ON DELETE CASCADE"))
	return append(constraints, fmt.Sprintf("CONSTRAINT fk%d FOREIGN KEY (%s) REFERENCES %s (%s) %s", g.names, quote(c.name), parent, key, action))
}

func (g mysqlGenerator) nextPartition(t *table) string {
	t.bounds++
	t.partitions = append(t.partitions, fmt.Sprint("p", t.bounds))
	return fmt.Sprintf("PARTITION p%d VALUES LESS THAN (%d)", t.bounds, t.bounds*rangeWidth)
}

// someRows ends a statement, so that it is for up to n rows, which are the same in every run.
func (g mysqlGenerator) someRows(t *table, n int) string {
	return fmt.Sprintf("ORDER BY CRC32(CONCAT(%d, CAST(%s AS BINARY))), %s LIMIT %d;", g.IntN(1000), quote(t.columns[0].name), columnNames(t.columns[:t.keys]), n)
}

func (g mysqlGenerator) update(t *table, c *column, rows int) string {
	return fmt.Sprintf("UPDATE %s SET %s = %s %s", t, quote(c.name), c.value(), g.someRows(t, rows))
}

func (g mysqlGenerator) change() string {
	t := pick(g.generator, g.tables)
	switch n := g.IntN(11); {
	case t.keys == 0 || n < 4:
		return g.insert(t)
	case n < 7:
		return g.update(t, pick(g.generator, t.writable()), 1+g.IntN(5))
	case n < 9:
		return g.update(t, t.columns[0], 1)
	case n < 10:
		return strings.Replace(g.insert(t), "INSERT", "REPLACE", 1)
	}
	return fmt.Sprintf("DELETE FROM %s %s", t, g.someRows(t, 1+g.IntN(3)))
}

// nextStep returns a transaction of changes, or sometimes DDL.
func (g mysqlGenerator) nextStep() step {
	if g.oneIn(10) {
		alter := pick(g.generator, []func(*table) step{
			g.addColumn, g.addColumn, g.dropColumn, g.renameColumn, g.convertColumn, g.convertColumn, g.addTable, g.moveTableIn,
			g.truncate, g.recreate, g.migrateOnline, g.addPartition, g.dropPartition, g.rebuild,
		})
		if s := alter(pick(g.generator, g.tables)); s.sql != "" {
			return s
		}
	}
	sql := "BEGIN;" + g.change()
	for g.oneIn(3) {
		sql += g.change()
	}
	switch g.IntN(20) {
	case 0:
		return step{sql: sql + "ROLLBACK"}
	case 1:
		sql += "SAVEPOINT s;" + g.change() + "ROLLBACK TO s;"
	}
	return step{sql: sql + "COMMIT"}
}

func (g mysqlGenerator) addColumn(t *table) step {
	c := g.newColumn()
	if isSpatial(c) && (t.partitioning != "" || c.constraints != "") || t.keys == 0 && strings.HasPrefix(c.sqlType.name, "timestamp") && !g.awkward {
		return step{}
	}
	s := g.add(t, c)
	if s.sql != "" && g.oneIn(3) {
		s.sql = strings.TrimSuffix(s.sql, ";") + " FIRST"
	}
	return s
}

// convertColumn leaves the copy's column, which holds the new values too.
func (g mysqlGenerator) convertColumn(t *table) step {
	for range len(t.columns) {
		if c := g.plainColumn(t); c != nil && c.converted != "" {
			return step{sql: fmt.Sprintf("ALTER TABLE %s MODIFY %s %s", t, quote(c.name), c.converted)}
		}
	}
	return step{}
}

func (g mysqlGenerator) addTable(*table) step {
	t, definition := g.newTable()
	sql := fmt.Sprintf("CREATE TABLE %s %s", t, definition)
	return step{sql: sql, restored: sql, done: func() { g.tables = append(g.tables, t) }}
}

// moveTableIn adds a table whose rows have had no events.
func (g mysqlGenerator) moveTableIn(*table) step {
	t, definition := g.newTable()
	if t.keys == 0 && !g.awkward {
		return step{}
	}
	sql := fmt.Sprintf("CREATE TABLE %s %s;", shadow, definition)
	for range 12 {
		sql += strings.Replace(g.insert(&table{schema: shadow.schema, name: shadow.name, columns: t.columns}), "INSERT", "INSERT IGNORE", 1)
	}
	return step{
		sql:      fmt.Sprintf("%sALTER TABLE %s RENAME TO %s", sql, shadow, t),
		restored: fmt.Sprintf("CREATE TABLE %s %s", t, definition),
		done:     func() { g.tables = append(g.tables, t) },
	}
}

func (g mysqlGenerator) truncate(t *table) step {
	if t.linked {
		return step{}
	}
	return step{sql: fmt.Sprintf("TRUNCATE %s;", t) + g.insert(t)}
}

func (g mysqlGenerator) recreate(t *table) step {
	if t.linked {
		return step{}
	}
	return step{sql: fmt.Sprintf("CREATE TABLE %s LIKE %s; DROP TABLE %[2]s; CREATE TABLE %[2]s LIKE %[1]s; DROP TABLE %[1]s;", shadow, t) + g.insert(t)}
}

// migrateOnline swaps a table with one that has only some of its rows.
func (g mysqlGenerator) migrateOnline(t *table) step {
	if t.linked || t.keys == 0 {
		return step{}
	}
	return step{sql: fmt.Sprintf("CREATE TABLE %s LIKE %s; INSERT INTO %[1]s (%[3]s) SELECT %[3]s FROM %[2]s %[4]s"+
		"RENAME TABLE %[2]s TO public._t_del, %[1]s TO %[2]s; DROP TABLE public._t_del", shadow, t, columnNames(t.writable()), g.someRows(t, 20))}
}

func (g mysqlGenerator) addPartition(t *table) step {
	if t.partitioning == "" {
		return step{}
	}
	sql := fmt.Sprintf("ALTER TABLE %s ADD PARTITION (%s)", t, g.nextPartition(t))
	return step{sql: sql, restored: sql}
}

func (g mysqlGenerator) dropPartition(t *table) step {
	if len(t.partitions) < 2 {
		return step{}
	}
	return step{sql: fmt.Sprintf("ALTER TABLE %s DROP PARTITION %s", t, t.partitions[0]), done: func() { t.partitions = t.partitions[1:] }}
}

func (g mysqlGenerator) rebuild(t *table) step {
	return step{sql: fmt.Sprintf("ALTER TABLE %s FORCE; FLUSH BINARY LOGS", t)}
}
