package log

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
)

// CleanerConfig is what the broker says of compaction; the names are Kafka's.
type CleanerConfig struct {
	Enable            bool    // log.cleaner.enable
	Threads           int     // log.cleaner.threads: logs cleaned at a time
	DedupeBufferBytes int64   // log.cleaner.dedupe.buffer.size, of all threads: keys that are looked at at once
	LoadFactor        float64 // log.cleaner.io.buffer.load.factor: how much of it is used
	IOBufferBytes     int     // log.cleaner.io.buffer.size, of all threads
	IOBytesPerSecond  float64 // log.cleaner.io.max.bytes.per.second, read and written
	Backoff           time.Duration
}

// DefaultCleanerConfig returns Kafka's defaults.
func DefaultCleanerConfig() CleanerConfig {
	return CleanerConfig{
		Enable:            true,
		Threads:           1,
		DedupeBufferBytes: 128 << 20,
		LoadFactor:        0.9,
		IOBufferBytes:     512 << 10,
		IOBytesPerSecond:  math.MaxFloat64,
		Backoff:           15 * time.Second,
	}
}

const (
	// backoffMin keeps housekeeping from looking through the logs all the time.
	backoffMin = 10 * time.Millisecond
	// settingsInterval is how soon whoever waits notices that the settings have changed.
	settingsInterval = time.Second
)

// ioBufferMin is what a cleaning reads and writes at once at least.
const ioBufferMin = 4096

// limits is each thread's part.
func (c *CleanerConfig) limits() cleaningLimits {
	threads := max(1, c.Threads)
	return cleaningLimits{
		mapBytes: c.DedupeBufferBytes / int64(threads),
		mapLoad:  min(1, max(0.01, c.LoadFactor)),
		ioBytes:  max(ioBufferMin, c.IOBufferBytes/threads/2),
	}
}

// logCleaner compacts the logs of a store in the background. Java: LogCleaner, LogCleanerManager.
//
// Goroutines: up to log.cleaner.threads while there is a log to clean, none else. Buffers are theirs.
// Locks: mu, a leaf but for choosing, which looks at logs and so takes their locks.
type logCleaner struct {
	store *Store
	ctx   context.Context // ends with the store
	stop  context.CancelFunc
	pace  pace
	last  time.Time // when housekeeping looked through the logs

	working sync.WaitGroup
	mu      struct {
		sync.Mutex // held while one log is chosen: no two workers compare the same logs
		workers    int
	}
}

func newLogCleaner(s *Store) *logCleaner {
	c := &logCleaner{store: s}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// close stops what is being cleaned.
func (c *logCleaner) close() {
	c.stop()
	c.working.Wait()
}

// look begins to clean if it is time and a log is dirty enough, and returns when to call it again.
func (c *logCleaner) look(now time.Time) time.Duration {
	cfg := c.store.cfg.Cleaner()
	backoff := max(cfg.Backoff, backoffMin)
	if left := backoff - now.Sub(c.last); left > 0 {
		return min(left, settingsInterval)
	}
	c.last = now
	if cfg.Enable && c.ctx.Err() == nil {
		c.rollOverdue(now)
		c.begin(cfg, now)
	}
	return min(backoff, settingsInterval)
}

// rollOverdue rolls the active segments that hold records older than max.compaction.lag.ms. They
// are cleaned once the roll has synced them.
func (c *logCleaner) rollOverdue(now time.Time) {
	for l := range c.store.All() {
		if err := l.rollIfOverdue(now.UnixMilli()); err != nil && l.Err() == nil {
			c.store.cfg.Logger.Warn("rolling a segment for max.compaction.lag.ms failed; retrying", "partition", l.tp.String(), "cause", err)
		}
	}
}

// begin has as many logs cleaned as are dirty enough, or as there may be threads.
func (c *logCleaner) begin(cfg CleanerConfig, now time.Time) {
	for c.addWorker(cfg.Threads) {
		w := &cleaningWorker{cleaner: c, cfg: cfg}
		l, end := w.choose(now)
		if l == nil {
			c.removeWorker()
			break
		}
		c.working.Go(func() {
			defer c.removeWorker()
			w.work(l, end)
		})
	}
}

func (c *logCleaner) addWorker(most int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.workers >= most {
		return false
	}
	c.mu.workers++
	return true
}

func (c *logCleaner) removeWorker() {
	c.mu.Lock()
	c.mu.workers--
	c.mu.Unlock()
}

// crowded tells whether more workers are there than there may be.
func (c *logCleaner) crowded(most int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.workers > most
}

// cleaningWorker cleans one log after the other until none is dirty enough.
type cleaningWorker struct {
	cleaner *logCleaner
	cfg     CleanerConfig
	given   map[*Log]bool // up until the next look
}

// chosenLog is a log whose cleaning has begun.
type chosenLog struct {
	log  *Log
	ctx  context.Context
	plan compact.Plan
	why  string
	end  func()
}

// candidate is a log that could be cleaned.
type candidate struct {
	log   *Log
	ratio float64
}

// choose begins the cleaning of the log that is dirtiest by ratio, nil where none is due.
func (w *cleaningWorker) choose(now time.Time) (*chosenLog, func()) {
	c := w.cleaner
	c.mu.Lock()
	defer c.mu.Unlock()
	var due []candidate
	for l := range c.store.All() {
		if !l.config.Load().CompactPolicy || l.uncleanable.Load() || w.given[l] || l.Err() != nil {
			continue
		}
		p, empty, err := l.planCleaning(now)
		if err != nil {
			w.giveUp(l, cleaningStats{}, err)
			continue
		}
		if empty {
			continue
		}
		if _, ok := p.Due(l.config.Load().compaction()); ok {
			due = append(due, candidate{l, p.Ratio()})
		}
	}
	slices.SortFunc(due, func(a, b candidate) int { return cmp.Compare(b.ratio, a.ratio) })
	for _, d := range due {
		if chosen := w.begin(d.log, now); chosen != nil {
			return chosen, chosen.end
		}
	}
	return nil, nil
}

// begin takes a log, and looks again now that it does not get shorter any more.
func (w *cleaningWorker) begin(l *Log, now time.Time) *chosenLog {
	ctx, end, ok := l.beginCleaning(w.cleaner.ctx)
	if !ok {
		return nil
	}
	if p, empty, err := l.planCleaning(now); err == nil && !empty {
		if why, due := p.Due(l.config.Load().compaction()); due {
			return &chosenLog{l, ctx, p, why, end}
		}
	}
	end()
	return nil
}

func (w *cleaningWorker) work(chosen *chosenLog, end func()) {
	for chosen != nil {
		w.clean(chosen)
		end()
		if w.cleaner.ctx.Err() != nil {
			return
		}
		w.cfg = w.cleaner.store.cfg.Cleaner()
		if !w.cfg.Enable || w.cleaner.crowded(w.cfg.Threads) {
			return
		}
		chosen, end = w.choose(time.Now())
	}
}

func (w *cleaningWorker) clean(chosen *chosenLog) {
	l, s := chosen.log, w.cleaner.store
	limits := w.cfg.limits()
	limits.throttle = func(ctx context.Context, n int64) error {
		return w.cleaner.pace.wait(ctx, n, func() float64 { return s.cfg.Cleaner().IOBytesPerSecond })
	}
	limits.freeBytes = func() int64 { return s.freeForCleaning(l) }
	stats, err := l.clean(chosen.ctx, chosen.plan, &limits)
	if err != nil {
		w.giveUp(l, stats, err)
		return
	}
	if err := s.dirOf(l).cleanedOffsets.write(); err != nil && l.Err() == nil {
		s.cfg.Logger.Warn("checkpoint failed; retrying", "dir", l.root, "file", cleanedCheckpoint, "cause", err)
	}
	s.cfg.Logger.Info("log compacted", "partition", l.tp.String(), "why", chosen.why,
		"dirty_from", stats.from, "dirty_to", stats.to, "keys", stats.keys,
		"records", stats.records, "records_kept", stats.kept,
		"bytes", stats.bytesRead, "bytes_kept", stats.bytesWritten, "dirty_bytes", stats.mapBytes,
		"segments", stats.segments, "segments_kept", stats.made, "took", stats.took.Round(time.Millisecond))
	if stats.keyless > 0 {
		s.cfg.Logger.Warn("compaction removed records without a key", "partition", l.tp.String(), "records", stats.keyless)
	}
}

// giveUp judges why a cleaning did not end.
func (w *cleaningWorker) giveUp(l *Log, stats cleaningStats, err error) {
	if w.given == nil {
		w.given = make(map[*Log]bool)
	}
	w.given[l] = true
	logger := w.cleaner.store.cfg.Logger
	switch {
	case l.Err() != nil: // told when it failed, or it was deleted
	case errors.Is(err, errCleaningStopped), errors.Is(err, segment.ErrRemoved):
		logger.Debug("compaction stopped; retrying", "partition", l.tp.String(), "cause", err)
	case exhausted(err):
		logger.Warn("compaction ran out of disk space or file descriptors; retrying", "partition", l.tp.String(), "cause", err)
	case isDiskFault(err):
		_ = l.ioError("compacting", err) // fails the directory, which tells
	default:
		l.uncleanable.Store(true)
		advice := "Restore its directory from a backup or another replica"
		if errors.Is(err, errOutgrown) {
			advice = "No data is lost: copy it to a topic with smaller segment.bytes"
		}
		logger.Error("partition cannot be compacted and is skipped until this broker restarts; other partitions are not affected. "+advice,
			"partition", l.tp.String(), "dir", l.dir, "dirty_from", stats.from, "cause", err)
		if l.env.damaged != nil && errors.Is(err, segment.ErrCorrupt) {
			l.env.damaged(l, err)
		}
	}
}

// isDiskFault tells an error of the file system from one about what files hold.
func isDiskFault(err error) bool {
	var broken *invariant.Violation
	if errors.As(err, &broken) || errors.Is(err, segment.ErrCorrupt) {
		return false
	}
	var path *fs.PathError
	var link *os.LinkError
	return errors.As(err, &path) || errors.As(err, &link)
}

// freeForCleaning returns how much a cleaning may write without taking the directory's last room.
func (s *Store) freeForCleaning(l *Log) int64 {
	free, _, err := s.cfg.FS.Usage(l.root)
	if err != nil {
		return math.MaxInt64 // what is wrong with the disk shows where it is written
	}
	return int64(min(free, math.MaxInt64)) - ResumeReserveFactor*max(0, s.cfg.ReservedBytes)
}

// pace keeps what all cleanings read and write below so many bytes a second.
type pace struct {
	mu struct {
		sync.Mutex           // leaf
		owed       float64   // bytes that had not had their time at since
		since      time.Time // of the last change
	}
}

// wait returns when n more bytes may have been read or written, by the rate of each moment.
func (p *pace) wait(ctx context.Context, n int64, bytesPerSecond func() float64) error {
	if n <= 0 {
		return ctx.Err()
	}
	for more := float64(n); ; more = 0 {
		rate := bytesPerSecond()
		if !(rate > 0) || rate >= math.MaxInt64 {
			return ctx.Err()
		}
		owed := p.owe(more, rate)
		if owed == 0 {
			return nil
		}
		timer := time.NewTimer(time.Duration(min(owed/rate, settingsInterval.Seconds())*float64(time.Second)) + 1)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return fmt.Errorf("%w: %w", errCleaningStopped, ctx.Err())
		}
	}
}

// owe adds to the bytes that have yet to have their time, and returns how many these are now.
func (p *pace) owe(more, bytesPerSecond float64) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.mu.owed = more + max(0, p.mu.owed-now.Sub(p.mu.since).Seconds()*bytesPerSecond)
	p.mu.since = now
	return p.mu.owed
}
