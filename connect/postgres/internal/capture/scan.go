package capture

import (
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

// A scan reads one table of a snapshot. The rows come from the socket as they are asked for.
type scan struct {
	table   catalog.Table
	events  *event.Table
	sortKey []string // nil if the scan cannot be resumed
	keys    []int    // the places of sortKey in a row
	rows    *pgconn.ResultReader
	row     event.Row
	begun   bool
}

type scannedRow struct {
	scan  *scan
	image event.Image
	key   []string
	size  int
	first bool
}

func (s *snapshot) openScan(table catalog.Table) (*scan, error) {
	columns, err := s.db.Columns(s.queries, table.OID)
	if err != nil {
		return nil, err
	}
	if table.Published != nil {
		columns = slices.DeleteFunc(columns, func(c catalog.Column) bool { return !slices.Contains(table.Published, c.Name) })
	}
	sc := &scan{table: table, row: make(event.Row, len(columns))}
	if sc.events, err = s.newTable(s.queries, s.db, table, columns); err != nil {
		return nil, err
	}
	if sc.sortKey, err = s.db.SortKey(s.queries, table.OID); err != nil {
		return nil, err
	}
	if sc.keys = catalog.Indexes(columns, sc.sortKey); sc.keys == nil {
		sc.sortKey = nil
		s.logger.Warn("a table has no primary key to resume by; with exactly-once, its snapshot must fit in producer.override.transaction.timeout.ms",
			"table", table.String())
	}
	var after [][]byte
	if n := len(s.from.Parts); n > 0 && s.from.Parts[n-1].Table == table.OID {
		if !slices.Equal(s.from.Parts[n-1].Columns, sc.sortKey) {
			return nil, errors.New("its primary key has changed since the snapshot was interrupted; delete the connector's offsets to take a new snapshot")
		}
		for _, value := range s.from.Parts[n-1].Key {
			after = append(after, []byte(value))
		}
		sc.begun = true
	}
	sc.rows = s.db.PgConn().ExecParams(s.queries, sc.query(columns), after, nil, nil, nil)
	return sc, nil
}

func (sc *scan) query(columns []catalog.Column) string {
	var names, keys []string
	for _, c := range columns {
		names = append(names, catalog.Quote(c.Name))
	}
	for _, i := range sc.keys {
		keys = append(keys, names[i])
	}
	query := "SELECT " + strings.Join(names, ", ") + " FROM " + sc.table.SQL() + " WHERE true"
	if sc.table.RowFilter != "" {
		query += " AND (" + sc.table.RowFilter + ")"
	}
	if sc.begun {
		query += " AND (" + strings.Join(keys, ", ") + ") > " + catalog.Parameters(columns, sc.keys, 1)
	}
	if keys != nil {
		query += " ORDER BY " + strings.Join(keys, ", ")
	}
	return query
}

// next returns nil after the last row.
func (sc *scan) next() (_ *scannedRow, err error) {
	if !sc.rows.NextRow() {
		_, err := sc.rows.Close()
		return nil, err
	}
	row := &scannedRow{scan: sc, first: !sc.begun}
	for i, text := range sc.rows.Values() {
		if sc.row[i] = (event.Cell{Text: string(text)}); text == nil {
			sc.row[i].State = event.Null
		}
		row.size += len(text)
	}
	for _, i := range sc.keys {
		row.key = append(row.key, sc.row[i].Text)
	}
	sc.begun = true
	row.image, err = sc.events.Image(sc.row)
	return row, err
}
