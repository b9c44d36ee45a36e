package log

import (
	"log/slog"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// logEnv holds the dependencies and callbacks that the logs of one data directory share.
type logEnv struct {
	fs     vfs.FS
	files  *segment.FileCache
	logger *slog.Logger
	sync   syncRequester

	// deleting and removing limit the logs that take segments out, and that remove their files.
	deleting, removing turns

	// rescanned is set if every open reads all batches of the log. Files that can be rebuilt from
	// the batches and the caller's topic id are then not synced.
	rescanned bool

	// failDir reports that a data directory is unreliable. It may be called with Log.mu held, so it
	// must not block or take a log's lock. It may be nil.
	failDir func(root string, err error)
	// checkpointStart makes l.storedStart durable. It is called without Log.mu. If it is nil, only
	// the base offset of the first segment survives a restart.
	checkpointStart func(l *Log) error
	// checkpointRecovery makes l.recoveryPoint durable before a truncation shortens the log below
	// the checkpointed value. It is called without Log.mu, and is nil if there is no checkpoint.
	checkpointRecovery func(l *Log) error
	// checkpointCleaned makes l.CleanedOffset durable before a truncation. It is called with only
	// Log.cleaning and Log.syncing held, and is nil if there is no checkpoint.
	checkpointCleaned func(l *Log) error
	// keepManifests is StoreConfig.KeepManifests. If it is nil, no manifests or hints are written.
	keepManifests func() bool
	// claimInodes fails if there are too few for another partition directory. It may be nil.
	claimInodes func() error
	// onNoSpace receives the error of a write that found the disk full. It must not block, and may
	// be nil.
	onNoSpace func(error)
	// damaged reports damage in an open log. It may be called with Log.mu held, so it must not
	// block or take a log's lock. It may be nil.
	damaged func(l *Log, cause error)
	// full makes appends fail, which keeps the remaining disk space for deletions and metadata.
	full atomic.Bool

	// short is set while the disk is nearly full; see dataDir.relieve.
	short atomic.Bool
	// mayDeleteUploaded is StoreConfig.MayDeleteUploaded, and may be nil.
	mayDeleteUploaded func() bool
	// checkUploaded is StoreConfig.CheckUploaded, and may be nil.
	checkUploaded func(l *Log, from, end ids.Offset) Presence
	// wakeHousekeeping makes the store check its disks now. It does not block, and may be nil.
	wakeHousekeeping func()

	lastConfig atomic.Pointer[Config] // see shareConfig
}

// shareConfig returns a copy of cfg that must not be modified. The logs of a topic are configured one
// after another, and so share one.
func (e *logEnv) shareConfig(cfg Config) *Config {
	if last := e.lastConfig.Load(); last != nil && *last == cfg {
		return last
	}
	shared := new(cfg)
	e.lastConfig.Store(shared)
	return shared
}

func (e *logEnv) mayDelete() bool { return e.mayDeleteUploaded != nil && e.mayDeleteUploaded() }

func (e *logEnv) keepsManifests() bool { return e.keepManifests != nil && e.keepManifests() }

// syncRequester is a log's view of the group commit.
type syncRequester interface {
	// request schedules a call of the log's syncFiles. It does not block, and Log.mu may be held.
	request(l *Log)
	// here calls the log's syncFiles on the caller's goroutine, or does nothing and returns false.
	here(l *Log) bool
}
