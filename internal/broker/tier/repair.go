package tier

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

var errLogNotReady = errors.New("lost objects cannot be replaced while the leader's log is offline or waits for a restore")

// repair replaces what it can of the objects that a sweep has found lost, and reports whether it has
// committed anything. With giveUp it also drops the records that have no other copy here.
func (t *task) repair(found bucket.SweepResult, giveUp bool) (repaired bool, err error) {
	if found.ListLost != nil || found.Unlisted {
		if repaired, err = t.rebuild(); repaired || err != nil {
			return repaired, err
		}
		if found.ListLost != nil {
			return false, found.ListLost // it is back, as the next sweep will find
		}
	}
	for _, u := range found.Unreadable {
		r := t.remote()
		if u.End <= r.Start || !bucket.IsLost(u.Cause) {
			continue
		}
		l, local, err := t.repairSource(r)
		if err != nil {
			return repaired, err
		}
		m, err := t.manifest(r)
		if err != nil {
			return repaired, err
		}
		p := planner{
			remote:    r,
			local:     local,
			compacted: isCompacted(l, r) || m.Cleaned > 0,
			cleaned:   m.Cleaned,
			giveUp:    giveUp,
			segmentAt: func(o ids.Offset) (bucket.Segment, error) { return t.s.cfg.Bucket.SegmentAt(t.ctx, m, o) },
		}
		plan, err := p.plan(u)
		if err != nil {
			return repaired, err
		}
		if plan == (replacement{}) {
			continue
		}
		if err := t.replace(l, plan); err != nil || plan.end > u.End {
			return true, err
		}
		repaired = true
	}
	return repaired, nil
}

// repairSource returns the log, and the offset from which it has the records of r. A log that is still
// being downloaded has none to give, but must not keep a loss from being accepted.
func (t *task) repairSource(r metadata.RemoteLog) (l *log.Log, local ids.Offset, err error) {
	if r.Download && t.p.AwaitsRecords() {
		return t.p.Log(), r.End, nil
	}
	if l, err = t.log(); err != nil {
		return nil, 0, errLogNotReady
	}
	return l, max(l.LocalStartOffset(), r.Start), nil
}

// rebuild commits a manifest in place of one that is lost, or that has lost a page.
func (t *task) rebuild() (committed bool, err error) {
	r := t.remote()
	known, err := t.known(r)
	if err != nil {
		return false, err
	}
	e, err := t.s.cfg.Bucket.Rebuild(t.ctx, known, t.nextGeneration(r), time.Now().UnixMilli())
	if err != nil || !e.Changed() {
		return false, err
	}
	if err := t.s.cfg.Bucket.CheckReads(t.ctx); err != nil {
		return false, err
	}
	// The manifest may reach objects that this task has discarded. A sweep finds the others again.
	t.garbage = nil
	t.discard(bucket.Garbage{Incomplete: true})
	t.dropPass()
	t.trimmed = -1
	m, err := e.Write(t.ctx)
	if err != nil {
		return false, err
	}
	next := withManifest(r, m)
	if known.Compacted {
		next = withOwnTombstones(next, known.Purged)
	}
	if err := t.commit(r, next); err != nil {
		return false, err
	}
	t.logger.Warn("the list of the partition's objects was lost; rebuilt it from the objects in the bucket", "start", m.Start, "end", m.End)
	return true, nil
}

// known returns what the metadata and the local log say about the manifest of r.
func (t *task) known(r metadata.RemoteLog) (bucket.Known, error) {
	known := bucket.Known{
		Partition: t.key,
		Manifest:  bucket.ObjectID(r.Manifest),
		Start:     r.Start,
		End:       r.End,
		Segments:  r.Segments,
		Bytes:     r.Bytes,
		LastEpoch: r.LastEpoch,
		Compacted: isCompacted(t.p.Log(), r),
		Purged:    r.Purged,
	}
	if r.Compacted {
		known.Purged = min(r.End, max(r.Purged, r.Backfill))
	}
	if _, waits := t.p.PendingRestore(); waits {
		return known, nil // the log is not the remote log's continuation, and needs the manifest
	}
	l, err := t.log()
	if err != nil {
		return known, errLogNotReady
	}
	known.Epochs = l.Epochs(r.Start, r.End)
	known.Producers, err = l.ProducersAt(r.End)
	return known, err
}

// isCompacted reports whether compaction may have removed records from the local or the remote log.
func isCompacted(l *log.Log, r metadata.RemoteLog) bool {
	return r.Compacted || r.Purged > 0 || l.Config().CompactPolicy || l.CleanedOffset() > 0
}

// withOwnTombstones records that below an offset, the remote log may have values whose tombstones a
// replica has removed. That is the state after the backfill of a compacted log.
func withOwnTombstones(r metadata.RemoteLog, below ids.Offset) metadata.RemoteLog {
	if r.Compacted {
		below = max(below, r.Backfill)
	}
	r.Compacted = true
	r.Backfill = below
	return r
}

// replace carries out a plan in one commit.
func (t *task) replace(l *log.Log, plan replacement) error {
	t.dropPass()
	if stable := l.LastStableOffset(); plan.local < plan.end && stable < plan.end {
		return fmt.Errorf("lost records cannot be uploaded again before the transaction at offset %d has ended", stable)
	}
	uploadsCompacted := plan.compacted && plan.local < plan.end
	if uploadsCompacted {
		// The local log must keep its tombstones while it is read.
		r := t.remote()
		next := withOwnTombstones(r, r.End)
		next.Purged = min(r.Purged, plan.base)
		if next != r {
			if err := t.commit(r, next); err != nil {
				return err
			}
		}
	}
	var salvaged []bucket.Segment
	_, err := t.edit(t.remote(), func(e *bucket.Edit) (err error) {
		nowMs := time.Now().UnixMilli()
		if salvaged, err = e.Salvage(t.ctx, plan.base, plan.local, nowMs); err != nil {
			return err
		}
		if err := t.s.cfg.Bucket.CheckReads(t.ctx); err != nil {
			return err
		}
		uploaded, err := t.uploadAgain(l, e, plan)
		if err != nil {
			return err
		}
		if m := e.Manifest(); uploadsCompacted {
			m.Compaction = bucket.Compaction{Cleaned: min(m.Cleaned, plan.base), Purged: min(m.Purged, plan.base), PurgeDueMs: nowMs}
		}
		return e.Replace(t.ctx, append(salvaged, uploaded...)...)
	})
	if err != nil {
		return err
	}
	if plan.local < plan.end {
		t.logger.Warn("objects were lost from the bucket; uploaded their records again. Check the bucket's lifecycle rules",
			"from", plan.local, "to", plan.end-1)
	}
	return t.gaveUp(salvaged, plan.compacted)
}

// uploadAgain writes the segments of the offsets that a plan takes from the local log.
func (t *task) uploadAgain(l *log.Log, e *bucket.Edit, plan replacement) (segments []bucket.Segment, err error) {
	for from := plan.local; from < plan.end; from = segments[len(segments)-1].End {
		allowed, err := t.s.AwaitQuota(t.ctx)
		if err != nil {
			return nil, err
		}
		c := t.s.NewCopier(l, plan.end, allowed)
		if err := c.putSegments(t.ctx, e, from); err != nil {
			return nil, err
		}
		for _, s := range c.segments {
			segments = append(segments, *s)
		}
		if len(c.segments) > 0 {
			continue
		}
		if !plan.compacted {
			return nil, fmt.Errorf("this broker has no batch between offsets %d and %d to upload again", from, plan.end-1)
		}
		empty, err := e.PutEmpty(t.ctx, from, plan.end, time.Now().UnixMilli())
		return append(segments, empty), err
	}
	return segments, nil
}

// gaveUp logs the gaps among salvaged segments, and raises the log start offset past one that begins it.
func (t *task) gaveUp(salvaged []bucket.Segment, compacted bool) error {
	message := "gave up records that are lost from the bucket, as the claim says"
	if compacted {
		message += "; their keys may have an earlier value again, even if they were deleted"
	}
	for _, s := range salvaged {
		start := t.remote().Start
		if s.Records > 0 || s.End <= start {
			continue
		}
		t.logger.Error(message, "from", max(s.Base, start), "to", s.End-1)
		if s.Base <= start {
			if err := t.raiseStart(s.End); err != nil {
				return err
			}
		}
	}
	return nil
}
