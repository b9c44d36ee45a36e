package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	driver "github.com/go-sql-driver/mysql"
)

const (
	mysqlTable = `SELECT engine, engine IN (SELECT engine FROM information_schema.engines WHERE transactions = 'YES')
FROM information_schema.tables WHERE table_schema = ? AND table_name = ?`
	mysqlColumns = `SELECT column_name, column_type, generation_expression <> '', is_nullable, data_type,
	coalesce(numeric_scale, datetime_precision), IF(data_type = 'bit', numeric_precision, character_maximum_length), character_octet_length, collation_name
FROM information_schema.columns WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position`
	mysqlUniqueKeys = `SELECT index_name, column_name, sub_part IS NOT NULL
FROM information_schema.statistics WHERE table_schema = ? AND table_name = ? AND non_unique = 0`
	mysqlTriggers = `SELECT trigger_name FROM information_schema.triggers WHERE event_object_schema = ? AND event_object_table = ? ORDER BY 1`
)

func (m *mysql) describe(ctx context.Context, name tableName) (*table, error) {
	t, args := newTable(mysqlDialect, name), []cell{cell(cmp.Or(name.schema, m.schema)), cell(name.name)}
	found, err := m.query(ctx, mysqlTable, args...)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	if found[0][0] == "" {
		return nil, fmt.Errorf("%s is not a table; the connector does not write to views", t.quoted)
	}
	if found[0][1] != "1" {
		return nil, fmt.Errorf("table %s has the engine %s, which has no transactions; run: ALTER TABLE %[1]s ENGINE=InnoDB", t.quoted, found[0][0])
	}
	columns, err := m.query(ctx, mysqlColumns, args...)
	if err != nil {
		return nil, err
	}
	for _, row := range columns {
		c := mysqlColumn(row[4], row[5], row[6], row[7])
		c.name, c.declared, c.generated = row[0], row[1], row[2] == "1"
		c.replacesNull = row[3] == "NO" && c.kind == kindInstant
		c.collation = row[8]
		c.inexact = c.collation != "" && !exactCollation(c.collation)
		t.add(c)
	}
	keys, err := m.query(ctx, mysqlUniqueKeys, args...)
	if err != nil {
		return nil, err
	}
	t.setUniqueKeys(keys)
	triggers, err := m.query(ctx, mysqlTriggers, args...)
	for _, row := range triggers {
		t.triggers = append(t.triggers, "trigger "+row[0])
	}
	return t, err
}

func (m *mysql) declaredTypes(ctx context.Context, t *table) ([][]string, error) {
	return m.query(ctx, "SELECT column_name, column_type FROM information_schema.columns WHERE table_schema = ? AND table_name = ?",
		cell(cmp.Or(t.name.schema, m.schema)), cell(t.name.name))
}

// exactCollation reports whether a collation tells all texts apart. Most binary ones ignore trailing spaces.
func exactCollation(name string) bool {
	return strings.HasSuffix(name, "_0900_bin") || strings.HasSuffix(name, "_nopad_bin")
}

var mysqlKinds = map[string]kind{
	"tinyint": kindInteger, "smallint": kindInteger, "mediumint": kindInteger, "int": kindInteger, "bigint": kindInteger,
	"year": kindYear, "decimal": kindDecimal, "float": kindFloat32, "double": kindFloat64, "bit": kindBits, "json": kindJSON,
	"binary": kindBytes, "varbinary": kindBytes, "tinyblob": kindBytes, "blob": kindBytes, "mediumblob": kindBytes, "longblob": kindBytes,
	"date": kindDate, "time": kindTime, "datetime": kindTimestamp, "timestamp": kindInstant, "enum": kindEnum, "set": kindEnum,
	"geometry": kindGeometry, "point": kindGeometry, "linestring": kindGeometry, "polygon": kindGeometry, "multipoint": kindGeometry,
	"multilinestring": kindGeometry, "multipolygon": kindGeometry, "geometrycollection": kindGeometry, "geomcollection": kindGeometry,
}

func mysqlColumn(typeName, scale, characters, bytes string) *column {
	c := &column{kind: mysqlKinds[typeName], scale: anyScale, padded: typeName == "binary", trimmed: typeName == "char"}
	if n, err := strconv.Atoi(scale); err == nil {
		c.scale = n
	}
	switch {
	case typeName == "char", typeName == "varchar":
		c.maxCharacters, _ = strconv.Atoi(characters)
	case c.kind == kindBits:
		c.precision, _ = strconv.Atoi(characters)
	case c.kind != kindEnum:
		c.maxBytes, _ = strconv.Atoi(bytes)
	}
	return c
}

// missingGrant prepares a statement that needs the privilege, without running it. That accounts for
// roles and patterns. The server checks ALTER only when it runs, so that is taken as granted.
func (m *mysql) missingGrant(ctx context.Context, t *table, privilege string) (string, error) {
	var probe string
	switch privilege {
	case "ALTER":
		return "", nil
	case "CREATE":
		probe = "CREATE TABLE " + t.quoted + " (c int)"
	case "SELECT":
		probe = "SELECT * FROM " + t.quoted
	case "INSERT":
		probe = "INSERT INTO " + t.quoted + " () VALUES ()"
	case "UPDATE":
		probe = "UPDATE " + t.quoted + " SET " + t.columns[0].quoted + " = NULL"
	case "DELETE":
		probe = "DELETE FROM " + t.quoted
	}
	statement, err := m.conn.PrepareContext(ctx, probe)
	if err == nil {
		return "", mysqlError(statement.Close())
	}
	if e, ok := errors.AsType[*driver.MySQLError](err); !ok || e.Number != 1142 && e.Number != 1143 && e.Number != 1044 {
		return "", mysqlError(err)
	}
	if privilege == "CREATE" {
		privilege = "CREATE, SELECT, INSERT, UPDATE, DELETE" // creating a table gives no right to use it
	}
	d, at := mysqlDialect, strings.LastIndexByte(m.account, '@')
	return fmt.Sprintf("GRANT %s ON %s TO %s@%s", privilege, d.quoteTable(tableName{cmp.Or(t.name.schema, m.schema), t.name.name}),
		d.quote(m.account[:max(at, 0)]), d.quote(m.account[at+1:])), nil
}
