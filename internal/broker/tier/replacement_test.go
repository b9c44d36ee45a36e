package tier

import (
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// The log has segments of ten offsets up to 100, and those of 20 to 39 are lost.
func TestReplacementOfLostSegments(t *testing.T) {
	backfilled := metadata.RemoteLog{Compacted: true, Backfill: 50}
	for name, c := range map[string]struct {
		planner
		base, from, end ids.Offset
	}{
		"all on disk":            {planner{local: 15}, 20, 20, 40},
		"one and a half on disk": {planner{local: 25}, 30, 30, 40},
		"half of one on disk":    {planner{local: 35}, 0, 0, 0},
		"none on disk":           {planner{local: 60}, 0, 0, 0},
		"trimmed within":         {planner{local: 25, remote: metadata.RemoteLog{Start: 25}}, 20, 25, 40},
		"a part given up":        {planner{local: 35, giveUp: true}, 20, 35, 40},
		"all given up":           {planner{local: 60, giveUp: true, compacted: true}, 20, 40, 40},
		"compacted":              {planner{local: 15, compacted: true}, 20, 20, 100},
		"other tombstones":       {planner{local: 15, compacted: true, remote: backfilled}, 0, 0, 0},
		"but the whole log":      {planner{local: 0, compacted: true, remote: backfilled}, 0, 0, 100},
		"but compacted since":    {planner{local: 15, compacted: true, remote: backfilled, cleaned: 50}, 20, 20, 100},
		"but accepted":           {planner{local: 15, compacted: true, remote: backfilled, giveUp: true}, 20, 20, 100},
	} {
		c.remote.End = 100
		c.segmentAt = func(o ids.Offset) (bucket.Segment, error) {
			return bucket.Segment{Base: o - o%10, End: o - o%10 + 10}, nil
		}
		got, err := c.plan(bucket.Unreadable{Base: 20, End: 40})
		if err != nil || got.base != c.base || got.local != c.from || got.end != c.end {
			t.Errorf("%s: the plan is %+v, %v", name, got, err)
		}
	}
}
