package capture

import (
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// A scan reads one table of a snapshot. The rows come from the socket as they are asked for.
type scan struct {
	*layout
	rows  *pgconn.ResultReader
	row   cdc.Row
	begun bool
}

type scannedRow struct {
	scan  *scan
	image cdc.Image
	key   []string
	size  int
	first bool
}

func (s *snapshot) openScan(table catalog.Table) (*scan, error) {
	l, err := s.describeTable(s.queries, s.db, table)
	if err != nil {
		return nil, err
	}
	sc := &scan{layout: l, row: make(cdc.Row, len(l.columns))}
	if sc.sortKey == nil || !sc.carried {
		sc.sortKey, sc.keys = nil, nil
		s.logger.Warn("a table has no primary key to resume by; with exactly-once, its snapshot must fit in producer.override.transaction.timeout.ms",
			"table", table.String())
	}
	var after [][]byte
	if n := len(s.from.Parts); n > 0 && s.from.Parts[n-1].Table == table.OID {
		if !slices.Equal(s.from.Parts[n-1].Columns, sc.sortKey) {
			return nil, errors.New("its primary key has changed since the snapshot was interrupted; " + cdc.ResetAdvice)
		}
		after, sc.begun = parameters(s.from.Parts[n-1].Key), true
	}
	sc.rows = s.db.PgConn().ExecParams(s.queries, sc.query("true", sc.begun), after, nil, nil, nil)
	return sc, nil
}

// next returns nil after the last row.
func (sc *scan) next() (_ *scannedRow, err error) {
	if !sc.rows.NextRow() {
		_, err := sc.rows.Close()
		return nil, err
	}
	row := &scannedRow{scan: sc, first: !sc.begun}
	row.size = fillRow(sc.row, sc.rows.Values())
	row.key = sc.sortValues(sc.row)
	sc.begun = true
	row.image, err = sc.events.Image(sc.row)
	return row, err
}
