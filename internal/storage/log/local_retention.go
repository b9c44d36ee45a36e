package log

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
)

// Trimming deletes the local segments that the remote log has made unnecessary: those below its
// start, and uploaded ones that are past local retention. The store's housekeeping looks at
// Log.trimDueMs every trimInterval, so a log with nothing to delete costs one atomic load.
const (
	trimInterval = 500 * time.Millisecond

	// Values of Log.trimDueMs besides a time.
	trimNever = 0
	trimNow   = 1
)

// requestTrim makes the next round of housekeeping trim the log. It does not block.
func (l *Log) requestTrim() {
	l.trimDueMs.Store(trimNow)
	if l.DiskShort() && l.env.wakeHousekeeping != nil {
		l.env.wakeHousekeeping()
	}
}

func (l *Log) isTrimDue(nowMs int64) bool {
	due := l.trimDueMs.Load()
	return due != trimNever && due <= nowMs
}

// trim deletes the segments that the remote log has made unnecessary, and notes when to look again.
// With roll, it also rolls an active segment whose records have expired, so that they are uploaded.
func (l *Log) trim(now time.Time, roll bool) error {
	l.trimDueMs.Store(trimNever) // first, so that a request during the call is not lost
	r := l.Remote()
	if r == (Remote{}) || l.Err() != nil {
		return nil
	}
	nowMs := now.UnixMilli()
	cfg := l.config.Load()
	dueMs := int64(trimNever)
	err := l.deleteBelowRemoteStart(r, cfg, nowMs)
	if err == nil && cfg.Tiered && r.Attached {
		dueMs, err = l.applyLocalRetention(r, cfg, nowMs, roll)
	}
	if err != nil || l.storedStart() < r.Start {
		dueMs = trimNow
	}
	l.trimDueMs.CompareAndSwap(trimNever, dueMs)
	if errors.Is(err, kerr.OffsetOutOfRange) { // a concurrent truncation lowered the high watermark
		err = nil
	}
	if err != nil && !isExhausted(err) {
		return err
	}
	return errors.Join(err, l.removeDropped(now)) // even after ENOSPC, because it frees space
}

// deleteBelowRemoteStart deletes the records that the metadata says are deleted.
func (l *Log) deleteBelowRemoteStart(r Remote, cfg *Config, nowMs int64) error {
	start := min(r.Start, l.EndOffset())
	l.mu.Lock()
	l.trimEpochsLocked()
	l.mu.Unlock()
	if start <= l.durableStart() {
		return nil
	}
	return l.deleteRecordsBelow(start, cfg, nowMs)
}

// applyLocalRetention deletes the uploaded segments that are past local retention, and returns the
// next value of trimDueMs.
func (l *Log) applyLocalRetention(r Remote, cfg *Config, nowMs int64, roll bool) (dueMs int64, err error) {
	segs := *l.segments.Load()
	if !roll && segs.floor(r.End) <= 0 {
		return trimNever, nil // until the next commit or roll
	}
	if !l.env.mayDelete() {
		return trimNow, nil
	}
	if continues, err := l.continues(r); err != nil || !continues {
		return trimNow, err
	}
	old, err := l.findLocallyExpired(segs, r, cfg, nowMs)
	if err != nil {
		return trimNow, err
	}
	if old.count > 0 {
		present := l.countPresent(segs[:old.count+1])
		deleted, err := l.deleteUploaded(segs[:present+1], old.reason, cfg, nowMs)
		if err != nil {
			return trimNow, err
		}
		if deleted < old.count {
			old.nextMs = trimNow
		}
	}
	if roll && len(segs) > 0 {
		err = l.rollIfExpired(segs[len(segs)-1], old.count == len(segs)-1, cfg, nowMs)
	}
	return old.nextMs, err
}

// locallyExpired describes the oldest segments of a log, which local retention may delete.
type locallyExpired struct {
	count  int
	reason string // why the last of them may be deleted
	nextMs int64  // the value of trimDueMs for the segment after them
}

func (l *Log) findLocallyExpired(segs segmentList, r Remote, cfg *Config, nowMs int64) (locallyExpired, error) {
	var old locallyExpired
	if !r.hasData() || l.isHeld(r) {
		return old, nil
	}
	remaining := segs.sizeBytes()
	for _, s := range segs[:max(segs.floor(r.End), 0)] {
		remaining -= s.Size()
		reason := fmt.Sprintf("local.retention.bytes=%d", cfg.LocalRetentionBytes)
		if cfg.LocalRetentionBytes < 0 || remaining < cfg.LocalRetentionBytes {
			expiresMs, err := l.expiresMs(s, cfg.LocalRetentionMs, nowMs)
			if err != nil || expiresMs > nowMs {
				old.nextMs = expiresMs
				return old, err
			}
			reason = fmt.Sprintf("local.retention.ms=%d", cfg.LocalRetentionMs)
		}
		if segs[old.count+1].Base() > l.HighWatermark() {
			old.nextMs = trimNow
			break
		}
		old.reason = reason
		old.count++
	}
	return old, nil
}

// expiresMs returns when a segment is older than retentionMs, which is negative for no limit.
func (l *Log) expiresMs(s *logSegment, retentionMs, nowMs int64) (int64, error) {
	if retentionMs < 0 {
		return math.MaxInt64, nil
	}
	lastMs, err := l.lastWriteMs(s, nowMs)
	return compact.AddMs(lastMs+1, retentionMs), err
}

// lastWriteMs returns the time from which a segment's local age counts: its largest timestamp or, if
// that is missing or in the future, its file's modification time.
func (l *Log) lastWriteMs(s *logSegment, nowMs int64) (int64, error) {
	newest, err := l.maxTimestampOf(s)
	if err == nil && newest.Timestamp >= 0 && newest.Timestamp <= nowMs {
		return newest.Timestamp, nil
	}
	var info fs.FileInfo
	if err == nil {
		info, err = l.env.fs.Stat(s.Path(segment.LogSuffix))
	}
	if s.Removed() || errors.Is(err, fs.ErrNotExist) { // a cleaning or a truncation has replaced it
		return nowMs, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading the age of a segment: %w", err)
	}
	return min(info.ModTime().UnixMilli(), nowMs), nil
}

// LastWriteMs returns the time from which the local age of the segment that holds o counts.
func (l *Log) LastWriteMs(o ids.Offset, now time.Time) (int64, error) {
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return now.UnixMilli(), nil
	}
	return l.lastWriteMs(segs[max(segs.floor(o), 0)], now.UnixMilli())
}

// rollIfExpired rolls an active segment that is past retention.ms, or past local retention if all
// older segments are too. The second condition avoids tiny segments while uploads are stalled.
func (l *Log) rollIfExpired(active *logSegment, olderExpired bool, cfg *Config, nowMs int64) error {
	if active.Size() == 0 {
		return nil
	}
	retentionMs := int64(-1)
	if cfg.DeletePolicy {
		retentionMs = cfg.RetentionMs
	}
	if local := cfg.LocalRetentionMs; olderExpired && local >= 0 && (retentionMs < 0 || local < retentionMs) {
		retentionMs = local
	}
	expiresMs, err := l.expiresMs(active, retentionMs, nowMs)
	if err != nil {
		return err
	}
	if expiresMs <= nowMs || olderExpired && cfg.LocalRetentionBytes == 0 {
		return l.rollForUpload(active, nowMs)
	}
	return nil
}

// rollForUpload rolls the log if active is still its active segment and has records.
func (l *Log) rollForUpload(active *logSegment, nowMs int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.active() != active || active.Size() == 0 {
		return nil
	}
	_, err := l.rollLocked(l.EndOffset(), l.config.Load(), nowMs)
	return err
}

// trimDue trims the logs for which that is due.
func (s *Store) trimDue(now time.Time) {
	var due []*Log
	for l := range s.All() {
		if l.isTrimDue(now.UnixMilli()) {
			due = append(due, l)
		}
	}
	// In parallel, so that the logs share the writes of the checkpoints.
	inParallel(retentionsMax, len(due), func(i int) { s.reportTrimError(due[i], due[i].trim(now, false), now) })
}

// trimRetryDelay is how long a log is left alone after trimming it has failed.
const trimRetryDelay = 10 * time.Second

func (s *Store) reportTrimError(l *Log, err error, now time.Time) {
	if err != nil && l.Err() == nil {
		l.trimDueMs.Store(now.Add(trimRetryDelay).UnixMilli())
		s.cfg.Logger.Warn("local retention failed; retrying", "partition", l.tp.String(), "cause", err)
	}
}
