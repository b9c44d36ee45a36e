package remoteclean

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// purges follows the tombstones and markers that a pass leaves for a later one.
type purges struct {
	dueMs     int64      // their earliest delete horizon
	tombstone ids.Offset // the first batch with such a tombstone
	marker    ids.Offset // the first such marker after the last tombstone that was purged
}

func newPurges() purges {
	return purges{dueMs: math.MaxInt64, tombstone: math.MaxInt64, marker: math.MaxInt64}
}

// await notes a batch that is kept until its delete horizon.
func (p *purges) await(b record.Batch) {
	horizonMs, _ := b.DeleteHorizon()
	p.dueMs = min(p.dueMs, max(1, horizonMs))
	if b.Attributes().Control() {
		p.marker = min(p.marker, b.BaseOffset())
	} else {
		p.tombstone = min(p.tombstone, b.BaseOffset())
	}
}

// tombstonePurged stops earlier markers from holding back the replicas. Old markers keep losing
// their last records, so there may always be one that waits, and the deleted key would never leave
// the replicas' disks. No reader of the remote log needs a marker that has no records.
func (p *purges) tombstonePurged() { p.marker = math.MaxInt64 }

// record updates c for a pass that has compacted everything below end.
func (p *purges) record(c *bucket.Compaction, end ids.Offset, done bool) {
	c.Cleaned = max(c.Cleaned, end)
	c.Purged = max(c.Purged, min(end, p.tombstone, p.marker))
	dueMs := p.dueMs
	if !done && c.PurgeDueMs != 0 {
		dueMs = min(dueMs, c.PurgeDueMs) // it may belong to a segment that is still ahead
	}
	if dueMs == math.MaxInt64 {
		dueMs = 0
	}
	c.PurgeDueMs = dueMs
}
