package log

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
)

// cleaningWorker cleans one log at a time until none is due.
type cleaningWorker struct {
	cleaner *logCleaner
	cfg     CleanerConfig
	skipped map[*Log]bool // logs that failed; this worker does not retry them
}

// chosenLog is a log that a worker has acquired for cleaning.
type chosenLog struct {
	log  *Log
	ctx  context.Context
	plan compact.Plan
	why  string
	end  func()
}

// candidate is a log that is due for cleaning.
type candidate struct {
	log   *Log
	ratio float64
}

// cleaningDue reports whether a plan should be carried out, and why. A stale log is due whatever its
// dirty ratio, because its consumers are served from the bucket meanwhile.
func (l *Log) cleaningDue(p *compact.Plan) (why string, due bool) {
	cfg := l.config.Load()
	if cfg.CompactPolicy && p.DirtyBytes > 0 && l.StaleBelow() > 0 {
		return "the remote log is compacted further", true
	}
	return p.Due(cfg.compaction())
}

// choose acquires the due log with the highest dirty ratio. It returns nil if there is none.
func (w *cleaningWorker) choose(now time.Time) *chosenLog {
	c := w.cleaner
	c.mu.Lock()
	defer c.mu.Unlock()
	var due []candidate
	for l := range c.store.All() {
		if !l.config.Load().CompactPolicy || l.uncleanable.Load() || w.skipped[l] || l.Err() != nil {
			continue
		}
		p, empty, err := l.planCleaning(now)
		if err != nil {
			w.handleFailure(l, cleaningStats{}, err)
			continue
		}
		if _, ok := l.cleaningDue(&p); ok && !empty {
			due = append(due, candidate{log: l, ratio: p.Ratio()})
		} else {
			l.recordCleaning(nil)
		}
	}
	slices.SortFunc(due, func(a, b candidate) int { return cmp.Compare(b.ratio, a.ratio) })
	for _, d := range due {
		if chosen := w.begin(d.log, now); chosen != nil {
			return chosen
		}
	}
	return nil
}

// begin acquires a log and plans its cleaning again, now that it cannot be truncated. It returns
// nil if the log is busy or no longer due.
func (w *cleaningWorker) begin(l *Log, now time.Time) *chosenLog {
	ctx, end, ok := l.beginCleaning(w.cleaner.ctx)
	if !ok {
		return nil
	}
	if p, empty, err := l.planCleaning(now); err == nil && !empty {
		if why, due := l.cleaningDue(&p); due {
			return &chosenLog{log: l, ctx: ctx, plan: p, why: why, end: end}
		}
	}
	end()
	return nil
}

func (w *cleaningWorker) work(chosen *chosenLog) {
	for chosen != nil {
		w.clean(chosen)
		chosen.end()
		if w.cleaner.ctx.Err() != nil {
			return
		}
		w.cfg = w.cleaner.store.cfg.Cleaner()
		if !w.cfg.Enable || w.cleaner.hasExcessWorkers(w.cfg.Threads) {
			return
		}
		chosen = w.choose(time.Now())
	}
}

func (w *cleaningWorker) clean(chosen *chosenLog) {
	l := chosen.log
	s := w.cleaner.store
	limits := w.cfg.limits()
	limits.throttle = func(ctx context.Context, n int64) error {
		if err := w.cleaner.throttle.Wait(ctx, n, func() float64 { return s.cfg.Cleaner().IOBytesPerSecond }); err != nil {
			return fmt.Errorf("%w: %w", errCleaningStopped, err)
		}
		return nil
	}
	limits.freeBytes = func() int64 { return s.freeForCleaning(l) }
	stats, err := l.clean(chosen.ctx, chosen.plan, &limits)
	if err != nil {
		w.handleFailure(l, stats, err)
		return
	}
	if err := s.dirOf(l).cleanedOffsets.write(); err != nil && l.Err() == nil {
		s.cfg.Logger.Warn("checkpoint failed; retrying", "dir", l.root, "file", cleanedCheckpoint, "cause", err)
	}
	s.cfg.Logger.Info("log compacted", "partition", l.tp.String(), "why", chosen.why,
		"dirty_from", stats.from, "dirty_to", stats.to, "keys", stats.keys,
		"records", stats.records, "records_kept", stats.kept,
		"bytes", stats.bytesRead, "bytes_kept", stats.bytesWritten, "dirty_bytes", stats.mapBytes,
		"segments", stats.segments, "segments_kept", stats.segmentsWritten, "took", stats.took.Round(time.Millisecond))
	if stats.keyless > 0 {
		s.cfg.Logger.Warn("compaction removed records without a key", "partition", l.tp.String(), "records", stats.keyless)
	}
}

// handleFailure handles the error of a cleaning. Temporary errors are retried later, a disk fault
// takes the directory offline, and any other error marks the log as uncleanable.
func (w *cleaningWorker) handleFailure(l *Log, stats cleaningStats, err error) {
	if w.skipped == nil {
		w.skipped = make(map[*Log]bool)
	}
	w.skipped[l] = true
	logger := w.cleaner.store.cfg.Logger
	switch {
	case l.Err() != nil: // already reported when it went offline, or it was deleted
	case errors.Is(err, errCleaningStopped), errors.Is(err, segment.ErrRemoved):
		logger.Debug("compaction stopped; retrying", "partition", l.tp.String(), "cause", err)
	case isExhausted(err):
		logger.Warn("compaction ran out of disk space or file descriptors; retrying", "partition", l.tp.String(), "cause", err)
	case isDiskFault(err):
		_ = l.ioError("compacting", err) // takes the directory offline, which logs the error
	default:
		l.uncleanable.Store(true)
		l.recordCleaning(err) // it may come from planning
		advice := "Restore its directory from a backup or another replica (docs/operate/backup.md#damaged-files)"
		if errors.Is(err, errSegmentOverflow) {
			advice = "No data is lost: copy it to a topic with smaller segment.bytes"
		}
		logger.Error("partition cannot be compacted and is skipped until this broker restarts; other partitions are not affected. "+advice,
			"partition", l.tp.String(), "dir", l.dir, "dirty_from", stats.from, "cause", err)
		if l.env.damaged != nil && errors.Is(err, segment.ErrCorrupt) {
			l.env.damaged(l, err)
		}
	}
}

// isDiskFault reports whether err comes from the file system, rather than from the content of a
// file.
func isDiskFault(err error) bool {
	var broken *invariant.Violation
	if errors.As(err, &broken) || errors.Is(err, segment.ErrCorrupt) {
		return false
	}
	var path *fs.PathError
	var link *os.LinkError
	return errors.As(err, &path) || errors.As(err, &link)
}
