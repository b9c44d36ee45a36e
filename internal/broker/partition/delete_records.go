package partition

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// beforeHighWatermark is the offset with which DeleteRecords deletes all committed records.
const beforeHighWatermark ids.Offset = -1

// An AttachedError is returned by DeleteRecords for a partition whose log start offset is in the
// metadata. Nothing has been deleted: the caller must have the controller raise that offset.
type AttachedError struct {
	Epoch ids.LeaderEpoch // in which this replica leads
	Start ids.Offset      // the new log start offset
}

func (e *AttachedError) Error() string {
	return fmt.Sprintf("only the controller can raise the log start offset to %d", e.Start)
}

// DeleteRecords deletes the records below before, or all committed records if before is -1. It
// returns the new log start offset, once that is durable, or an *AttachedError.
func (p *Partition) DeleteRecords(before ids.Offset) (ids.Offset, error) {
	if link := p.Policy().Link; link.ReadOnly() && !link.OwnRetention {
		return ids.NoOffset, readOnlyError(link)
	}
	start, err := p.deleteRecords(before, false)
	if err != nil {
		return ids.NoOffset, fmt.Errorf("delete records of %s: %w", p.TopicPartition(), err)
	}
	p.wakeFetches()
	return start, nil
}

// deleteRecords holds mu throughout, so that the log cannot be replaced or attached meanwhile. It
// serves a leader that waits for a restore, because deleting the remote records ends that wait.
func (p *Partition) deleteRecords(before ids.Offset, anyPolicy bool) (ids.Offset, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := cmp.Or(p.checkOpenLocked(), p.mu.core.CheckLeader(ids.NoLeaderEpoch)); err != nil {
		return ids.NoOffset, err
	}
	l := p.Log()
	if cfg := l.Config(); cfg.CompactPolicy && !cfg.DeletePolicy && !anyPolicy {
		return ids.NoOffset, fmt.Errorf("cleanup.policy does not include delete: %w", kerr.PolicyViolation)
	}
	hw := l.HighWatermark()
	remote := l.Remote()
	if p.mu.core.Suspended() {
		hw = remote.End
	}
	if before == beforeHighWatermark {
		before = hw
	}
	if before < 0 || before > hw {
		return ids.NoOffset, fmt.Errorf("offset %d is not between 0 and the high watermark %d: %w",
			before, hw, kerr.OffsetOutOfRange)
	}
	if remote.Attached && before > remote.Start {
		return ids.NoOffset, &AttachedError{Epoch: p.mu.core.state.LeaderEpoch, Start: before}
	}
	if before <= remote.Start && p.remote.Load() != nil {
		return max(remote.Start, l.StartOffset()), nil
	}
	err := l.AdvanceStart(before)
	return l.StartOffset(), err
}

// LowWatermark returns the offset below which records are deleted on every active or electable
// replica, and a channel that is closed when it may have changed.
func (p *Partition) LowWatermark() (low ids.Offset, changed <-chan struct{}, err error) {
	changed = p.logStarts.watch() // before reading the offsets, so that no change is missed
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := cmp.Or(p.checkOpenLocked(), p.mu.core.CheckLeader(ids.NoLeaderEpoch)); err != nil {
		return ids.NoOffset, nil, fmt.Errorf("low watermark of %s: %w", p.TopicPartition(), err)
	}
	if p.mu.core.Suspended() { // no follower can fetch, and none can undo what the metadata says
		return p.Log().Remote().Start, changed, nil
	}
	p.progress.Lock()
	defer p.progress.Unlock()
	return p.mu.core.LowWatermark(p.Log().StartOffset()), changed, nil
}

// logStartSignal wakes the DeleteRecords requests that wait for the low watermark to advance.
type logStartSignal struct {
	watched atomic.Bool // next is not nil
	mu      sync.Mutex  // leaf
	next    chan struct{}
}

// watch returns a channel that is closed when a replica's log start offset, or the set of active
// replicas, may have changed.
func (l *logStartSignal) watch() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.next == nil {
		l.next = make(chan struct{})
		l.watched.Store(true)
	}
	return l.next
}

func (l *logStartSignal) notify() {
	if !l.watched.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.next != nil {
		close(l.next)
		l.next = nil
		l.watched.Store(false)
	}
}
