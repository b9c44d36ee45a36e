package capture

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
	"github.com/moldau/moldau/connect/postgres/internal/position"
)

const (
	// batchBytes ends a batch whatever its number of records. It counts the text of the values.
	batchBytes = 4 << 20
	// pollWait is how long a Poll waits for something to read.
	pollWait = 500 * time.Millisecond
)

// Config is what a task runs with.
type Config struct {
	Server catalog.Server
	catalog.Capture
	Events    event.Options
	BatchSize int
	// ChunkSize bounds the rows of a chunk of an incremental snapshot.
	ChunkSize int
	// Automatic says that a table is read again when its rows have changed without events.
	Automatic bool
	// Always says that each start of the task takes a new snapshot.
	Always    bool
	Heartbeat cdc.Heartbeat
	Signals   signals.Config
	// StatusInterval is how often an idle slot is advanced and its lag is measured.
	StatusInterval time.Duration
	// Transactional promises that no record after the stored offset has become visible. Only then
	// can the stream leave out what a resumed snapshot contains. Otherwise a row may have been written
	// just before a crash and deleted before the snapshot resumed, and only the stream has the delete.
	Transactional bool
	Secrecy       *secrecy.Rules
	// Survey returns what is not captured, or not captured rightly, of the database as it is now.
	// Problems would have the config rejected.
	Survey func(context.Context, catalog.DB) (problems, warnings []error, _ error)
}

// A reader is a phase of the capture, with its connections.
type reader interface {
	read(context.Context) (chunk, error)
	close()
}

// A chunk is what a reader has read.
type chunk struct {
	records []connect.Record
	// after is the position after the records. It is nil if they are partial, or there is no news.
	after *position.Position
	last  bool // the reader has finished
}

type source struct {
	*tracker
	dryRun    bool
	partition map[string]any

	reader    reader            // nil until the next Poll opens one at position
	position  position.Position // after the last batch that was not partial
	partial   bool              // the last batch was
	previewed bool
	again     bool // the position is to be given up for a new snapshot
	afterGap  bool // the next snapshot replaces changes that are lost
	// stored is the LSN of the latest offset that the worker has stored. The slot gets no other.
	stored      *atomic.Uint64
	stopMetrics func()
}

// New returns a task. It connects in its first Poll.
func New(cfg *Config, task *connect.SourceTask) (connect.Source, error) {
	tables, err := incremental.Load(cfg.Events.Prefix, task.Offsets)
	if err != nil {
		return nil, err
	}
	repairs := ledger.Repairer{Automatic: cfg.Automatic, Truncates: !cfg.Events.Skips(cdc.Truncate), Logger: task.Logger}
	s := &source{
		tracker:     &tracker{Config: cfg, ledger: tables, repairs: repairs, logger: task.Logger},
		dryRun:      task.DryRun,
		partition:   map[string]any{"server": cfg.Events.Prefix},
		again:       cfg.Always,
		stored:      new(atomic.Uint64),
		stopMetrics: func() {},
	}
	if s.position, err = position.Parse(task.Offset(s.partition)); err != nil {
		return nil, err
	}
	if s.dryRun {
		return s, nil
	}
	s.afterGap = task.WasReset && s.position.LSN == 0
	if err := s.registerMetrics(task.Metrics); err != nil {
		return nil, err
	}
	if s.stopMetrics, err = watchSlot(cfg, task.Metrics); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *source) Poll(ctx context.Context) (batch connect.Batch, err error) {
	if s.dryRun && (s.previewed || !s.Capture.Snapshot) {
		select {
		case <-ctx.Done():
		case <-time.After(pollWait):
		}
		return batch, nil
	}
	if s.reader == nil {
		if s.reader, err = s.open(ctx); err != nil {
			s.reader = nil
			return s.failToOpen(err)
		}
	}
	c, err := s.reader.read(ctx)
	if errors.Is(err, errSilent) {
		// The server's process keeps the slot, and may only be busy, so a new connection would not help.
		return batch, connect.Retriable(err)
	}
	if err != nil || c.last {
		s.closeReader()
	}
	if err != nil {
		return batch, s.failure(err)
	}
	s.previewed = c.last
	return s.batch(c), nil
}

func (s *source) batch(c chunk) connect.Batch {
	if c.after == nil || s.dryRun {
		s.partial = s.partial || len(c.records) > 0
		batch := connect.Batch{Records: c.records, Partial: s.partial && !s.dryRun}
		if !batch.Partial {
			batch.Offsets = s.ledger.TakeOffsets() // of requests
		}
		return batch
	}
	s.ledger.Commit()
	s.position, s.partial = *c.after, false
	stored, lsn := s.stored, uint64(c.after.LSN)
	return connect.Batch{
		Records: c.records,
		Offsets: append([]connect.SourceOffset{{Partition: s.partition, Offset: c.after.Offset()}}, s.ledger.TakeOffsets()...),
		Done: func(r connect.Receipt) {
			if r.Err == nil {
				stored.Store(lsn)
			}
		},
	}
}

// failToOpen first stores a gap whose evidence will pass. The next Poll then fails with that.
func (s *source) failToOpen(err error) (connect.Batch, error) {
	if gap, lost := errors.AsType[catalog.Gap](err); lost && errors.Is(gap.Cause, catalog.ErrShortLog) {
		s.position.Lost = cdc.Verdict{Address: s.address(), Cause: gap.Cause.Error()}
		return connect.Batch{Offsets: []connect.SourceOffset{{Partition: s.partition, Offset: s.position.Offset()}}}, nil
	}
	return connect.Batch{}, s.failure(err)
}

func (c *Config) address() string { return fmt.Sprintf("%s:%d", c.Server.Host, c.Server.Port) }

// failure has the worker poll again, which reconnects, if the error may pass. After a partial batch
// the task must fail instead, so that the worker aborts what it has written of the table.
func (s *source) failure(err error) error {
	s.ledger.Rollback()
	if !s.partial && (catalog.Transient(err) || errors.Is(err, errRewritten) || errors.Is(err, errStreamEnded) || errors.Is(err, errInvisible)) {
		return connect.Retriable(err)
	}
	return err
}

func (s *source) open(ctx context.Context) (r reader, err error) {
	db, err := s.Server.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			catalog.Close(db)
		}
	}()
	if s.dryRun {
		return openPreview(ctx, s.tracker, db)
	}
	from, fresh, err := s.prepare(ctx, db)
	if err != nil {
		return nil, err
	}
	s.survey(ctx, db)
	if fresh && s.Capture.Snapshot || from.InSnapshot() {
		if r, err = openSnapshot(ctx, s.tracker, db, from, fresh && s.afterGap); err != nil {
			return nil, fmt.Errorf("starting the snapshot: %w", err)
		}
		return r, nil
	}
	if r, err = openStream(ctx, s.tracker, db, from, s.stored); err != nil {
		return nil, fmt.Errorf("starting replication from slot %s: %w", s.Slot, err)
	}
	return r, nil
}

func (s *source) closeReader() {
	if s.reader != nil {
		s.reader.close()
		s.reader = nil
	}
}

func (s *source) Close() error {
	s.closeReader()
	s.stopMetrics()
	return nil
}
