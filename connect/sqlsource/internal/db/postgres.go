package db

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

// readerSuffix ends the application name of every session, so that none waits for another's scan.
const readerSuffix = " (SQL source)"

type postgres struct {
	conn    *pgconn.PgConn
	timeout time.Duration
	server  Server
}

func openPostgres(ctx context.Context, a *jdbc.Address, timeout time.Duration) (Session, error) {
	cfg, err := a.PostgresConfig()
	if err != nil {
		return nil, err
	}
	cfg.RuntimeParams["application_name"] += readerSuffix
	p := &postgres{timeout: timeout, server: Server{Opened: time.Now()}}
	if p.conn, err = pgconn.ConnectConfig(ctx, cfg); err != nil {
		return nil, jdbc.PostgresError(err)
	}
	row, err := One(ctx, p, `SELECT pg_is_in_recovery(), extract(timezone FROM now())::int, extract(epoch FROM pg_postmaster_start_time())::bigint,
		set_config('DateStyle', 'ISO', false), set_config('bytea_output', 'hex', false), set_config('extra_float_digits', '3', false),
		set_config('default_transaction_isolation', 'read committed', false), set_config('lock_timeout', '`+lockWaitSeconds+`s', false)`)
	if err != nil {
		p.Close()
		return nil, err
	}
	p.server.ZoneOffset = time.Duration(row[1].Int()) * time.Second
	p.server.Start = row[2].Int()
	if row[0].True() {
		p.server.Blind = "the server is a replica, which does not show the open transactions of its primary"
	}
	return p, nil
}

func (p *postgres) Server() Server { return p.server }

func (p *postgres) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.conn.Close(ctx)
}

func (*postgres) Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

var postgresEscapes = strings.NewReplacer(`\`, `\\`, `'`, `''`, "\x00", `\000`)

func (*postgres) Literal(_ Kind, text string) string {
	return "E'" + postgresEscapes.Replace(text) + "'"
}

func (p *postgres) Exec(ctx context.Context, statement string) error {
	_, err := All(ctx, p, statement)
	return err
}

func (p *postgres) Scan(ctx context.Context, query string, each func(Row) error) error {
	_, err := p.query(ctx, query, each)
	return err
}

func (p *postgres) query(ctx context.Context, query string, each func(Row) error) (fields []pgconn.FieldDescription, err error) {
	err = watch(ctx, p.timeout, each, func(ctx context.Context, each func(Row) error) (failure error) {
		result := p.conn.ExecParams(ctx, query, nil, nil, nil, nil)
		fields = slices.Clone(result.FieldDescriptions())
		row := make(Row, len(fields))
		for failure == nil && result.NextRow() {
			for i, value := range result.Values() {
				row[i] = Cell{Text: string(value), Null: value == nil}
			}
			failure = each(row)
		}
		_, err := result.Close()
		return errors.Join(failure, jdbc.PostgresError(err))
	})
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "42P01" {
		err = fmt.Errorf("%w: %w", ErrNoTable, err)
	} else if ok && e.Code == "55P03" {
		err = connect.Retriable(fmt.Errorf("%w: %w", ErrLocked, err))
	}
	return fields, err
}

func (p *postgres) Now(ctx context.Context) (time.Time, error) {
	return readClock(ctx, p, "SELECT clock_timestamp() AT TIME ZONE 'UTC'")
}

// Running reads pg_locks, which unlike the times in pg_stat_activity needs no privilege. Each
// transaction locks its virtual ID from its start, whose time is now(), and nextval locks its
// sequence. Autovacuum has no user.
func (p *postgres) Running(ctx context.Context, clocks bool) ([]Activity, error) {
	lock := "l.locktype = 'relation' AND l.mode = 'RowExclusiveLock'"
	if clocks {
		lock = "l.locktype = 'virtualxid'"
	}
	return listActivities(ctx, p, `SELECT DISTINCT l.virtualtransaction, format('the transaction of process %s (user %s)', l.pid, a.usename), 0
		FROM pg_locks l JOIN pg_stat_activity a USING (pid)
		WHERE `+lock+` AND a.datname = current_database() AND a.usesysid IS NOT NULL AND l.pid <> pg_backend_pid()
			AND a.application_name <> 'pg_dump' AND a.application_name NOT LIKE '%`+readerSuffix+`'`)
}

func (p *postgres) Uncommitted(ctx context.Context) ([]Activity, error) {
	return listActivities(ctx, p, "SELECT transaction, format('the prepared transaction %L', gid), 0 FROM pg_prepared_xacts WHERE database = current_database()")
}
