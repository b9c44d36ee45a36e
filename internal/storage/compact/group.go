package compact

import (
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// SegmentSize holds the file sizes of a segment, which determine how it is grouped.
type SegmentSize struct {
	Base                                       ids.Offset
	LogBytes, OffsetIndexBytes, TimeIndexBytes int64
}

// GroupSegments splits consecutive segments, which end at offset end, into groups that each fit in
// one segment even if nothing is removed. It returns the number of segments in each group. Java:
// Cleaner.groupSegmentsBySize.
func GroupSegments(segments []SegmentSize, end ids.Offset, cfg *Config) (counts []int) {
	for len(segments) > 0 {
		sum, n := segments[0], 1
		for ; n < len(segments); n++ {
			s, next := &segments[n], end
			if n+1 < len(segments) {
				next = segments[n+1].Base
			}
			sum.LogBytes += s.LogBytes
			sum.OffsetIndexBytes += s.OffsetIndexBytes
			sum.TimeIndexBytes += s.TimeIndexBytes
			if sum.LogBytes > int64(cfg.SegmentBytes) || sum.OffsetIndexBytes > int64(cfg.IndexBytes) ||
				sum.TimeIndexBytes > int64(cfg.IndexBytes) || next-1-sum.Base > math.MaxInt32 {
				break
			}
		}
		counts = append(counts, n)
		segments = segments[n:]
	}
	return counts
}
