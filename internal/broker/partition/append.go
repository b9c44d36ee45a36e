package partition

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// AcksAll is the acks value of a produce request that waits for all in-sync replicas.
const AcksAll int16 = -1

// AppendAsLeader appends a validated batch in the current leader epoch, stamping its offset and
// epoch in place. With AcksAll it returns NOT_ENOUGH_REPLICAS if the ISR is too small. To wait for
// the commit, pass the result to a CommitWait, or its last offset plus one and its epoch to
// WhenCommitted. It waits while the broker's Gate is closed.
func (p *Partition) AppendAsLeader(b record.Batch, acks int16) (log.Appended, error) {
	appended, unsynced, err := p.AppendUnsynced(b, acks, log.TxnGuard{})
	if unsynced {
		p.Log().RequestSync()
	}
	return appended, err
}

// AppendUnsynced is like AppendAsLeader, but also checks guard, and leaves the fsync to the caller.
// If unsynced is true, the batch cannot be committed until the caller has asked the log to sync.
func (p *Partition) AppendUnsynced(b record.Batch, acks int16, guard log.TxnGuard) (appended log.Appended, unsynced bool, err error) {
	p.PassGate()
	return p.AppendPastGate(b, acks, guard)
}

// AppendPastGate is AppendUnsynced for a caller that holds a lock. It must have called PassGate
// before taking that lock, and after it learned whatever the batch depends on.
func (p *Partition) AppendPastGate(b record.Batch, acks int16, guard log.TxnGuard) (appended log.Appended, unsynced bool, err error) {
	appended, err = p.append(b, acks, guard)
	if err != nil {
		return appended, false, fmt.Errorf("append to %s: %w", p.TopicPartition(), err)
	}
	if appended.Duplicate {
		return appended, false, nil
	}
	p.traffic.appended(b)
	needsSync := p.advanceHighWatermark()
	p.followerWatchers.wakeIfAny()
	return appended, needsSync, nil
}

func (p *Partition) append(b record.Batch, acks int16, guard log.TxnGuard) (log.Appended, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLeaderLocked(ids.NoLeaderEpoch); err != nil {
		return log.Appended{}, err
	}
	if err := p.checkLinkedAppend(b); err != nil {
		return log.Appended{}, err
	}
	if acks == AcksAll {
		if err := p.mu.core.CheckMinISR(); err != nil {
			return log.Appended{}, err
		}
	}
	return p.Log().AppendGuarded(b, p.mu.core.state.LeaderEpoch, guard)
}

// WhenCommitted calls w.Done once all records below end are committed, immediately if they already
// are. epoch is the leader epoch in which they were appended. w gets an error if this replica stops
// leading first, or if another broker has led since that epoch.
func (p *Partition) WhenCommitted(end ids.Offset, epoch ids.LeaderEpoch, w deferred.Waiter) {
	p.commitWaiters.Add(end, epoch, w)
}

// Forget cancels the WhenCommitted calls of all waiters for which gone returns true. A waiter that
// is already being notified still gets its call.
func (p *Partition) Forget(gone func(deferred.Waiter) bool) { p.commitWaiters.RemoveAll(gone) }

// CommitWaiterCount returns the number of writes that wait to be committed.
func (p *Partition) CommitWaiterCount() int { return p.commitWaiters.Len() }
