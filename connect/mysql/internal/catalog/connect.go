package catalog

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

// The server's errors that the connector tells apart.
const (
	DatabaseDenied    = 1044
	NoSuchDatabase    = 1049
	NoSuchColumn      = 1054
	TableDenied       = 1142
	ColumnDenied      = 1143
	NoSuchTable       = 1146
	LockTimeout       = 1205
	NotPrivileged     = 1227
	LogUnreadable     = 1236
	DefinitionChanged = 1412
	syntaxError       = 1064
)

// Is reports whether err is one of some errors of the server.
func Is(err error, numbers ...uint16) bool {
	e, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && slices.Contains(numbers, e.Number)
}

// PatienceSeconds is how long the server waits for a task that is paused, or that the brokers hold up.
const PatienceSeconds = "86400"

// A DB is one session. It never reconnects, because the address may lead to another server by then.
// Its errors are marked as retriable if they may pass.
type DB struct {
	Address *jdbc.Address
	MariaDB bool
	Version string
	// Server is MySQL's server_uuid or MariaDB's server_id.
	Server string
	// Account is the user, quoted for GRANT.
	Account string
	// LowerCase says that the server ignores the case of the names of tables and databases.
	LowerCase bool

	pool *sql.DB
	conn *sql.Conn
}

// Connect opens a session in UTC with an empty sql_mode. A query fails if the server is silent for a.CallTimeout.
func Connect(ctx context.Context, a *jdbc.Address) (*DB, error) {
	cfg, err := a.MySQLConfig()
	if err != nil {
		return nil, err
	}
	cfg.ReadTimeout, cfg.WriteTimeout, cfg.InterpolateParams = a.CallTimeout, a.CallTimeout, true
	cfg.Params = map[string]string{
		"sql_mode": "''", "time_zone": "'+00:00'", "autocommit": "1", "sql_select_limit": "18446744073709551615", "sql_big_selects": "1",
		"lock_wait_timeout": "10", "wait_timeout": PatienceSeconds, "net_write_timeout": PatienceSeconds,
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	db := &DB{Address: a, pool: sql.OpenDB(connector)}
	if err := db.login(ctx); err != nil {
		db.Close()
		return nil, fmt.Errorf("connecting to %s: %w", cfg.Addr, err)
	}
	return db, nil
}

func (db *DB) login(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, db.Address.ConnectTimeout)
	defer cancel()
	if db.conn, err = db.pool.Conn(ctx); err != nil {
		return jdbc.MySQLError(err)
	}
	row, err := db.Row(ctx, "SELECT VERSION(), CURRENT_USER(), @@lower_case_table_names")
	if err != nil {
		return err
	}
	db.Version, db.MariaDB, db.LowerCase = row[0], strings.Contains(row[0], "MariaDB"), row[2] != "0"
	at := max(strings.LastIndexByte(row[1], '@'), 0)
	db.Account = Quote(row[1][:at]) + "@" + Quote(strings.TrimPrefix(row[1][at:], "@"))
	if row, err = db.Row(ctx, db.ServerQuery()); err != nil {
		return err
	}
	db.Server = row[0]
	return db.Exec(ctx, db.Pick("SET max_execution_time = 0", "SET max_statement_time = 0"), "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
}

// ServerQuery returns the query for Server.
func (db *DB) ServerQuery() string {
	return db.Pick("SELECT @@global.server_uuid", "SELECT CAST(@@global.server_id AS CHAR)")
}

// Pick returns the text for the server's product.
func (db *DB) Pick(forMySQL, forMariaDB string) string {
	if db.MariaDB {
		return forMariaDB
	}
	return forMySQL
}

// Close ends the session, with its transaction and locks. Rows from Query must be closed first.
func (db *DB) Close() {
	if db.conn != nil {
		_ = db.conn.Close()
	}
	_ = db.pool.Close()
}

// Exec runs statements up to the first that fails.
func (db *DB) Exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := db.conn.ExecContext(ctx, statement); err != nil {
			return jdbc.MySQLError(err)
		}
	}
	return nil
}

// Query starts a query. The errors of its rows are not marked.
func (db *DB) Query(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	rows, err := db.conn.QueryContext(ctx, query, args...)
	return rows, jdbc.MySQLError(err)
}

// Strings returns the rows of a query, with NULL as the empty string.
func (db *DB) Strings(ctx context.Context, query string, args ...any) (all [][]string, _ error) {
	rows, err := db.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return nil, jdbc.MySQLError(err)
	}
	values := make([]any, len(names))
	for i := range values {
		values[i] = new(sql.NullString)
	}
	for rows.Next() {
		if err := rows.Scan(values...); err != nil {
			return nil, jdbc.MySQLError(err)
		}
		row := make([]string, len(values))
		for i, value := range values {
			row[i] = value.(*sql.NullString).String
		}
		all = append(all, row)
	}
	return all, jdbc.MySQLError(rows.Err())
}

// Row returns the first row of a query that must have one.
func (db *DB) Row(ctx context.Context, query string, args ...any) ([]string, error) {
	rows, err := db.Strings(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, fmt.Errorf("%.100s has returned no row", query)
	}
	return rows[0], nil
}

// pairs returns the result of SHOW VARIABLES or SHOW STATUS, by name in lower case.
func (db *DB) pairs(ctx context.Context, query string) (map[string]string, error) {
	rows, err := db.Strings(ctx, query)
	values := map[string]string{}
	for _, row := range rows {
		values[strings.ToLower(row[0])] = row[1]
	}
	return values, err
}

// renamed runs a statement that older servers know by another name.
func (db *DB) renamed(ctx context.Context, current, former string) ([][]string, error) {
	rows, err := db.Strings(ctx, current)
	if Is(err, syntaxError) {
		return db.Strings(ctx, former)
	}
	return rows, err
}

// Quote quotes an identifier.
func Quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// QuoteTable quotes the name of a table.
func QuoteTable(name cdc.Name) string { return Quote(name.Schema) + "." + Quote(name.Table) }

// Name returns the one spelling of a table's name that the connector uses.
func (db *DB) Name(database, table string) cdc.Name {
	if db.LowerCase {
		database, table = strings.ToLower(database), strings.ToLower(table)
	}
	return cdc.Name{Schema: database, Table: table}
}
