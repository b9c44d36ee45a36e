package compact

import (
	"fmt"
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Config holds the topic configs that compaction depends on.
type Config struct {
	CompactPolicy      bool    // cleanup.policy includes compact
	SegmentBytes       int32   // segment.bytes
	IndexBytes         int32   // segment.index.bytes
	MinCleanableRatio  float64 // min.cleanable.dirty.ratio
	MinCompactionLagMs int64   // min.compaction.lag.ms
	MaxCompactionLagMs int64   // max.compaction.lag.ms
}

// LogState is the part of a log's state that a Plan is computed from.
type LogState struct {
	Segments []SegmentState // oldest first; the last is the active segment

	Start   ids.Offset // the first offset that the segments hold
	End     ids.Offset
	Cleaned ids.Offset // where the last cleaning ended

	// Cleaning stops at the lower of these two. A record above them can still be aborted, truncated
	// or lost in a power failure, so it must not replace an older record of its key.
	LastStable ids.Offset
	Durable    ids.Offset

	NowMs int64
}

// SegmentState describes one segment of a LogState.
type SegmentState struct {
	Base      ids.Offset
	SizeBytes int64
	NewestMs  int64 // largest timestamp; needed only with min.compaction.lag.ms
	FirstMs   int64 // time from which max.compaction.lag.ms counts; needed only with that config
}

// Plan describes one cleaning of a log: the keys in [Dirty, End) remove older records below End.
// Java: LogToClean.
type Plan struct {
	Dirty      ids.Offset // the first dirty offset
	End        ids.Offset // always the base offset of a segment
	CleanBytes int64      // size of the segments that start below Dirty
	DirtyBytes int64      // size of the dirty segments that can be cleaned
	OverdueMs  int64      // by how much max.compaction.lag.ms is exceeded, or 0
}

// NewPlan computes the cleanable range of a log. Java: LogCleanerManager.cleanableOffsets and
// maxCompactionDelay.
func NewPlan(st *LogState, cfg *Config) Plan {
	p := Plan{Dirty: max(st.Cleaned, st.Start)}
	if st.Cleaned > st.End {
		p.Dirty = st.Start // a crash has shortened the log since the last cleaning
	}
	active := len(st.Segments) - 1
	p.End = min(st.LastStable, st.Durable, st.Segments[active].Base)
	first := max(0, floorSegment(st.Segments, p.Dirty))
	firstMs := int64(math.MaxInt64)
	for i := first; i < active; i++ {
		s := &st.Segments[i]
		if cfg.MinCompactionLagMs > 0 && s.NewestMs > st.NowMs-cfg.MinCompactionLagMs {
			p.End = min(p.End, max(p.Dirty, s.Base))
		}
		if s.FirstMs > 0 {
			firstMs = min(firstMs, s.FirstMs)
		}
	}
	if until := st.NowMs - cfg.MaxCompactionLagMs; firstMs < until {
		p.OverdueMs = until - firstMs
	}
	// Only whole segments are cleaned, so the end is rounded down to a base offset.
	p.End = st.Segments[max(0, floorSegment(st.Segments, max(p.End, p.Dirty)))].Base
	for i, s := range st.Segments[:active] {
		if s.Base < p.Dirty {
			p.CleanBytes += s.SizeBytes
		}
		if i >= first && s.Base < p.End {
			p.DirtyBytes += s.SizeBytes
		}
	}
	return p
}

// floorSegment returns the index of the last segment whose base offset is at most o, or -1.
func floorSegment(segments []SegmentState, o ids.Offset) int {
	n := len(segments)
	for n > 0 && segments[n-1].Base > o {
		n--
	}
	return n - 1
}

// Ratio returns the dirty ratio: the dirty share of the bytes that a cleaning would read.
func (p *Plan) Ratio() float64 {
	if p.DirtyBytes == 0 {
		return 0
	}
	return float64(p.DirtyBytes) / float64(p.DirtyBytes+p.CleanBytes)
}

// Due reports whether the log should be cleaned, and why.
func (p *Plan) Due(cfg *Config) (why string, due bool) {
	switch {
	case p.DirtyBytes == 0 || !cfg.CompactPolicy:
		return "", false
	case p.Ratio() > cfg.MinCleanableRatio:
		return fmt.Sprintf("%.0f %% of it is dirty, more than min.cleanable.dirty.ratio", 100*p.Ratio()), true
	case p.OverdueMs > 0:
		return fmt.Sprintf("max.compaction.lag.ms is exceeded by %d ms", p.OverdueMs), true
	}
	return "", false
}

// AddMs adds a duration that is not negative to a time, and saturates instead of overflowing.
func AddMs(at, duration int64) int64 {
	if at > math.MaxInt64-duration {
		return math.MaxInt64
	}
	return at + duration
}
