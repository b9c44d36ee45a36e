package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
)

// A dialect is what is known of a kind of database before there is a connection.
type dialect struct {
	quoteMark   string
	shareLock   string // ends a SELECT that keeps its rows from being changed
	checkLimits func(identifier string) error
}

func (d *dialect) checkName(name string) error {
	if name == "" || !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
		return fmt.Errorf("the name %.100q is empty, is not UTF-8 or has a NUL character", name)
	}
	return d.checkLimits(name)
}

func (d *dialect) quote(name string) string {
	return d.quoteMark + strings.ReplaceAll(name, d.quoteMark, d.quoteMark+d.quoteMark) + d.quoteMark
}

func (d *dialect) quoteTable(n tableName) string {
	if n.schema == "" {
		return d.quote(n.name)
	}
	return d.quote(n.schema) + "." + d.quote(n.name)
}

// A cell is a value in the form in which the database takes it as a parameter. Nil is NULL.
type cell = []byte

// A database is one connection. Its errors are [connect.Retriable] if they may pass, and rejections
// if the values of a statement caused them.
type database interface {
	// exec returns the number of rows that the statement matched.
	exec(ctx context.Context, statement string, args ...cell) (int64, error)
	// query returns NULL as the empty string.
	query(ctx context.Context, statement string, args ...cell) ([][]string, error)
	// describe returns nil if there is no such table.
	describe(ctx context.Context, name tableName) (*table, error)
	// declaredTypes returns the name and the type of each column, as they are now.
	declaredTypes(ctx context.Context, t *table) ([][]string, error)
	// missingGrant returns the statement that gives the user a privilege on a table, or "" if the
	// user has it. For CREATE, t is a table that does not exist.
	missingGrant(ctx context.Context, t *table, privilege string) (string, error)
	// replicaGrant returns the statement that allows the user setReplica, or "" if it is allowed.
	replicaGrant(ctx context.Context) (string, error)
	// setReplica turns off foreign keys, and triggers if the database can. Both run outside transactions.
	setReplica(ctx context.Context, on bool) error
	close()

	// parameter returns the marker of the nth parameter, from 1. compared is the column that it is
	// compared with, or nil.
	parameter(n int, compared *column) string
	// exactText wraps an expression of a text type, so that it equals only the same characters.
	exactText(expression string) string
	// tableID returns the same text for all names of one table.
	tableID(name tableName) string
	// insertStatement returns the text before and after the rows of an insert or upsert.
	insertStatement(c *change) (before, after string)
	// columnType returns the type of a new column.
	columnType(t valueType, key bool) string
	// tableOptions follow the columns of a new table.
	tableOptions() string
}

// A copier is a database that has a faster way to insert rows than INSERT.
type copier interface {
	// copy inserts rows. The server works on the first ones while the rest are produced.
	copy(ctx context.Context, t *table, columns []*column, rows iter.Seq[[]cell]) error
}

const (
	// lockTimeout is how long a statement waits for a lock, before it is retried.
	lockTimeout = 10 * time.Second
	// abandonTimeout is how long the server waits for a silent task that has a transaction open, and
	// whose locks keep its successor from claiming the partitions.
	abandonTimeout = 60 * time.Second
)

// lockError explains a statement that has waited for lockTimeout.
func lockError(err error, view string) error {
	return connect.Retriable(fmt.Errorf("waiting for a lock that another session holds, which %s shows: %w", view, err))
}

func (c *config) open(ctx context.Context) (db database, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.ConnectTimeout)
	defer cancel()
	if c.Postgres {
		db, err = openPostgres(ctx, c.Address)
	} else {
		db, err = openMySQL(ctx, c.Address)
	}
	if err != nil {
		return nil, fmt.Errorf("connecting to database %q at %s, port %d: %w", c.Database, c.Host, c.Port, err)
	}
	return db, nil
}

// A rejection is an error that a record has caused and would cause again.
type rejection struct {
	error
	parameter int  // the one at fault, from 1; 0 if that is unknown
	badValue  bool // PostgreSQL could not read a parameter
	violates  constraint
}

// A constraint is a kind of constraint that concerns more than one row.
type constraint int

const (
	uniqueConstraint constraint = iota + 1 // or an exclusion constraint
	foreignKey
)

// violated returns the kind of constraint that an error is about, or 0.
func violated(err error) constraint {
	if r, ok := errors.AsType[*rejection](err); ok {
		return r.violates
	}
	return 0
}

func (r *rejection) Unwrap() error { return r.error }

func rejectf(format string, args ...any) error {
	return &rejection{error: fmt.Errorf(format, args...)}
}

func isRejection(err error) bool {
	_, ok := errors.AsType[*rejection](err)
	return ok
}
