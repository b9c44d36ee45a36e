package capture

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/position"
)

const beginSnapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"

var errRewritten = errors.New("a table was truncated or rewritten just after the snapshot was taken")

// snapshot reads the tables in one database transaction. See [position.Part].
type snapshot struct {
	*tracker
	db     catalog.DB
	from   position.Position
	origin event.Origin
	// queries is the context of the open query, which lasts for many polls.
	queries context.Context
	cancel  context.CancelFunc

	tables []catalog.Table // those that are not begun
	scan   *scan           // nil between tables
	// ahead is the next row. A row's event says whether it is the last, so one is read in advance.
	ahead   *scannedRow
	begun   bool // a row has been delivered
	records []connect.Record
	// truncations precede the first row.
	truncations []connect.Record
}

// openSnapshot takes a snapshot whose place in the log is known. Only a new slot exports one, so a
// temporary slot is created for it; the connector's own slot is older, and so has all later changes.
func openSnapshot(ctx context.Context, k *tracker, db catalog.DB, from position.Position, afterGap bool) (*snapshot, error) {
	conn, err := k.Server.ConnectReplication(ctx)
	if err != nil {
		return nil, err
	}
	defer catalog.Close(conn)
	slot, err := pglogrepl.CreateReplicationSlot(ctx, conn, "moldau_snapshot_"+strings.ToLower(rand.Text()), "pgoutput",
		pglogrepl.CreateReplicationSlotOptions{Temporary: true, SnapshotAction: "EXPORT_SNAPSHOT"})
	if err != nil {
		return nil, err
	}
	s := &snapshot{tracker: k, db: db, from: from, begun: len(from.Parts) > 0}
	if s.origin.LSN, err = pglogrepl.ParseLSN(slot.ConsistentPoint); err != nil {
		return nil, err
	}
	if from.LSN == 0 {
		s.from.LSN = s.origin.LSN
	}
	if _, err := db.Exec(ctx, beginSnapshot+"; SET TRANSACTION SNAPSHOT "+catalog.Literal(slot.SnapshotName)); err != nil {
		return nil, err
	}
	if s.tables, err = k.captured(ctx, db); err != nil {
		return nil, err
	}
	if n := len(from.Parts); n > 0 {
		last := from.Parts[n-1]
		s.tables = slices.DeleteFunc(s.tables, func(t catalog.Table) bool { return t.OID < last.Table || t.OID == last.Table && len(last.Key) == 0 })
		if _, err := k.shapes(ctx, db, s.tables); err != nil { // a hidden column may have been renamed or copied since
			return nil, err
		}
	} else {
		s.from.Tracked = true
		if err := k.adopt(ctx, db, s.tables, s.origin.LSN); err != nil {
			return nil, err
		}
	}
	k.logger.Info("reading a snapshot", "lsn", s.origin.LSN.String(), "tables", len(s.tables), "resumed", s.begun)
	if err := s.start(ctx); err != nil || !afterGap {
		return s, err
	}
	return s, s.void(ctx)
}

// void makes the events that remove the tables' rows from copies, because deletes may have been lost.
func (s *snapshot) void(ctx context.Context) error {
	origin := s.origin
	origin.Snapshot = cdc.InSnapshot
	for _, table := range s.tables {
		if s.Events.Skips(cdc.Truncate) {
			s.repairs.Report(nameOf(table), "changes may be lost", ledger.MayKeepRows)
			continue
		}
		l, err := s.describeTable(ctx, s.db, table)
		if err != nil {
			return fmt.Errorf("reading table %s: %w", table, err)
		}
		s.truncations = append(s.truncations, l.events.Truncate(origin))
	}
	return nil
}

// openPreview reads the same rows without a slot or a publication.
func openPreview(ctx context.Context, k *tracker, db catalog.DB) (*snapshot, error) {
	if _, err := db.Exec(ctx, beginSnapshot); err != nil {
		return nil, err
	}
	plan, err := db.Plan(ctx, &k.Capture)
	if err != nil {
		return nil, err
	}
	s := &snapshot{tracker: k, db: db, tables: plan.Tables}
	return s, s.start(ctx)
}

// start locks the tables against TRUNCATE and ALTER TABLE, after which a snapshot from before would
// see them empty, and checks that neither has come first.
func (s *snapshot) start(ctx context.Context) error {
	if len(s.tables) > 0 {
		if _, err := s.db.Exec(ctx, "LOCK TABLE "+catalog.List(s.tables)+" IN ACCESS SHARE MODE"); err != nil {
			return err
		}
	}
	var rewritten bool
	err := s.db.QueryRow(ctx, `SELECT txid_snapshot_xmax(txid_current_snapshot()), EXISTS (SELECT FROM pg_class
		WHERE oid IN (SELECT t FROM unnest($1::oid[]) t UNION SELECT relid FROM unnest($1::oid[]) t, pg_partition_tree(t))
			AND relfilenode <> pg_relation_filenode(oid))`, catalog.OIDs(s.tables)).Scan(&s.origin.Transaction, &rewritten)
	switch {
	case err != nil:
		return err
	case rewritten:
		return errRewritten
	}
	s.origin.Time = time.Now()
	s.queries, s.cancel = context.WithCancel(context.Background())
	return nil
}

func (s *snapshot) read(ctx context.Context) (c chunk, err error) {
	defer context.AfterFunc(ctx, s.cancel)()
	if s.ahead == nil {
		if s.ahead, err = s.next(); err != nil {
			return c, err
		}
	}
	var row *scannedRow
	clear(s.records)
	s.records, s.truncations = append(s.records[:0], s.truncations...), nil
	full := len(s.records) + s.BatchSize
	for size := 0; s.ahead != nil && len(s.records) < full && size < batchBytes; size += row.size {
		row = s.ahead
		if s.ahead, err = s.next(); err != nil {
			return c, err
		}
		s.origin.Snapshot = s.marker(row)
		s.records, s.begun = append(s.records, row.scan.events.Read(row.image, s.origin)), true
	}
	c = chunk{records: s.records, last: s.ahead == nil}
	part := position.Part{LSN: s.origin.LSN}
	switch {
	case c.last:
		part.Table = position.AllTables
		s.logger.Info("the snapshot is read", "lsn", s.origin.LSN.String())
	case s.ahead.scan != row.scan:
		part.Table = row.scan.table.OID
	case row.key != nil:
		part.Table, part.Columns, part.Key = row.scan.table.OID, row.scan.sortKey, row.key
	default:
		return c, nil
	}
	after := s.from
	after.Parts = append(slices.Clip(after.Parts), part)
	c.after = &after
	return c, nil
}

func (s *snapshot) marker(row *scannedRow) cdc.Marker {
	switch {
	case s.ahead == nil:
		return cdc.Last
	case !s.begun:
		return cdc.First
	case s.ahead.scan != row.scan:
		return cdc.LastInTable
	case row.first:
		return cdc.FirstInTable
	}
	return cdc.InSnapshot
}

// next returns the next row of any table, or nil after the last.
func (s *snapshot) next() (row *scannedRow, err error) {
	for row == nil && (s.scan != nil || len(s.tables) > 0) {
		if s.scan == nil {
			table := s.tables[0]
			if s.scan, err = s.openScan(table); err != nil {
				return nil, fmt.Errorf("reading table %s: %w", table, err)
			}
			s.tables = s.tables[1:]
		}
		if row, err = s.scan.next(); err != nil {
			return nil, fmt.Errorf("reading table %s: %w", s.scan.table, err)
		}
		if row == nil {
			s.scan = nil
		}
	}
	return row, nil
}

func (s *snapshot) close() {
	s.cancel()
	if s.scan != nil {
		_, _ = s.scan.rows.Close() // returns at once, because its context has ended
	}
	catalog.Close(s.db)
}
