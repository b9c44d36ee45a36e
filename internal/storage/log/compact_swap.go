package log

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A cleaned segment replaces the old ones in four steps, so that a crash leaves either the old
// segments or the new one, and never a mix (Java: LocalLog.replaceSegments):
//
//  1. Its files are synced under names that end in .cleaned. Recovery removes those.
//  2. They are durably renamed to .swap. From here on, recovery completes the swap and removes the
//     segments in its offset range.
//  3. It replaces the old segments in the list, and their files are durably renamed to .deleted.
//  4. Its files get their final names.
//
// A power failure may keep any subset of the renames since the last directory sync. An offset or
// time index that is lost that way is rebuilt. A lost transaction index does no harm, because the
// cleaning has removed the aborted records, and the next one copes; see compact.Txns.observeMarker.

// errDeletedDuringCleaning means that segments left the log while they were being cleaned.
var errDeletedDuringCleaning = fmt.Errorf("records were deleted while they were being cleaned: %w", errCleaningStopped)

// swapWaitMax is how long a swap waits for a file descriptor. It also delays a truncation of the
// log, and thereby a leader change.
const swapWaitMax = time.Minute

// swapIn replaces the old segments, which end at end, with a cleaned segment whose files are
// synced. r has chosen its records. The caller holds cleaning.
func (l *Log) swapIn(cleaned *logSegment, old segmentList, end ids.Offset, r *compact.Retainer) error {
	// The policy may have changed during the last sync. After step 2, a crash would complete the swap.
	if !l.config.Load().CompactPolicy || r.MapEnd > l.cleanableEnd() {
		return errCleaningStopped
	}
	err := l.unlist(old[1:]) // the cleaned segment keeps the name of the first
	if l.Err() != nil {
		return errCleaningStopped
	}
	if err != nil {
		return err
	}
	err = l.renameToStage(cleaned, segment.StageSwap)
	if err == nil {
		err = l.env.fs.SyncDir(l.dir)
		if err != nil {
			err = fmt.Errorf("syncing directory %s: %w", l.dir, err)
		}
	}
	if err != nil {
		return errors.Join(err, l.abortSwap(cleaned))
	}
	err = l.replace(cleaned, old, r)
	if errors.Is(err, errCleaningStopped) {
		return errors.Join(err, l.abortSwap(cleaned))
	}
	if err != nil {
		return l.swapFailed(err)
	}
	// The old names must be durably gone before the new segment takes one of them, or the next
	// start could find both.
	if err := retryForDescriptor(swapWaitMax, l.isClosed, func() error { return l.env.fs.SyncDir(l.dir) }); err != nil {
		return l.swapFailed(fmt.Errorf("syncing directory %s: %w", l.dir, err))
	}
	if err := l.finishSwap(cleaned); err != nil {
		return l.swapFailed(err)
	}
	// Snapshots at the base offsets of merged segments are obsolete, because a newer one exists.
	if err := l.removeSnapshotsWithin(cleaned.Base(), end); err != nil {
		return l.swapFailed(err)
	}
	return nil
}

// removeSnapshotsWithin removes the producer snapshots in a segment's range, except the one at its
// base.
func (l *Log) removeSnapshotsWithin(base, end ids.Offset) error {
	err := producer.RemoveSnapshots(l.env.fs, l.dir, base+1, end)
	if isExhausted(err) {
		l.env.logger.Warn("failed to remove obsolete producer snapshots", "dir", l.dir, "cause", err)
		return nil
	}
	return err
}

// swapFailed takes the data directory offline, because only recovery can determine which names the
// files have.
func (l *Log) swapFailed(err error) error {
	if l.isClosed() {
		return l.Err()
	}
	return l.failWithDir(fmt.Errorf("swapping in a cleaned segment: %w", err))
}

// renameToStage renames the files of a cleaned segment for the given stage.
func (l *Log) renameToStage(s *logSegment, to segment.Stage) error {
	for _, suffix := range segment.Suffixes {
		err := l.env.fs.Rename(s.Path(suffix), s.PathAt(to, suffix))
		if err != nil && !(suffix == segment.TxnIndexSuffix && errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("renaming a cleaned segment: %w", err)
		}
	}
	s.SetStage(to)
	return nil
}

// abortSwap durably removes a cleaned segment that will not be swapped in. If a crash brought it
// back, recovery would complete the swap, even though compaction may have been turned off.
func (l *Log) abortSwap(cleaned *logSegment) error {
	base := cleaned.Base()
	err := errors.Join(l.removeStage(base, segment.StageSwap), l.removeStage(base, segment.StageCleaned))
	if err != nil {
		return l.swapFailed(fmt.Errorf("removing a cleaned segment: %w", err))
	}
	l.mu.Lock()
	l.mu.namesDirty = true // the next sync covers it if there is no descriptor now
	l.mu.Unlock()
	if err := l.env.fs.SyncDir(l.dir); err != nil && !isExhausted(err) {
		return l.swapFailed(fmt.Errorf("syncing directory %s: %w", l.dir, err))
	}
	return nil
}

// replace puts the cleaned segment in the list and drops the old ones. If it returns
// errCleaningStopped, it has changed nothing.
func (l *Log) replace(cleaned *logSegment, old segmentList, r *compact.Retainer) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed() {
		return l.Err()
	}
	// The log went offline or compaction was turned off. The file names are not in doubt.
	if l.Err() != nil || !l.config.Load().CompactPolicy {
		return errCleaningStopped
	}
	segs := *l.segments.Load()
	i := slices.Index(segs, old[0])
	if i < 0 || len(segs) < i+len(old) || !slices.Equal(segs[i:i+len(old)], old) {
		return errDeletedDuringCleaning
	}
	next := slices.Concat(segs[:i], segmentList{cleaned}, segs[i+len(old):])
	if err := l.publishCleanedLocked(next, r); err != nil {
		return err
	}
	l.mu.cleanOnDisk = false
	return l.dropLocked(old, time.Now().UnixMilli())
}

// finishSwap gives the segment's files their final names, unless it has left the log in the
// meantime.
func (l *Log) finishSwap(cleaned *logSegment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cleaned.Removed() {
		return nil
	}
	cleaned.CloseFiles()
	return l.renameToStage(cleaned, segment.StageLive)
}
