package tier

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// copyBorrowed is the job that replaces borrowed segments with the partition's own, oldest first, so
// that it no longer depends on the backup that it was restored from (ADR 0066).
func (t *task) copyBorrowed() (more bool, err error) {
	r := t.remote()
	if r.Detached || r.Borrowed == 0 || t.cleaning.pass != nil { // a pass relies on the segments' bounds
		return false, nil
	}
	allowed, wait := t.s.copying.Allow(time.Now())
	if wait > 0 {
		t.wakeAt(time.Now().Add(wait))
		return false, nil
	}
	more, err = t.edit(r, func(e *bucket.Edit) error {
		groups, err := t.nextBorrowed(r, e.Manifest(), min(int64(allowed), stepBytesMax))
		if err != nil || len(groups) == 0 {
			return err
		}
		return t.copyGroups(e, groups)
	})
	if bucket.IsLost(err) {
		t.suspectLoss()
	}
	if more && t.remote().Borrowed == 0 {
		t.logger.Info("the restored records are copied, and the partition no longer needs the backup")
	}
	return more, err
}

// nextBorrowed returns consecutive borrowed segments, in groups that each become one object. It passes
// over those that are known to be lost, so that the others are saved.
func (t *task) nextBorrowed(r metadata.RemoteLog, m *bucket.Manifest, bytesMax int64) (groups []segmentGroup, err error) {
	cfg := t.p.Log().Config()
	var last bucket.Segment
	var bytes int64
	count := 0
	for s, err := range t.s.cfg.Bucket.BorrowedSegments(t.ctx, m) {
		if err != nil {
			return nil, err
		}
		if s.End <= r.Start || r.HasLoss() && s.Base < r.LostEnd && r.LostBase < s.End {
			continue
		}
		if count > 0 && (s.Base != last.End || bytes >= bytesMax || count == stepSegmentsMax) {
			break
		}
		if count == 0 || !groups[len(groups)-1].admits(s, cfg) {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], s)
		last = s
		bytes += s.Bytes
		count++
	}
	return groups, nil
}

// A segmentGroup is one or more consecutive segments.
type segmentGroup []bucket.Segment

// admits reports whether the next segment is merged with the group. Retention deletes whole segments,
// so they must not become coarser than local ones. A gap of lost records must stay a block of its own.
func (g segmentGroup) admits(s bucket.Segment, cfg log.Config) bool {
	spanMaxMs := cfg.SegmentMs
	if cfg.RetentionMs >= 0 {
		spanMaxMs = min(spanMaxMs, cfg.RetentionMs)
	}
	bytes := s.Bytes
	oldestMs, newestMs := s.FirstTimestamp, s.MaxTimestamp
	for _, member := range g {
		bytes += member.Bytes
		oldestMs = min(oldestMs, member.FirstTimestamp)
		newestMs = max(newestMs, member.MaxTimestamp)
	}
	small := bytes <= min(bucket.BlockBytes, int64(cfg.SegmentBytes))
	return small && s.Records > 0 && g[0].Records > 0 && newestMs-oldestMs <= spanMaxMs
}

func (t *task) copyGroups(e *bucket.Edit, groups []segmentGroup) error {
	var copies []bucket.Segment
	for _, g := range groups {
		s, err := e.PutCopy(t.ctx, g)
		if err != nil {
			return fmt.Errorf("offsets %d to %d, from %s: %w", g[0].Base, g[len(g)-1].End-1, t.key.ObjectName(g[0]), err)
		}
		t.s.copying.Record(int(s.Bytes))
		copies = append(copies, s)
	}
	return e.Replace(t.ctx, copies...)
}
