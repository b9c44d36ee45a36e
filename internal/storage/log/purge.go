package log

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/segment"
)

// NoPurgeLimit is the purge limit of a log that no replica is copying.
const NoPurgeLimit ids.Offset = math.MaxInt64

// errPurgeHeld stops a cleaning that would remove a tombstone or marker that a replica still has to
// fetch.
var errPurgeHeld = fmt.Errorf("a replica has yet to fetch tombstones or markers that were due for removal: %w", errCleaningStopped)

// purgeState tracks purges, which are removals of expired tombstones and transaction markers. Every
// other step of compaction leaves a later record that corrects an outdated copy of the log. A purge
// does not, so a copy that ends below a purged offset cannot be continued (ADR 0048).
//
// This state is not stored. After opening, a log assumes that any gap may be a purge.
type purgeState struct {
	// mu makes checking limit and replacing the segments atomic. It is a leaf, taken after Log.mu.
	mu sync.Mutex
	// end is the offset from which nothing was purged, in this log or one that it was copied from.
	// It is written under Log.mu, before the gap becomes readable.
	end atomic.Int64
	// limit is the offset from which nothing may be purged. It is written under mu.
	limit atomic.Int64
	// changes is guarded by mu. Its Truncations is not kept up.
	changes Changes
}

// raiseLocked records that there may have been purges below end. The caller holds Log.mu.
func (p *purgeState) raiseLocked(end ids.Offset) {
	if int64(end) > p.end.Load() {
		p.end.Store(int64(end))
	}
}

// PurgedEnd returns the offset from which the log has all its tombstones and markers.
func (l *Log) PurgedEnd() ids.Offset { return ids.Offset(l.purge.end.Load()) }

// SetPurgeLimit prevents tombstones and markers at or above limit from being purged after it
// returns. It does not wait for I/O.
func (l *Log) SetPurgeLimit(limit ids.Offset) {
	if l.purge.limit.Load() == int64(limit) {
		return
	}
	l.purge.mu.Lock()
	defer l.purge.mu.Unlock()
	l.purge.limit.Store(int64(limit))
}

// purgeLimit returns the offset from which nothing may be purged. A tiered log keeps a tombstone or
// marker as long as the remote log does, because the records that it cancels may still be there.
func (l *Log) purgeLimit() ids.Offset {
	limit := ids.Offset(l.purge.limit.Load())
	if l.isTiered() {
		return min(limit, l.Remote().Purged)
	}
	return limit
}

// publishCleanedLocked installs the segment list of a cleaning, unless the limits within which its
// retainer worked have been lowered in the meantime.
func (l *Log) publishCleanedLocked(segs segmentList, r *compact.Retainer) error {
	l.purge.mu.Lock()
	defer l.purge.mu.Unlock()
	if r.MapEnd > l.cleanableEnd() {
		return errCleaningStopped
	}
	if r.PurgedEnd > l.purgeLimit() {
		return errPurgeHeld
	}
	l.purge.raiseLocked(r.PurgedEnd)
	l.purge.noteCleaningLocked(r.MapEnd, r.PurgedEnd > 0)
	l.segments.Store(&segs)
	return nil
}

// MayLackTombstones reports whether a tombstone or marker may have been purged from a slice that
// was read at offset from. It reads batch headers only if from is below PurgedEnd.
func (l *Log) MayLackTombstones(s segment.Slice, from ids.Offset) (bool, error) {
	purgedEnd := l.PurgedEnd()
	if from >= purgedEnd || s.Len() == 0 {
		return false, nil
	}
	for h, err := range s.Headers() {
		if err != nil {
			return false, l.readError(err)
		}
		if hasGap(from, h.BaseOffset, h.LastOffsetDelta, h.Count) {
			return true, nil
		}
		from = h.NextOffset()
		if from >= purgedEnd {
			break
		}
	}
	return false, nil
}

// noteGapsLocked treats every gap in validated batches that are about to be appended as a purge.
func (l *Log) noteGapsLocked(batches []byte) {
	for next := l.EndOffset(); len(batches) > 0; {
		b := record.Batch(batches)
		if hasGap(next, b.BaseOffset(), b.LastOffsetDelta(), b.Count()) {
			l.purge.raiseLocked(b.NextOffset())
		}
		next = b.NextOffset()
		batches = batches[b.SizeBytes():]
	}
}

// hasGap reports whether records are missing in a batch, or between the expected offset and the batch.
func hasGap(expected, base ids.Offset, lastOffsetDelta, count int32) bool {
	return base > expected || count <= lastOffsetDelta
}
