package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// syncRound is the work of one sync. If a round cannot finish, its work is carried over to the
// next.
type syncRound struct {
	sync.Mutex // guards the other fields; held during a sync or a truncation

	end        ids.Offset
	generation uint64
	segments   []syncSegment // oldest first
	snapshots  []producer.Snapshot
	listable   segmentList // segments for the manifest; nil unless names is set
	err        error       // from the writes that must precede the sync
	metadata   bool        // sync partition.metadata
	names      bool        // sync the partition's directory
	root       bool        // sync the data directory

	again atomic.Bool // a retry of a blocked sync is scheduled
}

// syncSegment is a segment and the files of it that a round must sync.
type syncSegment struct {
	*logSegment
	log, indexes, txn bool
}

// take moves a segment's dirty flags into the round. The caller holds Log.mu.
func (r *syncRound) take(s *logSegment) {
	if s.needsSync() {
		r.segments = append(r.segments, syncSegment{logSegment: s, log: s.dirty, indexes: s.indexDirty, txn: s.txnDirty})
		s.dirty = false
		s.indexDirty = false
		s.txnDirty = false
		s.syncedBytes = s.Size()
	}
}

func (s *logSegment) needsSync() bool { return s.dirty || s.indexDirty || s.txnDirty }

const (
	// syncRetry is the delay before retrying a sync that lacked file descriptors or disk space.
	syncRetry = 100 * time.Millisecond
	// syncBlockedTimeout is how long Sync waits while syncs are blocked in that way.
	syncBlockedTimeout = time.Second
)

// deferredSyncError is a lack of resources for a write that precedes a sync. Unlike a failure of
// the sync itself it loses no data, so the sync can be retried.
type deferredSyncError struct{ error }

func (e deferredSyncError) Unwrap() error { return e.error }

func deferIfExhausted(err error) error {
	if isExhausted(err) {
		return deferredSyncError{error: err}
	}
	return err
}

// syncFiles makes everything that was appended before the call durable, notifies the waiters, and
// returns the durable end. A failed sync takes the data directory offline and is never retried,
// because it is unknown what was lost.
func (l *Log) syncFiles() (ids.Offset, error) {
	l.syncing.Lock()
	if err := l.Err(); err != nil {
		l.syncing.Unlock()
		return l.DurableEnd(), err
	}
	end := l.beginSync()
	err := l.syncRoundFiles()
	if err != nil {
		err = l.syncError(err)
	} else {
		l.endSync(end)
	}
	l.syncing.Unlock()
	l.notifyDurable(end)
	return l.DurableEnd(), err
}

// dirtyEnd begins a sync by syncfs, and returns the end offset that it will make durable.
// markDurable completes it. Only the group commit calls these two and syncFiles, one at a time.
func (l *Log) dirtyEnd() ids.Offset {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.Err() != nil {
		return l.DurableEnd()
	}
	return l.beginSync()
}

// markDurable completes a sync that dirtyEnd began, after the file system has been synced.
func (l *Log) markDurable(end ids.Offset) {
	l.syncing.Lock()
	if l.Err() != nil {
		l.syncing.Unlock()
		return
	}
	err := l.syncing.err
	if err == nil {
		err = l.writeSnapshots()
	}
	if err == nil {
		err = l.listRound()
	}
	end = min(end, l.syncing.end) // a truncation may have run its own sync since
	if err != nil {
		_ = l.syncError(err)
	} else {
		l.endSync(end)
	}
	l.syncing.Unlock()
	l.notifyDurable(end)
}

// syncError is ioError for a sync. Here a full disk is fatal too, because the bytes were already
// accepted. Only a sync that could not begin is retried, after syncRetry.
func (l *Log) syncError(err error) error {
	if l.isClosed() {
		return l.Err()
	}
	if errors.As(err, new(deferredSyncError)) || isOutOfDescriptors(err) {
		if !l.syncing.again.Swap(true) {
			time.AfterFunc(syncRetry, func() {
				l.syncing.again.Store(false)
				l.RequestSync()
			})
		}
		l.setSyncBlocked(err)
		return l.ioError("syncing", err)
	}
	return l.failWithDir(fmt.Errorf("syncing: %w", err))
}

// beginSync adds everything that is not durable to the round, and returns the log end offset.
func (l *Log) beginSync() ids.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.syncing
	r.end = l.EndOffset()
	r.generation = l.truncations.Load()
	r.err = deferIfExhausted(l.flushAbortedLocked())
	l.mu.syncedEnd = r.end
	l.mu.unflushedSince = 0
	r.snapshots = append(r.snapshots, l.mu.snapshots...)
	l.mu.snapshots = nil
	r.metadata = r.metadata || l.mu.metadataDirty
	r.names = r.names || l.mu.namesDirty
	r.root = r.root || l.mu.rootDirty
	l.mu.metadataDirty = false
	l.mu.namesDirty = false
	l.mu.rootDirty = false
	if r.names {
		r.listable = l.listable()
	}
	// Segments become dirty in order, so the dirty ones are a suffix of the list.
	segs := *l.segments.Load()
	first := len(segs) - 1
	for first > 0 && segs[first-1].needsSync() {
		first--
	}
	for _, s := range segs[max(first, 0):] {
		r.take(s)
	}
	return r.end
}

// endSync clears the round and advances the durable end, unless a truncation has intervened.
func (l *Log) endSync(end ids.Offset) {
	l.setSyncBlocked(nil)
	r := &l.syncing
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range r.segments {
		s.indexSynced = s.indexSynced || s.indexes
		s.SetUnsynced(s.dirty) // true if it was appended to during the sync
	}
	clear(r.segments)
	r.segments = r.segments[:0]
	r.snapshots = nil
	r.listable = nil
	r.metadata = false
	r.names = false
	r.root = false
	if r.generation == l.truncations.Load() && end > l.DurableEnd() {
		l.durable.Store(int64(end))
	}
}

// notifyDurable wakes the waiters and calls the OnDurable callback, if the durable end has reached
// end.
func (l *Log) notifyDurable(end ids.Offset) {
	if l.DurableEnd() < end {
		return
	}
	l.wakeSyncWaiters()
	if f := l.onDurable.Load(); f != nil {
		(*f)(l.DurableEnd())
	}
}

// syncRoundFiles syncs the round's files, and then the directories that name them.
func (l *Log) syncRoundFiles() error {
	r := &l.syncing
	if r.err != nil {
		return r.err
	}
	if r.metadata && !l.env.rescanned {
		if err := fileio.SyncFile(l.env.fs, filepath.Join(l.dir, partitionMetadataFile)); err != nil {
			return err
		}
	}
	for _, s := range r.segments {
		if err := l.syncSegment(s); err != nil {
			return err
		}
	}
	if err := l.writeSnapshots(); err != nil {
		return err
	}
	if r.names {
		if err := l.env.fs.SyncDir(l.dir); err != nil {
			return fmt.Errorf("syncing directory %s: %w", l.dir, err)
		}
	}
	if r.root {
		if err := l.env.fs.SyncDir(l.root); err != nil {
			return fmt.Errorf("syncing directory %s: %w", l.root, err)
		}
	}
	return l.listRound()
}

// writeSnapshots durably writes the round's producer snapshots. It also removes the snapshots that
// checkpoints and clean shutdowns left inside an older segment, once the following segment is
// sealed too. Until then they shorten the replay after a crash or truncation.
func (l *Log) writeSnapshots() error {
	for i := range l.syncing.snapshots {
		p := &l.syncing.snapshots[i]
		if err := p.Write(l.env.fs, l.dir); err != nil {
			return deferIfExhausted(err) // the retry writes a new file
		}
		segs := *l.segments.Load()
		if last := segs.floor(p.Offset - 1); last > 0 {
			if err := l.removeSnapshotsWithin(segs[last-1].Base(), segs[last].Base()); err != nil {
				return err
			}
		}
	}
	l.syncing.snapshots = nil
	return nil
}

// syncSegment syncs the dirty files of a segment. Missing files are not an error if retention or a
// truncation has removed the segment in the meantime.
func (l *Log) syncSegment(s syncSegment) error {
	var err error
	if s.log {
		var h *segment.Handle
		h, err = s.Open()
		if err == nil {
			err = h.Sync()
			h.Release()
		}
	}
	for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
		if err == nil && s.indexes && !l.env.rescanned {
			err = fileio.SyncFile(l.env.fs, s.Path(suffix))
		}
	}
	if err == nil && s.txn {
		err = fileio.SyncFile(l.env.fs, s.Path(segment.TxnIndexSuffix))
	}
	if err != nil && s.Removed() && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("syncing segment %s: %w", s.Path(segment.LogSuffix), err)
	}
	return nil
}
