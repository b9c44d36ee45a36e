package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A cleaned segment takes the place of others in steps, so that a crash leaves the old ones or
// the new one, and never some of both (Java: LocalLog.replaceSegments):
//
//  1. its bytes are durable, under names that end in .cleaned; after a crash they are removed;
//  2. it is durable under names that end in .swap; from here on a crash ends in the new segment,
//     and whatever lies in its range of offsets is removed;
//  3. it is in the list in the place of the old ones, whose names end in .deleted, durably;
//  4. it has its own names.
//
// A power cut may keep any of the renamings that no sync has covered. An index that got lost between
// two names is made again; what a transaction index says of a cleaned segment nobody misses, because
// the records of aborted transactions have gone with the cleaning, and the next one does without (see seeMarker).

// errOvertaken says that segments left the log while they were being cleaned.
var errOvertaken = fmt.Errorf("records were deleted while they were being cleaned: %w", errCleaningStopped)

// swapWaitMax is how long a swap waits for a descriptor: a truncation of the log, and a change of its partition, wait with it.
const swapWaitMax = time.Minute

// swapIn puts a cleaned segment, which is durable but for its names, in the place of those it was
// made of, which end at end. Tombstones and markers were purged below purgedEnd. The caller holds cleaning.
func (l *Log) swapIn(made *logSegment, old segmentList, end, purgedEnd ids.Offset) error {
	if !l.config.Load().CompactPolicy { // changed during the last sync: from the next step on a crash would end in the new segment
		return errCleaningStopped
	}
	if err := l.unlist(old[1:]); l.Err() != nil { // made has the name of the first
		return errCleaningStopped
	} else if err != nil {
		return err
	}
	err := l.restage(made, segment.StageSwap)
	if err == nil {
		if err = l.env.fs.SyncDir(l.dir); err != nil {
			err = fmt.Errorf("syncing directory %s: %w", l.dir, err)
		}
	}
	if err != nil {
		return errors.Join(err, l.takeBack(made))
	}
	if err := l.replace(made, old, purgedEnd); errors.Is(err, errCleaningStopped) {
		return errors.Join(err, l.takeBack(made))
	} else if err != nil {
		return l.swapFailed(err)
	}
	// The old names are gone for good before the new segment has one like theirs, or the next
	// start could find both.
	if err := untilDescriptor(swapWaitMax, l.gone, func() error { return l.env.fs.SyncDir(l.dir) }); err != nil {
		return l.swapFailed(fmt.Errorf("syncing directory %s: %w", l.dir, err))
	}
	if err := l.settle(made); err != nil {
		return l.swapFailed(err)
	}
	// A snapshot at the beginning of a segment that is no more helps nobody: there is a newer one.
	if err := l.removeSnapshotsWithin(made.Base(), end); err != nil {
		return l.swapFailed(err)
	}
	return nil
}

// removeSnapshotsWithin removes the producer snapshots of a segment but that at its beginning.
func (l *Log) removeSnapshotsWithin(base, end ids.Offset) error {
	err := producer.RemoveSnapshots(l.env.fs, l.dir, base+1, end)
	if exhausted(err) {
		l.env.logger.Warn("failed to remove obsolete producer snapshots", "dir", l.dir, "cause", err)
		return nil
	}
	return err
}

// swapFailed takes the directory offline: which names its files have is in doubt, until the next start.
func (l *Log) swapFailed(err error) error {
	if l.gone() {
		return l.Err()
	}
	err = l.fail(fmt.Errorf("putting a cleaned segment in its place: %w", err))
	if l.env.failDir != nil {
		l.env.failDir(l.root, err)
	}
	return err
}

// restage renames the files of a segment that nobody else knows of.
func (l *Log) restage(s *logSegment, to segment.Stage) error {
	for _, suffix := range segment.Suffixes {
		err := l.env.fs.Rename(s.Path(suffix), s.PathAt(to, suffix))
		if err != nil && !(suffix == segment.TxnIndexSuffix && errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("renaming a cleaned segment: %w", err)
		}
	}
	s.SetStage(to)
	return nil
}

// takeBack removes a segment that is not to be swapped in after all, durably: the next start would swap in what a crash brings back, though the log
// may not be compacted any more.
func (l *Log) takeBack(made *logSegment) error {
	if err := errors.Join(l.removeStage(made.Base(), segment.StageSwap), l.removeStage(made.Base(), segment.StageCleaned)); err != nil {
		return l.swapFailed(fmt.Errorf("removing a cleaned segment: %w", err))
	}
	l.mu.Lock()
	l.mu.namesDirty = true // for the next sync, where there is no descriptor now
	l.mu.Unlock()
	if err := l.env.fs.SyncDir(l.dir); err != nil && !exhausted(err) {
		return l.swapFailed(fmt.Errorf("syncing directory %s: %w", l.dir, err))
	}
	return nil
}

// replace puts the segment into the list and the files of the old ones aside. With errCleaningStopped it has changed nothing.
func (l *Log) replace(made *logSegment, old segmentList, purgedEnd ids.Offset) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone() {
		return l.Err()
	}
	if l.Err() != nil || !l.config.Load().CompactPolicy { // it was given up, or all records are to stay; the names of its files are in no doubt
		return errCleaningStopped
	}
	segs := *l.segments.Load()
	i := slices.Index(segs, old[0])
	if i < 0 || len(segs) < i+len(old) || !slices.Equal(segs[i:i+len(old)], old) {
		return errOvertaken
	}
	next := slices.Concat(segs[:i], segmentList{made}, segs[i+len(old):])
	if err := l.publishCleanedLocked(next, purgedEnd); err != nil {
		return err
	}
	l.mu.asClosed = false
	return l.dropLocked(old, time.Now().UnixMilli())
}

// settle gives the segment its own names, unless it has left the log since.
func (l *Log) settle(made *logSegment) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if made.Removed() {
		return nil
	}
	made.CloseFiles()
	return l.restage(made, segment.StageLive)
}

// finishSwaps takes up what a crash has left of a cleaning, ours or Apache Kafka's, and returns
// the names that are there then.
func (l *Log) finishSwaps(names []string) ([]string, error) {
	minCleaned, found := ids.Offset(-1), false
	var swaps []string
	for _, name := range names {
		base, _, ok := segment.ParseFileName(name)
		switch {
		case !ok:
		case strings.HasSuffix(name, segment.CleanedSuffix):
			if !found || base < minCleaned {
				minCleaned = base
			}
			found = true
		case strings.HasSuffix(name, segment.SwapSuffix):
			swaps = append(swaps, name)
		}
	}
	if !found && len(swaps) == 0 {
		return names, nil
	}
	// A cleaning that was still being renamed has not taken the place of anything. Kafka may have made
	// several segments of one; those are renamed from the last to the first.
	unfinished := func(name string) bool {
		base, _, ok := segment.ParseFileName(name)
		return ok && (strings.HasSuffix(name, segment.CleanedSuffix) || found && base >= minCleaned && strings.HasSuffix(name, segment.SwapSuffix))
	}
	if err := l.removeNames(names, unfinished); err != nil {
		return nil, err
	}
	if err := l.completeSwaps(names, slices.DeleteFunc(swaps, unfinished)); err != nil {
		return nil, err
	}
	return l.env.fs.List(l.dir)
}

// removeNames removes the files that chosen picks, durably.
func (l *Log) removeNames(names []string, chosen func(string) bool) error {
	any := false
	for _, name := range names {
		if !chosen(name) {
			continue
		}
		any = true
		if err := l.removeIfThere(filepath.Join(l.dir, name)); err != nil {
			return err
		}
	}
	if !any {
		return nil
	}
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}

// completeSwaps removes the segments whose place was about to be taken, and gives the new ones their names.
func (l *Log) completeSwaps(names, swaps []string) error {
	if len(swaps) == 0 {
		return nil
	}
	from, to := ids.Offset(-1), ids.Offset(-1)
	for _, name := range swaps {
		base, suffix, _ := segment.ParseFileName(name)
		if suffix != segment.LogSuffix+segment.SwapSuffix {
			continue
		}
		l.env.logger.Info("finishing a compaction that a crash interrupted", "segment", filepath.Join(l.dir, name))
		end, err := l.endOfSwap(base)
		if err != nil {
			return err
		}
		if from < 0 || base < from {
			from = base
		}
		to = max(to, end)
	}
	// Where the log file has its own name already, so may the others: then the old ones are gone.
	if err := l.removeNames(names, func(name string) bool {
		base, suffix, ok := segment.ParseFileName(name)
		return ok && slices.Contains(segment.Suffixes, suffix) && base >= from && base < to &&
			(slices.Contains(names, segment.FileName(base, segment.LogSuffix)) || !slices.Contains(names, segment.FileName(base, segment.LogSuffix+segment.SwapSuffix)))
	}); err != nil {
		return err
	}
	for _, name := range swaps {
		path, base := filepath.Join(l.dir, name), strings.TrimSuffix(name, segment.SwapSuffix)
		if begun, _, _ := segment.ParseFileName(name); !slices.Contains(names, segment.FileName(begun, segment.LogSuffix+segment.SwapSuffix)) {
			// Its log file has another name: that of the new segment, or still that of the old one.
			if err := l.removeIfThere(path); err != nil {
				return err
			}
		} else if err := l.env.fs.Rename(path, filepath.Join(l.dir, base)); err != nil {
			return fmt.Errorf("finishing a compaction: %w", err)
		}
	}
	// What this start makes next may be files of .cleaned: beside them a .swap that came back would count as one that has not taken its place.
	if err := l.env.fs.SyncDir(l.dir); err != nil {
		return fmt.Errorf("syncing directory %s: %w", l.dir, err)
	}
	return nil
}

// endOfSwap returns the offset after the last batch of a segment that is about to be swapped in.
func (l *Log) endOfSwap(base ids.Offset) (ids.Offset, error) {
	s := l.newSegment(base)
	s.SetStage(segment.StageSwap)
	h, err := s.Open()
	if err != nil {
		return 0, err
	}
	defer s.CloseFiles()
	defer h.Release()
	size, err := h.Size()
	if err != nil {
		return 0, err
	}
	sc := segment.NewScanner(h, size)
	defer sc.Close()
	end := base
	for pos := int64(0); pos < size; {
		head, err := sc.Header(pos)
		if err != nil {
			return 0, fmt.Errorf("segment %s: %w", s.Path(segment.LogSuffix), err)
		}
		end = head.NextOffset()
		pos += int64(head.SizeBytes)
	}
	return end, nil
}
