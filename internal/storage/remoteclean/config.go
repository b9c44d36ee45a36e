package remoteclean

import (
	"context"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/compact"
)

// horizonsPerRetention is the number of distinct delete horizons in one delete.retention.ms.
const horizonsPerRetention = 8

// Config holds the settings that the compaction of a remote log depends on.
type Config struct {
	MinCleanableRatio  float64 // min.cleanable.dirty.ratio
	DeleteRetentionMs  int64   // delete.retention.ms
	MinCompactionLagMs int64   // min.compaction.lag.ms
	MaxCompactionLagMs int64   // max.compaction.lag.ms

	// Linked is set while a link keeps the log as a copy. It is then compacted only below LinkCompacted,
	// which no batch spans.
	Linked        bool
	LinkCompacted ids.Offset

	// MapBytes bounds the memory of the offset map.
	MapBytes int64
	// SegmentBytes is the size up to which segments are merged, or 0 for bucket.SegmentBytes.
	SegmentBytes int64
	// MergeSpanMs, unless it is 0, keeps segments apart whose timestamps span more than that. A topic
	// with retention by time needs it, or its oldest segment would be merged with new ones forever.
	MergeSpanMs int64

	// Throttle, unless it is nil, is called before bytes are downloaded or uploaded.
	Throttle func(ctx context.Context, bytes int64) error
}

// deleteHorizonMs returns the delete horizon that a pass sets. Each horizon causes another pass over
// the whole log, which sets a horizon in turn. Rounding up bounds how often that happens.
func (c *Config) deleteHorizonMs(nowMs int64) int64 {
	step := max(1, c.DeleteRetentionMs/horizonsPerRetention)
	horizon := compact.AddMs(nowMs, c.DeleteRetentionMs)
	return compact.AddMs(horizon, (step-horizon%step)%step)
}

func (c *Config) throttle(ctx context.Context, bytes int64) error {
	if c.Throttle == nil {
		return nil
	}
	return c.Throttle(ctx, bytes)
}
