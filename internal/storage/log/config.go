package log

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/compact"
)

// Config is the configuration of one log. The caller resolves it from the topic's and the broker's
// configs, and validates it. The comments name Kafka's topic configs.
type Config struct {
	SegmentBytes       int32 // segment.bytes: the maximum size of a segment
	IndexBytes         int32 // segment.index.bytes: the segment rolls when an index reaches this size
	IndexIntervalBytes int32 // index.interval.bytes: log bytes between two index entries
	MaxMessageBytes    int32 // max.message.bytes: the largest batch, including its 12-byte prefix

	SegmentMs         int64 // segment.ms, measured between batch timestamps
	SegmentJitterMs   int64 // segment.jitter.ms: the most that is randomly subtracted from SegmentMs
	RetentionMs       int64 // retention.ms; -1 for no limit
	RetentionBytes    int64 // retention.bytes; -1 for no limit
	FileDeleteDelayMs int64 // file.delete.delay.ms
	FlushMessages     int64 // flush.messages
	FlushMs           int64 // flush.ms

	Tiered              bool  // remote.storage.enable
	LocalRetentionMs    int64 // local.retention.ms; -1 for no limit
	LocalRetentionBytes int64 // local.retention.bytes; -1 for no limit

	// Linked is set while a link keeps the log as a copy. It is then compacted only below LinkCompacted.
	Linked        bool
	LinkCompacted ids.Offset
	// LinkEnd is where this cluster's own batches begin in a log that was linked, or 0.
	LinkEnd ids.Offset

	DeletePolicy  bool // cleanup.policy includes delete
	CompactPolicy bool // cleanup.policy includes compact
	Preallocate   bool // preallocate

	MinCleanableRatio  float64 // min.cleanable.dirty.ratio
	DeleteRetentionMs  int64   // delete.retention.ms: how long cleaned tombstones and markers are kept
	MinCompactionLagMs int64   // min.compaction.lag.ms
	MaxCompactionLagMs int64   // max.compaction.lag.ms (KIP-354)

	ProducerExpirationMs int64 // producer.id.expiration.ms, a broker config
}

// rollMs returns the age at which the active segment rolls. The cleaner skips the active segment,
// so in a compacted log max.compaction.lag.ms limits that age too.
func (c *Config) rollMs() int64 {
	if c.CompactPolicy {
		return min(c.SegmentMs, c.MaxCompactionLagMs)
	}
	return c.SegmentMs
}

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	const hourMs = 3600 * 1000
	return Config{
		SegmentBytes:         1 << 30,
		IndexBytes:           10 << 20,
		IndexIntervalBytes:   4096,
		MaxMessageBytes:      1<<20 + 12,
		SegmentMs:            7 * 24 * hourMs,
		RetentionMs:          7 * 24 * hourMs,
		RetentionBytes:       -1,
		LocalRetentionMs:     7 * 24 * hourMs,
		LocalRetentionBytes:  -1,
		FileDeleteDelayMs:    60 * 1000,
		FlushMessages:        math.MaxInt64,
		FlushMs:              math.MaxInt64,
		DeletePolicy:         true,
		MinCleanableRatio:    0.5,
		DeleteRetentionMs:    24 * hourMs,
		MaxCompactionLagMs:   math.MaxInt64,
		ProducerExpirationMs: 24 * hourMs,
	}
}

// compaction returns the configs that package compact needs.
func (c *Config) compaction() *compact.Config {
	return &compact.Config{
		CompactPolicy:      c.CompactPolicy,
		SegmentBytes:       c.SegmentBytes,
		IndexBytes:         c.IndexBytes,
		MinCleanableRatio:  c.MinCleanableRatio,
		MinCompactionLagMs: c.MinCompactionLagMs,
		MaxCompactionLagMs: c.MaxCompactionLagMs,
	}
}
