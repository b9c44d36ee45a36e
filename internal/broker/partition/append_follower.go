package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Position is the state of a follower from which its next fetch request is built.
type Position struct {
	End       ids.Offset
	LastEpoch ids.LeaderEpoch // of the last record; NoLeaderEpoch if unknown
	Start     ids.Offset
	Ready     bool // see Core.MayFetch
	DiskFull  bool // there is no disk space for fetched records
	Adding    bool // a reassignment is adding this replica, and it is not in sync yet
	Restoring bool // the replica must not fetch: see PendingRestore
	SaveStart bool // Start advances after a call of SaveStart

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
		Ready:     ready,
		DiskFull:  l.Full(),
		Adding:    p.mu.core.isAdding(),
		Restoring: p.mu.restore.reason != "",
	}
	pos.Start, pos.SaveStart = p.savedStart()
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
	DeferStart    bool           // leave it to SaveStart to make LogStart durable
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
	if p.mu.restore.diverged {
		return 0, false, ErrDivergedFromRemote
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
		err = errors.Join(err, p.adoptStartLocked(start, r.DeferStart))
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
		p.truncatedLocked()
		return err
	}
	p.mu.core.Rebased(base, l.EndOffset())
	hw := p.mu.core.Replicated(l.EndOffset(), r.HighWatermark)
	l.SetHighWatermark(hw)
	return l.AdvanceStart(min(start, hw))
}
