package partition

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
)

// AcksAll is the acks of a produce request that waits for all in-sync replicas.
const AcksAll int16 = -1

// AppendAsLeader appends a validated batch in this leader's epoch, stamping its
// offset and epoch in place. Where acks is AcksAll it refuses while too few replicas
// are in sync (19); the caller then waits with WhenCommitted for one past the
// last offset of the answer, in its epoch.
func (p *Partition) AppendAsLeader(b record.Batch, acks int16) (log.Appended, error) {
	appended, unsynced, err := p.AppendUnsynced(b, acks, log.TxnGuard{})
	if unsynced {
		p.Log().RequestSync()
	}
	return appended, err
}

// AppendUnsynced is AppendAsLeader with the conditions of a transaction and without the sync: if
// unsynced is true, the batch is not committed until the caller has asked the log for one.
func (p *Partition) AppendUnsynced(b record.Batch, acks int16, guard log.TxnGuard) (appended log.Appended, unsynced bool, err error) {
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
	if p.mu.closedErr != nil {
		return log.Appended{}, p.mu.closedErr
	}
	if err := p.Log().Err(); err != nil {
		return log.Appended{}, err
	}
	if err := p.mu.core.CheckLeader(ids.NoLeaderEpoch); err != nil {
		return log.Appended{}, err
	}
	if acks == AcksAll {
		if err := p.mu.core.CheckMinISR(); err != nil {
			return log.Appended{}, err
		}
	}
	return p.Log().AppendGuarded(b, p.mu.core.state.LeaderEpoch, guard)
}

// WhenCommitted tells w once everything below end (exclusive) is committed, at once
// where it is, or with an error where it cannot be any more: not either, where another
// broker has led since epoch, in which it was appended.
func (p *Partition) WhenCommitted(end ids.Offset, epoch ids.LeaderEpoch, w deferred.Waiter) {
	p.commitWaiters.Add(end, epoch, w)
}

// Forget ends the waits that WhenCommitted began of all whom gone names. They may be on their way to be told.
func (p *Partition) Forget(gone func(deferred.Waiter) bool) { p.commitWaiters.RemoveAll(gone) }
