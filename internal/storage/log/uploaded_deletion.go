package log

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// deleteUploaded deletes all but the last of segs, which are the log's oldest segments, without
// raising the log start offset. It returns how many it deleted: it leaves those that recovery would
// still need to rebuild the leader epochs and the producer state.
func (l *Log) deleteUploaded(segs segmentList, reason string, cfg *Config, nowMs int64) (int, error) {
	n, err := l.checkpointOldest(segs)
	if err != nil || n == 0 {
		return 0, err
	}
	start := segs[n].Base()
	l.mu.Lock()
	current := *l.segments.Load()
	i := current.floor(start)
	// Tiering may have been turned off, or the log truncated, since the caller looked.
	r := l.Remote()
	valid := l.Err() == nil && l.config.Load().Tiered && r.Attached && !l.isHeld(r) && start <= r.End && i >= 0 && current[i] == segs[n]
	if valid && start > l.storedStart() {
		err = l.raiseStoredStartLocked(start, cfg, nowMs)
	}
	l.mu.Unlock()
	if err != nil || !valid {
		return 0, err
	}
	l.env.logger.Info("deleting local copies of uploaded segments", "log", l.tp, "segments", n,
		"bytes", segs[:n].sizeBytes(), "local_start", start, "reason", reason)
	if err := l.saveStart("deleting uploaded segments"); err != nil {
		return 0, err
	}
	return n, l.deleteSegmentsBelowStart(nowMs)
}

// checkpointOldest returns how many of segs, except the last, recovery no longer needs: the
// checkpointed recovery point has passed them, so their epochs are saved, and there is a producer
// snapshot at their end. It requests a sync for the others.
func (l *Log) checkpointOldest(segs segmentList) (int, error) {
	n := max(segs.floor(l.recoveryPoint()), 0)
	if n < len(segs)-1 {
		l.RequestSync()
	}
	if n == 0 {
		return 0, nil
	}
	saved, err := l.ensureSnapshot(segs[n].Base())
	if err != nil || !saved {
		return 0, err
	}
	if l.env.checkpointRecovery != nil {
		if err := l.env.checkpointRecovery(l); err != nil {
			return 0, l.ioError("deleting uploaded segments", err)
		}
	}
	return n, nil
}

// ensureSnapshot writes the producer snapshot at a synced offset unless it exists, and reports
// whether it does afterwards. A roll takes one, but a crash or a shutdown can drop that. A later
// snapshot would not do, because a truncation removes it.
func (l *Log) ensureSnapshot(at ids.Offset) (bool, error) {
	all, err := producer.ListSnapshots(l.env.fs, l.dir)
	if err != nil {
		return false, l.ioError("deleting uploaded segments", err)
	}
	if slices.Contains(all, at) {
		return true, nil
	}
	truncations := l.truncations.Load()
	snapshot, found, err := l.snapshotAt(at)
	if err != nil || !found {
		return false, err
	}
	l.syncing.Lock() // keeps truncations out
	defer l.syncing.Unlock()
	if l.Err() != nil || truncations != l.truncations.Load() {
		return false, nil
	}
	if err := snapshot.Write(l.env.fs, l.dir); err != nil {
		return false, l.ioError("deleting uploaded segments", err)
	}
	return true, nil
}

// snapshotAt rebuilds the producer state at an offset from an earlier snapshot and the batches that
// follow it. found is false if the segments do not cover the offset, or have changed meanwhile.
func (l *Log) snapshotAt(at ids.Offset) (snapshot producer.Snapshot, found bool, err error) {
	before := l.view()
	segs := *before.segments
	n := segs.floor(at)
	if n < 0 || at > l.EndOffset() {
		return producer.Snapshot{}, false, nil
	}
	var state producer.State
	ld := loader{log: l, segments: segs}
	err = ld.replayFromSnapshot(&state, at, at, func(*logSegment, segment.AbortedTxn) error { return nil })
	if before.truncations != l.truncations.Load() || slices.ContainsFunc(segs[:n+1], (*logSegment).Removed) {
		return producer.Snapshot{}, false, nil
	}
	if errors.Is(err, fs.ErrNotExist) { // a sync or a cleaning has removed an obsolete snapshot
		return producer.Snapshot{}, false, nil
	}
	if err != nil {
		return producer.Snapshot{}, false, l.readError(err)
	}
	return state.Snapshot(at), true, nil
}
