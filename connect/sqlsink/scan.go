package sqlsink

import (
	"cmp"
	"context"
	"fmt"
)

// A scanner is a database from which whole tables can be read, in PostgreSQL's text form.
type scanner interface {
	database
	// prepareScans makes the session read-only, and fixes the text form of values.
	prepareScans(ctx context.Context) error
	// textOf returns the expression that selects a column.
	textOf(c *column) string
	// scan calls each for every row as it arrives. After an error that is not a rejection, the
	// connection must be closed.
	scan(ctx context.Context, statement string, args []cell, each func(row []cell) error) error
}

// With row security off, a policy fails a query instead of hiding rows from it.
func (p *postgres) prepareScans(ctx context.Context) error {
	return postgresError(p.conn.Exec(ctx, `SET default_transaction_read_only = on; SET row_security = off; SET statement_timeout = 0;
		SET TimeZone = UTC; SET IntervalStyle = postgres; SET bytea_output = hex`).Close())
}

// The text of money depends on the server's locale.
func (*postgres) textOf(c *column) string {
	switch {
	case c.kind == kindDecimal:
		return c.quoted + "::numeric"
	case c.kind == kindArray && c.element.kind == kindDecimal:
		return c.quoted + "::numeric[]"
	}
	return c.quoted
}

func (p *postgres) scan(ctx context.Context, statement string, args []cell, each func(row []cell) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows := p.conn.ExecParams(ctx, statement, args, nil, nil, nil)
	var failure error
	for failure == nil && rows.NextRow() {
		if failure = each(rows.Values()); failure != nil {
			cancel() // or Close would read the rest
		}
	}
	_, err := rows.Close()
	return cmp.Or(failure, postgresError(err))
}

// The connection is idle while a comparison waits for the sink.
func (m *mysql) prepareScans(ctx context.Context) error {
	for _, statement := range []string{"SET SESSION TRANSACTION READ ONLY", "SET SESSION wait_timeout = 86400"} {
		if _, err := m.exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func (*mysql) textOf(c *column) string {
	switch c.kind {
	case kindBits:
		return fmt.Sprintf("LPAD(BIN(%s + 0), %d, '0')", c.quoted, c.precision)
	case kindBytes, kindGeometry:
		return "CONCAT(CHAR(92 USING ascii), 'x', LOWER(HEX(" + c.quoted + ")))"
	case kindFloat32: // the server would send six digits
		return c.quoted + " + 0e0"
	}
	return c.quoted
}

func (m *mysql) scan(ctx context.Context, statement string, cells []cell, each func(row []cell) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	args, _ := mysqlArguments(cells)
	rows, err := m.conn.QueryContext(ctx, statement, args...)
	if err != nil {
		return mysqlError(err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	row, targets := make([]cell, len(names)), make([]any, len(names))
	for i := range row {
		targets[i] = &row[i]
	}
	for err == nil && rows.Next() {
		if err = rows.Scan(targets...); err == nil {
			err = each(row)
		}
	}
	if err != nil {
		cancel() // or Close would read the rest
	}
	return cmp.Or(err, mysqlError(rows.Err()))
}
