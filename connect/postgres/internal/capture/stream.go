package capture

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
	"github.com/moldau/moldau/connect/postgres/internal/position"
)

// linger is how long a batch waits for more transactions after its first.
const linger = 20 * time.Millisecond

// stream reads the changes from the slot.
//
// A batch ends between transactions, so that each becomes visible whole. A transaction that alone
// fills a batch is cut, at a position that counts its changes: a batch is never partial, and so no
// database transaction is too large for the timeout of a Kafka transaction.
type stream struct {
	*tracker
	wire      *wire
	db        catalog.DB
	relations map[uint32]*relation

	inspected inspection
	attempts  map[incremental.Name]*attempt
	held      *heldChunk // nil if there is none

	beatAt       time.Time
	subscription signals.Subscription

	position position.Position // after records
	records  []connect.Record
	size     int
	returned bool // records belong to the last chunk

	reported   pglogrepl.LSN // in the last chunk
	reportedAt time.Time

	// The transaction that is being received. commit is zero between transactions.
	commit      pglogrepl.LSN
	origin      event.Origin
	changes     int64
	visible     pglogrepl.LSN // equals commit once queries are known to see the transaction
	written     writtenKeys
	transaction *cdc.Transaction
	// startRecords and startSize are len(records) and size without this transaction.
	startRecords, startSize int
}

func openStream(ctx context.Context, k *tracker, db catalog.DB, from position.Position, stored *atomic.Uint64) (*stream, error) {
	if !from.Tracked && incremental.Blank(k.ledger) {
		tables, err := k.captured(ctx, db)
		if err != nil {
			return nil, err
		}
		if err := k.adopt(ctx, db, tables, 0); err != nil {
			return nil, err
		}
	}
	from.Tracked = true
	from = from.Advance(from.LSN) // passes a snapshot that was taken here, although the log may never grow
	w, err := openWire(ctx, k.Config, from.LSN, stored)
	if err != nil {
		return nil, err
	}
	// The server silently starts later if the slot is further. Now that no one else can move it, check.
	if err := db.CheckResume(ctx, k.Slot, from.LSN); err != nil {
		w.close()
		return nil, err
	}
	if !k.Transactional {
		from.Parts = nil
	}
	k.logger.Info("streaming changes", "slot", k.Slot, "lsn", from.LSN.String())
	return &stream{
		tracker:      k,
		wire:         w,
		db:           db,
		relations:    map[uint32]*relation{},
		attempts:     map[incremental.Name]*attempt{},
		position:     from,
		subscription: signals.Subscription{Config: k.Signals, Key: k.Events.Prefix, Logger: k.logger},
	}, nil
}

func (s *stream) read(ctx context.Context) (chunk, error) {
	if s.returned {
		clear(s.records)
		s.records, s.size, s.startRecords, s.startSize, s.returned = s.records[:0], 0, 0, 0, false
	}
	if err := s.maintain(ctx); err != nil {
		return chunk{}, err
	}
	if err := s.fill(ctx); err != nil {
		return chunk{}, err
	}
	idleDue := s.position.LSN > s.reported && time.Since(s.reportedAt) >= s.StatusInterval
	if s.commit != 0 && !s.full() || len(s.records) == 0 && !idleDue && !s.ledger.Staged() {
		return chunk{}, nil
	}
	if s.commit != 0 {
		s.position.Counts = s.transaction.Counts()
	}
	after := s.position
	s.reported, s.reportedAt, s.returned = after.LSN, time.Now(), true
	return chunk{records: s.records, after: &after}, nil
}

// maintain does what is due besides receiving changes, if the stream is between transactions.
func (s *stream) maintain(ctx context.Context) error {
	if s.commit != 0 {
		return nil
	}
	if err := s.beat(ctx); err != nil {
		return err
	}
	if err := s.signalsFromTopic(ctx); err != nil {
		return err
	}
	return s.advanceSnapshots(ctx)
}

// full reports whether the batch must end here.
func (s *stream) full() bool {
	if s.commit != 0 {
		return len(s.records)-s.startRecords > s.BatchSize || s.size-s.startSize > batchBytes
	}
	return len(s.records) >= s.BatchSize || s.size >= batchBytes
}

// fill receives until the batch is full, has lingered and is between transactions, or its time is over.
// A chunk that has found its place ends the batch, so that the next can be read.
func (s *stream) fill(ctx context.Context) error {
	s.wire.mu.Lock()
	defer s.wire.mu.Unlock()
	end := time.Now().Add(s.patience())
	s.wire.waitUntil(end)
	var due time.Time // the end of the linger
	if len(s.records) > 0 {
		due = time.Now()
	}
	for !s.releaseIfReached() && !s.full() && ctx.Err() == nil {
		data, err := s.wire.receive()
		if data == nil {
			return cmp.Or(err, s.wire.checkSilence(3*s.StatusInterval))
		}
		within := s.commit != 0
		if err := s.handle(ctx, data); err != nil {
			return err
		}
		switch {
		case len(s.records) == 0 || within == (s.commit != 0):
		case s.commit != 0:
			s.wire.waitUntil(end)
		case due.IsZero():
			due = time.Now().Add(linger)
			s.wire.waitUntil(due)
		case time.Now().Before(due):
			s.wire.waitUntil(due)
		default:
			return nil
		}
	}
	return nil
}

func (s *stream) handle(ctx context.Context, data []byte) error {
	switch data[0] {
	case pglogrepl.PrimaryKeepaliveMessageByteID:
		// The server has sent every transaction that commits before this LSN. That advances the slot
		// while only other tables or databases change.
		keepalive, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err == nil && s.commit == 0 {
			s.position = s.position.Advance(keepalive.ServerWALEnd)
		}
		if keepalive.ReplyRequested {
			s.reportedAt = time.Time{} // a server that shuts down waits until all is confirmed
		}
		return err
	case pglogrepl.XLogDataByteID:
		record, err := pglogrepl.ParseXLogData(data[1:])
		if err != nil {
			return err
		}
		message, err := pglogrepl.Parse(record.WALData)
		if err != nil {
			return err
		}
		s.origin.LSN = record.WALStart
		return s.apply(ctx, message, len(data))
	}
	return nil
}

func (s *stream) apply(ctx context.Context, message pglogrepl.Message, size int) (err error) {
	switch m := message.(type) {
	case *pglogrepl.BeginMessage:
		s.commit, s.changes, s.startRecords, s.startSize = m.FinalLSN, 0, len(s.records), s.size
		s.origin = event.Origin{Time: m.CommitTime, Transaction: int64(m.Xid), Previous: s.origin.Previous, Snapshot: cdc.Streamed}
		s.transaction = s.Events.Begin(s.origin, s.commit, s.position.CountsOf(s.commit))
	case *pglogrepl.OriginMessage:
		s.origin.Node, s.origin.NodeLSN = m.Name, m.CommitLSN
	case *pglogrepl.CommitMessage:
		s.records = s.transaction.End(s.records)
		s.commit, s.origin.Previous, s.position = 0, m.TransactionEndLSN, s.position.Advance(m.TransactionEndLSN)
	case *pglogrepl.RelationMessage:
		if s.relations[m.RelationID], err = s.describe(ctx, m); err == nil {
			err = s.notice(ctx, s.relations[m.RelationID])
		}
	case *pglogrepl.InsertMessage, *pglogrepl.UpdateMessage, *pglogrepl.DeleteMessage, *pglogrepl.TruncateMessage:
		if err := s.checkDeferred(ctx, message); err != nil {
			return err
		}
		if s.changes++; s.commit == s.position.Commit && s.changes <= s.position.Changes {
			return nil
		}
		before := len(s.records)
		if err = s.change(ctx, message); len(s.records) > before {
			s.size += size
		}
		s.position.Commit, s.position.Changes = s.commit, s.changes
	}
	return err
}

func (s *stream) close() {
	s.subscription.Close()
	s.wire.close()
	catalog.Close(s.db)
}
