package tier

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// A step uploads at most this much, so that other partitions get their turn, and so that a failure
// repeats little.
const (
	stepBytesMax    = 4 * bucket.SegmentBytes
	stepSegmentsMax = 64
)

// upload is the job that appends local segments to the remote log.
func (t *task) upload() (more bool, err error) {
	r := t.remote()
	if err := t.restoreMarkers(r); err != nil {
		return false, err
	}
	policy := t.p.Policy().Upload
	if r.Detached || policy.Paused || !t.p.Log().Config().Tiered {
		return false, nil
	}
	l, err := t.log()
	if err != nil {
		return false, err
	}
	from := max(r.Start, r.End)
	if local := l.LocalStartOffset(); from < local {
		return true, t.skipGap(r, local)
	}
	bound, err := uploadBound(l, r, policy, time.Now())
	if err != nil {
		return false, err
	}
	bound = max(bound, min(ids.Offset(t.wanted.Load()), l.LastStableOffset()))
	if from >= bound {
		return false, nil
	}
	allowed, wait := t.s.copying.Allow(time.Now())
	if wait > 0 {
		t.wakeAt(time.Now().Add(wait))
		return false, nil
	}
	c := t.s.NewCopier(l, bound, allowed)
	more, err = t.edit(r, func(e *bucket.Edit) error {
		if e.Manifest().End < from {
			return errNotReady // the trim job has yet to drop what lies below
		}
		return c.Copy(t.ctx, e)
	})
	if more {
		t.s.counters.copiedBytes.Add(c.bytes)
		t.s.counters.copiedSegments.Add(int64(len(c.segments)))
	}
	return more, err
}

// uploadBound returns the offset up to which a step may upload. It is the end of a sealed segment that is
// stable and has waited long enough, or the end of a backfill that counts only when it is complete.
func uploadBound(l *log.Log, r metadata.RemoteLog, policy partition.UploadPolicy, now time.Time) (ids.Offset, error) {
	stable := l.LastStableOffset()
	limit := min(stable, l.SealedEnd())
	bound := max(r.Start, r.End)
	for range stepSegmentsMax {
		end := l.SegmentEnd(bound)
		if end <= bound || end > limit {
			break
		}
		if waited, err := hasWaited(l, bound, end, policy, now); err != nil || !waited {
			return bound, err
		}
		bound = end
	}
	if r.Compacted && bound < r.Backfill && r.Backfill <= stable && l.SegmentEnd(bound) >= r.Backfill {
		return r.Backfill, nil
	}
	return bound, nil
}

// hasWaited reports whether remote.copy.lag.ms and remote.copy.lag.bytes allow the upload of the segment
// that holds the offsets [from, end). They yield to a short disk.
func hasWaited(l *log.Log, from, end ids.Offset, policy partition.UploadPolicy, now time.Time) (bool, error) {
	if policy.LagMs == 0 || policy.LagBytes == 0 || l.DiskShort() {
		return true, nil
	}
	if policy.LagBytes > 0 {
		if behind, err := l.BytesFrom(end); err != nil || behind >= policy.LagBytes {
			return true, err
		}
	}
	if policy.LagMs < 0 {
		return false, nil
	}
	newestMs, err := l.LastWriteMs(from, now)
	return now.UnixMilli()-newestMs >= policy.LagMs, err
}

// skipGap handles a leader whose log begins at local, above the end of the remote log.
func (t *task) skipGap(r metadata.RemoteLog, local ids.Offset) error {
	if r.ServedEnd() == r.Start {
		return t.raiseStart(local) // the log start offset is the local one already
	}
	if local > r.Backfill {
		return fmt.Errorf("offsets %d to %d are neither in the bucket nor on this broker; make a replica that has them the leader, "+
			"or give up everything before them with %s", r.End, local-1, t.trimCommand(local))
	}
	t.logger.Warn("retention had deleted records on this replica before the partition was tiered; raising the log start offset to its first",
		"previousStart", r.Start, "start", local)
	return t.raiseStart(local)
}
