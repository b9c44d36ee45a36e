package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// FollowerRead is one partition of a follower's fetch request.
type FollowerRead struct {
	Node             ids.NodeID
	BrokerEpoch      int64
	From             ids.Offset
	Start            ids.Offset // the follower's log start offset
	CurrentEpoch     ids.LeaderEpoch
	LastFetchedEpoch ids.LeaderEpoch
	MaxBytes         int32
	AtLeastOne       bool
}

// ReadAsFollower serves a follower's fetch on the leader. It records the follower's progress, which
// may advance the high watermark, and returns whole batches up to the log end offset. If the error
// wraps kerr.OffsetOutOfRange, the result's LogStart is the offset at which the follower can
// restart.
func (p *Partition) ReadAsFollower(req *FollowerRead) (FetchResult, error) {
	res, err := p.readAsFollower(req)
	if err != nil {
		return res, fmt.Errorf("read %s at %d for node %d: %w", p.TopicPartition(), req.From, req.Node, err)
	}
	return res, nil
}

func (p *Partition) readAsFollower(req *FollowerRead) (FetchResult, error) {
	res, c, err := p.serveFollower(req)
	p.afterAdvance(c.hw, c.moved, c.invariantErr)
	p.logStarts.notify()
	if c.joins && p.peers.ScheduleISRCheck != nil {
		p.peers.ScheduleISRCheck(p)
	}
	return res, err
}

// fetchEffects are the effects of a follower's fetch that are applied after mu is released.
type fetchEffects struct {
	hw           ids.Offset
	moved        bool
	invariantErr error
	joins        bool

	mayCrossPurges bool // see Core.HoldPurges
}

func (p *Partition) serveFollower(req *FollowerRead) (res FetchResult, c fetchEffects, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	res, err = p.validateFollowerLocked(req)
	if err != nil || res.Diverging != nil {
		return res, c, err
	}
	c, err = p.updateFollowerLocked(req)
	if err == nil {
		res.HighWatermark = c.hw
		res.LastStable = p.Log().LastStableOffset()
		err = p.throttledReadLocked(req, &res)
	}
	if err == nil && !c.mayCrossPurges {
		err = p.rejectIfPurged(req.From, &res)
	}
	return res, c, err
}

// ErrMissedTombstones makes a follower refetch the whole partition. It may hold records that were
// deleted or aborted by tombstones or markers which compaction has since removed from the leader.
var ErrMissedTombstones = fmt.Errorf("compaction may have removed tombstones or markers that the follower has not fetched: %w",
	kerr.OffsetOutOfRange)

// rejectIfPurged discards the records read for a follower if tombstones or markers may have been
// purged from their range.
func (p *Partition) rejectIfPurged(from ids.Offset, res *FetchResult) error {
	lacks, err := p.Log().MayLackTombstones(res.Slice, from)
	if lacks {
		err = ErrMissedTombstones
	}
	if err != nil {
		res.Slice.Release()
		res.Slice = log.Slice{}
	}
	return err
}

func (p *Partition) updateFollowerLocked(req *FollowerRead) (c fetchEffects, err error) {
	p.progress.Lock()
	defer p.progress.Unlock()
	l := p.Log()
	fetch := FollowerFetch{Node: req.Node, BrokerEpoch: req.BrokerEpoch, From: req.From, Start: req.Start}
	p.mu.core.Appended(l.EndOffset())
	c.joins, err = p.mu.core.FollowerFetched(fetch, l.StartOffset(), time.Now())
	c.hw, c.moved, c.invariantErr = p.advanceLocked()
	if err == nil {
		c.mayCrossPurges = p.mu.core.HoldPurges(fetch, l.StartOffset(), l.PurgedEnd())
		l.SetPurgeLimit(p.mu.core.PurgeLimit())
	}
	return c, err
}

// readForFollowerLocked reads the records for a follower. Records that it was already sent are
// verified before they are sent again, because a follower rejects batches with a bad checksum and
// repeats its fetch.
func (p *Partition) readForFollowerLocked(req *FollowerRead) (log.Slice, error) {
	s, err := p.Log().Read(req.From, p.Log().EndOffset(), req.MaxBytes, req.AtLeastOne)
	if err != nil || s.Len() == 0 {
		return s, err
	}
	p.progress.Lock()
	again := p.mu.core.RecordSend(req.Node, req.From)
	p.progress.Unlock()
	if again {
		if err := p.Log().Verify(s); err != nil {
			s.Release()
			return log.Slice{}, err
		}
	}
	return s, nil
}

// SoleCandidate reports whether this replica is the leader and no other could be elected. In that
// case a damaged log stays online, so that its intact records are still served.
func (p *Partition) SoleCandidate() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.core.soleCandidate()
}

// validateFollowerLocked checks that the follower's log is a prefix of this one. If it is not, the
// result has the diverging epoch, or the error is OFFSET_OUT_OF_RANGE.
func (p *Partition) validateFollowerLocked(req *FollowerRead) (FetchResult, error) {
	if err := p.checkLeaderLocked(req.CurrentEpoch); err != nil {
		return FetchResult{HighWatermark: -1, LastStable: -1, LogStart: -1}, err
	}
	l := p.Log()
	res := FetchResult{
		HighWatermark: l.HighWatermark(),
		LastStable:    l.LastStableOffset(),
		LogStart:      l.StartOffset(),
	}
	var err error
	res.Diverging, err = p.divergenceLocked(req.From, req.LastFetchedEpoch)
	if err == nil && res.Diverging == nil {
		err = CheckFetchOffset(req.From, l.StartOffset(), l.EndOffset())
	}
	return res, err
}

// Position is the state of a follower from which its next fetch request is built.
type Position struct {
	End       ids.Offset
	LastEpoch ids.LeaderEpoch // of the last record; NoLeaderEpoch if unknown
	Start     ids.Offset
	Ready     bool // see Core.MayFetch
	DiskFull  bool // there is no disk space for fetched records
	Adding    bool // a reassignment is adding this replica, and it is not in sync yet

	// A replication throttle limits the fetch to BytesMax, or postpones it by ThrottleDelay. Both
	// are 0 without a throttle.
	BytesMax      int32
	ThrottleDelay time.Duration
}

// Position returns the follower's position, or false if this replica is not a follower in the given
// epoch. If the position is not Ready, the fsync that it waits for has been requested.
func (p *Partition) Position(epoch ids.LeaderEpoch) (Position, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.closedErr != nil || !p.mu.core.Follows(epoch) || p.truncationRejectedLocked(epoch) || p.Log().Err() != nil {
		return Position{}, false
	}
	l := p.Log()
	p.progress.Lock()
	p.mu.core.Durable(l.DurableEnd())
	ready := p.mu.core.MayFetch()
	limiter := p.receiveLimiterLocked()
	p.progress.Unlock()
	if !ready {
		l.RequestSync()
	}
	pos := Position{
		End:       l.EndOffset(),
		LastEpoch: l.LatestEpoch(),
		Start:     l.StartOffset(),
		Ready:     ready,
		DiskFull:  l.Full(),
		Adding:    p.mu.core.isAdding(),
	}
	if limiter != nil {
		pos.BytesMax, pos.ThrottleDelay = limiter.Allow(time.Now())
	}
	return pos, true
}

// FetchedRecords is one partition of a successful fetch response. It may have no batches.
type FetchedRecords struct {
	Epoch         ids.LeaderEpoch // the leader epoch in the request
	From          ids.Offset      // the fetch offset in the request
	Batches       []byte
	HighWatermark ids.Offset
	LogStart      ids.Offset
	Sums          *checksum.Sums // checksums of the received bytes, or nil
}

// AppendAsFollower appends the fetched batches, and adopts the leader's high watermark and log
// start offset. It returns ErrStaleResponse if the response no longer applies. It does not retain
// the batches.
func (p *Partition) AppendAsFollower(r *FetchedRecords) error {
	err := p.appendAsFollower(r)
	if err != nil {
		return fmt.Errorf("replicate %s at %d: %w", p.TopicPartition(), r.From, err)
	}
	return nil
}

func (p *Partition) appendAsFollower(r *FetchedRecords) error {
	batches, err := TrimNewerEpochs(r.Batches, r.Epoch)
	if err != nil {
		return err
	}
	l := p.Log()
	if base, overlaps := OverlapsLogEnd(batches, max(r.LogStart, l.StartOffset()), l.EndOffset()); overlaps {
		return p.rebase(r, base, batches)
	}
	p.mu.RLock()
	hw, moved, err := p.replicateLocked(r, batches)
	p.mu.RUnlock()
	if moved {
		p.notifyHighWatermark(hw)
	}
	return err
}

// replicateLocked requires mu to be held shared, so that neither the leader nor the log changes
// during the call.
func (p *Partition) replicateLocked(r *FetchedRecords, batches []byte) (hw ids.Offset, moved bool, err error) {
	p.following.Lock()
	defer p.following.Unlock()
	l := p.Log()
	if err := p.checkFollowerLocked(r.Epoch, r.From); err != nil {
		return 0, false, err
	}
	if len(batches) > 0 {
		_, err = l.AppendAsFollower(batches, r.Sums) // after an error, some may be appended
		p.traffic.ReplicationBytesIn.Add(int64(len(batches)))
	}
	p.lag.Store(int64(max(0, r.HighWatermark-l.EndOffset())))
	p.progress.Lock()
	if limiter := p.receiveLimiterLocked(); limiter != nil {
		limiter.Record(len(batches))
	}
	before := p.mu.core.highWatermark
	hw = p.mu.core.Replicated(l.EndOffset(), r.HighWatermark)
	if hw > before {
		l.SetHighWatermark(hw)
	}
	p.progress.Unlock()
	// Advance the start even if the append failed: that frees space on a full disk.
	if start := min(r.LogStart, hw); start > l.StartOffset() {
		err = errors.Join(err, l.AdvanceStart(start))
	}
	return hw, hw > before, err
}

func (p *Partition) checkFollowerLocked(epoch ids.LeaderEpoch, from ids.Offset) error {
	if p.mu.closedErr != nil {
		return p.mu.closedErr
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	p.mu.core.Appended(p.Log().EndOffset())
	return p.mu.core.CheckFollower(epoch, from)
}

// TruncateAsFollower removes the records that the leader does not have. epoch and from are those of
// the fetch that returned d. lost reports whether this replica had considered some of them
// committed.
//
// A compacted log that loses committed records is emptied and refetched: compaction may have
// removed older values in favor of the lost ones, and the leader still has those values.
func (p *Partition) TruncateAsFollower(epoch ids.LeaderEpoch, from ids.Offset, d DivergingEpoch) (lost bool, err error) {
	return p.truncate(epoch, from, func(l *log.Log) error {
		_, ownEnd := l.EndOffsetForEpoch(d.Epoch)
		to := d.TruncationOffset(ownEnd, l.EndOffset())
		if err := p.checkTruncationLocked(epoch, to); err != nil {
			return err
		}
		if to < l.CleanedOffset() || to < l.HighWatermark() && l.Config().CompactPolicy {
			return l.TruncateFullyAndStartAt(min(to, l.StartOffset()))
		}
		return l.TruncateTo(to)
	})
}

// RestartAsFollower empties the log and restarts it at the leader's log start offset, after a fetch
// was out of range. epoch and from are those of that fetch.
func (p *Partition) RestartAsFollower(epoch ids.LeaderEpoch, from, leaderStart ids.Offset) (lost bool, err error) {
	return p.truncate(epoch, from, func(l *log.Log) error {
		if err := p.checkTruncationLocked(epoch, leaderStart); err != nil {
			return err
		}
		return l.TruncateFullyAndStartAt(leaderStart)
	})
}

// RefetchAsFollower empties the log after ErrMissedTombstones. No committed records are lost,
// because a leader returns that error only if its log covers the fetch offset.
func (p *Partition) RefetchAsFollower(epoch ids.LeaderEpoch, from, leaderStart ids.Offset) error {
	_, err := p.truncate(epoch, from, func(l *log.Log) error { return l.TruncateFullyAndStartAt(leaderStart) })
	return err
}

// ErrLeaderMissingRecords means that following the leader would erase committed records. The log is
// unchanged, and the replica stops fetching for the rest of that leader epoch.
var ErrLeaderMissingRecords = errors.New("the leader lacks committed records")

// checkTruncationLocked rejects a truncation to from if it would remove committed records and the
// policy forbids that.
func (p *Partition) checkTruncationLocked(epoch ids.LeaderEpoch, from ids.Offset) error {
	l := p.Log()
	from = max(from, l.StartOffset())
	// After a crash, the checkpointed high watermark may be below the cleaned offset.
	committed := max(l.HighWatermark(), l.CleanedOffset())
	if from >= committed || !p.policy.Load().KeepCommitted {
		return nil
	}
	p.mu.truncationRejected = true
	p.mu.rejectedEpoch = epoch
	return fmt.Errorf("%w: offsets %d to %d", ErrLeaderMissingRecords, from, committed-1)
}

// TruncationRejected reports whether this replica has returned ErrLeaderMissingRecords in the
// current leader epoch.
func (p *Partition) TruncationRejected() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.truncationRejectedLocked(p.mu.core.state.LeaderEpoch)
}

func (p *Partition) truncationRejectedLocked(epoch ids.LeaderEpoch) bool {
	return p.mu.truncationRejected && p.mu.rejectedEpoch == epoch
}

// truncate runs shorten on the log. It holds mu exclusively while it waits for the disk: there must
// be no read, append or change of leader until the truncation is complete.
func (p *Partition) truncate(epoch ids.LeaderEpoch, from ids.Offset, shorten func(*log.Log) error) (lost bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkFollowerLocked(epoch, from); err != nil {
		return false, fmt.Errorf("truncate %s: %w", p.TopicPartition(), err)
	}
	l := p.Log()
	err = shorten(l)
	lost = p.mu.core.Truncated(l.StartOffset(), l.EndOffset(), l.DurableEnd())
	l.SetHighWatermark(p.mu.core.highWatermark)
	if err != nil {
		return lost, fmt.Errorf("truncate %s: %w", p.TopicPartition(), err)
	}
	return lost, nil
}

// rebase recreates a log that has no live records, with batches that begin at base, below its end.
// See OverlapsLogEnd.
func (p *Partition) rebase(r *FetchedRecords, base ids.Offset, batches []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkFollowerLocked(r.Epoch, r.From); err != nil {
		return err
	}
	l := p.Log()
	start := max(r.LogStart, l.StartOffset())
	err := l.TruncateFullyAndStartAt(base)
	if err == nil {
		_, err = l.AppendAsFollower(batches, r.Sums)
	}
	if err != nil {
		p.mu.core.Truncated(l.StartOffset(), l.EndOffset(), l.DurableEnd())
		return err
	}
	p.mu.core.Rebased(base, l.EndOffset())
	hw := p.mu.core.Replicated(l.EndOffset(), r.HighWatermark)
	l.SetHighWatermark(hw)
	return l.AdvanceStart(min(start, hw))
}

// ProposeISR returns the ISR change that this leader needs the controller to apply, or false if
// there is none. It takes mu only shared, so that it neither waits for an append that hangs on a
// disk nor blocks others behind it.
func (p *Partition) ProposeISR() (ISRChange, bool) {
	change, ok := p.proposeISR()
	p.advanceHighWatermark() // stop waiting for replicas whose brokers are no longer active
	if ok {
		p.syncIfNeeded() // this replica may be about to become the only one in sync
	}
	p.logStarts.notify()
	return change, ok
}

func (p *Partition) proposeISR() (ISRChange, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.closedErr != nil {
		return ISRChange{}, false
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	change, ok := p.mu.core.ProposeISR(time.Now())
	p.Log().SetPurgeLimit(p.mu.core.PurgeLimit())
	return change, ok
}

// HandleISRResponse processes the result of a proposed change: nil, ErrNotSent or an AlterPartition
// error. It reports whether the change must be sent again.
func (p *Partition) HandleISRResponse(change *ISRChange, result error) (again bool) {
	p.mu.RLock()
	p.progress.Lock()
	again = p.mu.core.HandleISRResponse(change, result, time.Now())
	p.progress.Unlock()
	p.mu.RUnlock()
	p.advanceHighWatermark() // stop waiting for a replica that the controller rejected
	return again
}
