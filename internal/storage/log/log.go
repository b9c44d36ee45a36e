package log

import (
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/producer"
)

// Log is the log of one partition replica: an ordered list of segments, of which the last is the
// active segment and receives the appends. It is safe for concurrent use. A Store creates and
// closes it, and the partition decides what is appended and where the high watermark is. A log that
// was never appended to has no directory, so an idle partition costs no files.
//
// # Offsets
//
//	StartOffset       the first offset that clients may read (the log start offset)
//	LocalStartOffset  the first of those that is stored on this broker's disk
//	LastStableOffset  the end of what read_committed consumers may read
//	HighWatermark     the end of what is replicated, and of what consumers may read
//	DurableEnd        the end of what is synced
//	EndOffset         the offset of the next record (the log end offset)
//
// These invariants hold whenever mu is not held:
//
//	StartOffset <= LocalStartOffset <= EndOffset
//	StartOffset <= LastStableOffset <= HighWatermark <= EndOffset
//	recovery point <= DurableEnd <= EndOffset
//
// The two start offsets differ only if the partition has a remote log; see SetRemote.
//
// The high watermark and the durable end are independent of each other: a record can be replicated
// before it is synced, or the other way round.
//
// # Concurrency
//
// Appends are serialized by mu and hold it during their write, but never during a sync. Reads do
// not take mu, so a stalled write does not block consumers. They use the atomic offsets and an
// immutable segment list. A writer publishes bytes before the segment's size, and the size before
// the end offset. Only a truncation changes published bytes, and it increments truncations first,
// so a read that sees that counter change discards its result and retries.
//
// The locks, in the order in which they are taken:
//
//   - cleaning is held during a cleaning. A truncation or deletion cancels the cleaning, which
//     checks for that at every batch, and then takes the lock.
//   - syncing is held during a sync, so that a truncation can wait for it.
//   - checkpointing is held while the recovery point advances, or the manifest or the hints
//     are written.
//   - mu guards the in-memory state. It is held during I/O only for the write of an append and for
//     rare operations: a roll, a truncation, and renaming segments.
//   - waiting, purge.mu and the locks of package segment are leaves.
//
// # Failure
//
// After an I/O error that leaves its files in doubt, a log goes offline for good, and Err returns
// the cause. A failed sync is never retried, because the kernel may have dropped the dirty pages.
//
// Java: UnifiedLog.
type Log struct {
	env  *logEnv
	tp   ids.TopicPartition
	id   ids.TopicID
	root string // the data directory
	dir  string // the partition's directory in it

	config  atomic.Pointer[Config]
	offline atomic.Pointer[offline]

	// segments is replaced under mu, and never modified in place.
	segments atomic.Pointer[segmentList]

	// truncations changes with every truncation. It is incremented under mu, after the end offset
	// and the segment's size are lowered and before the file is cut. A read that overlaps a change
	// is retried, and a sync that overlaps one does not advance the durable end.
	truncations atomic.Uint64

	// remote is nil if the partition has never had a remote log.
	remote atomic.Pointer[remoteState]
	// trimDueMs is the wall clock time at which housekeeping should call trim.
	trimDueMs atomic.Int64

	// These are written under mu, except for highWatermark.
	start         atomic.Int64 // see storedStart
	end           atomic.Int64
	durable       atomic.Int64
	highWatermark atomic.Int64
	latestEpoch   atomic.Int32

	// unstable is the first offset of the oldest transaction that is open, or whose marker is not
	// below the high watermark yet. It is noUnstable if there is none. Written under mu.
	unstable atomic.Int64
	// pendingMarker is the first such marker, or noUnstable. When the high watermark passes it,
	// unstable must be recomputed. Written under mu.
	pendingMarker atomic.Int64

	// abortedPending is set while mu.aborted may have entries, so that readers rarely take mu.
	abortedPending atomic.Bool

	// checkpointedStart is the stored start offset that would survive a crash. Only segments below it
	// may be deleted.
	checkpointedStart atomic.Int64

	// cleaned is the first dirty offset: the cleaner has processed everything below it. Cleanings
	// and truncations write it.
	cleaned atomic.Int64
	purge   purgeState
	// uncleanable is set after a cleaning has failed on the log's content. The cleaner then skips
	// the log until the broker restarts.
	uncleanable atomic.Bool
	cleaningErr atomic.Pointer[error] // see CompactionErr

	// damageReportedMs is the wall clock time at which a read last reported damage, or 0.
	damageReportedMs atomic.Int64

	onDurable atomic.Pointer[func(end ids.Offset)] // may be set while a sync is running

	// dirAssignmentPending is set from a move between data directories until the controller has
	// recorded the new directory. It mirrors the existence of assignmentPendingFile.
	dirAssignmentPending atomic.Bool

	droppedBytes atomic.Int64 // of the dropped segments whose files still exist

	// These two are set while the log is opened, and are constant afterwards.
	gap    Gap  // see noteGap
	idLost bool // partition.metadata is missing, although the log was synced or is Kafka's

	mu struct {
		sync.Mutex
		producers producer.State
		epochs    epoch.Cache

		epochsChanged bool            // epochs differs from its checkpoint file
		epochsSaved   bool            // that file may have entries
		aborted       []pendingAbort  // not written to a transaction index yet
		dropped       []*droppedFiles // renamed to .deleted, and waiting to be removed

		// recovery is the recovery point: recovery after a crash starts here. Batches, index
		// entries and leader epochs below it are synced.
		recovery ids.Offset

		stopCleaning func() // cancels the running cleaning; nil if there is none
		cleanPauses  int    // while positive, no cleaning starts

		cleanOnDisk     bool // the files are unchanged since closeClean left them
		dirExists       bool // dir has been created
		nameTakenLogged bool // it was logged that a foreign file prevents creating dir

		// What the next sync has to cover, in addition to the dirty segments.
		metadataDirty bool                // partition.metadata
		namesDirty    bool                // the entries of dir
		rootDirty     bool                // the entry for dir in root
		snapshots     []producer.Snapshot // taken by rolls and checkpoints, and not written yet

		syncedEnd      ids.Offset // the end offset when the last sync began
		unflushedSince int64      // wall clock ms of the first append since then, or 0
		lagRolledMs    int64      // wall clock ms of the last roll by rollIfOverdue
		appendedMs     int64      // timestamp of the last batch with LogAppendTime
	}

	// waiting serves the goroutines that wait in Sync.
	waiting struct {
		sync.Mutex               // leaf
		moved      chan struct{} // closed when the durable end advances; nil if no one waits
		blocked    error         // why the last sync could not begin, or nil
		since      time.Time     // when syncs became blocked
	}

	cleaning      sync.Mutex
	syncing       syncRound // includes its own lock
	checkpointing sync.Mutex
	listed        []ids.Offset // the segments that the manifest may list; guarded by checkpointing
	hinted        savedHints   // guarded by checkpointing
}

// noUnstable is the value of Log.unstable and Log.pendingMarker if there is no such offset.
const noUnstable = math.MaxInt64

// newLog returns an empty log. It does no I/O.
func newLog(env *logEnv, root string, tp ids.TopicPartition, id ids.TopicID, cfg Config) *Log {
	l := &Log{env: env, tp: tp, id: id, root: root, dir: filepath.Join(root, tp.String())}
	l.config.Store(env.shareConfig(cfg))
	l.segments.Store(new(segmentList))
	l.unstable.Store(noUnstable)
	l.pendingMarker.Store(noUnstable)
	l.purge.limit.Store(int64(NoPurgeLimit))
	l.latestEpoch.Store(int32(ids.NoLeaderEpoch))
	return l
}

// TopicPartition returns the partition that the log belongs to.
func (l *Log) TopicPartition() ids.TopicPartition { return l.tp }

// TopicID returns the id of the log's topic, which distinguishes it from deleted topics of that
// name.
func (l *Log) TopicID() ids.TopicID { return l.id }

// Dir returns the partition's directory. It may not exist before the first append.
func (l *Log) Dir() string { return l.dir }

// DataDir returns the data directory that contains Dir.
func (l *Log) DataDir() string { return l.root }

// Config returns the log's current configuration.
func (l *Log) Config() Config { return *l.config.Load() }

// SetConfig replaces the configuration, which takes effect with the next append or retention pass.
// If it turns compaction off, or tiering or a link on, no record is compacted away against that after it
// returns.
func (l *Log) SetConfig(cfg Config) {
	old := l.config.Swap(l.env.shareConfig(cfg))
	if old.CompactPolicy && (!cfg.CompactPolicy || cfg.Tiered && !old.Tiered || cfg.Linked && !old.Linked) {
		l.mu.Lock()
		l.stopCleaningLocked()
		l.mu.Unlock()
	}
	if cfg.Tiered {
		l.requestTrim()
	}
}

// StartOffset returns the log start offset: the first offset that the partition retains. Use it for
// anything that clients or other replicas see.
func (l *Log) StartOffset() ids.Offset {
	stored := l.storedStart() // first: it passes the remote start only once there is remote data
	r := l.remote.Load()
	switch {
	case r == nil:
		return stored
	case r.hasData():
		return min(max(r.Start, r.advanced), l.EndOffset())
	}
	return min(max(r.Start, stored), l.EndOffset())
}

// LocalStartOffset returns the first retained offset that is in this log's segments. Use it to
// decide what Read and the other lookups can serve. Java: UnifiedLog.localLogStartOffset.
func (l *Log) LocalStartOffset() ids.Offset {
	start := l.StartOffset()
	return max(start, l.storedStart())
}

// storedStart returns the start offset that the checkpoints record. It is LocalStartOffset, except
// that it follows the start of the remote log only once housekeeping has deleted the records.
func (l *Log) storedStart() ids.Offset { return ids.Offset(l.start.Load()) }

// EndOffset returns the log end offset, which the next record will get.
func (l *Log) EndOffset() ids.Offset { return ids.Offset(l.end.Load()) }

// DurableEnd returns the offset below which everything is synced.
func (l *Log) DurableEnd() ids.Offset { return ids.Offset(l.durable.Load()) }

// HighWatermark returns the high watermark.
func (l *Log) HighWatermark() ids.Offset {
	hw := ids.Offset(l.highWatermark.Load())
	if l.remote.Load() == nil {
		return hw
	}
	return max(hw, l.StartOffset()) // the remote log's start may have passed it
}

// SetHighWatermark sets the high watermark, clamped to the local start and the log end offset.
func (l *Log) SetHighWatermark(hw ids.Offset) {
	hw = max(l.LocalStartOffset(), min(hw, l.EndOffset()))
	l.highWatermark.Store(int64(hw))
	// The lock is taken only if a marker has become committed, and not for every open transaction,
	// because an append may hold it while the disk stalls.
	if ids.Offset(l.pendingMarker.Load()) < hw {
		l.mu.Lock()
		l.updateUnstableLocked()
		l.mu.Unlock()
	}
}

// LastStableOffset returns the end of what a read_committed consumer may see. It is the first
// offset of the oldest transaction that has not ended below the high watermark, clamped to the log
// start offset and the high watermark.
func (l *Log) LastStableOffset() ids.Offset {
	return min(l.HighWatermark(), max(l.StartOffset(), ids.Offset(l.unstable.Load())))
}

// CleanedOffset returns the offset below which the log has been compacted, or 0 if it never was.
func (l *Log) CleanedOffset() ids.Offset { return ids.Offset(l.cleaned.Load()) }

// SizeBytes returns the total size of the log's segments, without indexes.
func (l *Log) SizeBytes() int64 { return l.segments.Load().sizeBytes() }

// active returns the active segment, or nil if the log has no segments.
func (l *Log) active() *logSegment {
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return nil
	}
	return segs[len(segs)-1]
}
