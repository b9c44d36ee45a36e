package capture

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

const (
	// batchBytes ends a batch whatever its number of records. It counts rows as the server sends them.
	batchBytes = 4 << 20
	// pollWait is how long a Poll waits for something to read.
	pollWait = 500 * time.Millisecond
)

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
	// awaited says that nothing more is read until the position is stored.
	awaited bool
}

type source struct {
	*tracker
	dryRun    bool
	partition map[string]any

	reader    reader            // nil until the next Poll opens one at position
	position  position.Position // after the last batch that was not partial
	partial   bool              // the last batch was
	previewed bool
	stopped   error         // what the next Poll fails with, or nil
	stored    chan struct{} // closed once an awaited position is; nil while none is
	afterGap  bool          // the position was given up, so the next snapshot replaces what the topics have
}

// New returns a task. It connects in its first Poll.
func New(cfg *Config, task *connect.SourceTask) (_ connect.Source, err error) {
	s := &source{
		tracker:   &tracker{Config: cfg, logger: task.Logger},
		dryRun:    task.DryRun,
		partition: map[string]any{"server": cfg.Events.Prefix},
	}
	if s.tables, err = ledger.Load[tracked.Table](cfg.Events.Prefix, task.Offsets); err != nil {
		return nil, err
	}
	if s.dryRun {
		cfg.MayLock = false
		return s, s.register(prometheus.NewRegistry(), s.tables)
	}
	if s.position, err = position.Parse(task.Offset(s.partition)); err != nil {
		return nil, err
	}
	cfg.Events.Clock = &cdc.Clock{Last: s.position.Made}
	// Debezium's offset has no position if its snapshot is unfinished.
	if task.Offset(s.partition) != nil && (cfg.Always || !s.position.Begun) {
		s.startOver()
	}
	if task.WasReset && task.Offset(s.partition) == nil {
		s.afterGap = cfg.Initial
		if !cfg.Initial {
			s.logger.Error("the offsets were reset and snapshot.mode takes no snapshot, so copies may lack changes; empty them and run moldau connect snapshot")
		}
	}
	return s, s.register(task.Metrics, s.tables)
}

func (s *source) startOver() {
	s.position = position.Position{Signals: s.position.Signals}
	s.afterGap = true
}

func (s *source) Poll(ctx context.Context) (batch connect.Batch, err error) {
	if s.stopped != nil {
		return batch, s.stopped
	}
	if !s.ready(ctx) {
		return batch, nil
	}
	if s.reader == nil {
		if s.reader, err = s.open(ctx); err != nil {
			s.reader = nil
			return s.fail(err)
		}
	}
	c, err := s.reader.read(ctx)
	if err != nil || c.last {
		s.closeReader()
	}
	if err != nil {
		return s.fail(err)
	}
	s.previewed = c.last
	batch = s.batch(c)
	if c.awaited && !s.dryRun {
		batch.Done = s.await()
	}
	return batch, nil
}

// ready reports whether there is something to read. Otherwise it has waited for a while.
func (s *source) ready(ctx context.Context) bool {
	if over := s.dryRun && (s.previewed || !s.Initial); !over && s.stored == nil {
		return true
	}
	select {
	case <-s.stored:
		s.stored = nil
		return true
	case <-ctx.Done():
	case <-time.After(pollWait):
	}
	return false
}

// await returns the Done of a batch that must be stored before the next is read.
func (s *source) await() func(connect.Receipt) {
	stored := make(chan struct{})
	s.stored = stored
	return func(r connect.Receipt) {
		if r.Err == nil {
			close(stored)
		}
	}
}

func (s *source) batch(c chunk) connect.Batch {
	if c.after == nil || s.dryRun {
		s.partial = s.partial || len(c.records) > 0
		batch := connect.Batch{Records: c.records, Partial: s.partial && !s.dryRun}
		if !batch.Partial {
			batch.Offsets = s.tables.TakeOffsets() // of requests
		}
		return batch
	}
	s.tables.Commit()
	c.after.Made = s.Events.Clock.Last
	s.position, s.partial, s.afterGap = *c.after, false, false
	return connect.Batch{
		Records: c.records,
		Offsets: append(s.tables.TakeOffsets(), connect.SourceOffset{Partition: s.partition, Offset: c.after.Offset()}),
	}
}

func (s *source) open(ctx context.Context) (r reader, err error) {
	db, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			db.Close()
		}
	}()
	if err := db.prepare(ctx); err != nil {
		return nil, err
	}
	switch {
	case s.position.Begun:
		err = s.resume(ctx, db.DB)
	case !s.Initial && s.afterGap:
		err = errors.New("the offset is from the middle of Debezium's snapshot; set snapshot.mode=initial to take that again")
	case !s.Initial:
		s.position, err = firstPosition(ctx, db.DB, s.FromOldest)
	}
	if err != nil {
		return nil, err
	}
	if !s.position.Begun || s.position.InSnapshot() {
		return openSnapshot(ctx, s.tracker, db, s.position, s.afterGap)
	}
	return openStream(ctx, s.tracker, db, s.position)
}

func (s *source) closeReader() {
	if s.reader != nil {
		s.reader.close()
		s.reader = nil
	}
}

func (s *source) Close() error {
	s.closeReader()
	return nil
}
