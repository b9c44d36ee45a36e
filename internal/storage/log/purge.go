package log

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// NoPurgeLimit is the purge limit of a log that no replica is copying.
const NoPurgeLimit ids.Offset = math.MaxInt64

// errPurgeHeld stops a cleaning that would remove a tombstone which a replica has begun to wait for.
var errPurgeHeld = fmt.Errorf("a replica has yet to fetch tombstones or markers that were due for removal: %w", errCleaningStopped)

// purgeState tracks purges: the removal of expired tombstones and transaction markers. Every other
// step of compaction leaves a later record that corrects an outdated copy of the log. A purge
// does not, so a copy that ends below a purged offset cannot be continued (ADR 0048).
//
// Nothing of this is stored. A log that is opened assumes a purge wherever it has a gap.
type purgeState struct {
	// mu makes the check of limit and the replacement of segments one step. After Log.mu; a leaf.
	mu sync.Mutex
	// end is exclusive: nothing at or above it was purged, here or in a log that this one was
	// copied from. Written under Log.mu, before the gap can be read.
	end atomic.Int64
	// limit is the offset from which on nothing may be purged. Written under mu.
	limit atomic.Int64
}

// raiseLocked notes that there may have been purges below end. Log.mu is held.
func (p *purgeState) raiseLocked(end ids.Offset) {
	if int64(end) > p.end.Load() {
		p.end.Store(int64(end))
	}
}

// PurgedEnd returns the offset from which on the log has all its tombstones and markers.
func (l *Log) PurgedEnd() ids.Offset { return ids.Offset(l.purge.end.Load()) }

// SetPurgeLimit keeps the tombstones and markers at or above limit, from when it returns. It does
// not wait for the disk.
func (l *Log) SetPurgeLimit(limit ids.Offset) {
	if l.purgeLimit() == limit {
		return
	}
	l.purge.mu.Lock()
	defer l.purge.mu.Unlock()
	l.purge.limit.Store(int64(limit))
}

func (l *Log) purgeLimit() ids.Offset { return ids.Offset(l.purge.limit.Load()) }

// publishCleanedLocked installs the segments that a cleaning has produced by purging below
// purgedEnd, unless the purge limit has been lowered meanwhile.
func (l *Log) publishCleanedLocked(segs segmentList, purgedEnd ids.Offset) error {
	l.purge.mu.Lock()
	defer l.purge.mu.Unlock()
	if purgedEnd > l.purgeLimit() {
		return errPurgeHeld
	}
	l.purge.raiseLocked(purgedEnd)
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
		if from = h.NextOffset(); from >= purgedEnd {
			break
		}
	}
	return false, nil
}

// noteGapsLocked takes every gap in checked batches that are about to be appended for a purge.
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
