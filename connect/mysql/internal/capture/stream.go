package capture

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// linger is how long a batch waits for more transactions after its first.
const linger = 20 * time.Millisecond

// stream reads the changes from the binary log.
//
// A batch ends between transactions, so that each becomes visible whole. A transaction that alone
// fills a batch is cut, at a position that counts its rows: a batch is never partial, and so no
// database transaction is too large for the timeout of a Kafka transaction.
type stream struct {
	*tracker
	db  *session
	log *binlog.Reader
	relations
	keys   foreignKeys
	warned map[unloggedChange]bool
	// handover is nil unless Debezium's last transaction has yet to come.
	handover *handover

	listing      listing
	attempts     map[cdc.Name]*attempt
	held         *heldChunk // nil if there is none
	subscription signals.Subscription

	position position.Position // before tx
	tx       transaction
	records  []connect.Record
	size     int

	moved                          bool // position differs from that of the last chunk
	reportedAt, measuredAt, beatAt time.Time
}

// A transaction is the one that is being delivered.
type transaction struct {
	*binlog.Transaction // nil between transactions
	origin              origin
	numbers             *cdc.Transaction
	rows                rows // what is left of the current event
	// tallies counts the rows so far, and delivered those before the stream was opened. Both are by quoted name.
	tallies, delivered map[string]position.Tally
	handled            []unloggedChange
	handover           *handover // nil unless Debezium has delivered a part
	defines            bool      // it has DDL
	// postponed is a statement that begins the next batch, or nil. If it renames a hidden column and so stops
	// the task, the changes under the old name are delivered, whatever the user then does to the config.
	postponed *binlog.Event
	// startRecords and startSize are those of the batch without this transaction.
	startRecords, startSize int
}

func openStream(ctx context.Context, k *tracker, db *session, from position.Position) (_ *stream, err error) {
	if !k.Transactional {
		from.Parts = nil
	}
	s := &stream{
		tracker:      k,
		db:           db,
		relations:    newRelations(),
		warned:       map[unloggedChange]bool{},
		position:     from.After(position.GTID{}), // passes a snapshot that was taken here
		tx:           transaction{tallies: map[string]position.Tally{}},
		attempts:     map[cdc.Name]*attempt{},
		subscription: signals.Subscription{Config: k.Signals, Key: k.Events.Prefix, Logger: k.logger},
		moved:        true,
	}
	if err := s.followConfig(ctx); err != nil {
		return nil, err
	}
	if err := s.readForeignKeys(ctx); err != nil {
		return nil, err
	}
	s.keys.blind = true
	if from.Inherited != (position.Inherited{}) {
		if s.handover, err = s.findHandover(ctx, from.Inherited); err != nil {
			return nil, err
		}
	}
	return s, s.openLog(ctx)
}

func (s *stream) openLog(ctx context.Context) (err error) {
	after := s.position.GTIDs
	s.log, err = binlog.Open(ctx, s.db.DB, after, binlog.Options{Wants: s.wants, Annotations: s.IncludeQuery})
	if catalog.Is(err, catalog.LogUnreadable) {
		return lostf("the server cannot send the changes after %q: %w", after, err)
	}
	if err != nil {
		return fmt.Errorf("requesting the binary log: %w", err)
	}
	if err := binlog.CheckSkipped(ctx, s.db.DB, s.position.Mark, s.log.Mark()); err != nil {
		s.log.Close()
		return err
	}
	s.logger.Info("streaming changes", "gtids", after.String())
	return nil
}

func (s *stream) read(ctx context.Context) (chunk, error) {
	defer s.log.Watch(ctx)()
	clear(s.records)
	s.records, s.size, s.tx.startRecords, s.tx.startSize = s.records[:0], 0, 0, 0
	if err := s.maintain(ctx); err != nil {
		return chunk{}, err
	}
	if err := s.fill(ctx); err != nil {
		return chunk{}, err
	}
	if s.log.Idle() {
		s.lagSeconds.Set(0)
	}
	// The offset follows the log even without events, and at once to a new file, because the old one can be purged.
	mark := s.position.Mark.Advance(s.log.Mark())
	due := mark.File != s.position.Mark.File || s.moved && time.Since(s.reportedAt) >= s.StatusInterval
	if len(s.records) == 0 && !due && !s.tables.Staged() {
		return chunk{}, nil
	}
	s.position.Mark = mark
	after := s.position
	if s.within() {
		after = after.Within(s.tx.GTID, s.tx.piece())
	}
	s.moved, s.reportedAt = false, time.Now()
	return chunk{records: s.records, after: &after}, nil
}

// within reports whether a transaction is being delivered.
func (s *stream) within() bool { return s.tx.Transaction != nil }

func (t *transaction) piece() position.Piece {
	tables := maps.Clone(t.tallies)
	for name, before := range t.delivered {
		if before.Rows > tables[name].Rows {
			tables[name] = before
		}
	}
	return position.Piece{Tables: tables, Counts: t.numbers.Counts()}
}

// maintain does what is due besides receiving changes, if the stream is between transactions.
func (s *stream) maintain(ctx context.Context) error {
	if s.within() {
		return nil
	}
	if err := s.measure(ctx); err != nil {
		return err
	}
	if err := s.beat(ctx); err != nil {
		return err
	}
	if err := s.signalsFromTopic(); err != nil {
		return err
	}
	return s.advanceSnapshots(ctx)
}

// full reports whether the batch must end here.
func (s *stream) full() bool {
	if s.tx.postponed != nil {
		return len(s.records) > 0
	}
	if s.within() {
		return len(s.records)-s.tx.startRecords > s.BatchSize || s.size-s.tx.startSize > batchBytes
	}
	return len(s.records) >= s.BatchSize || s.size >= batchBytes
}

// fill delivers transactions until the batch is full, has lingered, or its time is over.
func (s *stream) fill(ctx context.Context) error {
	deadline := time.Now().Add(s.patience())
	for !s.full() {
		if s.within() {
			if err := s.step(ctx); err != nil {
				return fmt.Errorf("transaction %v in %s at %d: %w", s.tx.origin.gtid, s.tx.origin.file, s.tx.origin.offset, err)
			}
			continue
		}
		if s.reached() {
			return s.release() // which ends the batch, so that the next chunk can be read
		}
		now := time.Now()
		if len(s.records) > 0 && deadline.Sub(now) > linger {
			deadline = now.Add(linger)
		}
		if now.After(deadline) {
			break
		}
		next, err := s.log.Next(ctx, deadline)
		if catalog.Is(err, catalog.LogUnreadable) {
			err = connect.Retriable(err) // the next connection tells whether changes are lost
		}
		if next == nil {
			return err
		}
		s.lagSeconds.Set(max(now.Sub(next.Time).Seconds(), 0))
		s.begin(next)
	}
	return nil
}

func (s *stream) begin(t *binlog.Transaction) {
	gtid := t.GTID.String()
	piece := s.position.Pieces[gtid]
	clear(s.tx.tallies)
	clear(s.byID)
	s.tx = transaction{
		Transaction:  t,
		origin:       origin{time: t.Time, marker: cdc.Streamed, server: int64(t.Server), gtid: gtid, file: t.File},
		numbers:      s.Events.Begin(gtid, t.Time, piece.Counts),
		tallies:      s.tx.tallies,
		delivered:    piece.Tables,
		startRecords: len(s.records),
		startSize:    s.size,
	}
	if t.Thread >= 0 {
		s.tx.origin.thread = t.Thread
	}
	if s.handover != nil {
		s.inherit()
	}
}

// step delivers the transaction's next row or event, or ends it.
func (s *stream) step(ctx context.Context) error {
	if len(s.tx.rows.data) > 0 {
		return s.nextRow(ctx)
	}
	if e := s.tx.postponed; e != nil {
		s.tx.postponed = nil
		return s.statement(ctx, e)
	}
	if gap := s.tx.Gap; gap != "" {
		s.tx.Gap = ""
		return s.unloggedAnywhere(ctx, gap)
	}
	e, err := s.tx.Next()
	if err != nil {
		return err
	}
	if e == nil {
		s.commit()
		return nil
	}
	s.tx.origin.offset = e.Offset
	switch e.Kind {
	case binlog.TableMap:
		err = s.mapTable(ctx, e)
	case binlog.Rows:
		err = s.beginRows(e)
	case binlog.Statement:
		if s.Secrecy.Any && len(s.tx.tallies) == 0 && len(s.records) == s.tx.startRecords {
			s.tx.postponed = e
		} else {
			err = s.statement(ctx, e)
		}
	case binlog.Annotation:
		s.tx.origin.query = strings.ToValidUTF8(string(e.Data), "\uFFFD")
	}
	return cmp.Or(err, connect.Retriable(ctx.Err()))
}

func (s *stream) commit() {
	s.records = s.tx.numbers.End(s.records)
	s.position, s.moved = s.position.After(s.tx.GTID), true
	s.keys.blind = s.keys.blind || !s.tx.defines
	s.tx.Transaction = nil
}

// inSnapshot reports whether the first snapshot has read all of a table after the current transaction.
func (s *stream) inSnapshot(table cdc.Name) bool { return s.position.ReadAfter(table, s.tx.GTID) }

func (s *stream) close() {
	s.forgetLag()
	s.subscription.Close()
	s.log.Close()
	s.db.Close()
}
