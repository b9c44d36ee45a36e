package log

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// mustRoll tells whether the run has to go to a new segment: size, time between batch
// timestamps, full index or an offset too far from the base. Java: LogSegment.shouldRoll.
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

// waitedMs is the time between the segment's first batch and one with the given timestamp,
// or since the segment was made where batches have no timestamps.
func (s *logSegment) waitedMs(timestamp, nowMs int64) int64 {
	if first := s.FirstTimestamp(); first >= 0 {
		return timestamp - first
	}
	return nowMs - s.createdMs
}

// rollIfOverdue rolls the active segment of a compacted log if its first record is older than
// max.compaction.lag.ms. The cleaner never touches the active segment, and without this only an
// append would roll it.
//
// It rolls at most once per lag, so that a stream of old timestamps does not have the whole log
// rewritten at every pass of the cleaner. No record waits longer than the lag for that.
func (l *Log) rollIfOverdue(nowMs int64) error {
	cfg, seg := l.config.Load(), l.active()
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

// rollLocked seals the active segment and makes a new one that begins at base. After an error the log
// is as it was: the sealed segment may be appended to again.
func (l *Log) rollLocked(base ids.Offset, cfg *Config, nowMs int64) (*logSegment, error) {
	if err := l.bornLocked(); err != nil {
		return nil, err
	}
	l.mu.asClosed = false
	old := l.active()
	if old != nil && old.Base() == base {
		return nil, l.fail(fmt.Errorf("%w: segment %d would be made a second time", segment.ErrCorrupt, base))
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
		// An empty segment whose base is too far below the first offset to hold it.
		if err := l.dropLocked(segs[len(segs)-1:], nowMs); err != nil {
			return nil, l.fail(fmt.Errorf("rolling: %w", err))
		}
		segs = segs[:len(segs)-1]
	} else if old != nil {
		old.indexDirty, old.indexSynced = true, false
		l.mu.snapshots = append(l.mu.snapshots, l.mu.producers.Snapshot(base))
	}
	segs = append(slices.Clip(segs), seg)
	l.segments.Store(&segs)
	if old != nil {
		l.RequestSync() // Kafka, too, flushes what it seals
	}
	return seg, nil
}

// skipTo rolls the log to a new segment at end, which is above its own end, and has it go on there.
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

// sealLocked writes what the segment still has in memory and trims its files.
func (l *Log) sealLocked(seg *logSegment) error {
	if err := seg.SealIndexes(); err != nil {
		return l.ioError("rolling", err)
	}
	l.mu.namesDirty = true // the indexes may just have been made
	if err := l.trimLocked(seg); err != nil {
		return l.ioError("rolling", err)
	}
	return nil
}

// trimLocked cuts off what was preallocated of a segment, whatever its topic's config says by now.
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
	seg.dirty = true // its size
	return h.Truncate(seg.Size())
}

// createSegmentLocked makes the log file of a new segment. It is not in the list yet.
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
