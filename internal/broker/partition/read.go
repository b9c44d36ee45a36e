package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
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
	Remote        RemoteAccess
}

// FetchResult is the result of reading one partition. Its Slice holds a reference to a segment
// until it is released.
type FetchResult struct {
	Slice         segment.Slice
	HighWatermark ids.Offset
	LastStable    ids.Offset
	LogStart      ids.Offset
	Aborted       []log.AbortedTxn
	Diverging     *DivergingEpoch // set instead of records if the fetcher's log has diverged
	// Pending is set instead of records if they are being downloaded from the bucket. The partition's
	// watchers are woken when that has ended. With an error, it means that the download is retried.
	Pending bool

	// Throttled is set if a replication throttle applied to a follower's read. ThrottleDelay is how
	// long it withholds the records, or 0.
	Throttled     bool
	ThrottleDelay time.Duration
}

// Read serves a consumer's fetch. It returns whole batches below the high watermark, or below the
// last stable offset with ReadCommitted. It never waits for the bucket; see FetchResult.Pending.
func (p *Partition) Read(req *FetchRequest) (FetchResult, error) {
	res, err := p.readLocal(req)
	if errors.Is(err, ErrRemoteNeeded) {
		err = p.readRemote(req, &res)
	}
	if err != nil {
		return res, fmt.Errorf("read %s at %d: %w", p.TopicPartition(), req.From, err)
	}
	return res, nil
}

func (p *Partition) readLocal(req *FetchRequest) (FetchResult, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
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
	if p.isStale(req.From) {
		return res, ErrRemoteNeeded
	}
	if req.ReadCommitted {
		res.Slice, res.Aborted, err = p.Log().ReadCommitted(req.From, req.bound(&res), req.MaxBytes, req.AtLeastOne)
	} else {
		res.Slice, err = p.Log().ReadRecords(req.From, req.bound(&res), req.MaxBytes, req.AtLeastOne)
	}
	// The local start is compared afterwards, because it can advance during the read.
	if errors.Is(err, kerr.OffsetOutOfRange) && p.onlyRemote(req.From) {
		return res, ErrRemoteNeeded
	}
	if errors.Is(err, kerr.OffsetOutOfRange) && p.notCopiedYet(req.From) {
		return res, errNotCopiedYet
	}
	if errors.Is(err, segment.ErrCorrupt) && p.mu.core.soleCandidate() {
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

// checkOnlineLocked returns the first of these: the error of checkOpenLocked, as in Kafka;
// leaderErr; and the error of a leader that waits for a restore.
func (p *Partition) checkOnlineLocked(leaderErr error) error {
	if err := p.checkOpenLocked(); err != nil {
		return err
	}
	if leaderErr != nil {
		return leaderErr
	}
	return p.checkRestoredLocked()
}

// checkOpenLocked returns an error if the partition is closed or its log is offline.
func (p *Partition) checkOpenLocked() error {
	if p.mu.closedErr != nil {
		return p.mu.closedErr
	}
	return p.Log().Err()
}
