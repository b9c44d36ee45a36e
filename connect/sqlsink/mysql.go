package sqlsink

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	driver "github.com/go-sql-driver/mysql"

	"github.com/moldau/moldau/connect/internal/jdbc"
)

var mysqlDialect = &dialect{
	quoteMark: "`", shareLock: " LOCK IN SHARE MODE",
	checkLimits: func(name string) error {
		if n := utf8.RuneCountInString(name); n > 64 {
			return fmt.Errorf("the name %.100q has %d characters, and MySQL allows 64", name, n)
		}
		if strings.HasSuffix(name, " ") || strings.ContainsFunc(name, func(r rune) bool { return r > 0xffff }) {
			return fmt.Errorf("the name %q ends in a space or has a character beyond U+FFFF, which MySQL does not allow", name)
		}
		return nil
	},
}

// mysqlMode replaces the server's sql_mode, so that a value that does not fit is an error and a
// key of 0 stays 0.
const mysqlMode = "STRICT_ALL_TABLES,NO_ZERO_DATE,NO_ZERO_IN_DATE,ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION,NO_AUTO_VALUE_ON_ZERO"

type mysql struct {
	pool      *sql.DB
	conn      *sql.Conn
	account   string // USER@HOST
	schema    string
	mariaDB   bool
	maxPacket int
	foldsCase bool // of the names of tables
	replica   bool
}

func openMySQL(ctx context.Context, a *jdbc.Address) (database, error) {
	cfg, err := a.MySQLConfig()
	if err != nil {
		return nil, err
	}
	cfg.ClientFoundRows, cfg.MaxAllowedPacket = true, 0
	cfg.Params = map[string]string{
		"sql_mode": "'" + mysqlMode + "'", "time_zone": "'+00:00'", "autocommit": "1",
		"innodb_lock_wait_timeout": fmt.Sprint(lockTimeout.Seconds()), "lock_wait_timeout": fmt.Sprint(lockTimeout.Seconds()),
		"wait_timeout": fmt.Sprint(abandonTimeout.Seconds()),
	}
	connector, err := driver.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	m := &mysql{pool: sql.OpenDB(connector), schema: a.Database}
	if m.conn, err = m.pool.Conn(ctx); err == nil {
		err = m.conn.QueryRowContext(ctx, "SELECT CURRENT_USER(), VERSION() LIKE '%MariaDB%', @@max_allowed_packet, @@lower_case_table_names <> 0").
			Scan(&m.account, &m.mariaDB, &m.maxPacket, &m.foldsCase)
	}
	if err != nil {
		m.close()
		return nil, mysqlError(err)
	}
	return m, nil
}

// close ends the session, which rolls back its transaction.
func (m *mysql) close() {
	if m.conn != nil {
		_ = m.conn.Close()
	}
	_ = m.pool.Close()
}

func (*mysql) replicaGrant(context.Context) (string, error) { return "", nil }

func (m *mysql) setReplica(ctx context.Context, on bool) error {
	if on == m.replica {
		return nil
	}
	m.replica = on
	_, err := m.exec(ctx, "SET foreign_key_checks = "+strconv.Itoa(bit(!on)))
	return err
}

func (*mysql) exactText(expression string) string {
	return "CAST(CONVERT(" + expression + " USING utf8mb4) AS BINARY)"
}

func (m *mysql) tableID(name tableName) string {
	id := mysqlDialect.quoteTable(name)
	if m.foldsCase {
		return strings.ToLower(id)
	}
	return id
}

func mysqlArguments(cells []cell) (args []any, size int) {
	args = make([]any, len(cells))
	for i, value := range cells {
		if size += len(value) + 12; value != nil { // with its type and length
			args[i] = value
		}
	}
	return args, size
}

func (m *mysql) exec(ctx context.Context, statement string, cells ...cell) (int64, error) {
	args, size := mysqlArguments(cells)
	if size+len(statement) > m.maxPacket { // the server would drop the connection
		return 0, &rejection{
			error:     fmt.Errorf("the row has %d bytes, and the server's max_allowed_packet is %d; raise that", size, m.maxPacket),
			parameter: largest(cells),
		}
	}
	result, err := m.conn.ExecContext(ctx, statement, args...)
	if err != nil {
		return 0, mysqlError(err)
	}
	return result.RowsAffected()
}

// largest returns the number of the longest cell, from 1.
func largest(cells []cell) (n int) {
	for i, value := range cells {
		if n == 0 || len(value) > len(cells[n-1]) {
			n = i + 1
		}
	}
	return n
}

func (m *mysql) query(ctx context.Context, statement string, cells ...cell) (result [][]string, err error) {
	args, _ := mysqlArguments(cells)
	rows, err := m.conn.QueryContext(ctx, statement, args...)
	if err != nil {
		return nil, mysqlError(err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	for err == nil && rows.Next() {
		row, targets := make([]string, len(names)), make([]any, len(names))
		for i := range targets {
			targets[i] = new(sql.NullString)
		}
		err = rows.Scan(targets...)
		for i, target := range targets {
			row[i] = target.(*sql.NullString).String
		}
		result = append(result, row)
	}
	return result, mysqlError(cmp.Or(err, rows.Err()))
}

func (*mysql) parameter(_ int, compared *column) string {
	switch {
	case compared == nil:
	case compared.kind == kindInteger, compared.kind == kindDecimal:
		// A number and a string would be compared as floats, and match neighbouring keys.
		return fmt.Sprintf("CAST(? AS DECIMAL(65, %d))", compared.scale)
	case compared.kind == kindBits: // its bytes would be read as digits
		return "CAST(CONV(HEX(?), 16, 10) AS UNSIGNED)"
	case compared.kind == kindFloat32: // the double that is nearest to 0.1 is not the float
		return "CAST(? AS FLOAT)"
	}
	return "?"
}

func (*mysql) insertStatement(c *change) (before, after string) {
	before = fmt.Sprintf("INSERT INTO %s (%s) VALUES ", c.table.quoted, columnList(c.inserted()))
	if c.op == opInsert {
		return before, ""
	}
	after = " ON DUPLICATE KEY UPDATE "
	columns, key := c.inserted(), c.columns[:c.keys]
	if len(c.table.uniqueKeys) > 1 || slices.ContainsFunc(key, isInexact) {
		// A conflict on another unique key, or with a key that only compares as equal, would update
		// that other row. The overflow makes it an error.
		after += fmt.Sprintf("%[1]s = IF(%[2]s + (NOT (%[3]s)) > 0, %[1]s, NULL), ", columns[0].quoted, otherRowGuard, sameKey(key))
	}
	return before, after + joinColumns(columns, ", ", func(name string) string { return name + " = VALUES(" + name + ")" })
}

// sameKey returns the condition that the row in conflict has exactly the key of the new one.
func sameKey(key []*column) string {
	terms := make([]string, len(key))
	for i, c := range key {
		format := "%[1]s <=> VALUES(%[1]s)"
		if c.inexact {
			format = "CAST(%[1]s AS BINARY) <=> CAST(VALUES(%[1]s) AS BINARY)"
		}
		terms[i] = fmt.Sprintf(format, c.quoted)
	}
	return strings.Join(terms, " AND ")
}

// otherRowGuard is the largest unsigned BIGINT.
const otherRowGuard = "18446744073709551615"

// mysqlRejected has errors whose SQLSTATE does not tell their class: names and sizes of new columns
// and keys, invalid values, missing defaults, check constraints.
var mysqlRejected = []uint16{1060, 1071, 1103, 1117, 1118, 1166, 1265, 1267, 1300, 1364, 1366, 3819, 3988}

func mysqlError(err error) error {
	e, ok := errors.AsType[*driver.MySQLError](err)
	if !ok {
		return jdbc.MySQLError(err)
	}
	switch class := string(e.SQLState[:2]); {
	case e.Number == 1205:
		return lockError(err, "SHOW PROCESSLIST")
	case e.Number == 1690 && strings.Contains(e.Message, otherRowGuard):
		return &rejection{violates: uniqueConstraint, error: errors.New("a row with another key has the same value in a unique column, " +
			"or one that the column's collation or the index's prefix takes for the same; to tell keys apart by case, accents and spaces, " +
			"use the collation utf8mb4_0900_bin, or on MariaDB utf8mb4_nopad_bin")}
	case e.Number == 1062:
		return &rejection{violates: uniqueConstraint, error: err}
	case class == "22" || class == "23" || class == "45" || slices.Contains(mysqlRejected, e.Number):
		return &rejection{error: err}
	}
	return jdbc.MySQLError(err)
}

var mysqlTypes = map[kind]string{
	kindBool: "boolean", kindFloat32: "float", kindFloat64: "double", kindText: "longtext", kindBytes: "longblob",
	kindDate: "date", kindTime: "time(6)", kindZonedTime: "varchar(32)", kindTimestamp: "datetime(6)", kindInstant: "datetime(6)",
	kindInterval: "varchar(128)", kindJSON: "json", kindArray: "json", kindUUID: "char(36)", kindBits: "longtext",
}

func (*mysql) columnType(t valueType, key bool) string {
	name := mysqlTypes[t.kind]
	switch {
	case t.kind == kindInteger:
		return cmp.Or(map[int]string{8: "tinyint", 16: "smallint", 32: "int"}[t.bits], "bigint")
	case t.kind == kindDecimal:
		return fmt.Sprintf("decimal(65, %d)", min(max(t.scale, 0), 30))
	case key && name == "longblob":
		return "varbinary(255)"
	case key && (name == "longtext" || name == "json"):
		return "varchar(255)"
	}
	return name
}

// tableOptions chooses a collation in which keys that differ in case or trailing spaces are distinct.
func (m *mysql) tableOptions() string {
	if m.mariaDB {
		return " ENGINE=InnoDB COLLATE=utf8mb4_nopad_bin"
	}
	return " ENGINE=InnoDB COLLATE=utf8mb4_0900_bin"
}
