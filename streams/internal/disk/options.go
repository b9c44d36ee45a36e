package disk

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"runtime"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	minMemoryBytes   = 2 << 20
	maxMemTableBytes = 64 << 20
	bloomBitsPerKey  = 10
	// Larger tables have filter blocks that push too much else out of a small cache.
	maxTableBytes = 8 << 20
)

// memorySizes divides the memory. Pebble takes its memtables, of which there are at most three (one
// filling, one flushing and one kept for reuse), out of the cache's size. The eighth that remains is
// for what Pebble does not count: open tables, compactions and the rounding of allocations.
func memorySizes(memory int64) (cache, memTable int64) {
	memory = max(memory, minMemoryBytes)
	return memory - memory/8, min(memory/6, maxMemTableBytes)
}

func (e *engine) options(fs vfs.FS, cfg Config) *pebble.Options {
	cache, memTable := memorySizes(cfg.MemoryBytes)
	o := &pebble.Options{
		FS:                 &guardFS{FS: fs, fail: e.fail},
		Logger:             logger{cfg.Logger, e.fail},
		FormatMajorVersion: pebble.FormatTableFormatV6,
		DisableWAL:         true,
		CacheSize:          cache,
		MemTableSize:       uint64(memTable),
		// Nothing can interrupt a write that Pebble stalls, so the throttle stalls them instead.
		MemTableStopWritesThreshold: math.MaxInt32,
		L0StopWritesThreshold:       math.MaxInt32,
		MaxManifestFileSize:         4 << 20,
		CompactionConcurrencyRange:  func() (int, int) { return 1, max(1, runtime.GOMAXPROCS(0)/4) },
		EventListener: &pebble.EventListener{
			BackgroundError: e.fail,
			DataCorruption:  func(info pebble.DataCorruptionInfo) { e.fail(info.Details) },
			CompactionEnd:   func(pebble.CompactionInfo) { e.throttle.compactionEnded() },
		},
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
		o.TargetFileSizes[i] = min(int64(2<<20)<<i, maxTableBytes)
	}
	return o
}

// logger sends Pebble's log to slog.
type logger struct {
	log  *slog.Logger
	fail func(error)
}

func (l logger) Infof(format string, args ...any)  { l.logf(slog.LevelDebug, format, args) }
func (l logger) Errorf(format string, args ...any) { l.logf(slog.LevelWarn, format, args) }

func (l logger) logf(level slog.Level, format string, args []any) {
	if ctx := context.Background(); l.log.Enabled(ctx, level) {
		l.log.Log(ctx, level, "storage engine", "message", fmt.Sprintf(format, args...))
	}
}

// Fatalf stops the engine and returns. guardFS keeps a failing disk away from those callers that
// cannot go on from here.
func (l logger) Fatalf(format string, args ...any) {
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			l.fail(err)
			return
		}
	}
	l.fail(fmt.Errorf(format, args...))
}
