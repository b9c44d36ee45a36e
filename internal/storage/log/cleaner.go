package log

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/throttle"
)

// CleanerConfig holds the broker's configs for the log cleaner. The comments name Kafka's configs.
type CleanerConfig struct {
	Enable            bool    // log.cleaner.enable
	Threads           int     // log.cleaner.threads: logs that are cleaned concurrently
	DedupeBufferBytes int64   // log.cleaner.dedupe.buffer.size: the offset maps of all threads
	LoadFactor        float64 // log.cleaner.io.buffer.load.factor: the load factor of those maps
	IOBufferBytes     int     // log.cleaner.io.buffer.size: the buffers of all threads
	IOBytesPerSecond  float64 // log.cleaner.io.max.bytes.per.second: reads plus writes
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
	// backoffMin is the minimum interval between two scans for dirty logs.
	backoffMin = 10 * time.Millisecond
	// settingsInterval is the longest time until a waiting goroutine notices a config change.
	settingsInterval = time.Second
)

// ioBufferMin is the minimum size of a cleaning's read and write buffers.
const ioBufferMin = 4096

// limits returns one thread's share of the buffers.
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
// The store's periodic task calls maybeStart, which starts up to log.cleaner.threads workers if
// logs are due. Each worker repeatedly takes the log with the highest dirty ratio and runs a
// cleaner on it, and exits when no log is due. Offset maps and buffers belong to one cleaning, so
// an idle broker spends no goroutines or memory on compaction.
//
// Log.cleaning ensures that only one worker cleans a log. A failure affects only that log, unless
// the disk has failed; see handleFailure.
//
// mu is held while a worker chooses a log, which takes the locks of logs. It is a leaf otherwise.
type logCleaner struct {
	store    *Store
	ctx      context.Context // cancelled when the store closes
	stop     context.CancelFunc
	throttle throttle.Throttle
	last     time.Time // of the last scan for dirty logs

	working sync.WaitGroup
	mu      struct {
		sync.Mutex // also makes workers choose their logs one at a time
		workers    int
	}
}

func newLogCleaner(s *Store) *logCleaner {
	c := &logCleaner{store: s}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// close cancels the running cleanings and waits for the workers.
func (c *logCleaner) close() {
	c.stop()
	c.working.Wait()
}

// maybeStart starts workers if the backoff has passed and a log is due. It returns the delay until
// it should be called again.
func (c *logCleaner) maybeStart(now time.Time) time.Duration {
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

// rollOverdue rolls the active segments that hold stale records, or records older than
// max.compaction.lag.ms. They are cleaned once the roll has synced them.
func (c *logCleaner) rollOverdue(now time.Time) {
	for l := range c.store.All() {
		err := l.rollIfOverdue(now.UnixMilli())
		if err == nil {
			err = l.rollIfStale(now.UnixMilli())
		}
		if err != nil && l.Err() == nil {
			c.store.cfg.Logger.Warn("rolling a segment for compaction failed; retrying", "partition", l.tp.String(), "cause", err)
		}
	}
}

// begin starts one worker for each log that is due, up to the number of threads.
func (c *logCleaner) begin(cfg CleanerConfig, now time.Time) {
	for c.addWorker(cfg.Threads) {
		w := &cleaningWorker{cleaner: c, cfg: cfg}
		chosen := w.choose(now)
		if chosen == nil {
			c.removeWorker()
			break
		}
		c.working.Go(func() {
			defer c.removeWorker()
			w.work(chosen)
		})
	}
}

func (c *logCleaner) addWorker(limit int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.workers >= limit {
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

// hasExcessWorkers reports whether there are more workers than the limit, which may have been
// lowered.
func (c *logCleaner) hasExcessWorkers(limit int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.workers > limit
}
