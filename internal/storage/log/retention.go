package log

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// droppedFiles is a segment that has left the log: its files are renamed, and removed once the
// delay is over and nobody reads them.
type droppedFiles struct {
	*logSegment
	sinceMs int64
}

// futureSlackMs is how far a timestamp may lie ahead of the broker's clock without a warning.
const futureSlackMs = 60 * 1000

// retain drops the segments that retention does not want any more, oldest first and only below
// the high watermark, and removes what was dropped long enough ago.
// Java: UnifiedLog.deleteOldSegments.
func (l *Log) retain(now time.Time) error {
	if err := l.Err(); err != nil {
		return err
	}
	nowMs := now.UnixMilli()
	cfg := l.config.Load()
	truncations := l.truncations.Load()
	old, err := l.outlived(cfg, nowMs)
	if truncations != l.truncations.Load() {
		old, err = expiredSegments{}, nil // the next pass sees what is left
	}
	if err == nil && old.count > 0 {
		l.env.logger.Info("retention is deleting segments", "log", l.tp, "segments", old.count, "bytes", old.bytes,
			"start", old.start, "reason", strings.Join(old.reasons, ", "))
		err = l.dropBelow(old.start, cfg, nowMs)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) { // of a truncation that was faster
		err = nil
	}
	if err != nil && !exhausted(err) {
		return err
	}
	return errors.Join(err, l.removeDropped(now)) // which makes room where there is none
}

// dropBelow moves the log start and drops the segments that lie whole below it. The start is durable before the
// first file goes, so that a crash which keeps some of the files and not others leaves no hole in the log.
func (l *Log) dropBelow(start ids.Offset, cfg *Config, nowMs int64) error {
	if err := l.advanceStart(start, cfg, nowMs); err != nil {
		return err
	}
	return l.dropBelowStart(nowMs)
}

// expiredSegments describes the oldest segments of a log, which retention may delete.
type expiredSegments struct {
	count   int
	bytes   int64
	start   ids.Offset // of the log without them
	reasons []string
}

// outlived returns the segments that may go. What is appended meanwhile lies behind end, and stays.
func (l *Log) outlived(cfg *Config, nowMs int64) (expiredSegments, error) {
	end := l.EndOffset()
	segs := *l.segments.Load()
	old := expiredSegments{start: l.StartOffset()}
	excess := l.SizeBytes() - cfg.RetentionBytes
	for i, s := range segs {
		next, last, size := end, i == len(segs)-1, s.Size()
		if !last {
			next = segs[i+1].Base()
		}
		if next > l.HighWatermark() || last && size == 0 {
			break
		}
		var reason string
		switch {
		case !last && next <= l.StartOffset():
			reason = "below the log start offset"
		case !cfg.DeletePolicy:
		case cfg.RetentionBytes >= 0 && excess-old.bytes-size >= 0:
			reason = fmt.Sprintf("retention.bytes=%d", cfg.RetentionBytes)
		case cfg.RetentionMs >= 0:
			if expired, err := l.isExpired(s, cfg, nowMs); err != nil && !s.Removed() {
				return expiredSegments{}, err
			} else if expired {
				reason = fmt.Sprintf("retention.ms=%d", cfg.RetentionMs)
			}
		}
		if reason == "" {
			break
		}
		if !slices.Contains(old.reasons, reason) {
			old.reasons = append(old.reasons, reason)
		}
		old.count, old.bytes, old.start = old.count+1, old.bytes+size, max(old.start, next)
	}
	return old, nil
}

// isExpired reports whether all records of a segment are older than retention.ms. It warns, once
// for each segment, of a timestamp in the future: that also keeps all later segments.
func (l *Log) isExpired(s *logSegment, cfg *Config, nowMs int64) (bool, error) {
	newest, err := l.newest(s)
	if err != nil {
		return false, err
	}
	if newest-nowMs > futureSlackMs && !s.futureLogged.Swap(true) {
		l.env.logger.Warn("a record timestamp in the future blocks time-based retention of this and all later segments; "+
			"check the producers' clocks and message.timestamp.after.max.ms, and free the space with retention.bytes or by deleting records",
			"log", l.tp, "segment", s.Path(segment.LogSuffix), "timestamp", time.UnixMilli(newest).UTC().Format(time.RFC3339))
	}
	return nowMs-newest > cfg.RetentionMs, nil
}

// newest returns the largest timestamp of a segment, or where it has none when its file was last written.
func (l *Log) newest(s *logSegment) (int64, error) {
	if newest, err := l.segmentTimes(s); err != nil || newest.Timestamp >= 0 {
		return newest.Timestamp, err
	}
	info, err := l.env.fs.Stat(s.Path(segment.LogSuffix))
	if err != nil {
		return 0, fmt.Errorf("reading the age of a segment: %w", err)
	}
	return info.ModTime().UnixMilli(), nil
}

// advanceStart raises the log start, to the high watermark at most. It is durable when it returns, also where somebody
// else has raised it and has not finished, or has failed.
func (l *Log) advanceStart(o ids.Offset, cfg *Config, nowMs int64) error {
	l.mu.Lock()
	err := l.Err()
	if err == nil && o > l.StartOffset() {
		err = l.raiseStartLocked(o, cfg, nowMs)
	}
	l.mu.Unlock()
	if err != nil || o <= ids.Offset(l.savedStart.Load()) {
		return err
	}
	return l.saveStart("raising the log start")
}

// raiseStartLocked raises the log start in memory. A log that is to keep no record keeps an empty segment, which is
// how the next start knows where it ended.
func (l *Log) raiseStartLocked(o ids.Offset, cfg *Config, nowMs int64) error {
	if hw := l.HighWatermark(); o > hw { // a truncation may have lowered it since the caller looked
		return fmt.Errorf("deleting records of %s below offset %d, its high watermark is %d: %w", l.tp, o, hw, kerr.OffsetOutOfRange)
	}
	if a := l.active(); a != nil && o >= l.EndOffset() && a.Size() > 0 {
		if _, err := l.rollLocked(l.EndOffset(), cfg, nowMs); err != nil {
			return err
		}
	}
	l.start.Store(int64(o))
	if l.mu.epochs.TruncateFromStart(o) {
		l.mu.epochsChanged = true
	}
	l.mu.producers.AdvanceStart(o)
	return nil
}

// saveStart makes the log start durable.
func (l *Log) saveStart(doing string) error {
	start := l.start.Load()
	if l.env.checkpointStart != nil {
		if err := l.env.checkpointStart(l); err != nil {
			return l.ioError(doing, err)
		}
	}
	l.savedStart.Store(start)
	return nil
}

// AdvanceStart deletes the records below o: it raises the log start, durably by the time it
// returns, and drops the segments that lie whole below it; their files go at once where
// file.delete.delay.ms is 0. Above the high watermark the error wraps kerr.OffsetOutOfRange. Java: UnifiedLog.maybeIncrementLogStartOffset.
func (l *Log) AdvanceStart(o ids.Offset) error {
	if err := l.Err(); err != nil {
		return err
	}
	if o < 0 {
		return fmt.Errorf("deleting records of %s below offset %d: %w", l.tp, o, kerr.OffsetOutOfRange)
	}
	nowMs, cfg := time.Now().UnixMilli(), l.config.Load()
	if err := l.dropBelow(o, cfg, nowMs); err != nil || cfg.FileDeleteDelayMs > 0 {
		return err
	}
	return l.removeDropped(time.Now())
}

// dropBelowStart takes the segments that lie whole below the durable log start off the list.
func (l *Log) dropBelowStart(nowMs int64) error {
	start, before := l.durableStart(), *l.segments.Load()
	if err := l.unlist(before[:max(before.floor(start), 0)]); err != nil {
		return l.unlistFailed("deleting segments", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	segs := *l.segments.Load()
	if n := segs.floor(min(start, l.durableStart())); n > 0 {
		kept := segs[n:]
		l.segments.Store(&kept)
		_ = l.dropLocked(segs[:n], nowMs) // what lies below the log start is never read again, and the next start removes it
	}
	return nil
}

func (l *Log) durableStart() ids.Offset { return min(l.StartOffset(), ids.Offset(l.savedStart.Load())) }

// dropLocked puts the files of segments aside that have left the list. After an error some have their names yet: the next start would take
// them for part of the log.
func (l *Log) dropLocked(segs segmentList, nowMs int64) error {
	var err error
	for _, s := range segs {
		s.MarkRemoved()
		for _, suffix := range segment.Suffixes {
			err = errors.Join(err, l.putAside(s.Path(suffix)))
		}
		l.mu.dropped = append(l.mu.dropped, &droppedFiles{logSegment: s, sinceMs: nowMs})
	}
	l.mu.namesDirty = l.mu.namesDirty || len(segs) > 0
	return err
}

// putAside renames a file, if it is there, for removeDropped to remove. Where the directory has no room for the longer name the file goes at once.
func (l *Log) putAside(name string) error {
	if err := l.env.fs.Rename(name, name+segment.DeletedSuffix); err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return l.removeIfThere(name)
}

// removeDropped removes the files of segments that left the log long enough ago, or at any time where the disk is full, and that nobody
// reads any more, with the producer snapshots from before the first segment that is left.
func (l *Log) removeDropped(now time.Time) error {
	delayMs := l.config.Load().FileDeleteDelayMs
	if l.Full() {
		delayMs = 0
	}
	return l.removeDroppedFor(delayMs, now)
}

// removeDroppedFor is removeDropped for segments that left the log so long ago.
func (l *Log) removeDroppedFor(delayMs int64, now time.Time) error {
	due := l.takeDropped(now.UnixMilli(), delayMs)
	if len(due) == 0 {
		return nil
	}
	for i, d := range due {
		if err := l.removeFiles(d); err != nil {
			l.mu.Lock()
			l.mu.dropped = append(l.mu.dropped, due[i:]...)
			l.mu.Unlock()
			return l.ioError("removing old segments", err)
		}
	}
	if segs := *l.segments.Load(); len(segs) > 0 {
		if err := producer.RemoveSnapshots(l.env.fs, l.dir, 0, segs[0].Base()); err != nil {
			return l.ioError("removing old segments", err)
		}
	}
	return nil
}

func (l *Log) removeFiles(d *droppedFiles) error {
	d.CloseFiles()
	for _, suffix := range segment.Suffixes {
		if err := l.removeIfThere(d.Path(suffix) + segment.DeletedSuffix); err != nil {
			return err
		}
	}
	return nil
}

// takeDropped takes out of the list what was dropped that long ago and is not read.
func (l *Log) takeDropped(nowMs, delayMs int64) (due []*droppedFiles) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var wait []*droppedFiles
	for _, d := range l.mu.dropped {
		d.sinceMs = min(d.sinceMs, nowMs) // the clock may have been set back
		if nowMs-d.sinceMs >= delayMs && !d.InUse() {
			due = append(due, d)
		} else {
			wait = append(wait, d)
		}
	}
	l.mu.dropped = wait
	return due
}
