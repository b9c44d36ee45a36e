package partition

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// Peers connects a replicated partition to the rest of its broker. The functions must not block.
type Peers struct {
	ActiveBrokerEpoch ActiveBrokerEpoch
	// ScheduleISRCheck asks the broker to call ProposeISR soon. It is called without the
	// partition's locks.
	ScheduleISRCheck func(*Partition)

	Send, Receive Limiters
	// FollowersServe is set if consumers may read from followers. A new high watermark then
	// completes the followers' waiting fetches, so that they learn of it at once.
	FollowersServe bool
}

// A Partition is this broker's replica of one partition, as a leader or as a follower. It combines
// the log, which stores the records, with a Core, which decides how many of them are committed. It
// is safe for concurrent use.
//
// replica.Table owns the partitions. It creates one when the metadata assigns a replica to this
// broker, calls SetState on every change of leader or ISR, and calls Close when the replica is
// removed or goes offline. Request handlers may hold a Partition beyond that, and then get the
// error that was passed to Close. The log belongs to log.Store, and outlives the Partition.
//
// Invariants:
//
//   - A batch is appended in the leader epoch in which leadership was checked, because mu is held
//     from the check until the write is done.
//   - The core's offsets may briefly lag behind the log's, since appends update the log first. They
//     are copied from the log before the high watermark advances or the leader changes.
//   - The log gets a new high watermark before any waiter is woken, and consumers are woken before
//     producers. A producer that has its acknowledgement can read its own write.
//   - A leader serves only while its log continues the remote log, if there is one.
//
// The lock order is transitions, mu, following, progress, and then the log's locks. Waiters and
// watchers are notified after all of these but transitions are released.
type Partition struct {
	id  ids.TopicID
	log atomic.Pointer[log.Log] // replaced under mu when the log moves to another data directory

	remote         atomic.Pointer[metadata.RemoteLog] // replaced under mu; nil until it is attached
	lastRestart    atomic.Pointer[restart]            // nil until the log is restored as the leader's
	tieringChanged func(*Partition)                   // see OnTieringChange

	// transitions serializes SetState, SetRemote and Restore, including their notifications. The
	// writes that wait on a suspended leader must have failed before it resumes.
	transitions sync.Mutex

	// mu guards leadership: the core's state and rules. Appends and reads hold it
	// shared; a change of leader holds it exclusively, so that an append can never land
	// in an epoch that has ended. Java: Partition.leaderIsrUpdateLock.
	mu struct {
		sync.RWMutex
		core      Core
		closedErr error // set by Close
		// truncationRejected is set if the leader of rejectedEpoch lacks committed records. See
		// ErrLeaderMissingRecords.
		truncationRejected bool
		rejectedEpoch      ids.LeaderEpoch

		takeovers []Takeover
		restore   restoreState
	}

	// progress guards the parts of mu.core that change while mu is held shared: the offsets, the
	// followers' state and the pending ISR. It is not needed if mu is held exclusively.
	progress sync.Mutex

	// following serializes a follower's appends of fetch responses.
	following sync.Mutex
	unsaved   atomic.Pointer[unsavedStart] // nil if there is none; changed with following held

	peers   Peers        // set before the first SetState
	traffic *Traffic     // set before the partition is used
	gate    *Gate        // likewise; may be nil
	lag     atomic.Int64 // see Lag

	policy           atomic.Pointer[Policy]
	commitWaiters    deferred.Queue // writes that wait for the high watermark
	abandonedEnd     atomic.Int64   // end offset of a write that timed out; reset to 0 by SetState
	consumerWatchers watchers       // consumers' fetches, which wait for the high watermark
	logStarts        logStartSignal // DeleteRecords requests, which wait for the low watermark
	followerWatchers watchers       // followers' fetches, which wait for appends
}

// New returns the replica on node that stores its records in l. It has no leader until SetState is
// called. Its high watermark is the one that l had when it was last open.
func New(id ids.TopicID, node ids.NodeID, l *log.Log, policy Policy) *Partition {
	p := &Partition{id: id, traffic: new(Traffic)}
	p.log.Store(l)
	p.mu.core = NewCore(node, l.EndOffset(), l.DurableEnd(), max(l.HighWatermark(), firstLocalOffset(l)))
	p.mu.core.SetRules(policy.rules())
	p.policy.Store(&policy)
	l.SetHighWatermark(p.mu.core.highWatermark)
	p.commitWaiters.CompleteUpTo(p.mu.core.highWatermark)
	l.OnDurable(p.onSync)
	return p
}

// SetPeers enables replication with other brokers. It must be called before the first SetState.
func (p *Partition) SetPeers(peers Peers) {
	p.peers = peers
	p.mu.core.SetActiveBrokerEpoch(peers.ActiveBrokerEpoch)
}

// TopicPartition returns the topic name and partition number.
func (p *Partition) TopicPartition() ids.TopicPartition { return p.Log().TopicPartition() }

// TopicID returns the topic's id, which distinguishes it from deleted topics of the same name.
func (p *Partition) TopicID() ids.TopicID { return p.id }

// Log returns the partition's log, for reads that do not depend on leadership. When the partition
// moves to another data directory, the log is replaced and the old one is closed.
func (p *Partition) Log() *log.Log { return p.log.Load() }

// ReplaceLog switches the partition to the log that replace returns. That log must hold the same
// records, fsynced, and have the same sync callback. Appends, record deletions and config changes
// are blocked while replace runs.
func (p *Partition) ReplaceLog(replace func() (*log.Log, error)) error {
	if err := p.replaceLog(replace); err != nil {
		return err
	}
	p.advanceHighWatermark()
	p.wakeFetches() // waiting fetches must read from the new log
	p.notifyTiering()
	return nil
}

func (p *Partition) replaceLog(replace func() (*log.Log, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closedErr != nil {
		return p.mu.closedErr
	}
	l, err := replace()
	if err != nil {
		return err
	}
	l.SetPurgeLimit(p.mu.core.PurgeLimit())
	l.SetHighWatermark(p.mu.core.highWatermark)
	p.log.Store(l)
	return nil
}

// Policy returns the topic's current configs. The caller must not modify them.
func (p *Partition) Policy() *Policy { return p.policy.Load() }

// Configure applies changed topic configs.
func (p *Partition) Configure(config log.Config, policy Policy) {
	p.mu.Lock()
	wasTiered := p.Log().Config().Tiered
	p.Log().SetConfig(config)
	p.policy.Store(&policy)
	p.mu.core.SetRules(policy.rules())
	p.mu.Unlock()
	p.advanceHighWatermark()
	p.syncIfNeeded()
	if wasTiered && p.tieringChanged != nil {
		p.tieringChanged(p)
		return
	}
	p.notifyTiering()
}

// SetState applies the partition's metadata, which may make this replica the leader or a follower.
// A stale state is ignored. If the replica is not the leader, or must be restored first, waiting
// writes fail with NOT_LEADER_OR_FOLLOWER. Java: Partition.makeLeader and makeFollower.
func (p *Partition) SetState(s State) {
	p.transitions.Lock()
	defer p.transitions.Unlock()
	accepted, leads := p.setState(s)
	if !accepted {
		return
	}
	if !leads {
		p.commitWaiters.Fail(kerr.NotLeaderForPartition)
	}
	p.advanceAfterReview()
	p.syncIfNeeded()
	p.confirmMove()
	p.wakeAllFetches()
	p.logStarts.notify()
	p.notifyTiering()
}

// setState is the part of SetState that holds mu. The log and the queue of waiters learn of a new
// epoch before its first append.
func (p *Partition) setState(s State) (accepted, leads bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.core.Appended(p.Log().EndOffset()) // the last append may not have reported it yet
	newEpoch := s.LeaderEpoch > p.mu.core.state.LeaderEpoch
	if p.mu.closedErr != nil || !p.mu.core.SetState(s, time.Now()) {
		return false, false
	}
	if newEpoch {
		p.mu.restore = restoreState{diverged: p.mu.restore.diverged}
	}
	p.reviewRemoteLocked()
	p.Log().SetPurgeLimit(p.mu.core.PurgeLimit())
	leads = p.mu.core.IsLeader() && !p.mu.core.Suspended()
	if leads {
		p.startLeadingLocked()
	}
	return true, leads
}

// startLeadingLocked prepares for appends in the current leader epoch. It may be repeated.
func (p *Partition) startLeadingLocked() {
	epoch := p.mu.core.state.LeaderEpoch
	p.Log().StartEpoch(epoch)
	p.recordTakeoverLocked(epoch)
	p.commitWaiters.Reset(p.mu.core.highWatermark, epoch)
	p.abandonedEnd.Store(0)
}

// State returns the last accepted metadata.
func (p *Partition) State() State {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.core.state
}

// Leader returns the leader and its epoch.
func (p *Partition) Leader() (ids.NodeID, ids.LeaderEpoch) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.core.state.Leader, p.mu.core.state.LeaderEpoch
}

// Close takes the partition out of service. Waiting requests and all later ones fail with err. It
// does not close the log.
func (p *Partition) Close(err error) {
	p.mu.Lock()
	p.mu.closedErr = err
	p.mu.Unlock()
	p.commitWaiters.Fail(err)
	p.wakeAllFetches()
	p.logStarts.notify()
	p.notifyTiering()
}

// Closed reports whether Close has been called.
func (p *Partition) Closed() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.closedErr != nil
}

// SoleCandidate reports whether this replica is the leader and no other could be elected. In that
// case a damaged log stays online, so that its intact records are still served.
func (p *Partition) SoleCandidate() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.mu.core.soleCandidate()
}
