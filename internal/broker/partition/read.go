package partition

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/twmb/franz-go/pkg/kerr"
)

// FetchRequest is one partition of a consumer's fetch request.
type FetchRequest struct {
	From             ids.Offset
	CurrentEpoch     ids.LeaderEpoch // the leader epoch that the client knows, or -1
	LastFetchedEpoch ids.LeaderEpoch // the epoch of the record before From (v12+), or -1
	MaxBytes         int32
	AtLeastOne       bool // return the first batch even if it exceeds MaxBytes (KIP-74)
	ReadCommitted    bool
	Until            ids.Offset // if not 0, only batches that end at or before it are read
	AnyReplica       bool       // a follower may serve the read, up to its high watermark

	// FollowerLease is set for a consumer in this broker's rack. An in-sync follower serves such a
	// consumer while the lease is valid.
	FollowerLease Lease
}

// FetchResult is the result of reading one partition. Its Slice holds a reference to a segment
// until it is released.
type FetchResult struct {
	Slice         log.Slice
	HighWatermark ids.Offset
	LastStable    ids.Offset
	LogStart      ids.Offset
	Aborted       []log.AbortedTxn
	Diverging     *DivergingEpoch // set instead of records if the fetcher's log has diverged

	// Throttled is set if a replication throttle applied to a follower's read. ThrottleDelay is how
	// long it withholds the records, or 0.
	Throttled     bool
	ThrottleDelay time.Duration
}

// Read serves a consumer's fetch. It returns whole batches below the high watermark, or below the
// last stable offset with ReadCommitted.
func (p *Partition) Read(req *FetchRequest) (FetchResult, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	res, err := p.readLocked(req)
	if err != nil {
		return res, fmt.Errorf("read %s at %d: %w", p.TopicPartition(), req.From, err)
	}
	return res, nil
}

func (p *Partition) readLocked(req *FetchRequest) (FetchResult, error) {
	var leaderErr error
	switch {
	case req.AnyReplica:
		leaderErr = p.mu.core.CheckLeaderEpoch(req.CurrentEpoch)
	case req.FollowerLease != nil:
		leaderErr = p.checkFollowerReadLocked(req)
	default:
		leaderErr = p.mu.core.CheckLeader(req.CurrentEpoch)
	}
	if err := p.checkOnlineLocked(leaderErr); err != nil {
		return FetchResult{HighWatermark: -1, LastStable: -1, LogStart: -1}, err
	}
	res := FetchResult{
		HighWatermark: p.Log().HighWatermark(),
		LastStable:    p.Log().LastStableOffset(),
		LogStart:      p.Log().StartOffset(),
	}
	diverging, err := p.divergenceLocked(req.From, req.LastFetchedEpoch)
	if diverging != nil || err != nil {
		res.Diverging = diverging
		return res, err
	}
	until := cmp.Or(req.Until, math.MaxInt64)
	if req.ReadCommitted {
		res.Slice, res.Aborted, err = p.Log().ReadCommitted(req.From, min(until, res.LastStable), req.MaxBytes, req.AtLeastOne)
	} else {
		res.Slice, err = p.Log().ReadRecords(req.From, min(until, res.HighWatermark), req.MaxBytes, req.AtLeastOne)
	}
	if errors.Is(err, log.ErrCorrupt) && p.mu.core.soleCandidate() {
		// No other replica can serve these records. Report the corruption, so that the application
		// can decide to skip them.
		return res, fmt.Errorf("%w: %v", kerr.CorruptMessage, err)
	}
	return res, err
}

// divergenceLocked checks for divergence if the fetcher has sent its last fetched epoch.
func (p *Partition) divergenceLocked(from ids.Offset, last ids.LeaderEpoch) (*DivergingEpoch, error) {
	if last == ids.NoLeaderEpoch {
		return nil, nil
	}
	epoch, end := p.Log().EndOffsetForEpoch(last)
	return FindDivergence(from, last, epoch, end)
}

// checkLeaderLocked checks that this replica is online, and is the leader in the request's epoch.
func (p *Partition) checkLeaderLocked(current ids.LeaderEpoch) error {
	return p.checkOnlineLocked(p.mu.core.CheckLeader(current))
}

// checkOnlineLocked returns an error if the partition is closed or its log is offline, and
// leaderErr otherwise.
func (p *Partition) checkOnlineLocked(leaderErr error) error {
	if p.mu.closedErr != nil {
		return p.mu.closedErr
	}
	if err := p.Log().Err(); err != nil {
		return err // as in Kafka, this takes precedence over leadership errors
	}
	return leaderErr
}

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

// beforeHighWatermark is the offset with which DeleteRecords deletes all committed records.
const beforeHighWatermark ids.Offset = -1

// DeleteRecords deletes the records below before, or all committed records if before is -1. It
// returns the new log start offset, once that is durable.
func (p *Partition) DeleteRecords(before ids.Offset) (ids.Offset, error) {
	start, err := p.deleteRecords(before)
	if err != nil {
		return ids.NoOffset, fmt.Errorf("delete records of %s: %w", p.TopicPartition(), err)
	}
	p.wakeFetches()
	return start, nil
}

// deleteRecords holds mu throughout, so that the log cannot be replaced meanwhile.
func (p *Partition) deleteRecords(before ids.Offset) (ids.Offset, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLeaderLocked(ids.NoLeaderEpoch); err != nil {
		return ids.NoOffset, err
	}
	l := p.Log()
	if cfg := l.Config(); cfg.CompactPolicy && !cfg.DeletePolicy {
		return ids.NoOffset, fmt.Errorf("cleanup.policy does not include delete: %w", kerr.PolicyViolation)
	}
	hw := l.HighWatermark()
	if before == beforeHighWatermark {
		before = hw
	}
	if before < 0 || before > hw {
		return ids.NoOffset, fmt.Errorf("offset %d is not between 0 and the high watermark %d: %w",
			before, hw, kerr.OffsetOutOfRange)
	}
	err := l.AdvanceStart(before)
	return l.StartOffset(), err
}
