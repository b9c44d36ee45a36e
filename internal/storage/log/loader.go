package log

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// loader rebuilds a log's in-memory state from its files, and repairs what a crash has left. It
// runs with Log.mu held, when a log is opened and during a truncation. Java: LogLoader.
type loader struct {
	log      *Log
	opts     openOptions
	names    []string // the files in the log's directory
	segments segmentList
	nowMs    int64
	end      ids.Offset // the end offset of what has been loaded so far
	changed  bool       // files were repaired
	replay   bool       // replay batches if there is no producer snapshot, even if clean
	scanned  bool       // batches above the recovery point were read, and must be synced

	// tentative keeps new index entries in memory, so that the caller can still discard them.
	tentative bool

	// epochsFound is set if the leader epoch checkpoint exists and has entries.
	epochsFound bool
	// epochsLost is set if that checkpoint is missing, although batches below the recovery point
	// exist.
	epochsLost bool

	// abortedBelow is the offset from which the transaction indexes were cut, and must be rebuilt.
	abortedBelow ids.Offset
}

// olderCopyAdvice covers a log restored from a backup, which ends below its recovery point.
const olderCopyAdvice = "if it was restored from an older copy, " + segment.RecoverAllAdvice

// run loads the segments, epochs and producer state, and syncs whatever it has recovered.
func (ld *loader) run() error {
	l := ld.log
	if err := ld.rejectOldFormat(); err != nil {
		return err
	}
	if err := ld.dropIfFirstSegmentLost(); err != nil {
		return err
	}
	if len(ld.segments) == 0 {
		ld.end = max(ld.opts.logStart, 0)
		if ld.end < ld.opts.recoveryPoint {
			return fmt.Errorf("%w: no segment is left, and the log was synced up to offset %d",
				ErrCorruptBelowRecovery, ld.opts.recoveryPoint)
		}
		ld.publish()
		l.mu.recovery = ld.end
		return nil
	}
	ld.end = ld.segments[0].Base()
	ld.noteGap(0, ld.end)
	if err := ld.rebuildLostAborts(); err != nil {
		return err
	}
	if err := ld.loadAll(); err != nil {
		return err
	}
	if ld.end < ld.opts.recoveryPoint && ld.opts.needsSyncedData() {
		return fmt.Errorf("%w: the log ends at offset %d, and was synced up to %d; %s",
			ErrCorruptBelowRecovery, ld.end, ld.opts.recoveryPoint, olderCopyAdvice)
	}
	if err := ld.checkSyncedTo(); err != nil {
		return err
	}
	if ld.epochsLost {
		if err := ld.rebuildEpochs(); err != nil {
			return err
		}
	}
	if ld.end < ld.opts.logStart {
		if err := ld.restartAtLogStart(); err != nil {
			return err
		}
	}
	ld.publish()
	if err := ld.loadProducers(); err != nil {
		return err
	}
	if ld.scanned || ld.changed {
		return ld.makeDurable()
	}
	l.mu.recovery = ld.end
	l.mu.cleanOnDisk = ld.opts.clean
	return nil
}

// dropIfFirstSegmentLost removes all segments if a crash lost the first one, which like the later
// ones was never synced. Retention cannot explain the gap, because it checkpoints the log start
// offset before it deletes a segment.
func (ld *loader) dropIfFirstSegmentLost() error {
	if ld.opts.clean || ld.opts.foreign || ld.log.env.checkpointStart == nil || len(ld.segments) == 0 ||
		ld.segments[0].Base() <= max(ld.opts.logStart, ld.opts.recoveryPoint) {
		return nil
	}
	if ld.opts.needsSyncedData() {
		return fmt.Errorf("%w: the first segment begins at offset %d, and the log at %d",
			ErrCorruptBelowRecovery, ld.segments[0].Base(), max(ld.opts.logStart, 0))
	}
	if ld.isUnregistered() {
		return nil
	}
	return ld.dropFrom(0)
}

// isUnregistered reports whether some broker has checkpointed the log, but this data directory has
// no recovery point for it. Either the log was copied here, or the checkpoint file was removed. See
// lowerRecovery.
func (ld *loader) isUnregistered() bool {
	return ld.log.env.checkpointStart != nil && !ld.opts.isListed() && ld.epochsFound
}

// mayBeginAt reports whether a segment above the recovery point may start after a gap. A producer
// snapshot at its base offset proves that everything below was synced, so compaction left the gap.
func (ld *loader) mayBeginAt(base ids.Offset) bool {
	return ld.opts.foreign || ld.isUnregistered() && slices.Contains(ld.names, segment.FileName(base, segment.SnapshotSuffix))
}

// hasSnapshotAboveEnd reports whether a producer snapshot proves that an unregistered log was
// synced beyond what has been loaded so far.
func (ld *loader) hasSnapshotAboveEnd() bool {
	return ld.isUnregistered() && slices.ContainsFunc(ld.names, func(name string) bool {
		at, suffix, ok := segment.ParseFileName(name)
		return ok && suffix == segment.SnapshotSuffix && at > ld.end
	})
}

// publish installs the loaded state in the log. It keeps the epochs below the start, which a remote
// log may hold.
func (ld *loader) publish() {
	l := ld.log
	start := max(ld.opts.logStart, 0)
	if len(ld.segments) > 0 {
		start = max(start, ld.segments[0].Base())
	}
	l.segments.Store(&ld.segments)
	l.start.Store(int64(start))
	l.checkpointedStart.Store(int64(start))
	l.end.Store(int64(ld.end))
	l.durable.Store(int64(ld.end))
	l.purge.end.Store(int64(ld.end))
	l.mu.syncedEnd = ld.end
	if ld.opts.cleaned <= ld.end { // otherwise the log was shortened since the last cleaning
		l.cleaned.Store(int64(ld.opts.cleaned))
	}
	l.highWatermark.Store(int64(max(start, min(ld.opts.highWatermark, ld.end))))
	if l.mu.epochs.TruncateFromEnd(ld.end) {
		l.mu.epochsChanged = true
	}
	l.latestEpoch.Store(int32(l.mu.epochs.Latest()))
}

// loadAll loads the segments in order. If the log must be truncated, it removes the later segments
// first. A segment that ends exactly at the recovery point is recovered too, because it may have
// been sealed after the checkpoint, which leaves the ends of its indexes unsynced.
func (ld *loader) loadAll() error {
	for i, s := range ld.segments {
		last := i == len(ld.segments)-1
		end := s.Size() // of the valid batches
		var err error
		if ld.opts.clean || !last && ld.segments[i+1].Base() < ld.opts.recoveryPoint {
			err = ld.loadSynced(s, last)
		} else {
			end, err = ld.recoverSegment(s, last)
		}
		if err != nil {
			return err
		}
		if end < s.Size() {
			if err := ld.checkTorn(i, end); err != nil {
				return err
			}
			if err := ld.dropFrom(i + 1); err != nil {
				return err
			}
			return ld.cutTail(s, end)
		}
		if last {
			break
		}
		next := ld.segments[i+1]
		synced := ld.opts.clean || next.Base() <= ld.opts.recoveryPoint
		if next.Base() < ld.end && synced {
			return fmt.Errorf("%w: segment %s overlaps the next segment", ErrCorruptBelowRecovery, s.Path(segment.LogSuffix))
		}
		if next.Base() < ld.end || next.Base() > ld.end && !synced && !ld.mayBeginAt(next.Base()) {
			if err := ld.checkTorn(i, end); err != nil {
				return err
			}
			return ld.dropFrom(i + 1)
		}
		ld.noteGap(ld.end, next.Base())
	}
	return nil
}

// dropFrom removes the segments from index i on, which follow a truncation point. It syncs the
// directory, because a segment that came back after a crash could appear to continue later appends.
func (ld *loader) dropFrom(i int) error {
	l := ld.log
	if i >= len(ld.segments) {
		return nil
	}
	if err := l.unlistLocked(ld.segments[i:]); err != nil {
		return err
	}
	for _, s := range ld.segments[i:] {
		l.env.logger.Warn("removing a segment beyond the end of the log", "segment", s.Path(segment.LogSuffix), "bytes", s.Size())
		s.CloseFiles()
		for _, suffix := range segment.Suffixes {
			if err := l.removeIfExists(s.Path(suffix)); err != nil {
				return err
			}
		}
	}
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	ld.segments = ld.segments[:i]
	ld.changed = true
	return nil
}

// restartAtLogStart empties the log at its log start offset, which a crash has left above the end
// offset. The records had been deleted, and only that deletion was durable.
func (ld *loader) restartAtLogStart() error {
	if err := ld.dropFrom(0); err != nil {
		return err
	}
	ld.end = ld.opts.logStart
	// The epochs of the records that were never written are unknown; see NeedsRemoteState.
	ld.log.mu.epochs.TruncateFromStart(ld.end)
	ld.log.mu.epochsChanged = true
	seg, err := ld.log.createSegmentLocked(ld.end, ld.log.config.Load(), ld.nowMs)
	if err != nil {
		return err
	}
	ld.segments = segmentList{seg}
	return nil
}

// makeDurable syncs what was found or repaired above the recovery point, and advances that to the
// end.
func (ld *loader) makeDurable() error {
	l := ld.log
	r := &l.syncing
	for _, s := range ld.segments {
		r.take(s)
	}
	r.names = true
	r.root = true
	r.metadata = l.mu.metadataDirty
	if err := l.syncRoundFiles(); err != nil {
		return err
	}
	r.segments = nil
	r.names = false
	r.root = false
	r.metadata = false
	l.mu.namesDirty = false
	l.mu.rootDirty = false
	l.mu.metadataDirty = false
	if l.mu.epochsChanged && !l.awaitsTopicIDLocked() {
		if err := l.mu.epochs.Write(l.env.fs, l.dir); err != nil {
			return err
		}
		l.mu.epochsChanged = false
		l.mu.epochsSaved = true
	}
	l.mu.recovery = ld.end
	return nil
}

// loadSynced loads a segment whose content is trusted. After a clean shutdown it does not even open
// a sealed one.
func (ld *loader) loadSynced(s *logSegment, last bool) error {
	switch {
	case s.indexMissing:
		return ld.rebuild(s)
	case last:
		return ld.loadActive(s)
	case ld.opts.clean:
		ld.end = max(ld.end, s.Base())
		return nil
	default:
		return ld.checkTail(s)
	}
}

// rebuild recreates the indexes of a synced segment from its batch headers.
func (ld *loader) rebuild(s *logSegment) error {
	l := ld.log
	l.env.logger.Warn("rebuilding the missing index of a segment", "segment", s.Path(segment.LogSuffix))
	s.BeginIndexRebuild()
	s.setCreated(l.config.Load(), ld.nowMs)
	pos, err := ld.scanHeaders(s, 0, math.MaxInt64)
	if err != nil || pos != s.Size() {
		return ld.corruptionAt(s, pos, err)
	}
	ld.changed = true // so that the new names are synced
	return s.FinishIndexRebuild()
}

// corruptionAt turns segment.ErrCorrupt in synced data into an ErrCorruptBelowRecovery with advice
// for the operator. It returns other errors unchanged.
func (ld *loader) corruptionAt(s *logSegment, pos int64, err error) error {
	if err != nil && !errors.Is(err, segment.ErrCorrupt) {
		return err
	}
	return fmt.Errorf("%w: segment %s at position %d: %w; restore the file from a copy, "+
		"or remove the partition's directory to discard its records "+
		"(an only replica then needs moldau partition leader --unclean)",
		ErrCorruptBelowRecovery, s.Path(segment.LogSuffix), pos, err)
}
