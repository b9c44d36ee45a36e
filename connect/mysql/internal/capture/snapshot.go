package capture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// snapshot reads the tables in one view of the database. See [position.Part].
type snapshot struct {
	*tracker
	db     *session
	view   *session // has the transaction, in which MySQL's catalog would be out of date
	gtids  position.Set
	from   position.Position
	origin origin
	// queries is the context of the open query, which lasts for many polls.
	queries context.Context
	cancel  context.CancelFunc

	tables []*layout // those that are not begun
	scan   *scan     // nil between tables
	// locked has the tables that the view has read on MariaDB. All are probed at probeAt.
	locked  []cdc.Name
	probeAt time.Time
	// ahead is the next row. A row's event says whether it is the last, so one is read in advance.
	ahead *scannedRow
	// failed is the error of reading ahead. It is returned after the rows before it.
	failed  error
	begun   bool // a row has been delivered
	records []connect.Record
	// truncations precede the first row.
	truncations []connect.Record
	// unanchored says that rows could outlast a crash before any offset does. The next snapshot would
	// start later, and miss their deletes, so the position is stored first.
	unanchored bool
}

func openSnapshot(ctx context.Context, k *tracker, db *session, from position.Position, afterGap bool) (_ *snapshot, err error) {
	s := &snapshot{tracker: k, db: db, from: from, begun: from.Begun}
	s.unanchored = !k.Transactional && !from.Begun && !afterGap
	if s.view, err = k.connect(ctx); err != nil {
		return nil, err
	}
	if err := s.start(ctx); err != nil {
		s.view.Close()
		return nil, fmt.Errorf("starting the snapshot: %w", err)
	}
	k.logger.Info("reading a snapshot", "gtids", s.gtids.String(), "tables", len(s.tables), "resumed", s.begun)
	if afterGap {
		s.void()
	}
	s.queries, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// unread returns the tables that earlier parts have not finished.
func (s *snapshot) unread(ctx context.Context, db *catalog.DB) (names []cdc.Name, _ error) {
	tables, err := db.Tables(ctx, s.Includes)
	for _, t := range tables {
		if n := len(s.from.Parts); n == 0 || !s.from.Parts[n-1].Finishes(t.Name) {
			names = append(names, t.Name)
		}
	}
	return names, err
}

func (s *snapshot) start(ctx context.Context) error {
	if s.view.Server != s.db.Server {
		return catalog.ErrOtherServer
	}
	names, err := s.unread(ctx, s.db.DB)
	if err != nil {
		return err
	}
	for _, name := range names {
		l, err := s.db.describe(ctx, name)
		if err != nil {
			return err
		}
		s.tables = append(s.tables, l)
	}
	if err := s.db.checkMasks(ctx, s.tables); err != nil {
		return err
	}
	if err := s.checkExposures(names); err != nil {
		return err
	}
	if err := s.beginView(ctx, names); err != nil {
		return err
	}
	if s.from.Mark, err = binlog.End(ctx, s.db.DB); err != nil {
		return err
	}
	if !s.from.Begun {
		s.from.Begun, s.from.Tracked, s.from.GTIDs = true, true, s.gtids
	}
	s.origin = origin{time: time.Now(), marker: cdc.InSnapshot, file: s.from.Mark.File, offset: s.from.Mark.Offset}
	return nil
}

func (s *snapshot) beginView(ctx context.Context, names []cdc.Name) error {
	view, err := s.view.BeginView(ctx, names, s.MayLock)
	if err != nil {
		return err
	}
	if s.gtids = view.GTIDs; !view.Exact {
		s.logger.Warn("the snapshot has started among commits without a lock, so the first changes after it may be in its rows already")
	}
	if err := s.view.Exec(ctx, "SAVEPOINT unlocked"); err != nil {
		return err
	}
	now, err := s.unread(ctx, s.view.DB)
	if err == nil && !slices.Equal(now, names) {
		return errRedefined
	}
	return err
}

// void makes the events that remove the tables' rows from copies, because deletes may have been lost.
func (s *snapshot) void() {
	s.leaveOthers(s.tables)
	for _, l := range s.tables {
		if s.Events.Skips(cdc.Truncate) {
			s.report(l.name, "changes may be lost", ledger.MayKeepRows)
		} else {
			s.truncations = append(s.truncations, l.events.Truncate(s.sourceBlock(l.name, s.origin)))
		}
	}
}

func (s *snapshot) read(ctx context.Context) (chunk, error) {
	defer context.AfterFunc(ctx, s.cancel)()
	if s.unanchored {
		s.unanchored = false
		start := s.from
		start.Parts = []position.Part{position.EmptyPart(s.gtids)}
		return chunk{after: &start, awaited: true}, nil
	}
	if s.ahead == nil && s.failed == nil {
		s.ahead, s.failed = s.next()
	}
	if s.failed != nil {
		return chunk{}, s.failed
	}
	clear(s.records)
	s.records, s.truncations = append(s.records[:0], s.truncations...), nil
	var row *scannedRow
	full := len(s.records) + s.BatchSize
	for size := 0; s.ahead != nil && len(s.records) < full && size < batchBytes; size += row.size {
		row = s.ahead
		s.ahead, s.failed = s.next()
		if err := s.emit(row); err != nil {
			return chunk{}, err
		}
		if s.scan != nil && s.scan != row.scan && !s.scan.paged {
			break // so that the position is stored before a table that cannot resume
		}
	}
	if s.finished() {
		s.logger.Info("the snapshot is read")
	}
	return chunk{records: s.records, after: s.after(row), last: s.finished()}, nil
}

func (s *snapshot) finished() bool { return s.ahead == nil && s.failed == nil }

// after returns the position after the last row that was emitted, or nil if the snapshot cannot resume there.
func (s *snapshot) after(row *scannedRow) *position.Position {
	part := position.Part{GTIDs: s.gtids}
	if !s.finished() {
		part.Database, part.Table = row.scan.name.Schema, row.scan.name.Table
	}
	if !s.finished() && s.scan == row.scan {
		if !row.scan.paged {
			return nil
		}
		row.scan.endAt(&part, row.cells)
	}
	after := s.from
	after.Parts = append(slices.Clip(after.Parts), part)
	return &after
}

func (s *snapshot) emit(row *scannedRow) error {
	c := row.scan
	image, err := c.events.Image(row.cells)
	if err != nil {
		return fmt.Errorf("reading table %s: %w", c.name, err)
	}
	s.origin.marker = s.marker(row)
	if c.sources[s.origin.marker] == nil {
		c.sources[s.origin.marker] = s.sourceBlock(c.name, s.origin)
	}
	s.records = append(s.records, c.events.Read(image, c.sources[s.origin.marker]))
	s.begun = true
	return nil
}

func (s *snapshot) marker(row *scannedRow) cdc.Marker {
	switch {
	case s.finished():
		return cdc.Last
	case !s.begun:
		return cdc.First
	case s.scan != row.scan:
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
			if s.scan, err = s.openScan(s.tables[0]); err != nil {
				return nil, scanError(s.tables[0].name, err)
			}
			s.tables = s.tables[1:]
		}
		if row, err = s.nextOf(s.scan); err != nil {
			return nil, scanError(s.scan.name, err)
		}
		if row == nil {
			s.scan = nil
		}
	}
	return row, nil
}

func scanError(table cdc.Name, err error) error {
	if catalog.Is(err, catalog.DefinitionChanged, catalog.NoSuchTable, catalog.NoSuchDatabase, catalog.NoSuchColumn) {
		err = errRedefined
	}
	return fmt.Errorf("reading table %s: %w", table, err)
}

func (s *snapshot) close() {
	s.cancel()
	if s.scan != nil && s.scan.cursor != nil {
		s.scan.cursor.close()
	}
	s.view.Close()
	s.db.Close()
}
