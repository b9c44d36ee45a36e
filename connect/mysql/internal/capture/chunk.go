package capture

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
)

var (
	// A chunk waits for a lock as briefly as MySQL allows, because the stream stands still meanwhile.
	beginChunk = []string{"SET @lock_wait = @@lock_wait_timeout, lock_wait_timeout = 1", "START TRANSACTION READ ONLY"}
	endChunk   = []string{"ROLLBACK", "SET lock_wait_timeout = CAST(COALESCE(@lock_wait, @@lock_wait_timeout) AS UNSIGNED)"}

	errLocked  = errors.New("another session has locked the table")
	errDropped = errors.New("the table does not exist")
	errNoTable = errors.New("it is not a table")
	errNoKey   = errors.New("the table cannot be read in chunks; give it a primary key of whole columns in ascending order, " +
		"or " + cdc.ResetAdvice)
)

// An attempt is the stream's work on a table's snapshot. It does not outlast the connection.
type attempt struct {
	pace     ledger.Pace
	layout   *layout // of the last chunk, or nil
	estimate int64
}

// lock begins a transaction in which a table's definition cannot change. Its view is taken later.
func (s *session) lock(ctx context.Context, name cdc.Name) error {
	if err := s.Exec(ctx, beginChunk...); err != nil {
		return err
	}
	switch err := s.Exec(ctx, "SELECT * FROM "+catalog.QuoteTable(name)+" LIMIT 0"); {
	case catalog.Is(err, catalog.LockTimeout):
		return errLocked
	case catalog.Is(err, catalog.DatabaseDenied, catalog.TableDenied, catalog.ColumnDenied):
		return cmp.Or(s.CheckReadable(ctx, name), err) // which names the grant
	default:
		return err
	}
}

// readChunk leaves a transaction open, for endChunk.
func (s *stream) readChunk(ctx context.Context, name cdc.Name, a *attempt) (_ *heldChunk, err error) {
	if err := s.db.AwaitVisible(ctx, s.position.GTIDs); err != nil {
		return nil, err
	}
	if err := s.db.lock(ctx, name); err != nil {
		return nil, err
	}
	if err := s.describeAgain(ctx, name, a); err != nil {
		return nil, err
	}
	h := &heldChunk{layout: a.layout, job: s.tables.Get(name).Job, readAt: time.Now(), superseded: map[identity]bool{}}
	limit := min(a.pace.Limit(), s.ChunkSize)
	if keys := h.job.Keys; len(keys) > 0 {
		err = h.lookUp(ctx, s.db, keys[:min(limit, len(keys))])
	} else {
		err = h.scan(ctx, s.db, limit)
	}
	if err != nil {
		return nil, err
	}
	a.pace.Measure(limit, len(h.found), h.size)
	s.tables.Note(name, ledger.Note{Estimate: a.estimate})
	h.step.Rows = len(h.found)
	h.high, err = s.db.HighWatermark(ctx)
	return h, err
}

// describeAgain keeps the layout if it still fits, because converters cache what they make of its schemas.
func (s *stream) describeAgain(ctx context.Context, name cdc.Name, a *attempt) error {
	columns, err := s.db.types.Columns(ctx, s.db, name)
	if err != nil || columns == nil {
		return cmp.Or(err, errDropped)
	}
	if a.layout != nil && reflect.DeepEqual(columns, a.layout.columns) {
		return nil
	}
	table, err := s.db.Table(ctx, name)
	if err != nil || table.Name != name || table.Sequence {
		return cmp.Or(err, errNoTable)
	}
	if err := s.db.admit(ctx, table); err != nil {
		return err
	}
	if a.estimate, err = s.db.EstimateRows(ctx, name); err != nil {
		return err
	}
	l, err := s.newLayout(name, columns)
	if err == nil {
		a.layout = l
	}
	return err
}

// read adds the rows of a query, until they have some bytes.
func (h *heldChunk) read(ctx context.Context, db *session, query string, bytesMax int) error {
	c, err := h.open(ctx, db.DB, query)
	if err != nil {
		return err
	}
	defer c.close()
	for h.size < bytesMax {
		row, size, err := c.next()
		if row == nil {
			return err
		}
		h.found, h.size = append(h.found, row), h.size+size
		h.superseded[h.rowIdentity(row)] = false
	}
	return nil
}

// scan reads the rows after the job's last. A table without a key can only be found empty.
func (h *heldChunk) scan(ctx context.Context, db *session, limit int) error {
	sorted, err := h.sorted(ctx, db.DB)
	if err != nil {
		return err
	}
	query := h.query() + " LIMIT 1"
	if sorted {
		query = h.page(h.resumption(), limit)
	}
	if err := h.read(ctx, db, query, ledger.ChunkBytes); err != nil || len(h.found) == 0 {
		return err
	}
	last := h.found[len(h.found)-1]
	if !sorted || h.literals(last) == nil {
		return errNoKey
	}
	if len(h.found) == limit || h.size >= ledger.ChunkBytes {
		h.step.Columns, h.step.After = h.bookmark(last)
	}
	return nil
}

// bookmark returns a row's primary key in hexadecimal, and a description of each of its columns that
// changes with their order.
func (l *layout) bookmark(row cdc.Row) (columns, values []string) {
	for _, i := range l.primary {
		c := l.columns[i]
		columns = append(columns, strings.TrimSpace(c.Name+" "+c.Type+" "+c.Collation))
		values = append(values, hex.EncodeToString([]byte(row[i].Text)))
	}
	return columns, values
}

// resumption returns the literals of the job's last key, or nil to start at the first row.
func (h *heldChunk) resumption() []string {
	row := make(cdc.Row, len(h.columns))
	if columns, _ := h.bookmark(row); !slices.Equal(columns, h.job.Columns) {
		return nil
	}
	for n, i := range h.primary {
		raw, err := hex.DecodeString(h.job.After[n])
		if err != nil {
			return nil
		}
		row[i].Text = string(raw)
	}
	return h.literals(row)
}

// lookUp reads the rows with the given keys. A key is missing also if its row spells it otherwise,
// because a topic or a copy may tell the two apart.
func (h *heldChunk) lookUp(ctx context.Context, db *session, keys [][]string) error {
	asked, where, err := h.selectKeys(ctx, db, keys)
	if err != nil {
		return err
	}
	if err := h.read(ctx, db, h.query()+where, math.MaxInt); err != nil {
		return err
	}
	exists := map[identity]bool{}
	for _, row := range h.found {
		exists[h.keyIdentity(row)] = true
	}
	for _, row := range asked {
		if id := h.keyIdentity(row); !exists[id] {
			h.missing = append(h.missing, row)
			h.superseded[id] = false
		}
	}
	h.step.Keys = len(keys)
	return nil
}

// selectKeys returns a row that has only the key for each of some keys of events, and the clause that selects them.
func (l *layout) selectKeys(ctx context.Context, db *session, keys [][]string) (rows []cdc.Row, where string, err error) {
	places := l.events.KeyColumns()
	if len(places) == 0 {
		return nil, "", errNoKey
	}
	var conditions []string
	for _, key := range keys {
		if len(key) != len(places) {
			return nil, "", fmt.Errorf("the key %q has %d values, and the table's key has %d columns", key, len(key), len(places))
		}
		row := slices.Repeat(cdc.Row{{State: cdc.Absent}}, len(l.columns))
		var terms []string
		for n, i := range places {
			if row[i], err = l.columns[i].Cell(ctx, db, key[n]); err != nil {
				return nil, "", err
			}
			terms = append(terms, l.columns[i].Equals(row[i]))
		}
		rows, conditions = append(rows, row), append(conditions, strings.Join(terms, " AND "))
	}
	return rows, " WHERE " + strings.Join(conditions, " OR "), nil
}
