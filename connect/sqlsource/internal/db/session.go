package db

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
)

var (
	// ErrSilent marks a call that was given up, because the server sent nothing.
	ErrSilent = errors.New("the database has not answered")
	// ErrLocked marks a statement that has waited lockWaitSeconds for a table.
	ErrLocked = errors.New("another session has locked it")
	// ErrNoTable marks a statement on a table that does not exist.
	ErrNoTable = errors.New("the table does not exist")
)

const lockWaitSeconds = "2"

// A Cell is a value in the server's text form.
type Cell struct {
	Text string
	Null bool
}

// Int returns 0 for a cell that has no whole number.
func (c Cell) Int() int64 {
	n, _ := strconv.ParseInt(c.Text, 10, 64)
	return n
}

// True reads a boolean of either server.
func (c Cell) True() bool { return c.Text == "t" || c.Text == "1" }

// A Row is a row of a result.
type Row []Cell

// Syntax writes the parts of a statement.
type Syntax interface {
	Quote(name string) string
	// Literal is safe for any text.
	Literal(kind Kind, text string) string
}

// A Session is one connection, at the level READ COMMITTED. It is not safe for concurrent use, and
// must be closed after a retriable error, or one from the function given to Scan.
type Session interface {
	Syntax
	Server() Server
	Exec(ctx context.Context, statement string) error
	// Scan calls each for the rows as they arrive. It reuses the Row.
	Scan(ctx context.Context, query string, each func(Row) error) error
	Now(ctx context.Context) (time.Time, error)

	// Tables lists all tables but the server's own.
	Tables(ctx context.Context) ([]Table, error)
	// Describe describes "SELECT * FROM from", which is table t or, if that is zero, a query. In a
	// transaction, the definition cannot change afterwards.
	Describe(ctx context.Context, from string, t Table) (Description, error)
	// Storage returns a value that changes when a table is truncated, rebuilt or created again. It may be slow.
	Storage(ctx context.Context, t Table, d Description) (string, error)

	// Running lists what may have drawn a number or, with clocks, read the time for a row. When such an
	// activity has ended, its rows are visible, or rolled back, or belong to one that is Uncommitted.
	Running(ctx context.Context, clocks bool) ([]Activity, error)
	Uncommitted(ctx context.Context) ([]Activity, error)

	Close()
}

// Open connects. A call fails with [ErrSilent] if the server sends no row for the time of timeout.
func Open(ctx context.Context, a *jdbc.Address, timeout time.Duration) (s Session, err error) {
	open := openMySQL
	if a.Postgres {
		open = openPostgres
	}
	err = watch(ctx, a.ConnectTimeout, nil, func(ctx context.Context, _ func(Row) error) (err error) {
		s, err = open(ctx, a, timeout)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("connecting to %s, port %d: %w", a.Host, a.Port, err)
	}
	return s, nil
}

// watch runs a call, and ends it when the server is silent. The time spent in each does not count.
func watch(ctx context.Context, timeout time.Duration, each func(Row) error, call func(context.Context, func(Row) error) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(timeout, func() {
		cancel(connect.Retriable(fmt.Errorf("%w for %s; it hangs, a table is locked, or a query lacks an index", ErrSilent, timeout)))
	})
	defer timer.Stop()
	err := call(ctx, func(row Row) error {
		timer.Stop()
		defer timer.Reset(timeout)
		err := each(row)
		if err != nil {
			cancel(err) // or else the driver would read the remaining rows
		}
		return err
	})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// All returns a small result.
func All(ctx context.Context, s Session, query string) (rows []Row, err error) {
	err = s.Scan(ctx, query, func(row Row) error {
		rows = append(rows, slices.Clone(row))
		return nil
	})
	return rows, err
}

// One returns the result of a query that has one row, or nil if it has none.
func One(ctx context.Context, s Session, query string) (Row, error) {
	rows, err := All(ctx, s, query)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

func readClock(ctx context.Context, s Session, query string) (time.Time, error) {
	row, err := One(ctx, s, query)
	if err != nil {
		return time.Time{}, err
	}
	return time.Parse(time.DateTime, row[0].Text)
}

func listTables(ctx context.Context, s Session, query string) (tables []Table, err error) {
	err = s.Scan(ctx, query, func(row Row) error {
		tables = append(tables, Table{Schema: row[0].Text, Name: row[1].Text, Type: row[2].Text})
		return nil
	})
	return tables, err
}

func listActivities(ctx context.Context, s Session, query string) (all []Activity, err error) {
	err = s.Scan(ctx, query, func(row Row) error {
		all = append(all, Activity{ID: row[0].Text, Name: row[1].Text, AgeMax: time.Duration(row[2].Int()) * time.Second})
		return nil
	})
	return all, err
}

// index returns the place of a column, or -1.
func (d *Description) index(name string) int {
	return slices.IndexFunc(d.Columns, func(c Column) bool { return c.Name == name })
}

// addIndexes takes the columns of the unique indexes, in their order, as rows of: the index, whether
// it is the primary key, and the column.
func (d *Description) addIndexes(rows []Row) {
	widths := map[string]int{}
	for _, row := range rows {
		widths[row[0].Text]++
	}
	for _, row := range rows {
		i := d.index(row[2].Text)
		if i >= 0 && widths[row[0].Text] == 1 {
			d.Columns[i].Unique = true
		}
		if row[1].True() {
			d.Key = append(d.Key, i)
		}
	}
	if slices.Contains(d.Key, -1) { // an invisible column
		d.Key = nil
	}
}
