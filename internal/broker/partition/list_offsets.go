package partition

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/remoteread"
	"github.com/moldau/moldau/internal/storage/segment"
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
	TimestampLatestTiered  int64 = -5 // the last offset in the bucket (KIP-1005)
	TimestampPendingUpload int64 = -6 // the first offset that is not in the bucket yet (KIP-1023)
)

// FindOffset is SearchOffset for a caller that cannot wait for the bucket. Only a search by time, or
// for the largest timestamp, can fail with ErrRemoteNeeded.
func (p *Partition) FindOffset(timestamp int64, current ids.LeaderEpoch, readCommitted bool) (OffsetResult, error) {
	return p.SearchOffset(context.Background(), RemoteAccess{}, timestamp, current, readCommitted)
}

// SearchOffset serves one partition of a ListOffsets request. timestamp is one of the special
// timestamps, or a time in milliseconds, for which it finds the first record at or after that time.
// While a new leader's high watermark may be below its predecessor's, a result that is not below it
// is OFFSET_NOT_AVAILABLE, and the client retries (KIP-207).
//
// The search reads and decompresses records, and waits for the bucket until ctx ends. It therefore
// runs without mu, where it cannot delay a change of leader. It is repeated if the leader epoch or
// the log changed meanwhile.
func (p *Partition) SearchOffset(ctx context.Context, remote RemoteAccess, timestamp int64, current ids.LeaderEpoch, readCommitted bool) (OffsetResult, error) {
	for {
		in, err := p.visibleRange(current, readCommitted)
		if err != nil {
			return notFound, fmt.Errorf("look up an offset of %s: %w", p.TopicPartition(), err)
		}
		if found, err := in.find(ctx, remote, timestamp); p.isCurrent(in) {
			return found, err
		}
	}
}

// visibleRange is a snapshot of the part of the log that a client may see in one leader epoch.
type visibleRange struct {
	partition       *Partition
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
		partition:       p,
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

func (v visibleRange) find(ctx context.Context, remote RemoteAccess, timestamp int64) (OffsetResult, error) {
	switch timestamp {
	case TimestampEarliest:
		return v.at(v.log.StartOffset()), nil
	case TimestampEarliestLocal:
		return v.at(v.log.LocalStartOffset()), nil
	case TimestampLatestTiered, TimestampPendingUpload:
		return v.findUploadEnd(timestamp), nil
	}
	found, err := v.search(ctx, remote, timestamp)
	if err == nil && v.belowEpochStart && (found.Offset == ids.NoOffset || found.Offset >= v.bound) {
		return notFound, kerr.OffsetNotAvailable
	}
	return found, err
}

// at returns an offset with its leader epoch. There is no epoch if the log has no records.
func (v visibleRange) at(o ids.Offset) OffsetResult {
	return OffsetResult{Offset: o, Timestamp: -1, Epoch: v.log.EpochAt(o)}
}

// findUploadEnd returns the last uploaded offset, or the first one that awaits its upload.
func (v visibleRange) findUploadEnd(timestamp int64) OffsetResult {
	start := v.log.StartOffset()
	remote := v.log.Remote()
	switch next := max(start, remote.End); {
	case timestamp == TimestampLatestTiered && start < remote.End:
		return OffsetResult{Offset: remote.End - 1, Timestamp: -1, Epoch: remote.LastEpoch}
	case timestamp == TimestampPendingUpload && v.log.Config().Tiered && next < v.log.EndOffset():
		return v.at(next)
	}
	return notFound
}

func (v visibleRange) search(ctx context.Context, remote RemoteAccess, timestamp int64) (OffsetResult, error) {
	if timestamp == TimestampLatest {
		return OffsetResult{Offset: v.bound, Timestamp: -1, Epoch: v.epoch}, nil
	}
	bound := v.bound
	if timestamp == TimestampMax && v.belowEpochStart {
		bound = v.log.EndOffset() // the previous leader may have searched this far
	}
	// The local log is searched first, so that no offset is missed if its start advances.
	found, err := v.searchLocal(timestamp, bound)
	if to := min(v.log.LocalStartOffset(), bound); err == nil && v.log.StartOffset() < to {
		found, err = v.searchRemote(ctx, remote, timestamp, to, found)
	}
	if err != nil || !found.Found {
		return notFound, err
	}
	return OffsetResult{Offset: found.Offset, Timestamp: found.Timestamp, Epoch: found.Epoch}, nil
}

func (v visibleRange) searchLocal(timestamp int64, bound ids.Offset) (m segment.Match, err error) {
	if timestamp == TimestampMax {
		m.Offset, m.Timestamp, m.Epoch, err = v.log.MaxTimestamp(bound)
		m.Found = m.Offset != ids.NoOffset
		return m, err
	}
	m.Offset, m.Timestamp, m.Epoch, m.Found, err = v.log.OffsetForTimestamp(timestamp, bound)
	return m, err
}

// searchRemote searches the offsets below to, and combines the result with that of the local log.
func (v visibleRange) searchRemote(ctx context.Context, remote RemoteAccess, timestamp int64, to ids.Offset, local segment.Match) (segment.Match, error) {
	if remote.Reader == nil {
		return local, ErrRemoteNeeded
	}
	search := remoteread.Search{Source: remoteSource{v.partition}, Principal: remote.Principal, To: to}
	if timestamp == TimestampMax {
		return remote.Reader.MaxTimestamp(ctx, search, local)
	}
	if found, err := remote.Reader.FindTimestamp(ctx, search, timestamp); err != nil || found.Found {
		return found, err
	}
	return local, nil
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
