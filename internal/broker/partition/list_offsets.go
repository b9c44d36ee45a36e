package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// OffsetResult is the result of an offset lookup. Offset and Timestamp are -1 if no record matches.
type OffsetResult struct {
	Offset    ids.Offset
	Timestamp int64 // ms
	Epoch     ids.LeaderEpoch
}

var notFound = OffsetResult{Offset: ids.NoOffset, Timestamp: -1, Epoch: ids.NoLeaderEpoch}

// The special timestamps of ListOffsets.
const (
	TimestampLatest        int64 = -1
	TimestampEarliest      int64 = -2
	TimestampMax           int64 = -3 // the record with the largest timestamp (KIP-734)
	TimestampEarliestLocal int64 = -4 // KIP-405
)

// FindOffset serves one partition of a ListOffsets request. timestamp is one of the special
// timestamps, or a time in milliseconds, for which it finds the first record at or after that time.
// While a new leader's high watermark may be below its predecessor's, a result that is not below it
// is OFFSET_NOT_AVAILABLE, and the client retries (KIP-207).
//
// The search reads and decompresses records, so it runs without mu, where it cannot delay a change
// of leader. It is repeated if the leader epoch or the log changed meanwhile.
func (p *Partition) FindOffset(timestamp int64, current ids.LeaderEpoch, readCommitted bool) (OffsetResult, error) {
	for {
		in, err := p.visibleRange(current, readCommitted)
		if err != nil {
			return notFound, fmt.Errorf("look up an offset of %s: %w", p.TopicPartition(), err)
		}
		if found, err := in.find(timestamp); p.isCurrent(in) {
			return found, err
		}
	}
}

// visibleRange is a snapshot of the part of the log that a client may see in one leader epoch.
type visibleRange struct {
	log             *log.Log
	bound           ids.Offset
	epoch           ids.LeaderEpoch
	belowEpochStart bool // see Core.BelowEpochStart
}

func (p *Partition) visibleRange(current ids.LeaderEpoch, readCommitted bool) (visibleRange, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLeaderLocked(current); err != nil {
		return visibleRange{}, err
	}
	// Check this before reading the high watermark, which may advance in between.
	behind := p.belowEpochStartLocked()
	v := visibleRange{
		log:             p.Log(),
		bound:           p.Log().HighWatermark(),
		epoch:           p.mu.core.state.LeaderEpoch,
		belowEpochStart: behind,
	}
	if readCommitted {
		v.bound = v.log.LastStableOffset()
	}
	return v, nil
}

// isCurrent reports whether the partition still has the log and the leader epoch of v.
func (p *Partition) isCurrent(v visibleRange) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.closedErr == nil && p.Log() == v.log && p.mu.core.state.LeaderEpoch == v.epoch
}

func (v visibleRange) find(timestamp int64) (OffsetResult, error) {
	if timestamp == TimestampEarliest || timestamp == TimestampEarliestLocal {
		start := v.log.StartOffset()
		if timestamp == TimestampEarliestLocal {
			start = v.log.LocalStartOffset()
		}
		// There is no epoch if the log has no records.
		return OffsetResult{Offset: start, Timestamp: -1, Epoch: v.log.EpochAt(start)}, nil
	}
	found, err := v.search(timestamp)
	if err == nil && v.belowEpochStart && (found.Offset == ids.NoOffset || found.Offset >= v.bound) {
		return notFound, kerr.OffsetNotAvailable
	}
	return found, err
}

func (v visibleRange) search(timestamp int64) (OffsetResult, error) {
	switch timestamp {
	case TimestampLatest:
		return OffsetResult{Offset: v.bound, Timestamp: -1, Epoch: v.epoch}, nil
	case TimestampMax:
		bound := v.bound
		if v.belowEpochStart {
			bound = v.log.EndOffset() // the previous leader may have searched this far
		}
		offset, ts, epoch, err := v.log.MaxTimestamp(bound)
		return OffsetResult{Offset: offset, Timestamp: ts, Epoch: epoch}, err
	}
	offset, ts, epoch, found, err := v.log.OffsetForTimestamp(timestamp, v.bound)
	if err != nil || !found {
		return notFound, err
	}
	return OffsetResult{Offset: offset, Timestamp: ts, Epoch: epoch}, nil
}

// AwaitsReplicas reports whether this replica is a new leader that cannot establish its high
// watermark until more replicas are in sync.
func (p *Partition) AwaitsReplicas() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.progress.Lock()
	defer p.progress.Unlock()
	return p.mu.core.BelowEpochStart() && !p.mu.core.hasMinISR()
}

func (p *Partition) belowEpochStartLocked() bool {
	p.progress.Lock()
	defer p.progress.Unlock()
	return p.mu.core.BelowEpochStart()
}

// EndOffsetForEpoch serves OffsetForLeaderEpoch (KIP-320). It returns the largest epoch that is not
// above the requested one, and its end offset, or -1 for both if that is unknown.
func (p *Partition) EndOffsetForEpoch(requested, current ids.LeaderEpoch) (ids.LeaderEpoch, ids.Offset, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLeaderLocked(current); err != nil {
		return ids.NoLeaderEpoch, ids.NoOffset, fmt.Errorf("look up an epoch of %s: %w", p.TopicPartition(), err)
	}
	epoch, end := p.Log().EndOffsetForEpoch(requested)
	return epoch, end, nil
}
