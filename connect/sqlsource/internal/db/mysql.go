package db

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

// The server's numbers of errors.
const (
	unknownDatabase  = 1049
	unknownTable     = 1146
	lockTimeout      = 1205
	missingPrivilege = 1227
)

type mysql struct {
	pool    *sql.DB
	conn    *sql.Conn
	timeout time.Duration
	server  Server
	mariaDB bool
	process bool // the user has that privilege
}

func openMySQL(ctx context.Context, a *jdbc.Address, timeout time.Duration) (Session, error) {
	cfg, err := a.MySQLConfig()
	if err == nil {
		err = cfg.Apply(driver.TinyInt1IsBool(false))
	}
	if err != nil {
		return nil, err
	}
	connector, err := driver.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	m := &mysql{pool: sql.OpenDB(connector), timeout: timeout, server: Server{Opened: time.Now()}}
	if m.conn, err = m.pool.Conn(ctx); err != nil {
		_ = m.pool.Close()
		return nil, jdbc.MySQLError(err)
	}
	if err = m.configure(ctx); err == nil {
		err = m.findBlindness(ctx)
	}
	if err == nil {
		err = m.findStart(ctx)
	}
	if err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// configure keeps the modes that a user's query may rely on, but allows every date that a table can hold.
func (m *mysql) configure(ctx context.Context) error {
	row, err := One(ctx, m, "SELECT VERSION() LIKE '%MariaDB%', TIMESTAMPDIFF(SECOND, UTC_TIMESTAMP(), NOW()), @@sql_mode LIMIT 1")
	if err != nil {
		return err
	}
	m.mariaDB = row[0].True()
	m.server.ZoneOffset = time.Duration(row[1].Int()) * time.Second
	modes := slices.DeleteFunc(strings.Split(row[2].Text+",ALLOW_INVALID_DATES", ","), func(mode string) bool {
		return mode == "" || mode == "TRADITIONAL" || strings.HasPrefix(mode, "NO_ZERO_")
	})
	set := fmt.Sprintf("SET sql_mode = '%s', time_zone = '+00:00', autocommit = 1, sql_select_limit = 18446744073709551615, "+
		"net_write_timeout = 600, lock_wait_timeout = %s", strings.Join(modes, ","), lockWaitSeconds)
	if !m.mariaDB {
		set += " /*!80003 , information_schema_stats_expiry = 0 */"
	}
	if err := m.Exec(ctx, set); err != nil {
		return err
	}
	return m.Exec(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
}

func (m *mysql) findStart(ctx context.Context) error {
	uptime, err := One(ctx, m, "SHOW GLOBAL STATUS LIKE 'Uptime'")
	if uptime == nil {
		return err
	}
	now, err := m.Now(ctx)
	m.server.Start = now.Unix() - uptime[1].Int()
	return err
}

func (m *mysql) Server() Server { return m.server }

func (m *mysql) Close() {
	_ = m.conn.Close()
	_ = m.pool.Close()
}

func (*mysql) Quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

var (
	number    = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
	plainText = regexp.MustCompile(`^[\w .:-]*$`)
)

func (*mysql) Literal(kind Kind, text string) string {
	switch {
	case kind == Bytes:
		return fmt.Sprintf("X'%x'", text)
	case kind != Text && number.MatchString(text): // in quotes it could be compared as a double
		return text
	case kind == Instant:
		text = strings.TrimSuffix(text, "+00")
	}
	if plainText.MatchString(text) {
		return "'" + text + "'"
	}
	return fmt.Sprintf("_utf8mb4 X'%x'", text) // escapes would depend on sql_mode
}

func (m *mysql) Exec(ctx context.Context, statement string) error {
	return watch(ctx, m.timeout, nil, func(ctx context.Context, _ func(Row) error) error {
		_, err := m.conn.ExecContext(ctx, statement)
		return jdbc.MySQLError(err)
	})
}

func (m *mysql) Scan(ctx context.Context, query string, each func(Row) error) error {
	_, err := m.query(ctx, query, each)
	return err
}

func (m *mysql) query(ctx context.Context, query string, each func(Row) error) (types []*sql.ColumnType, err error) {
	err = watch(ctx, m.timeout, each, func(ctx context.Context, each func(Row) error) (err error) {
		types, err = m.queryPrepared(ctx, query, each)
		return jdbc.MySQLError(err)
	})
	if hasNumber(err, unknownTable, unknownDatabase) {
		err = fmt.Errorf("%w: %w", ErrNoTable, err)
	} else if hasNumber(err, lockTimeout) {
		err = connect.Retriable(fmt.Errorf("%w: %w", ErrLocked, err))
	}
	return types, err
}

// queryPrepared uses the binary protocol, because the other rounds a FLOAT to six digits.
func (m *mysql) queryPrepared(ctx context.Context, query string, each func(Row) error) ([]*sql.ColumnType, error) {
	statement, err := m.conn.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer statement.Close()
	rows, err := statement.QueryContext(ctx)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	row := make(Row, len(types))
	targets := make([]any, len(row))
	for i := range row {
		targets[i] = (*scannedCell)(&row[i])
	}
	for err == nil && rows.Next() {
		if err = rows.Scan(targets...); err == nil {
			err = each(row)
		}
	}
	return types, errors.Join(err, rows.Err())
}

type scannedCell Cell

func (c *scannedCell) Scan(value any) error {
	switch value := value.(type) {
	case nil:
		*c = scannedCell{Null: true}
	case []byte:
		*c = scannedCell{Text: string(value)}
	case int64:
		*c = scannedCell{Text: strconv.FormatInt(value, 10)}
	default:
		*c = scannedCell{Text: fmt.Sprint(value)}
	}
	return nil
}

func hasNumber(err error, numbers ...uint16) bool {
	e, ok := errors.AsType[*driver.MySQLError](err)
	return ok && slices.Contains(numbers, e.Number)
}

func (m *mysql) Now(ctx context.Context) (time.Time, error) {
	return readClock(ctx, m, "SELECT UTC_TIMESTAMP(6)")
}
