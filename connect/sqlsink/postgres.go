package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

var postgresDialect = &dialect{
	quoteMark: `"`, shareLock: " FOR SHARE",
	checkLimits: func(name string) error {
		if len(name) > 63 { // the server would cut it short
			return fmt.Errorf("the name %.100q has %d bytes, and PostgreSQL allows 63", name, len(name))
		}
		return nil
	},
}

type postgres struct {
	conn *pgconn.PgConn
	rows []byte // the buffer of copy

	grant   *string // the result of replicaGrant, once it is known
	replica bool
	// alwaysReplica says that the session began as a replica, which the user may be unable to change.
	alwaysReplica bool
}

func openPostgres(ctx context.Context, a *jdbc.Address) (database, error) {
	cfg, err := a.PostgresConfig()
	if err != nil {
		return nil, err
	}
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return nil, postgresError(err)
	}
	p := &postgres{conn: conn}
	// The last two make values that are read fit to be written again.
	session := fmt.Sprintf("SET lock_timeout = %d; SET idle_in_transaction_session_timeout = %d; SET DateStyle = ISO; SET extra_float_digits = 3; SET array_nulls = on",
		lockTimeout.Milliseconds(), abandonTimeout.Milliseconds())
	if err := conn.Exec(ctx, session).Close(); err != nil {
		p.close()
		return nil, postgresError(err)
	}
	return p, nil
}

func (p *postgres) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.conn.Close(ctx) // the socket is closed in any case
}

func (p *postgres) replicaGrant(ctx context.Context) (string, error) {
	if p.grant != nil {
		return *p.grant, nil
	}
	rows, err := p.query(ctx, `SELECT current_setting('session_replication_role'), format(CASE WHEN current_setting('server_version_num')::int >= 150000
		THEN 'GRANT SET ON PARAMETER session_replication_role TO %I' ELSE 'ALTER ROLE %I SET session_replication_role = replica' END, current_user)`)
	if err != nil {
		return "", err
	}
	if p.alwaysReplica = rows[0][0] == "replica"; !p.alwaysReplica {
		// Hosted services have their own ways to allow this, so only trying tells.
		_, err = p.exec(ctx, "SET session_replication_role = DEFAULT")
	}
	if connect.IsRetriable(err) {
		return "", err
	}
	p.grant = new("")
	if err != nil {
		p.grant = &rows[0][1]
	}
	return *p.grant, nil
}

func (p *postgres) setReplica(ctx context.Context, on bool) error {
	if on == p.replica || p.alwaysReplica {
		return nil
	}
	value := "DEFAULT"
	if p.replica = on; on {
		value = "replica"
	}
	_, err := p.exec(ctx, "SET session_replication_role = "+value)
	return err
}

func (*postgres) exactText(expression string) string { return expression + `::text COLLATE "C"` }

func (*postgres) tableID(name tableName) string { return postgresDialect.quoteTable(name) }

func (p *postgres) exec(ctx context.Context, statement string, args ...cell) (int64, error) {
	tag, err := p.conn.ExecParams(ctx, statement, args, nil, nil, nil).Close()
	return tag.RowsAffected(), postgresError(err)
}

func (p *postgres) query(ctx context.Context, statement string, args ...cell) ([][]string, error) {
	result := p.conn.ExecParams(ctx, statement, args, nil, nil, nil).Read()
	rows := make([][]string, len(result.Rows))
	for i, row := range result.Rows {
		for _, value := range row {
			rows[i] = append(rows[i], string(value))
		}
	}
	return rows, postgresError(result.Err)
}

// copyChunkBytes is how much text copy collects before it sends it.
const copyChunkBytes = 8 << 10

func (p *postgres) copy(ctx context.Context, t *table, columns []*column, rows iter.Seq[[]cell]) error {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		_, err := p.conn.CopyFrom(ctx, r, fmt.Sprintf("COPY %s (%s) FROM STDIN", t.quoted, columnList(columns)))
		_ = r.Close() // fails the writes
		done <- err
	}()
	p.rows = p.rows[:0]
	for row := range rows {
		for _, value := range row {
			p.rows = append(appendCopyText(p.rows, value), '\t')
		}
		if p.rows[len(p.rows)-1] = '\n'; len(p.rows) >= copyChunkBytes {
			if _, err := w.Write(p.rows); err != nil {
				break
			}
			p.rows = p.rows[:0]
		}
	}
	_, _ = w.Write(p.rows) // it fails only if the driver has
	_ = w.Close()
	return postgresError(<-done)
}

var copyEscapes = [256]byte{'\\': '\\', '\t': 't', '\n': 'n', '\r': 'r'}

func appendCopyText(b []byte, value cell) []byte {
	if value == nil {
		return append(b, `\N`...)
	}
	start := 0
	for i, c := range value {
		if escape := copyEscapes[c]; escape != 0 {
			b, start = append(append(b, value[start:i]...), '\\', escape), i+1
		}
	}
	return append(b, value[start:]...)
}

func (*postgres) parameter(n int, _ *column) string { return "$" + strconv.Itoa(n) }

func (*postgres) insertStatement(c *change) (before, after string) {
	// COPY also writes the given values to identity columns.
	before = fmt.Sprintf("INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE VALUES ", c.table.quoted, columnList(c.inserted()))
	if c.op == opInsert {
		return before, ""
	}
	action := "NOTHING"
	if len(c.columns) > c.keys {
		action = "UPDATE SET " + joinColumns(c.columns[c.keys:], ", ", func(name string) string { return name + " = EXCLUDED." + name })
	}
	return before, fmt.Sprintf(" ON CONFLICT (%s) DO %s", columnList(c.columns[:c.keys]), action)
}

// boundParameter finds the parameter in the context of an error, which is in the server's language.
var boundParameter = regexp.MustCompile(`(?m)^[^$"\n]*\$(\d+)`)

var postgresConstraints = map[string]constraint{"23505": uniqueConstraint, "23P01": uniqueConstraint, "23503": foreignKey, "23001": foreignKey}

func postgresError(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return connect.Retriable(err)
	}
	is := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(e.Code, prefix) })
	}
	switch {
	case is("55P03"):
		return lockError(err, "pg_stat_activity")
	// A key twice in one upsert, a value, a constraint, a limit, a trigger, and a reserved column name.
	case is("21", "22", "23", "54", "P0001", "42701"):
		r := &rejection{error: e, violates: postgresConstraints[e.Code], badValue: is("22")}
		if e.Detail != "" {
			r.error = fmt.Errorf("%w: %.300s", e, e.Detail)
		}
		if match := boundParameter.FindStringSubmatch(e.Where); match != nil {
			r.parameter, _ = strconv.Atoi(match[1])
		}
		return r
	}
	return jdbc.PostgresError(err)
}

var postgresTypes = map[kind]string{
	kindBool: "boolean", kindFloat32: "real", kindFloat64: "double precision", kindDecimal: "numeric", kindText: "text",
	kindBytes: "bytea", kindDate: "date", kindTime: "time", kindZonedTime: "timetz", kindTimestamp: "timestamp",
	kindInstant: "timestamptz", kindInterval: "interval", kindJSON: "jsonb", kindUUID: "uuid", kindBits: "varbit",
}

func (p *postgres) columnType(t valueType, _ bool) string {
	switch t.kind {
	case kindInteger:
		return cmp.Or(map[int]string{8: "smallint", 16: "smallint", 32: "integer"}[t.bits], "bigint")
	case kindArray:
		return p.columnType(*t.element, false) + "[]"
	}
	return postgresTypes[t.kind]
}

func (*postgres) tableOptions() string { return "" }
