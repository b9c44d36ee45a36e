package log

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// snapshotEveryBytes is how much of a segment a crash may have recovery read again, by header, to
// know the producers: a checkpoint after so much takes a snapshot.
const snapshotEveryBytes = 64 << 20

// recoveryPoint returns the offset from which on the log is to be checked after a crash, for its
// checkpoint. Everything that recovery believes below it is durable first: batches by the syncs
// before, and now the index entries and leader epochs that belong to them.
func (l *Log) recoveryPoint() ids.Offset {
	l.checkpointing.Lock()
	defer l.checkpointing.Unlock()
	c, due := l.beginCheckpoint()
	if due {
		if err := l.writeCheckpoint(&c); err != nil {
			_ = l.ioError("checkpointing", err)
			c.to = 0
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if due && c.generation == l.truncations.Load() {
		l.mu.recovery = max(l.mu.recovery, c.to)
	}
	return l.mu.recovery
}

// lastRecoveryPoint returns what recoveryPoint did, or a truncation has left of it, and asks nothing of the disk.
func (l *Log) lastRecoveryPoint() ids.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.recovery
}

// checkpoint is what must be durable before the recovery point may move.
type checkpoint struct {
	to         ids.Offset
	generation uint64
	epochs     []byte // nil if unchanged
	active     *logSegment
}

func (l *Log) beginCheckpoint() (c checkpoint, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.to, c.generation, c.active = l.DurableEnd(), l.truncations.Load(), l.active()
	if l.Err() != nil || c.active == nil || l.isNobodysLocked() {
		return c, false
	}
	// A segment may have been sealed, its batches synced before, and its indexes not yet.
	segs := *l.segments.Load()
	for i := len(segs) - 2; i >= 0 && !segs[i].indexSynced; i-- {
		c.to = min(c.to, segs[i].Base())
	}
	if c.to <= l.mu.recovery {
		return c, false
	}
	if err := c.active.FlushIndexes(); err != nil {
		return c, false // the next checkpoint will do it
	}
	if l.mu.epochsChanged {
		c.epochs, l.mu.epochsChanged, l.mu.epochsSaved = l.mu.epochs.Encode(), false, true
	}
	// The next sync writes the snapshot, once all below it is durable: see mayBeginAt and wasLonger.
	if size := c.active.Size(); size-c.active.snapshotAt >= snapshotEveryBytes {
		l.mu.snapshots = append(l.mu.snapshots, l.mu.producers.Snapshot(l.EndOffset()))
		c.active.snapshotAt = size
	}
	return c, true
}

func (l *Log) writeCheckpoint(c *checkpoint) error {
	if c.epochs != nil {
		if err := vfs.ReplaceFile(l.env.fs, l.dir, epoch.CheckpointFile, c.epochs); err != nil {
			l.mu.Lock()
			l.mu.epochsChanged = true
			l.mu.Unlock()
			return err
		}
	}
	for _, suffix := range []string{segment.IndexSuffix, segment.TimeIndexSuffix} {
		if err := fileio.SyncFile(l.env.fs, c.active.Path(suffix)); err != nil && !c.active.Removed() {
			return err
		}
	}
	// An index whose name a crash has taken would be made again, and after a second crash be there
	// with nothing of it on the disk, while the recovery point says that it can be believed.
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}

// closeClean makes the log durable so that the next open has nothing to check, and ends it. Nobody
// may append meanwhile, or truncate: that waits for this, perhaps with a lock held that the hook of OnDurable takes here.
func (l *Log) closeClean() error {
	defer l.pauseCleaning()()
	if err := l.Err(); err != nil {
		l.closeAbrupt()
		return err
	}
	var err error
	if !l.isAsClosed() {
		if err = l.sealForClose(); err == nil {
			_, err = l.syncFiles()
		}
		if err == nil {
			err = l.finishClose()
		}
	}
	l.closeAbrupt()
	if err != nil {
		return fmt.Errorf("closing log %s: %w", l.dir, err)
	}
	return nil
}

// isAsClosed tells whether nothing has happened since a clean open.
func (l *Log) isAsClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.asClosed && !l.mu.epochsChanged && !l.mu.namesDirty
}

// sealForClose writes what is only in memory: the ends of the indexes and the producers.
func (l *Log) sealForClose() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return nil
	}
	active := segs[len(segs)-1]
	if err := l.sealLocked(active); err != nil {
		return err
	}
	active.dirty, active.indexDirty = true, true
	if len(segs) > 1 || l.mu.producers.Len() > 0 {
		l.mu.snapshots = []producer.Snapshot{l.mu.producers.Snapshot(l.EndOffset())} // the only one that an open will read
	}
	return nil
}

// finishClose makes the leader epochs durable, after the batches: a log that has them on the disk counts as synced. Then nothing is
// left that a crash could have harmed.
func (l *Log) finishClose() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active() == nil || l.isNobodysLocked() {
		return nil
	}
	if l.mu.epochsChanged {
		l.mu.epochsChanged = false
		if err := l.mu.epochs.Write(l.env.fs, l.dir); err != nil {
			return err
		}
	}
	l.mu.recovery = l.EndOffset()
	return nil
}

// closeAbrupt ends the log as a killed process would. Slices that are still held stay readable.
func (l *Log) closeAbrupt() {
	_ = l.fail(errLogGone)
	l.dropFiles()
}

// dropFiles gives up the log's open files, before its directory is renamed or removed.
func (l *Log) dropFiles() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range *l.segments.Load() {
		s.CloseFiles()
	}
	for _, d := range l.mu.dropped {
		d.CloseFiles()
	}
}
