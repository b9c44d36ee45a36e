package tier

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/compact"
)

// marksPerRetention bounds the marks that a purgeLimit keeps.
const marksPerRetention = 16

// A purgeLimit follows the offset below which the local log has served no replaced value for
// delete.retention.ms. The remote log keeps the tombstones from there on: a consumer that has read an
// old value from the disk may read on in the bucket, and must find its tombstone.
type purgeLimit struct {
	offset ids.Offset
	known  bool
	marks  []cleanMark // ascending, and all above offset
}

// A cleanMark says that the local log has had no replaced value below an offset since a time.
type cleanMark struct {
	offset  ids.Offset
	sinceMs int64
}

// advance notes that the local log is compacted or evicted up to clean. What is
// clean at the first call counts as having always been, or every election would put purges off.
func (p *purgeLimit) advance(clean ids.Offset, now time.Time, retentionMs int64) {
	nowMs := now.UnixMilli()
	last := cleanMark{offset: p.offset}
	if n := len(p.marks); n > 0 {
		last = p.marks[n-1]
	}
	switch {
	case !p.known:
		p.known = true
		p.offset = clean
	case clean > last.offset && nowMs-last.sinceMs >= retentionMs/marksPerRetention:
		p.marks = append(p.marks, cleanMark{offset: clean, sinceMs: nowMs})
	}
	for len(p.marks) > 0 && compact.AddMs(p.marks[0].sinceMs, retentionMs) <= nowMs {
		p.offset = p.marks[0].offset
		p.marks = p.marks[1:]
	}
}
