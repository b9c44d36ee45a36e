package log

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// snapshotEveryBytes limits the batch headers that recovery replays to rebuild the producer state.
// A checkpoint takes a snapshot once the active segment has grown by this much.
const snapshotEveryBytes = 64 << 20

// recoveryPoint advances the recovery point as far as possible, and returns it for the checkpoint
// file. Recovery trusts everything below it. Earlier syncs have made the batches durable, and this
// call does the same for their index entries and leader epochs.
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
	// This follows beginCheckpoint, so that the hints count every abort below the recovery point.
	// Compaction changes them even if the recovery point stays where it is.
	if err := l.saveHintsLocked(); err != nil {
		_ = l.ioError("checkpointing", err)
		c.to = 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if due && c.generation == l.truncations.Load() {
		l.mu.recovery = max(l.mu.recovery, c.to)
	}
	return l.mu.recovery
}

// lastRecoveryPoint returns the current recovery point without advancing it. It does no I/O.
func (l *Log) lastRecoveryPoint() ids.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.recovery
}

// checkpoint is the work that must be durable before the recovery point can advance.
type checkpoint struct {
	to         ids.Offset
	generation uint64
	epochs     []byte // nil if unchanged
	active     *logSegment
}

func (l *Log) beginCheckpoint() (c checkpoint, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.to = l.DurableEnd()
	c.generation = l.truncations.Load()
	c.active = l.active()
	if l.Err() != nil || c.active == nil || l.awaitsTopicIDLocked() {
		return c, false
	}
	// A segment that was sealed after its batches were synced may still have unsynced indexes.
	segs := *l.segments.Load()
	for i := len(segs) - 2; i >= 0 && !segs[i].indexSynced; i-- {
		c.to = min(c.to, segs[i].Base())
	}
	if c.to <= l.mu.recovery {
		return c, false
	}
	if err := c.active.FlushIndexes(); err != nil {
		return c, false // the next checkpoint retries
	}
	if l.mu.epochsChanged {
		c.epochs = l.mu.epochs.Encode()
		l.mu.epochsChanged = false
		l.mu.epochsSaved = true
	}
	// The next sync writes the snapshot, after all batches below it are durable. mayBeginAt and
	// hasSnapshotAboveEnd rely on that order.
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
	// The index names must be durable too. Otherwise a crash could lose an index, and a second
	// crash could leave its rebuilt copy empty, although the recovery point says that it is valid.
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}
