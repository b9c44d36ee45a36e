package log

import (
	"fmt"

	"github.com/moldau/moldau/internal/storage/producer"
)

// closeClean syncs and closes the log, so that the next open needs no recovery. The caller must
// prevent concurrent appends and truncations. A truncation would wait for this call, possibly while
// it holds a lock that the OnDurable callback needs.
func (l *Log) closeClean() error {
	defer l.pauseCleaning()()
	if err := l.Err(); err != nil {
		l.closeAbrupt()
		return err
	}
	var err error
	if !l.isCleanOnDisk() {
		err = l.sealForClose()
		if err == nil {
			_, err = l.syncFiles()
		}
		if err == nil {
			err = l.finishClose()
		}
	}
	if err == nil {
		err = l.saveHints()
	}
	l.closeAbrupt()
	if err != nil {
		return fmt.Errorf("closing log %s: %w", l.dir, err)
	}
	return nil
}

// isCleanOnDisk reports whether the log is unchanged since it was opened after a clean shutdown.
func (l *Log) isCleanOnDisk() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.cleanOnDisk && !l.mu.epochsChanged && !l.mu.namesDirty
}

// sealForClose writes the buffered index entries and takes a producer snapshot.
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
	active.dirty = true
	active.indexDirty = true
	if len(segs) > 1 || l.mu.producers.Len() > 0 {
		// Pending snapshots are dropped, because the next open reads only the newest.
		l.mu.snapshots = []producer.Snapshot{l.mu.producers.Snapshot(l.EndOffset())}
	}
	return nil
}

// finishClose writes the leader epochs and moves the recovery point to the end. It must follow the
// sync of the batches, because a log with checkpointed epochs counts as synced.
func (l *Log) finishClose() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active() == nil || l.awaitsTopicIDLocked() {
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

// closeAbrupt closes the log without writing anything, as if the process was killed. Slices that
// are still held remain readable.
func (l *Log) closeAbrupt() {
	_ = l.fail(errLogClosed)
	l.dropFiles()
}

// dropFiles closes the log's cached files, before its directory is renamed or removed.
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
