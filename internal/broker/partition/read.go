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

// FetchRequest is what a consumer asks of one partition.
type FetchRequest struct {
	From             ids.Offset
	CurrentEpoch     ids.LeaderEpoch // the leader epoch the client knows; -1: none
	LastFetchedEpoch ids.LeaderEpoch // epoch of the record before From; -1: none (v12+)
	MaxBytes         int32
	AtLeastOne       bool // return the first batch whole even where it is over MaxBytes (KIP-74)
	ReadCommitted    bool
	Until            ids.Offset // if not 0, only batches that end at or before it are read
	AnyReplica       bool       // answer though another leads, with what this replica knows to be committed

	// FollowerLease is set for a consumer in this broker's rack, which an in-sync follower serves too for as
	// long as that lease is valid.
	FollowerLease Lease
}

// FetchResult is the answer for one partition. Its Slice holds a reference of a
// segment until Release.
type FetchResult struct {
	Slice         log.Slice
	HighWatermark ids.Offset
	LastStable    ids.Offset
	LogStart      ids.Offset
	Aborted       []log.AbortedTxn
	Diverging     *DivergingEpoch // set instead of data where the reader's log is another than ours

	// Throttled says that a throttle applied to a follower's read. ThrottleDelay is how long it withholds
	// the records, 0 if it does not.
	Throttled     bool
	ThrottleDelay time.Duration
}

// Read returns what a fetch may see: whole batches below the high watermark, or below
// the last stable offset where it reads committed data only.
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
	res := FetchResult{HighWatermark: p.Log().HighWatermark(), LastStable: p.Log().LastStableOffset(), LogStart: p.Log().StartOffset()}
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
		// Nobody else can answer: the application has to know, and may go on behind it.
		return res, fmt.Errorf("%w: %v", kerr.CorruptMessage, err)
	}
	return res, err
}

// divergenceLocked asks the log only where the reader knows of an epoch.
func (p *Partition) divergenceLocked(from ids.Offset, last ids.LeaderEpoch) (*DivergingEpoch, error) {
	if last == ids.NoLeaderEpoch {
		return nil, nil
	}
	epoch, end := p.Log().EndOffsetForEpoch(last)
	return FindDivergence(from, last, epoch, end)
}

// checkLeaderLocked tells whether this replica may answer a client that knows the leader epoch current.
func (p *Partition) checkLeaderLocked(current ids.LeaderEpoch) error {
	return p.checkOnlineLocked(p.mu.core.CheckLeader(current))
}

// checkOnlineLocked is what keeps this replica from answering: that it has gone, that it is fenced, or its log.
func (p *Partition) checkOnlineLocked(leaderErr error) error {
	if p.mu.closedErr != nil {
		return p.mu.closedErr
	}
	if err := p.Log().Err(); err != nil {
		return err // as in Kafka, whoever leads
	}
	return leaderErr
}

// OffsetResult is the answer to an offset look-up. Offset and Timestamp are -1 where nothing fits.
type OffsetResult struct {
	Offset    ids.Offset
	Timestamp int64 // ms
	Epoch     ids.LeaderEpoch
}

var notFound = OffsetResult{Offset: ids.NoOffset, Timestamp: -1, Epoch: ids.NoLeaderEpoch}

// Offsets that ListOffsets asks for by a negative timestamp.
const (
	TimestampLatest        int64 = -1
	TimestampEarliest      int64 = -2
	TimestampMax           int64 = -3 // the record with the largest timestamp (KIP-734)
	TimestampEarliestLocal int64 = -4 // KIP-405
)

// FindOffset answers one partition of ListOffsets: timestamp is one of the constants
// above, or the first record at or after that many ms is looked for. Where it does not lie below a high watermark that an
// election has left behind, the error is 78, and the client asks again (KIP-207).
//
// No election waits for the search, which reads and decompresses: it begins anew after one.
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

// visibleRange is the part of a log that a client may know of, from one leader epoch.
type visibleRange struct {
	log             *log.Log
	bound           ids.Offset
	epoch           ids.LeaderEpoch
	belowEpochStart bool // the leader before may have shown more
}

func (p *Partition) visibleRange(current ids.LeaderEpoch, readCommitted bool) (visibleRange, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLeaderLocked(current); err != nil {
		return visibleRange{}, err
	}
	behind := p.belowEpochStartLocked() // asked first: the high watermark may move meanwhile
	v := visibleRange{p.Log(), p.Log().HighWatermark(), p.mu.core.state.LeaderEpoch, behind}
	if readCommitted {
		v.bound = v.log.LastStableOffset()
	}
	return v, nil
}

// isCurrent tells whether v is of the log and the epoch of now.
func (p *Partition) isCurrent(v visibleRange) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.closedErr == nil && p.Log() == v.log && p.mu.core.state.LeaderEpoch == v.epoch
}

func (v visibleRange) find(timestamp int64) (OffsetResult, error) {
	if timestamp == TimestampEarliest || timestamp == TimestampEarliestLocal {
		start := v.log.StartOffset()
		return OffsetResult{start, -1, v.log.EpochAt(start)}, nil // no epoch where the log is empty from its start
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
		return OffsetResult{v.bound, -1, v.epoch}, nil
	case TimestampMax:
		bound := v.bound
		if v.belowEpochStart {
			bound = v.log.EndOffset() // what the leader before may have found
		}
		offset, ts, epoch, err := v.log.MaxTimestamp(bound)
		return OffsetResult{offset, ts, epoch}, err
	}
	offset, ts, epoch, found, err := v.log.OffsetForTimestamp(timestamp, v.bound)
	if err != nil || !found {
		return notFound, err
	}
	return OffsetResult{offset, ts, epoch}, nil
}

// AwaitsReplicas reports whether this replica leads, and cannot show where the committed records end
// before more replicas are in sync.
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

// EndOffsetForEpoch answers OffsetForLeaderEpoch: the largest epoch that is not above
// asked, and where it ends; -1 and -1 where that is not known (KIP-320).
func (p *Partition) EndOffsetForEpoch(requested, current ids.LeaderEpoch) (ids.LeaderEpoch, ids.Offset, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLeaderLocked(current); err != nil {
		return ids.NoLeaderEpoch, ids.NoOffset, fmt.Errorf("look up an epoch of %s: %w", p.TopicPartition(), err)
	}
	epoch, end := p.Log().EndOffsetForEpoch(requested)
	return epoch, end, nil
}

// beforeHighWatermark asks DeleteRecords for all that is committed.
const beforeHighWatermark ids.Offset = -1

// DeleteRecords removes the records below before (exclusive); -1 means all committed
// ones. It returns the log start offset, which is durable by then.
func (p *Partition) DeleteRecords(before ids.Offset) (ids.Offset, error) {
	start, err := p.deleteRecords(before)
	if err != nil {
		return ids.NoOffset, fmt.Errorf("delete records of %s: %w", p.TopicPartition(), err)
	}
	p.wakeFetches()
	return start, nil
}

// deleteRecords holds the lock until it is done, so that the log is not replaced meanwhile.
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
		return ids.NoOffset, fmt.Errorf("offset %d is not between 0 and the high watermark %d: %w", before, hw, kerr.OffsetOutOfRange)
	}
	err := l.AdvanceStart(before)
	return l.StartOffset(), err
}
