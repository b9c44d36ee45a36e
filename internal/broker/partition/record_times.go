package partition

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// RecordTimes returns, for each offset, the timestamp of the first record at or after it and below
// bound, or wire.NoRecordTime. The result is shorter than offsets if a read fails, or if the
// deadline passes. It waits for the bucket until ctx ends; those lookups then go on, and a later call
// gets their results.
func (p *Partition) RecordTimes(ctx context.Context, remote RemoteAccess, offsets []int64, bound ids.Offset, deadline time.Time) []int64 {
	times := make([]int64, 0, len(offsets))
	for i, offset := range offsets {
		timestamp := wire.NoRecordTime
		var err error
		if ids.Offset(offset) < bound {
			if time.Now().After(deadline) {
				break
			}
			timestamp, err = p.recordTime(ctx, remote, ids.Offset(offset), bound)
		}
		if err == nil && len(times) == i { // the lookups after a failure are only started
			times = append(times, timestamp)
		}
	}
	return times
}

func (p *Partition) recordTime(ctx context.Context, remote RemoteAccess, from, bound ids.Offset) (int64, error) {
	l := p.Log()
	// The local log is searched first, so that no offset is missed if its start advances.
	timestamp, found, err := l.TimestampAt(from, bound)
	if to := min(l.LocalStartOffset(), bound); err == nil && max(from, l.StartOffset()) < to {
		if remote.Reader == nil {
			return 0, ErrRemoteNeeded
		}
		search := remoteread.Search{Source: remoteSource{p}, Principal: remote.Principal, To: to}
		first, err := remote.Reader.FirstRecord(ctx, search, max(from, l.StartOffset()))
		if err != nil || first.Found {
			return first.Timestamp, err
		}
	}
	if !found {
		return wire.NoRecordTime, err
	}
	return timestamp, nil
}
