package remoteclean

import (
	"context"
	"fmt"
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/producer"
)

// DueMs returns the time from which a pass over m is due, or math.MaxInt64 if none will be. A pass is
// due by the dirty ratio, by max.compaction.lag.ms, or when a delete horizon passes.
//
// It reads no segment. Of the pages it loads at most the first dirty one, and those that
// min.compaction.lag.ms still protects.
func DueMs(ctx context.Context, b *bucket.Bucket, m *bucket.Manifest, cfg Config, nowMs int64) (int64, error) {
	dueMs := int64(math.MaxInt64)
	if m.PurgeDueMs != 0 {
		dueMs = m.PurgeDueMs
	}
	cleanBytes, err := bytesBelow(ctx, b, m, firstDirty(m))
	if err != nil {
		return 0, err
	}
	var readyMs, dirtyBytes int64
	err = walkDirty(ctx, b, m, &cfg, nowMs, func(r dirtyRange) bool {
		readyMs = max(readyMs, r.readyMs)
		dueMs = min(dueMs, max(readyMs, r.overdueMs))
		dirtyBytes += r.bytes
		plan := compact.Plan{CleanBytes: cleanBytes, DirtyBytes: dirtyBytes}
		if plan.Ratio() > cfg.MinCleanableRatio {
			dueMs = min(dueMs, readyMs)
		}
		return readyMs < dueMs
	})
	return dueMs, err
}

// cleanableEnd returns the offset up to which a pass may map keys now.
func cleanableEnd(ctx context.Context, b *bucket.Bucket, m *bucket.Manifest, cfg *Config, nowMs int64) (ids.Offset, error) {
	end := firstDirty(m)
	err := walkDirty(ctx, b, m, cfg, nowMs, func(r dirtyRange) bool {
		if r.readyMs > nowMs {
			return false
		}
		end = r.end
		return true
	})
	return end, err
}

func firstDirty(m *bucket.Manifest) ids.Offset { return max(m.Cleaned, m.Start) }

// bytesBelow returns the size of the segments that end at or below an offset.
func bytesBelow(ctx context.Context, b *bucket.Bucket, m *bucket.Manifest, o ids.Offset) (bytes int64, err error) {
	var from ids.Offset
	for _, page := range m.Pages {
		if page.End <= o {
			bytes += page.Bytes
			from = page.End
		}
	}
	for s, err := range b.Segments(ctx, m, from) {
		if err != nil || s.End > o {
			return bytes, err
		}
		bytes += s.Bytes
	}
	return bytes, nil
}

// A dirtyRange is a segment, or a whole page of them, that has not been compacted.
type dirtyRange struct {
	end       ids.Offset
	bytes     int64
	readyMs   int64 // when min.compaction.lag.ms stops protecting it
	overdueMs int64 // when it exceeds max.compaction.lag.ms
}

// walkDirty calls each for the dirty ranges below the first open transaction, in order, until it
// returns false. The limit of a linked log cuts the last range short.
func walkDirty(ctx context.Context, b *bucket.Bucket, m *bucket.Manifest, cfg *Config, nowMs int64, each func(dirtyRange) bool) error {
	stable, err := stableEnd(m)
	if err != nil {
		return err
	}
	limit := stable
	if cfg.Linked {
		limit = min(limit, cfg.LinkCompacted)
	}
	dirty := firstDirty(m)
	pages := m.Pages
	for next := dirty; next < limit; {
		for len(pages) > 0 && pages[0].Base < next {
			pages = pages[1:]
		}
		var r dirtyRange
		if next > dirty && len(pages) > 0 && pages[0].Base == next && pages[0].End <= limit && cfg.isReady(pages[0], nowMs) {
			// Its segments were uploaded after the first dirty one, which bounds their lag.
			r = dirtyRange{end: pages[0].End, bytes: pages[0].Bytes, overdueMs: math.MaxInt64}
		} else {
			s, err := b.SegmentAt(ctx, m, next)
			if err != nil {
				return err
			}
			r = cfg.rangeOf(s)
		}
		if r.end > stable {
			break
		}
		r.end = min(r.end, limit)
		if !each(r) {
			break
		}
		next = r.end
	}
	return nil
}

// isReady reports whether min.compaction.lag.ms is known to protect no segment of a page.
func (c *Config) isReady(page bucket.Page, nowMs int64) bool {
	return c.MinCompactionLagMs == 0 || page.MaxTimestamp >= 0 && compact.AddMs(page.MaxTimestamp, c.MinCompactionLagMs) <= nowMs
}

func (c *Config) rangeOf(s bucket.Segment) dirtyRange {
	r := dirtyRange{end: s.End, bytes: s.Bytes}
	r.overdueMs = compact.AddMs(writtenMs(s, s.FirstTimestamp), c.MaxCompactionLagMs)
	if c.MinCompactionLagMs > 0 {
		r.readyMs = compact.AddMs(writtenMs(s, s.MaxTimestamp), c.MinCompactionLagMs)
	}
	return r
}

// writtenMs returns the time from which the age of a record of s counts. That is the upload if its
// timestamp is absent or later, so that no timestamp can put compaction off.
func writtenMs(s bucket.Segment, timestamp int64) int64 {
	if timestamp < 0 {
		return s.UploadedMs
	}
	return min(timestamp, s.UploadedMs)
}

// stableEnd returns the first offset of a transaction whose marker is not uploaded, or the end of
// the log. An unclean election can lose that marker, so such a record must not replace an older one.
func stableEnd(m *bucket.Manifest) (ids.Offset, error) {
	if len(m.Producers) == 0 {
		return m.End, nil
	}
	producers, err := producer.InspectSnapshot(m.Producers)
	if err != nil {
		return 0, fmt.Errorf("reading the producer state of the remote log: %w", err)
	}
	end := m.End
	for _, p := range producers {
		if p.InTxn() {
			end = min(end, p.CurrentTxnFirstOffset)
		}
	}
	return end, nil
}
