package capture

import (
	"errors"
	"reflect"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
)

// batchesPerPage sizes the queries of a snapshot. Each holds its table's metadata lock, for which DDL
// waits, with all other statements on the table queued behind it.
const batchesPerPage = 8

var errRedefined = connect.Retriable(errors.New("a table was created, changed or dropped since the snapshot began, so that goes on from a later state"))

// A scan reads a table for the first snapshot.
type scan struct {
	*layout
	// paged says that rows are read in the order of the primary key, so that the scan can resume.
	paged  bool
	after  []string // the key before the next page
	cursor *cursor  // nil between pages
	count  int      // of the page's rows
	last   cdc.Row
	begun  bool
	// sources has the source block for each marker.
	sources map[cdc.Marker]*connect.Struct
}

type scannedRow struct {
	scan  *scan
	cells cdc.Row
	size  int
	first bool // in its table
}

func (s *snapshot) openScan(l *layout) (_ *scan, err error) {
	c := &scan{layout: l, sources: map[cdc.Marker]*connect.Struct{}}
	if c.paged, err = l.sorted(s.queries, s.db.DB); err != nil {
		return nil, err
	}
	if n := len(s.from.Parts); n > 0 && s.from.Parts[n-1].Splits(l.name) {
		c.after, c.begun = l.endOf(s.from.Parts[n-1]), true
		if c.after == nil || !c.paged { // the key has changed, and all rows are read again
			s.from = s.from.Void(l.name)
		}
	} else {
		s.adopt(l)
	}
	return c, nil
}

// nextOf returns the next row of a scan, or nil after the last.
func (s *snapshot) nextOf(c *scan) (*scannedRow, error) {
	limit := batchesPerPage * s.BatchSize
	for {
		if c.cursor == nil {
			if err := s.openPage(c, limit); err != nil {
				return nil, err
			}
		}
		cells, size, err := c.cursor.next()
		if err != nil {
			return nil, err
		}
		if cells != nil {
			row := &scannedRow{scan: c, cells: cells, size: size, first: !c.begun}
			c.count++
			c.last, c.begun = cells, true
			return row, nil
		}
		c.cursor = nil
		if err := s.view.Exec(s.queries, "ROLLBACK TO SAVEPOINT unlocked"); err != nil || !c.paged || c.count < limit {
			return nil, err
		}
		if c.after = c.literals(c.last); c.after == nil {
			return nil, errors.New("a row has a primary key that no query can name; exclude the table")
		}
	}
}

// probeShare is the inverse of the largest share of a snapshot's time that goes to probing earlier tables.
const probeShare = 20

var errYielded = connect.Retriable(errors.New("a statement waits for a table that the snapshot has read, so that lets it go first, and goes on from a later state"))

// yield ends the view if it holds up DDL. MariaDB keeps metadata locks until then, whatever is rolled back.
func (s *snapshot) yield(next cdc.Name) error {
	if !s.db.MariaDB {
		return nil
	}
	if n := len(s.locked); n == 0 || s.locked[n-1] != next {
		defer func() { s.locked = append(s.locked, next) }()
	}
	probed := s.locked[max(len(s.locked)-1, 0):]
	if start := time.Now(); start.After(s.probeAt) {
		probed = s.locked
		defer func() { s.probeAt = time.Now().Add(probeShare * time.Since(start)) }()
	}
	for _, name := range probed {
		err := s.db.Exec(s.queries, "SET STATEMENT lock_wait_timeout = 0 FOR SELECT 1 FROM "+catalog.QuoteTable(name)+" LIMIT 0")
		if catalog.Is(err, catalog.LockTimeout) {
			return errYielded
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openPage locks the table's definition, and checks that it is the one from before the view. The server
// notices only DDL that has rebuilt the table.
func (s *snapshot) openPage(c *scan, limit int) error {
	if err := s.yield(c.name); err != nil {
		return err
	}
	if err := s.view.CheckReadable(s.queries, c.name); err != nil {
		return err
	}
	columns, err := s.db.types.Columns(s.queries, s.db, c.name)
	if err != nil {
		return err
	}
	if len(columns) == 0 || !reflect.DeepEqual(columns, c.columns) {
		return errRedefined
	}
	query := c.query()
	if c.paged {
		query = c.page(c.after, limit)
	}
	c.count = 0
	c.cursor, err = c.open(s.queries, s.view.DB, query)
	return err
}
