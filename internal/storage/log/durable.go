package log

import (
	"context"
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

// syncRound is what one sync has to make durable. What a round that did not finish has left is
// part of the next.
type syncRound struct {
	sync.Mutex // held by the syncer while it uses the rest, and by truncations

	end        ids.Offset
	generation uint64
	segments   []syncSegment // oldest first
	snapshots  []producer.Snapshot
	listable   segmentList // for the manifest; nil unless names
	err        error       // of what had to be written first
	metadata   bool
	names      bool
	root       bool

	again atomic.Bool // a sync that could not begin will be asked for again
}

type syncSegment struct {
	*logSegment
	log, indexes, txn bool
}

// take makes what is dirty of a segment part of the round. Log.mu is held.
func (r *syncRound) take(s *logSegment) {
	if s.needsSync() {
		r.segments = append(r.segments, syncSegment{logSegment: s, log: s.dirty, indexes: s.indexDirty, txn: s.txnDirty})
		s.dirty, s.indexDirty, s.txnDirty = false, false, false
		s.syncedBytes = s.Size()
	}
}

func (s *logSegment) needsSync() bool { return s.dirty || s.indexDirty || s.txnDirty }

const (
	// syncRetry is how long a sync waits that could not begin for want of descriptors or room.
	syncRetry = 100 * time.Millisecond
	// syncPatience is for how long Sync waits for one that cannot.
	syncPatience = time.Second
)

// ErrSyncWaits says that there is no descriptor, or no room for a file, that a sync needs first. What has been appended is as it was, and the
// sync is tried again by itself.
var ErrSyncWaits = errors.New("sync is waiting for disk space or file descriptors")

// notWritten is want of room for a file that a sync has to write first. It has cost nothing, and passes.
type notWritten struct{ error }

func (e notWritten) Unwrap() error { return e.error }

func beforeSync(err error) error {
	if exhausted(err) {
		return notWritten{err}
	}
	return err
}

// syncFiles makes everything appended before the call durable, tells whoever waits for it,
// and returns the durable end. An error of a sync takes the data directory offline: what it
// has lost is not known, so it is never tried again.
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
	l.tellDurable(end)
	return l.DurableEnd(), err
}

// dirtyEnd begins a sync: it returns the end that is durable once everything written so far is.
// A sync of the whole file system and markDurable follow. The syncer alone calls these two and
// syncFiles, one at a time.
func (l *Log) dirtyEnd() ids.Offset {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.Err() != nil {
		return l.DurableEnd()
	}
	return l.beginSync()
}

// markDurable finishes a sync begun with dirtyEnd, now that the whole file system has been synced.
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
	end = min(end, l.syncing.end) // a truncation began, and ended, a sync of its own since
	if err != nil {
		_ = l.syncError(err)
	} else {
		l.endSync(end)
	}
	l.syncing.Unlock()
	l.tellDurable(end)
}

// syncError is ioError, but that running out of room is no excuse for a sync: the bytes were accepted before. One that
// could not begin leaves its round to the next, which follows soon.
func (l *Log) syncError(err error) error {
	if l.gone() {
		return l.Err()
	}
	if errors.As(err, new(notWritten)) || noDescriptor(err) {
		if !l.syncing.again.Swap(true) {
			time.AfterFunc(syncRetry, func() {
				l.syncing.again.Store(false)
				l.RequestSync()
			})
		}
		l.noteStuck(err)
		return l.ioError("syncing", err)
	}
	err = l.fail(fmt.Errorf("syncing: %w", err))
	if l.env.failDir != nil {
		l.env.failDir(l.root, err)
	}
	return err
}

// beginSync makes everything that is not durable part of the round.
func (l *Log) beginSync() ids.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.syncing
	r.end, r.generation = l.EndOffset(), l.truncations.Load()
	r.err = beforeSync(l.flushAbortedLocked())
	l.mu.syncedEnd, l.mu.unflushedSince = r.end, 0
	r.snapshots = append(r.snapshots, l.mu.snapshots...)
	l.mu.snapshots = nil
	r.metadata = r.metadata || l.mu.metadataDirty
	r.names = r.names || l.mu.namesDirty
	r.root = r.root || l.mu.rootDirty
	l.mu.metadataDirty, l.mu.namesDirty, l.mu.rootDirty = false, false, false
	if r.names {
		r.listable = l.listable()
	}
	// What is dirty is the end of the list: it became dirty in order.
	segs := *l.segments.Load()
	first := len(segs) - 1
	for ; first > 0 && segs[first-1].needsSync(); first-- {
	}
	for _, s := range segs[max(first, 0):] {
		r.take(s)
	}
	return r.end
}

// endSync empties the round and raises the durable end, unless a truncation came between.
func (l *Log) endSync(end ids.Offset) {
	l.noteStuck(nil)
	r := &l.syncing
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range r.segments {
		s.indexSynced = s.indexSynced || s.indexes
		s.SetUnsynced(s.dirty) // appended to while the sync ran
	}
	clear(r.segments)
	r.segments, r.snapshots, r.listable = r.segments[:0], nil, nil
	r.metadata, r.names, r.root = false, false, false
	if r.generation == l.truncations.Load() && end > l.DurableEnd() {
		l.durable.Store(int64(end))
	}
}

// tellDurable wakes who waits for the durable end, and calls the hook, if it has reached end.
func (l *Log) tellDurable(end ids.Offset) {
	if l.DurableEnd() < end {
		return
	}
	l.wakeSyncWaiters()
	if f := l.onDurable.Load(); f != nil {
		(*f)(l.DurableEnd())
	}
}

// syncRoundFiles syncs the files and then the names of the round.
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

// writeSnapshots writes the producer snapshots of the round's rolls, durably. Those that checkpoints and clean stops have left within a segment go once
// the one behind it is sealed, too: until then a crash or a truncation would have much read again without them.
func (l *Log) writeSnapshots() error {
	for i := range l.syncing.snapshots {
		p := &l.syncing.snapshots[i]
		if err := p.Write(l.env.fs, l.dir); err != nil {
			return beforeSync(err) // the next try writes a new file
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

// syncSegment syncs what is dirty of a segment. One that retention or a truncation has dropped
// meanwhile promises nothing.
func (l *Log) syncSegment(s syncSegment) error {
	var err error
	if s.log {
		var h *segment.Handle
		if h, err = s.Open(); err == nil {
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

// OnDurable has f called with the new durable end after each successful sync, by the
// syncer, without locks held. A sync that ends at the same time may not call f.
func (l *Log) OnDurable(f func(end ids.Offset)) { l.onDurable.Store(&f) }

// RequestSync asks the group commit to make durable what has been appended, and does not wait.
func (l *Log) RequestSync() { l.env.sync.request(l) }

// SyncHere makes durable what has been appended, as RequestSync does, but on the caller's goroutine
// if no sync of this log is running and no other log waits for one. Otherwise it does not wait.
func (l *Log) SyncHere() {
	if !l.env.sync.here(l) {
		l.RequestSync()
	}
}

// noteStuck notes why a sync could not begin, nil where it did, for those who wait for one.
func (l *Log) noteStuck(err error) {
	l.waiting.Lock()
	if l.waiting.stuck == nil {
		l.waiting.since = time.Now()
	}
	l.waiting.stuck = err
	l.waiting.Unlock()
	if err != nil {
		l.wakeSyncWaiters()
	}
}

// stuck tells whether no sync can begin, and with an error that this lasts.
func (l *Log) stuck() (bool, error) {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	if err := l.waiting.stuck; err != nil && time.Since(l.waiting.since) >= syncPatience {
		return true, fmt.Errorf("%s: %w: %w", l.tp, ErrSyncWaits, err)
	}
	return l.waiting.stuck != nil, nil
}

// Sync returns once everything appended before the call is durable, or with ErrSyncWaits. A lock that the hook of OnDurable takes
// may not be held.
func (l *Log) Sync() error { return l.syncUntil(context.Background()) }

// syncUntil is Sync for one who may be told to stop waiting.
func (l *Log) syncUntil(ctx context.Context) error {
	target, generation := l.syncTarget()
	for {
		moved := l.durableMoves() // before looking, so that no move is missed
		if err := l.Err(); err != nil {
			return err
		}
		if _, now := l.syncTarget(); now != generation || l.DurableEnd() >= target {
			return nil // a truncation took what was to be synced, or it is
		}
		stuck, err := l.stuck()
		if err != nil {
			return err
		}
		if !stuck { // or it is asked for again anyhow
			l.RequestSync()
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l *Log) syncTarget() (end ids.Offset, generation uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.EndOffset(), l.truncations.Load()
}

// durableMoves returns a channel that is closed when the durable end moves next, or the log fails.
func (l *Log) durableMoves() <-chan struct{} {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	if l.waiting.moved == nil {
		l.waiting.moved = make(chan struct{})
	}
	return l.waiting.moved
}

func (l *Log) wakeSyncWaiters() {
	l.waiting.Lock()
	defer l.waiting.Unlock()
	if l.waiting.moved != nil {
		close(l.waiting.moved)
		l.waiting.moved = nil
	}
}

// unsyncedMax is how much of a log may wait for the kernel to write it, where nobody else waits for that. A crash has it read again.
const unsyncedMax = 64 << 20

// unsyncedBytes returns how much of the active segment no sync has made durable.
func (l *Log) unsyncedBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.active()
	if a == nil || !a.dirty {
		return 0
	}
	return a.Size() - a.syncedBytes
}

// flushDue tells whether flush.ms wants a sync now.
func (l *Log) flushDue(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	since := l.mu.unflushedSince
	return since != 0 && now.UnixMilli()-since >= l.config.Load().FlushMs
}
