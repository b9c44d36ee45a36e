package log

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// mustRoll reports whether a run needs a new segment because of the segment's size, its age, a full
// index, or an offset too far from the base offset. Java: LogSegment.shouldRoll.
func (s *logSegment) mustRoll(cfg *Config, r *run, nowMs int64) bool {
	if !s.Fits(r.last) {
		return true
	}
	size := s.Size()
	if size == 0 {
		return false
	}
	return size > int64(cfg.SegmentBytes)-int64(len(r.bytes)) ||
		s.waitedMs(r.maxTimestamp, nowMs) > cfg.rollMs()-s.jitterMs ||
		s.IndexesFull(cfg.IndexBytes)
}

// waitedMs returns the time between the segment's first batch and a batch with the given timestamp.
// If the first batch has no timestamp, it returns the time since the segment was created.
func (s *logSegment) waitedMs(timestamp, nowMs int64) int64 {
	if first := s.FirstTimestamp(); first >= 0 {
		return timestamp - first
	}
	return nowMs - s.createdMs
}

// rollIfOverdue rolls the active segment of a compacted log if its first record is older than
// max.compaction.lag.ms. The cleaner skips the active segment, and otherwise only an append would
// roll it.
//
// It rolls at most once per lag, so that a stream of old timestamps does not cause the whole log to
// be rewritten on every pass of the cleaner. This delays no record by more than the lag.
func (l *Log) rollIfOverdue(nowMs int64) error {
	cfg := l.config.Load()
	seg := l.active()
	if !cfg.CompactPolicy || cfg.MaxCompactionLagMs == math.MaxInt64 || seg == nil || l.Err() != nil || l.Full() {
		return nil
	}
	sinceMs, err := l.dirtySinceMs(seg, nowMs)
	if err != nil || nowMs-sinceMs <= cfg.MaxCompactionLagMs {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.active() != seg || seg.Size() == 0 || l.mu.cleanPauses > 0 ||
		nowMs >= l.mu.lagRolledMs && nowMs-l.mu.lagRolledMs <= cfg.MaxCompactionLagMs {
		return nil
	}
	if _, err := l.rollLocked(l.EndOffset(), cfg, nowMs); err != nil {
		return err
	}
	l.mu.lagRolledMs = nowMs
	return nil
}

// rollIfStale rolls the active segment if it has stale records, so that the cleaner can remove them.
// A follower that is catching up waits until it has them all.
func (l *Log) rollIfStale(nowMs int64) error {
	cfg := l.config.Load()
	end := l.StaleBelow()
	if end == 0 || !cfg.CompactPolicy || l.Full() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	seg := l.active()
	if l.Err() != nil || seg == nil || seg.Size() == 0 || seg.Base() >= end || l.EndOffset() < end || l.mu.cleanPauses > 0 {
		return nil
	}
	_, err := l.rollLocked(l.EndOffset(), cfg, nowMs)
	return err
}

// rollLocked seals the active segment and creates a new one at base. If that fails for lack of
// resources, the old segment remains active and can still be appended to.
func (l *Log) rollLocked(base ids.Offset, cfg *Config, nowMs int64) (*logSegment, error) {
	if err := l.createDirLocked(); err != nil {
		return nil, err
	}
	l.mu.cleanOnDisk = false
	old := l.active()
	if old != nil && old.Base() == base {
		return nil, l.fail(fmt.Errorf("%w: segment %d already exists", segment.ErrCorrupt, base))
	}
	if old != nil {
		if err := l.sealLocked(old); err != nil {
			return nil, err
		}
	}
	seg, err := l.createSegmentLocked(base, cfg, nowMs)
	if err != nil {
		return nil, err
	}
	segs := *l.segments.Load()
	if old != nil && old.Size() == 0 {
		// The old segment is empty, and its base offset is too far below the next batch to hold it.
		if err := l.dropLocked(segs[len(segs)-1:], nowMs); err != nil {
			return nil, l.fail(fmt.Errorf("rolling: %w", err))
		}
		segs = segs[:len(segs)-1]
	} else if old != nil {
		old.indexDirty = true
		old.indexSynced = false
		l.mu.snapshots = append(l.mu.snapshots, l.mu.producers.Snapshot(base))
	}
	segs = append(slices.Clip(segs), seg)
	l.segments.Store(&segs)
	if old != nil {
		l.RequestSync() // Kafka also flushes a segment when it rolls
	}
	if l.Remote().Attached {
		l.trimDueMs.Store(trimNow)
	}
	return seg, nil
}

// skipTo advances the log end offset to end, and rolls a new segment there.
func (l *Log) skipTo(end ids.Offset) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	if _, err := l.rollLocked(end, l.config.Load(), time.Now().UnixMilli()); err != nil {
		return err
	}
	l.end.Store(int64(end))
	return nil
}

// sealLocked flushes a segment's indexes and trims its files.
func (l *Log) sealLocked(seg *logSegment) error {
	if err := seg.SealIndexes(); err != nil {
		return l.ioError("rolling", err)
	}
	l.mu.namesDirty = true // the index files may just have been created
	if err := l.trimLocked(seg); err != nil {
		return l.ioError("rolling", err)
	}
	return nil
}

// trimLocked removes a segment's preallocated space, even if preallocate has been turned off since.
func (l *Log) trimLocked(seg *logSegment) error {
	h, err := seg.Open()
	if err != nil {
		return err
	}
	defer h.Release()
	size, err := h.Size()
	if err != nil || size <= seg.Size() {
		return err
	}
	seg.dirty = true // the new size must be synced
	return h.Truncate(seg.Size())
}

// createSegmentLocked creates the log file of a new segment. The caller adds the segment to the
// list.
func (l *Log) createSegmentLocked(base ids.Offset, cfg *Config, nowMs int64) (*logSegment, error) {
	seg := l.newSegment(base)
	seg.resetActive(cfg, nowMs)
	var preallocateBytes int64
	if cfg.Preallocate {
		preallocateBytes = int64(cfg.SegmentBytes)
	}
	h, err := seg.Create(preallocateBytes)
	if err != nil {
		return nil, l.ioError("rolling", err)
	}
	h.Release()
	l.mu.namesDirty = true
	return seg, nil
}
