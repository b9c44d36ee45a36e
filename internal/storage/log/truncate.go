package log

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// TruncateTo removes the records from offset o on, including the whole batch that contains o. A
// follower or Raft member calls it to discard records that its leader does not have. The result is
// durable when it returns. The caller must prevent concurrent appends. Java: UnifiedLog.truncateTo.
func (l *Log) TruncateTo(o ids.Offset) error {
	if err := l.Err(); err != nil {
		return err
	}
	if o < 0 {
		return fmt.Errorf("truncating %s to offset %d, which is negative", l.tp, o)
	}
	if o >= l.EndOffset() {
		l.dropUnwrittenEpochs()
		return nil
	}
	defer l.pauseCleaning()()
	if o < l.LocalStartOffset() {
		return l.truncateFully(l.emptiedAt(o))
	}
	nothingLeft, err := l.truncate(o)
	if err != nil {
		return err
	}
	if nothingLeft {
		return l.truncateFully(l.emptiedAt(o))
	}
	return nil
}

// emptiedAt returns where a truncation to o restarts the log if it leaves no local batch. With
// remote data the producer state at o is unknown, so the log must begin again from the remote log.
func (l *Log) emptiedAt(o ids.Offset) ids.Offset {
	if l.Remote().hasData() {
		return l.StartOffset()
	}
	return min(o, l.LocalStartOffset())
}

// dropUnwrittenEpochs removes the epochs in which this replica was the leader but appended nothing.
// The new leader does not have them, so it would report a divergence on every fetch.
func (l *Log) dropUnwrittenEpochs() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trimEpochsLocked()
	if l.mu.epochs.TruncateFromEnd(l.EndOffset()) {
		l.mu.epochsChanged = l.mu.dirExists
		l.latestEpoch.Store(int32(l.mu.epochs.Latest()))
	}
}

// TruncateFullyAndStartAt removes every record, and sets both start offsets and the end offset to
// o. The result is durable when it returns. The caller must prevent concurrent appends.
func (l *Log) TruncateFullyAndStartAt(o ids.Offset) error {
	if err := l.Err(); err != nil {
		return err
	}
	if o < 0 {
		return fmt.Errorf("truncating %s to start at offset %d, which is negative", l.tp, o)
	}
	defer l.pauseCleaning()()
	return l.truncateFully(o)
}

func (l *Log) truncateFully(o ids.Offset) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if err := l.Err(); err != nil { // the log may have been deleted in the meantime
		return err
	}
	if err := l.lowerCleanedOffset(o); err != nil {
		return err
	}
	if err := l.lowerRecovery(0); err != nil {
		return err
	}
	if err := l.unlist(*l.segments.Load()); err != nil {
		return l.unlistFailed("truncating", err)
	}
	// A higher log start offset is saved before the segments are removed, and a lower one after.
	// Either way, segments that survive a crash do not bring deleted records back.
	rises := o >= l.storedStart()
	return l.failPartialTruncation(l.replaceAllSegments(l.resetInMemory(o), o, rises))
}

// replaceAllSegments durably replaces the given segments with one empty segment at o. rises is set
// if the log start offset did not decrease.
func (l *Log) replaceAllSegments(segs segmentList, o ids.Offset, rises bool) error {
	if rises {
		if err := l.saveStart("truncating"); err != nil {
			return err
		}
	}
	if err := l.dropNewest(segs); err != nil {
		return l.ioError("truncating", err)
	}
	if err := l.createFirstSegment(o); err != nil {
		return l.ioError("truncating", err)
	}
	if err := l.syncTruncation(); err != nil || rises {
		return err
	}
	return l.saveStart("truncating")
}

// failPartialTruncation handles an error of a truncation that has already changed the log. Even a
// temporary error marks the log as damaged, so that it is replicated again, because its end offset
// and producer state no longer match its files.
func (l *Log) failPartialTruncation(err error) error {
	if err == nil || l.Err() != nil {
		return err
	}
	// The cause is not wrapped, so that the result does not look like a temporary error.
	return l.failDamaged(fmt.Errorf("%w: a truncation failed partway: %v", segment.ErrCorrupt, err))
}

// lowerCleanedOffset makes everything from o on dirty, and checkpoints that before the log is
// shortened. Otherwise later appends would count as cleaned after a crash, and a tombstone could be
// removed before the value that it deletes. The caller holds cleaning.
func (l *Log) lowerCleanedOffset(o ids.Offset) error {
	l.purge.lowerMapEnd(o)
	was := l.cleaned.Load()
	if was <= int64(o) {
		return nil
	}
	l.cleaned.Store(int64(o))
	if l.env.checkpointCleaned == nil {
		return nil
	}
	if err := l.env.checkpointCleaned(l); err != nil {
		l.cleaned.Store(was)
		return l.ioError("truncating", err)
	}
	return nil
}

// lowerRecovery lowers the recovery point to at most o, and checkpoints it before the log is
// shortened, because a log that ends below its recovery point counts as damaged.
//
// A log with checkpointed leader epochs but no recovery point is loaded as a complete copy from
// elsewhere, even if a crash lost some of its segments. The log must therefore end up with a
// recovery point, or without that checkpoint.
func (l *Log) lowerRecovery(o ids.Offset) error {
	l.mu.Lock()
	l.truncations.Add(1)
	l.mu.cleanOnDisk = false
	l.durable.Store(min(l.durable.Load(), int64(o)))
	was := l.mu.recovery
	epochsSaved := l.mu.epochsSaved
	l.mu.recovery = min(was, o)
	l.mu.Unlock()
	l.wakeSyncWaiters()
	if was <= o && !epochsSaved || l.env.checkpointRecovery == nil {
		return nil
	}
	err := l.env.checkpointRecovery(l)
	if err != nil {
		l.mu.Lock()
		// The checkpoint still has the old value, so the next truncation must lower it again.
		l.mu.recovery = max(l.mu.recovery, was)
		l.mu.Unlock()
	} else {
		err = l.clearOrphanEpochs()
	}
	if err != nil {
		return l.ioError("truncating", err)
	}
	return nil
}

// clearOrphanEpochs empties the leader epoch checkpoint of a log that has no recovery point. The
// epochs are written again with the next recovery point.
func (l *Log) clearOrphanEpochs() error {
	l.mu.Lock()
	orphaned := l.mu.epochsSaved && l.mu.recovery == 0
	l.mu.epochsChanged = l.mu.epochsChanged || orphaned
	l.mu.Unlock()
	if !orphaned {
		return nil
	}
	if err := new(epoch.Cache).Write(l.env.fs, l.dir); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.epochsSaved = false
	return nil
}

// syncTruncation syncs the log. The caller holds syncing.
func (l *Log) syncTruncation() error {
	end := l.beginSync()
	if err := l.syncRoundFiles(); err != nil {
		return l.syncError(err)
	}
	l.endSync(end)
	return nil
}

// dropNewest drops segments that are no longer in the list. syncTruncation makes that durable. If
// an earlier crash leaves one of them after a hole, recovery removes it.
func (l *Log) dropNewest(segs segmentList) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropLocked(segs, time.Now().UnixMilli())
}

// truncate drops the segments above o and cuts the one that contains o. If no batch at or above the
// local start offset would remain, it cuts nothing and returns nothingLeft.
func (l *Log) truncate(o ids.Offset) (nothingLeft bool, err error) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if err := l.Err(); err != nil { // the log may have been deleted in the meantime
		return false, err
	}
	segs := *l.segments.Load()
	n := segs.floor(o)
	if n < 0 { // retention has deleted that segment in the meantime
		return true, nil
	}
	if err := l.lowerCleanedOffset(segs[n].Base()); err != nil {
		return false, err
	}
	if err := l.lowerRecovery(segs[n].Base()); err != nil {
		return false, err
	}
	if err := l.unlist(segs[n:]); err != nil { // includes segs[n], which may become empty
		return false, l.unlistFailed("truncating", err)
	}
	if nothingLeft, err := l.cut(o); err != nil || nothingLeft {
		return nothingLeft, err
	}
	l.relist(segs[n])
	return false, l.syncTruncation()
}

// cut finds the last batch boundary at or below o and cuts the log there. It holds mu throughout,
// because retention and DeleteRecords can roll the log or delete any of its segments.
func (l *Log) cut(o ids.Offset) (nothingLeft bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return false, err
	}
	segs := *l.segments.Load()
	n := segs.floor(o)
	if n < 0 {
		return true, nil
	}
	restore, err := segs[n].saveState()
	if err != nil {
		return false, l.ioError("truncating", err)
	}
	end, position, err := l.findCutLocked(segs[n], o)
	if err != nil {
		restore()
		return false, l.ioError("truncating", err)
	}
	if end < l.LocalStartOffset() {
		restore() // emptying the log may still fail
		return true, nil
	}
	if err := l.cutAtLocked(segs[:n+1:n+1], segs[n+1:], end, position); err != nil {
		return false, l.failPartialTruncation(l.ioError("truncating", err))
	}
	return false, l.checkStartOffsetsLocked()
}

// findCutLocked returns the position at which a segment must be cut, and the resulting end offset.
// It rewinds the segment's indexes and timestamps to that position, even if it fails, but only in
// memory.
func (l *Log) findCutLocked(s *logSegment, o ids.Offset) (end ids.Offset, position int64, err error) {
	ld := loader{log: l, end: s.Base(), nowMs: time.Now().UnixMilli(), tentative: true}
	position, err = ld.trustIndexes(s, o)
	if err == nil {
		position, err = ld.scanHeaders(s, position, o)
	}
	return ld.end, position, err
}

// cutAtLocked makes kept the log's segments and cuts the last of them at position. It lowers the
// end offset first, so that new reads do not reach the bytes that it removes.
func (l *Log) cutAtLocked(kept, newest segmentList, end ids.Offset, position int64) error {
	l.end.Store(int64(end))
	l.trimEpochsLocked()
	l.lowerEndsLocked(end)
	l.segments.Store(&kept)
	if err := l.dropLocked(newest, time.Now().UnixMilli()); err != nil {
		return err
	}
	last := kept[len(kept)-1]
	if err := l.cutSegmentLocked(last, position); err != nil {
		return err
	}
	cut, err := last.TruncateAborted(end)
	if err != nil {
		return err
	}
	last.txnDirty = last.txnDirty || cut
	// The snapshots above the end are removed below. That must be synced, because one that came
	// back after a power failure would be trusted once the log has grown again.
	l.mu.namesDirty = true
	ld := loader{
		log:          l,
		opts:         openOptions{clean: true},
		segments:     kept,
		end:          end,
		nowMs:        time.Now().UnixMilli(),
		replay:       true,
		abortedBelow: math.MaxInt64,
	}
	return ld.loadProducers()
}

// cutSegmentLocked truncates the files of the active segment. findCutLocked has already rewound its
// state to pos.
func (l *Log) cutSegmentLocked(seg *logSegment, pos int64) error {
	h, err := seg.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	seg.SetSize(pos)
	// A read that starts after this increment sees the new size.
	l.truncations.Add(1)
	// This comes last. A reader that gets the new cache sees the new size, and either started after
	// the increment or will notice it.
	seg.ForgetPositions()
	seg.dirty = true
	seg.indexDirty = true
	seg.indexSynced = false
	if err := h.Truncate(pos); err != nil {
		return err
	}
	return seg.TrimIndexes()
}

// lowerEndsLocked lowers or discards all state that must not extend beyond the log end offset.
func (l *Log) lowerEndsLocked(end ids.Offset) {
	l.durable.Store(min(l.durable.Load(), int64(end)))
	l.highWatermark.Store(min(l.highWatermark.Load(), int64(end)))
	l.mu.syncedEnd = min(l.mu.syncedEnd, end)
	if l.mu.epochs.TruncateFromEnd(end) {
		l.mu.epochsChanged = true
		l.latestEpoch.Store(int32(l.mu.epochs.Latest()))
	}
	above := func(p producer.Snapshot) bool { return p.Offset > end }
	l.mu.snapshots = slices.DeleteFunc(l.mu.snapshots, above)
	l.syncing.snapshots = slices.DeleteFunc(l.syncing.snapshots, above)
	l.forgetAbortedLocked(end)
}

// resetInMemory makes the log empty at offset o without touching its files, and returns its former
// segments.
func (l *Log) resetInMemory(o ids.Offset) segmentList {
	l.mu.Lock()
	defer l.mu.Unlock()
	segs := *l.segments.Load()
	l.segments.Store(new(segmentList))
	l.start.Store(int64(o))
	l.end.Store(int64(o))
	l.truncations.Add(1)
	l.lowerEndsLocked(0)
	l.durable.Store(int64(o))
	l.highWatermark.Store(int64(o))
	l.mu.syncedEnd = o
	l.mu.producers.Reset(o)
	l.updateUnstableLocked()
	return segs
}

// createFirstSegment creates the segment of an emptied log, and removes its producer snapshots. A
// log without a directory gets one only if o is not 0.
func (l *Log) createFirstSegment(o ids.Offset) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.mu.dirExists && o == 0 {
		return nil
	}
	if _, err := l.rollLocked(o, l.config.Load(), time.Now().UnixMilli()); err != nil {
		return err
	}
	return producer.RemoveSnapshots(l.env.fs, l.dir, 0, math.MaxInt64)
}
