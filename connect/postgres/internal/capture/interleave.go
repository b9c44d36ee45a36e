package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
)

const (
	// commitWait is how long the stream stands still for what it has delivered to become visible.
	// If it never did, a busy table with a synchronous standby would have no moment for a chunk.
	commitWait = time.Second
	// writerWait is the same for a transaction that may not even be committing.
	writerWait = 50 * time.Millisecond
)

// An attempt is the stream's work on a table's snapshot. It does not outlast the connection.
type attempt struct {
	window *incremental.Window // nil until the first chunk is due
	layout *layout
	shape  incremental.Shape // that layout describes
	pace   ledger.Pace
}

// A heldChunk is a chunk that has been read, and waits for its place among the changes.
type heldChunk struct {
	name     incremental.Name
	job      *incremental.Job // the chunk is void if the table has another by now
	window   *incremental.Window
	events   *event.Table
	findings []cdc.Finding
	size     int
	step     incremental.Step
	origin   event.Origin
}

func (s *stream) xid() uint32 { return uint32(s.origin.Transaction) }

// advanceSnapshots inspects the tables and reads a chunk, if either is due.
func (s *stream) advanceSnapshots(ctx context.Context) error {
	s.survey(ctx, s.db)
	if !time.Now().Before(s.inspected.next) {
		if err := s.query(ctx, func() error { return s.inspectAll(ctx) }); err != nil {
			return fmt.Errorf("reading the definitions of the tables: %w", err)
		}
	}
	if s.held != nil && s.held.job != s.ledger.Get(s.held.name).Job {
		s.held = nil
	}
	name, found := s.nextTable(time.Now())
	if !found {
		return nil
	}
	a := s.attempts[name]
	if a == nil {
		a = &attempt{}
		s.attempts[name] = a
	}
	start := time.Now()
	err := s.query(ctx, func() error { return s.fetch(ctx, name, a) })
	switch {
	case err == nil:
		a.pace.Succeed()
	case s.db.IsClosed() || ctx.Err() != nil:
		return err
	case errors.Is(err, errNoKey) && s.Automatic:
		return fmt.Errorf("table %s must be read again (%s), but %w; to go on without that, exclude the table or set incremental.snapshot.automatic=false",
			name, s.ledger.Get(name).Job.Reason, err)
	default:
		s.ledger.Postpone(name, &a.pace, time.Since(start), err, s.logger)
	}
	return nil
}

// nextTable returns the table that a chunk can be read of at the given time. None is read while the
// stream leaves out changes that the first snapshot contains.
func (s *stream) nextTable(at time.Time) (incremental.Name, bool) {
	if s.held != nil || len(s.position.Parts) > 0 {
		return incremental.Name{}, false
	}
	return s.ledger.Next(func(name incremental.Name) bool {
		return s.attempts[name] == nil || s.attempts[name].pace.Due(at)
	})
}

// patience returns how long the stream waits for changes before it turns to a snapshot again.
func (s *stream) patience() time.Duration {
	if _, soon := s.nextTable(time.Now().Add(pollWait)); soon {
		return ledger.PauseMin
	}
	return pollWait
}

// fetch reads and holds the next chunk of a table.
func (s *stream) fetch(ctx context.Context, name incremental.Name, a *attempt) error {
	table, listed := s.inspected.tables[name]
	if !listed {
		s.inspected.next = time.Time{}
		return errAltered
	}
	if a.window == nil || a.layout != nil && a.layout.table.OID != table.OID {
		writers, err := s.db.Writers(ctx, table.OID)
		if err != nil {
			return err
		}
		a.window, a.layout = incremental.Open(writers), nil
	}
	if err := s.awaitAdmission(ctx, a.window); err != nil {
		return err
	}
	held, err := s.readChunk(ctx, table, a)
	if errors.Is(err, errAltered) || catalog.Code(err) == undefinedTable {
		s.inspected.next = time.Time{}
	}
	s.held = held
	return err
}

func (s *stream) awaitAdmission(ctx context.Context, w *incremental.Window) error {
	for start := time.Now(); ; time.Sleep(2 * time.Millisecond) {
		moment, err := s.db.Moment(ctx)
		if err != nil || w.Admits(moment.View) {
			return err
		}
		switch xid, committed := w.Awaited(); {
		case committed && time.Since(start) > commitWait:
			return fmt.Errorf("transaction %d is not visible yet; its commit may be waiting for a synchronous standby", xid)
		case !committed && time.Since(start) > writerWait:
			return fmt.Errorf("transaction %d has written to the table, and has not ended", xid)
		}
	}
}

// pruneAttempts keeps the windows from growing while no chunk is read.
func (s *stream) pruneAttempts(v incremental.View) {
	for name, a := range s.attempts {
		if s.ledger.Get(name).Job == nil {
			delete(s.attempts, name)
		} else if a.window != nil {
			a.window.Admits(v)
		}
	}
}

// precede is called before each change of a table, and delivers the chunk that must not follow it.
func (s *stream) precede(r *relation) {
	if a := s.attempts[r.name()]; a != nil && a.window != nil {
		if a.window.Change(s.xid()) && s.held != nil && s.held.window == a.window {
			s.release()
		}
	}
}

// releaseIfReached delivers the chunk if the stream has come to its place, and reports whether it has.
func (s *stream) releaseIfReached() bool {
	reached := s.commit == 0 && s.held != nil && s.held.window.Reach(s.position.LSN)
	if reached {
		s.release()
	}
	return reached
}

func (s *stream) release() {
	h, t := s.held, s.ledger.Get(s.held.name)
	s.held = nil
	if t.Job != h.job {
		return
	}
	before := len(s.records)
	h.origin.LSN, h.origin.Previous = s.position.LSN, s.origin.Previous
	if t.Job.Truncate && h.step.Keys == 0 {
		s.records = append(s.records, h.events.Truncate(h.origin))
	}
	s.records = h.events.Found(s.records, h.findings, h.origin)
	// The chunk is not part of the transaction that it may precede, and must not cut that in pieces.
	s.startRecords += len(s.records) - before
	s.startSize += h.size
	s.size += h.size
	t = t.Advance(h.step)
	s.ledger.Stage(h.name, t)
	if t.Job == nil {
		delete(s.attempts, h.name)
		s.logger.Info("a table's snapshot is read", "table", h.name.String(), "reason", h.job.Reason)
	}
}
