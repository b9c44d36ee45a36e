package log

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// AdvanceStart deletes the records below o, as DeleteRecords does. It durably raises the log start
// offset and deletes the segments that lie entirely below it. Their files are removed at once if
// file.delete.delay.ms is 0. If o is above the high watermark, the error wraps
// kerr.OffsetOutOfRange. Java: UnifiedLog.maybeIncrementLogStartOffset.
func (l *Log) AdvanceStart(o ids.Offset) error {
	if err := l.Err(); err != nil {
		return err
	}
	if o < 0 {
		return fmt.Errorf("deleting records of %s below offset %d: %w", l.tp, o, kerr.OffsetOutOfRange)
	}
	nowMs := time.Now().UnixMilli()
	cfg := l.config.Load()
	if err := l.deleteRecordsBelow(o, cfg, nowMs); err != nil {
		return err
	}
	l.advanceRemoteStart(o)
	if cfg.FileDeleteDelayMs > 0 {
		return nil
	}
	return l.removeDropped(time.Now())
}

// deleteRecordsBelow raises the log start offset and then deletes the segments below it. The offset
// is durable before the first file is renamed, so a crash that keeps only some of the files cannot
// leave a hole in the log.
func (l *Log) deleteRecordsBelow(start ids.Offset, cfg *Config, nowMs int64) error {
	if err := l.raiseStart(start, cfg, nowMs); err != nil {
		return err
	}
	return l.deleteSegmentsBelowStart(nowMs)
}

// raiseStart raises the log start offset to o, which must not exceed the high watermark. It deletes
// no files. The offset is durable when it returns, even if another caller raised it and has not
// finished the checkpoint, or failed to.
func (l *Log) raiseStart(o ids.Offset, cfg *Config, nowMs int64) error {
	err := l.raiseStoredStart(o, cfg, nowMs)
	if err != nil || o <= ids.Offset(l.checkpointedStart.Load()) {
		return err
	}
	return l.saveStart("raising the log start")
}

// RaiseStartInMemory is the first step of AdvanceStart, which the caller must call later. It syncs
// and deletes nothing.
func (l *Log) RaiseStartInMemory(o ids.Offset) error {
	return l.raiseStoredStart(o, l.config.Load(), time.Now().UnixMilli())
}

func (l *Log) raiseStoredStart(o ids.Offset, cfg *Config, nowMs int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil || o <= l.storedStart() {
		return err
	}
	return l.raiseStoredStartLocked(o, cfg, nowMs)
}

// raiseStoredStartLocked raises the stored start offset in memory, and with it the log start offset
// unless the remote log has data. If no record remains it rolls an empty segment, whose name
// preserves the end offset across a restart.
func (l *Log) raiseStoredStartLocked(o ids.Offset, cfg *Config, nowMs int64) error {
	if hw := l.HighWatermark(); o > hw { // a truncation may have lowered it since the caller's check
		return fmt.Errorf("deleting records of %s below offset %d, its high watermark is %d: %w", l.tp, o, hw, kerr.OffsetOutOfRange)
	}
	if a := l.active(); a != nil && o >= l.EndOffset() && a.Size() > 0 {
		if _, err := l.rollLocked(l.EndOffset(), cfg, nowMs); err != nil {
			return err
		}
	}
	l.start.Store(int64(o))
	l.trimEpochsLocked()
	l.mu.producers.AdvanceStart(o)
	return l.checkStartOffsetsLocked()
}

// saveStart makes the stored start offset durable. doing names the operation for error messages.
func (l *Log) saveStart(doing string) error {
	start := l.start.Load()
	if l.env.checkpointStart != nil {
		if err := l.env.checkpointStart(l); err != nil {
			return l.ioError(doing, err)
		}
	}
	l.checkpointedStart.Store(start)
	if err := l.saveHints(); err != nil {
		return l.ioError(doing, err)
	}
	return nil
}

// durableStart returns the offset below which records stay deleted after a crash.
func (l *Log) durableStart() ids.Offset {
	return min(l.storedStart(), ids.Offset(l.checkpointedStart.Load()))
}

// deleteSegmentsBelowStart deletes the segments that lie entirely below the durable log start
// offset.
func (l *Log) deleteSegmentsBelowStart(nowMs int64) error {
	defer l.env.deleting.take()()
	start := l.durableStart()
	segs := *l.segments.Load()
	if err := l.unlist(segs[:max(segs.floor(start), 0)]); err != nil {
		return l.unlistFailed("deleting segments", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	// A truncation may have lowered the log start offset since it was read.
	return l.deleteLocalSegmentsLocked(min(start, l.durableStart()), nowMs)
}

// deleteLocalSegmentsLocked deletes the sealed segments that lie entirely below an offset, which must
// not exceed the stored start offset. The caller has removed the segments from the manifest.
func (l *Log) deleteLocalSegmentsLocked(below ids.Offset, nowMs int64) error {
	segs := *l.segments.Load()
	n := segs.floor(below)
	if n <= 0 {
		return nil
	}
	kept := segs[n:]
	l.segments.Store(&kept)
	// A file that cannot be renamed is below the log start offset, so the next open removes it.
	_ = l.dropLocked(segs[:n], nowMs)
	return l.checkStartOffsetsLocked()
}

// checkStartOffsetsLocked checks the invariant that the log does not start above its end.
func (l *Log) checkStartOffsetsLocked() error {
	start := l.storedStart()
	end := l.EndOffset()
	return invariant.Check(start <= end, "%s has start offset %d and end offset %d", l.tp, start, end)
}
