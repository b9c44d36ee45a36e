package partition

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// RecordTimes returns, for each offset, the timestamp of the first record at or after it and below
// bound, or wire.NoRecordTime. The result is shorter than offsets if a read fails, or if the
// deadline passes.
func (p *Partition) RecordTimes(offsets []int64, bound ids.Offset, deadline time.Time) []int64 {
	times := make([]int64, 0, len(offsets))
	for _, offset := range offsets {
		timestamp := wire.NoRecordTime
		if ids.Offset(offset) < bound {
			if time.Now().After(deadline) {
				break
			}
			at, found, err := p.Log().TimestampAt(ids.Offset(offset), bound)
			if err != nil {
				break
			}
			if found {
				timestamp = at
			}
		}
		times = append(times, timestamp)
	}
	return times
}
