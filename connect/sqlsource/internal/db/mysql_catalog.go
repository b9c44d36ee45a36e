package db

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

func (m *mysql) Tables(ctx context.Context) ([]Table, error) {
	return listTables(ctx, m, `SELECT TABLE_SCHEMA, TABLE_NAME, IF(TABLE_TYPE = 'VIEW', 'VIEW', 'TABLE') FROM information_schema.TABLES
		WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') AND TABLE_TYPE <> 'SEQUENCE' ORDER BY 1, 2`)
}

var mysqlKinds = map[string]Kind{
	"TINYINT": Int8, "UNSIGNED TINYINT": Int16, "SMALLINT": Int16, "UNSIGNED SMALLINT": Int32, "MEDIUMINT": Int32, "UNSIGNED MEDIUMINT": Int64,
	"INT": Int32, "UNSIGNED INT": Int64, "BIGINT": Int64, "UNSIGNED BIGINT": Int64, "FLOAT": Float32, "DOUBLE": Float64, "DECIMAL": Decimal, "BIT": Bits,
	"CHAR": Text, "VARCHAR": Text, "TINYTEXT": Text, "TEXT": Text, "MEDIUMTEXT": Text, "LONGTEXT": Text, "ENUM": Text, "SET": Text, "JSON": Text,
	"BINARY": Bytes, "VARBINARY": Bytes, "TINYBLOB": Bytes, "BLOB": Bytes, "MEDIUMBLOB": Bytes, "LONGBLOB": Bytes, "GEOMETRY": Bytes, "VECTOR": Bytes,
	"YEAR": Year, "DATE": Date, "TIME": Time, "DATETIME": WallClock, "TIMESTAMP": Instant,
}

// sortsAsItCompares reports whether ORDER BY agrees with comparing a column to its text. An ENUM, for
// one, sorts by number.
func sortsAsItCompares(t *sql.ColumnType) bool {
	name := t.DatabaseTypeName()
	return strings.HasSuffix(name, "INT") ||
		slices.Contains([]string{"DECIMAL", "CHAR", "VARCHAR", "BINARY", "VARBINARY", "DATE", "DATETIME", "TIMESTAMP"}, name)
}

func (m *mysql) Describe(ctx context.Context, from string, t Table) (d Description, err error) {
	types, err := m.query(ctx, "SELECT * FROM "+from+" LIMIT 0", func(Row) error { return nil })
	for _, c := range types {
		nullable, _ := c.Nullable()
		precision, scale, _ := c.DecimalSize()
		d.Columns = append(d.Columns, Column{Name: c.Name(), Kind: mysqlKinds[c.DatabaseTypeName()], Precision: int(precision), Scale: int(scale), NotNull: !nullable})
	}
	if err != nil || t == (Table{}) {
		return d, err
	}
	where := fmt.Sprintf(" WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s", m.Literal(Text, t.Schema), m.Literal(Text, t.Name))
	if err := m.addDefaults(ctx, &d, where); err != nil {
		return d, err
	}
	indexes, err := All(ctx, m, "SELECT INDEX_NAME, INDEX_NAME = 'PRIMARY', COLUMN_NAME FROM information_schema.STATISTICS"+where+" AND NON_UNIQUE = 0 ORDER BY SEQ_IN_INDEX")
	d.addIndexes(indexes)
	if slices.ContainsFunc(d.Key, func(i int) bool { return !sortsAsItCompares(types[i]) }) {
		d.Key = nil
	}
	return d, err
}

func (m *mysql) addDefaults(ctx context.Context, d *Description, where string) error {
	table, err := One(ctx, m, "SELECT CREATE_TIME, NULLIF(AUTO_INCREMENT, 0) - 1 FROM information_schema.TABLES"+where)
	if table == nil {
		return cmp.Or(err, ErrNoTable)
	}
	d.Version = table[0].Text
	return m.Scan(ctx, "SELECT COLUMN_NAME, EXTRA, COLUMN_DEFAULT FROM information_schema.COLUMNS"+where, func(row Row) error {
		i := d.index(row[0].Text)
		if i < 0 {
			return nil
		}
		c := &d.Columns[i]
		c.Stamped = stamps(row[1].Text + " " + row[2].Text)
		if c.Serial = strings.Contains(row[1].Text, "auto_increment"); c.Serial {
			c.Counter = table[1].Text
		}
		return nil
	})
}

// Storage prefers InnoDB's ID of the table, since TRUNCATE can keep the time of creation. The server
// finds it by going through all tables.
func (m *mysql) Storage(ctx context.Context, t Table, d Description) (string, error) {
	if !m.process || t.Type != "TABLE" {
		return d.Version, nil
	}
	list := "INNODB_TABLES"
	if m.mariaDB {
		list = "INNODB_SYS_TABLES"
	}
	row, err := One(ctx, m, "SELECT TABLE_ID FROM information_schema."+list+" WHERE NAME = "+m.Literal(Bytes, t.Schema+"/"+t.Name))
	if row == nil {
		return d.Version, err
	}
	return row[0].Text, nil
}
