package log

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// futureSlackMs is how far a timestamp may be ahead of the broker's clock without a warning.
const futureSlackMs = 60 * 1000

// deleteOldSegments applies retention. It deletes expired segments, oldest first and only below the
// high watermark, and removes the files of earlier deletions. The records of a tiered log do not
// expire here; see trim. Java: UnifiedLog.deleteOldSegments.
func (l *Log) deleteOldSegments(now time.Time) error {
	if err := l.Err(); err != nil {
		return err
	}
	nowMs := now.UnixMilli()
	cfg := l.config.Load()
	truncations := l.truncations.Load()
	old, err := l.findExpired(cfg, cfg.DeletePolicy && !l.isTiered(), l.storedStart(), nowMs)
	if truncations != l.truncations.Load() {
		old, err = expiredSegments{}, nil // the next pass looks at the truncated log
	}
	if err == nil && old.count > 0 {
		l.env.logger.Info("retention is deleting segments", "log", l.tp, "segments", old.count, "bytes", old.bytes,
			"start", old.start, "reason", strings.Join(old.reasons, ", "))
		err = l.deleteRecordsBelow(old.start, cfg, nowMs)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) { // a concurrent truncation lowered the high watermark
		err = nil
	}
	if err != nil && !isExhausted(err) {
		return err
	}
	return errors.Join(err, l.removeDropped(now)) // even after ENOSPC, because it frees space
}

// ExpiredBelow returns the log start offset that retention.ms and retention.bytes ask for if the log
// begins at from. It considers only local segments, and deletes nothing.
func (l *Log) ExpiredBelow(now time.Time, from ids.Offset) (ids.Offset, error) {
	for {
		if err := l.Err(); err != nil {
			return from, err
		}
		cfg := l.config.Load()
		truncations := l.truncations.Load()
		old, err := l.findExpired(cfg, cfg.DeletePolicy, from, now.UnixMilli())
		if truncations == l.truncations.Load() {
			return max(from, old.start), err
		}
	}
}

// expiredSegments describes the oldest segments of a log, which retention may delete.
type expiredSegments struct {
	count   int
	bytes   int64
	start   ids.Offset // the log start offset after their deletion
	reasons []string
}

// findExpired returns the segments below from and, with retention, those that have expired. Records
// that are appended during the call are not included.
func (l *Log) findExpired(cfg *Config, retention bool, from ids.Offset, nowMs int64) (expiredSegments, error) {
	end := l.EndOffset()
	segs := *l.segments.Load()
	old := expiredSegments{start: from}
	excess := l.SizeBytes() - cfg.RetentionBytes
	for i, s := range segs {
		next := end
		last := i == len(segs)-1
		size := s.Size()
		if !last {
			next = segs[i+1].Base()
		}
		if next > l.HighWatermark() || last && size == 0 {
			break
		}
		var reason string
		switch {
		case !last && next <= from:
			reason = "below the log start offset"
		case !retention:
		case cfg.RetentionBytes >= 0 && excess-old.bytes-size >= 0:
			reason = fmt.Sprintf("retention.bytes=%d", cfg.RetentionBytes)
		case cfg.RetentionMs >= 0:
			expired, err := l.isExpired(s, cfg, nowMs)
			if err != nil && !s.Removed() {
				return expiredSegments{}, err
			}
			if expired {
				reason = fmt.Sprintf("retention.ms=%d", cfg.RetentionMs)
			}
		}
		if reason == "" {
			break
		}
		if !slices.Contains(old.reasons, reason) {
			old.reasons = append(old.reasons, reason)
		}
		old.count++
		old.bytes += size
		old.start = max(old.start, next)
	}
	return old, nil
}

// isExpired reports whether all records of a segment are older than retention.ms. It warns once for
// each segment about a timestamp in the future, which also retains all later segments.
func (l *Log) isExpired(s *logSegment, cfg *Config, nowMs int64) (bool, error) {
	newest, err := l.newestMs(s)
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

// newestMs returns the largest timestamp of a segment, or its file's modification time if it has
// none.
func (l *Log) newestMs(s *logSegment) (int64, error) {
	if newest, err := l.maxTimestampOf(s); err != nil || newest.Timestamp >= 0 {
		return newest.Timestamp, err
	}
	info, err := l.env.fs.Stat(s.Path(segment.LogSuffix))
	if err != nil {
		return 0, fmt.Errorf("reading the age of a segment: %w", err)
	}
	return info.ModTime().UnixMilli(), nil
}
