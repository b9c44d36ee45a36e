package sqlsink

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
)

// A catalog finds the tables of records, and creates and extends them. It is used only outside
// transactions, because MySQL commits before DDL.
type catalog struct {
	*config
	db     database
	logger *slog.Logger
	tables map[destination]*table
	// beforeCreate may refuse a table that is missing.
	beforeCreate func(context.Context, tableName) error
}

// tableOf returns a table that has a column for each field of the row. It returns nil for a delete
// or truncation of a table that is yet to be created.
func (c *catalog) tableOf(ctx context.Context, to destination, r *row) (t *table, err error) {
	if t = c.tables[to]; t == nil {
		if t, err = c.load(ctx, to, r); t == nil {
			return nil, err
		}
		c.tables[to] = t
	}
	for i := range r.fields {
		f := &r.fields[i]
		if t.column(f.name) != nil || f.untyped() {
			continue
		}
		if !c.evolve || i < r.keys {
			return nil, rejectf("field %.100q has no column in table %s; add one, or for a field outside the key set auto.evolve=true or fields.whitelist", f.name, t.quoted)
		}
		c.checkLogicalTypes(t.name, r)
		if t, err = c.addColumn(ctx, t, f); err != nil {
			return nil, err
		}
		c.tables[to] = t
	}
	return t, nil
}

func (c *catalog) load(ctx context.Context, to destination, r *row) (*table, error) {
	name, err := c.tableAt(to)
	if err != nil {
		return nil, err
	}
	t, err := c.db.describe(ctx, name)
	switch {
	case t != nil || err != nil:
		return t, err
	case !c.create:
		return nil, c.missingTable(name)
	}
	if err := c.beforeCreate(ctx, name); err != nil {
		return nil, err
	}
	if r.op == opDelete || r.op == opTruncate {
		return nil, nil
	}
	var definitions, key []string
	for i, f := range r.fields {
		if f.untyped() {
			continue
		}
		quoted, definition, err := c.define(&f, i < r.keys)
		if err != nil {
			return nil, err
		}
		if definitions = append(definitions, definition); i < r.keys {
			key = append(key, quoted)
		}
	}
	if len(definitions) == 0 {
		return nil, rejectf("a table cannot be created from a record whose fields are all null")
	}
	if len(key) > 0 {
		definitions = append(definitions, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
	}
	c.checkLogicalTypes(name, r)
	return c.createTable(ctx, name, strings.Join(definitions, ", "))
}

// checkLogicalTypes reports columns that are made for a change event in which a date looks like any number.
func (c *catalog) checkLogicalTypes(name tableName, r *row) {
	if r.event && !r.logical {
		c.logger.Error("columns are created from change events without logical types, so any dates and times are stored as numbers; "+
			"create the columns yourself, or use AvroConverter, JsonSchemaConverter or JsonConverter with schemas", "table", c.dialect.quoteTable(name))
	}
}

func (c *config) missingTable(name tableName) error {
	return fmt.Errorf("table %s does not exist, or the user cannot see it; run CREATE TABLE %[1]s (...) and grant access to it, or set auto.create=true", c.dialect.quoteTable(name))
}

func (c *catalog) define(f *field, key bool) (quoted, definition string, err error) {
	name, err := c.identifier(f.name)
	if err != nil {
		return "", "", rejectf("field %.100q cannot name a column: %w; rename it with a ReplaceField transform", f.name, err)
	}
	quoted = c.dialect.quote(name)
	return quoted, quoted + " " + c.db.columnType(typeOf(f.schema, f.value), key), nil
}

func (c *catalog) createStatement(name tableName, definitions string) string {
	return fmt.Sprintf("CREATE TABLE %s (%s)%s", c.dialect.quoteTable(name), definitions, c.db.tableOptions())
}

func (c *catalog) createTable(ctx context.Context, name tableName, definitions string) (*table, error) {
	return c.alter(ctx, name, c.createStatement(name, definitions), func(*table) bool { return true })
}

func (c *catalog) addColumn(ctx context.Context, t *table, f *field) (*table, error) {
	_, definition, err := c.define(f, false)
	if err != nil {
		return nil, err
	}
	return c.alter(ctx, t.name, "ALTER TABLE "+t.quoted+" ADD COLUMN "+definition, func(t *table) bool { return t.column(f.name) != nil })
}

// alter runs DDL and returns the table as it is then. Tasks race to make the same change, so an
// error does not count if the change is there.
func (c *catalog) alter(ctx context.Context, name tableName, statement string, done func(*table) bool) (*table, error) {
	_, failure := c.db.exec(ctx, statement)
	if failure == nil {
		c.logger.Info("changed the database's schema", "statement", statement)
	}
	t, err := c.db.describe(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case t != nil && done(t):
		return t, nil
	case failure == nil:
		return nil, fmt.Errorf("the user cannot see the result of %.500s; grant it access to the table", statement)
	}
	return nil, fmt.Errorf("running %.500s: %w", statement, failure)
}
