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

// FollowerRead is what the fetch of another replica asks of one partition.
type FollowerRead struct {
	Node             ids.NodeID
	BrokerEpoch      int64
	From             ids.Offset
	Start            ids.Offset // of its log
	CurrentEpoch     ids.LeaderEpoch
	LastFetchedEpoch ids.LeaderEpoch
	MaxBytes         int32
	AtLeastOne       bool
}

// ReadAsFollower answers a follower's fetch: whole batches up to the log's end, and notes what the fetch says of the
// follower. Where the error wraps kerr.OffsetOutOfRange, LogStart tells where the follower can begin anew.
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

// fetchEffects are those of a follower's fetch, for when mu is free again.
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
	if c, err = p.updateFollowerLocked(req); err == nil {
		res.HighWatermark, res.LastStable = c.hw, p.Log().LastStableOffset()
		err = p.throttledReadLocked(req, &res)
	}
	if err == nil && !c.mayCrossPurges {
		err = p.rejectIfPurged(req.From, &res)
	}
	return res, c, err
}

// ErrMissedTombstones tells a follower to fetch the partition anew. It may have records that were
// deleted or aborted, by tombstones or markers that compaction has removed from the leader since.
var ErrMissedTombstones = fmt.Errorf("compaction may have removed tombstones or markers that the follower has not fetched: %w", kerr.OffsetOutOfRange)

// rejectIfPurged takes back records that were read for a follower if a purge may lie among them.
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

// readForFollowerLocked reads what a follower asks for. What it has been sent before is checked once more before it is sent again: a follower
// refuses batches that fail their checksums, and asks again.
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

// SoleCandidate tells whether this broker leads and no other may take over. Then a damaged log stays online, for everything else in it.
func (p *Partition) SoleCandidate() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.core.soleCandidate()
}

// validateFollowerLocked checks that the follower's log is the beginning of this one, or tells how it is not.
func (p *Partition) validateFollowerLocked(req *FollowerRead) (FetchResult, error) {
	if err := p.checkLeaderLocked(req.CurrentEpoch); err != nil {
		return FetchResult{HighWatermark: -1, LastStable: -1, LogStart: -1}, err
	}
	l := p.Log()
	res := FetchResult{HighWatermark: l.HighWatermark(), LastStable: l.LastStableOffset(), LogStart: l.StartOffset()}
	var err error
	res.Diverging, err = p.divergenceLocked(req.From, req.LastFetchedEpoch)
	if err == nil && res.Diverging == nil {
		err = CheckFetchOffset(req.From, l.StartOffset(), l.EndOffset())
	}
	return res, err
}

// Position is where a follower's next fetch goes on.
type Position struct {
	End       ids.Offset
	LastEpoch ids.LeaderEpoch // of the last record; NoLeaderEpoch where none is known
	Start     ids.Offset
	Ready     bool // see Core.MayFetch
	DiskFull  bool // there is no room for what a fetch would bring
	Adding    bool // a move has added this replica, and it is not in sync yet

	// A throttle allows a fetch of BytesMax at most, or none for ThrottleDelay. Both are 0 without one.
	BytesMax      int32
	ThrottleDelay time.Duration
}

// Position returns where this replica's next fetch goes on, false where it does not follow a leader in that epoch. Where it
// is not ready it has asked for the sync that it waits for.
func (p *Partition) Position(epoch ids.LeaderEpoch) (Position, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.mu.closedErr != nil || !p.mu.core.Follows(epoch) || p.truncationRejectedLocked(epoch) || p.Log().Err() != nil {
		return Position{}, false
	}
	l := p.Log()
	p.progress.Lock()
	p.mu.core.Durable(l.DurableEnd())
	ready, limiter := p.mu.core.MayFetch(), p.receiveLimiterLocked()
	p.progress.Unlock()
	if !ready {
		l.RequestSync()
	}
	pos := Position{End: l.EndOffset(), LastEpoch: l.LatestEpoch(), Start: l.StartOffset(), Ready: ready, DiskFull: l.Full(), Adding: p.mu.core.isAdding()}
	if limiter != nil {
		pos.BytesMax, pos.ThrottleDelay = limiter.Allow(time.Now())
	}
	return pos, true
}

// FetchedRecords is a leader's answer that brings records, or none.
type FetchedRecords struct {
	Epoch         ids.LeaderEpoch // that the leader was asked in
	From          ids.Offset      // where it was asked
	Batches       []byte
	HighWatermark ids.Offset
	LogStart      ids.Offset
	Sums          *checksum.Sums // of the bytes that the batches came in; nil for none
}

// AppendAsFollower appends what the leader sent, and follows its high watermark and log start. An error that is ErrStaleResponse says
// that the answer came too late. The batches are the caller's again when it returns.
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

// replicateLocked holds mu shared for all of it, so that neither the leader nor the log changes meanwhile.
func (p *Partition) replicateLocked(r *FetchedRecords, batches []byte) (hw ids.Offset, moved bool, err error) {
	p.following.Lock()
	defer p.following.Unlock()
	l := p.Log()
	if err := p.checkFollowerLocked(r.Epoch, r.From); err != nil {
		return 0, false, err
	}
	if len(batches) > 0 {
		_, err = l.AppendAsFollower(batches, r.Sums) // which may have appended some of them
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
	if start := min(r.LogStart, hw); start > l.StartOffset() { // which makes room, where there was none to append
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

// TruncateAsFollower gives up the records that the leader, asked in an epoch at offset from, does not have. lost tells that
// some of them were committed, as far as this replica knew.
//
// A compacted log that loses committed records is emptied, to be fetched anew: compaction may have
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

// RestartAsFollower gives up all records, because the leader's log, asked in an epoch at offset from, does not reach there, and goes on
// at its start.
func (p *Partition) RestartAsFollower(epoch ids.LeaderEpoch, from, leaderStart ids.Offset) (lost bool, err error) {
	return p.truncate(epoch, from, func(l *log.Log) error {
		if err := p.checkTruncationLocked(epoch, leaderStart); err != nil {
			return err
		}
		return l.TruncateFullyAndStartAt(leaderStart)
	})
}

// RefetchAsFollower gives up all records after ErrMissedTombstones, which a leader says only if it has them.
func (p *Partition) RefetchAsFollower(epoch ids.LeaderEpoch, from, leaderStart ids.Offset) error {
	_, err := p.truncate(epoch, from, func(l *log.Log) error { return l.TruncateFullyAndStartAt(leaderStart) })
	return err
}

// ErrLeaderMissingRecords says that following the leader would erase committed records. The log is unchanged, and
// the replica fetches no more in that epoch.
var ErrLeaderMissingRecords = errors.New("the leader lacks committed records")

// checkTruncationLocked refuses to give up the records from an offset on if some of them are committed.
func (p *Partition) checkTruncationLocked(epoch ids.LeaderEpoch, from ids.Offset) error {
	l := p.Log()
	from = max(from, l.StartOffset())
	committed := max(l.HighWatermark(), l.CleanedOffset()) // after a crash the first may be older
	if from >= committed || !p.policy.Load().KeepCommitted {
		return nil
	}
	p.mu.truncationRejected, p.mu.rejectedEpoch = true, epoch
	return fmt.Errorf("%w: offsets %d to %d", ErrLeaderMissingRecords, from, committed-1)
}

// TruncationRejected reports whether this replica has met ErrLeaderMissingRecords in the present leader epoch.
func (p *Partition) TruncationRejected() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.truncationRejectedLocked(p.mu.core.state.LeaderEpoch)
}

func (p *Partition) truncationRejectedLocked(epoch ids.LeaderEpoch) bool {
	return p.mu.truncationRejected && p.mu.rejectedEpoch == epoch
}

// truncate makes the log shorter. It waits for the disk with mu held exclusively: nothing may be read or
// appended, and nobody may lead, before the log is what it will be.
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

// rebase makes a log of which nothing is left anew with batches that begin at base, below its end.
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

// ProposeISR returns the ISR that this leader wants the controller to decide on now, false for none. It does not wait for
// appends, and has nobody else wait for them: one may hang on a disk.
func (p *Partition) ProposeISR() (ISRChange, bool) {
	change, ok := p.proposeISR()
	p.advanceHighWatermark() // nobody waits for a replica whose broker is no longer at work
	if ok {
		p.syncIfNeeded() // if it is about to be the only one in sync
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

// HandleISRResponse takes the controller's answer to a change, nil, ErrNotSent or one of AlterPartition's errors. again tells that it is to be sent again.
func (p *Partition) HandleISRResponse(change *ISRChange, result error) (again bool) {
	p.mu.RLock()
	p.progress.Lock()
	again = p.mu.core.HandleISRResponse(change, result, time.Now())
	p.progress.Unlock()
	p.mu.RUnlock()
	p.advanceHighWatermark() // nobody waits for a replica that was refused
	return again
}
