package partition

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Policy is what the configs of a topic ask of each of its partitions.
type Policy struct {
	Durability           Durability
	MinInSyncReplicas    int // 0 if not set: see metadata.MinISR
	ReplicaLagMax        time.Duration
	MaxMessageBytes      int32
	SegmentBytes         int32
	TimestampBeforeMaxMs int64
	TimestampAfterMaxMs  int64
	LogAppendTime        bool // message.timestamp.type
	Compact              bool // cleanup.policy holds compact: every record needs a key
	Contract             schema.Contract

	// KeepCommitted forbids a follower to give up committed records that its leader lacks: see ErrLeaderMissingRecords.
	KeepCommitted bool

	// Recompress has batches of another codec than Codec compressed with that, at Level (compression.type).
	Recompress bool
	Codec      record.Codec
	Level      int

	// These report whether the topic lists this broker's replica of a partition as throttled, when it
	// leads and when it follows. nil lists none.
	LeaderThrottled, FollowerThrottled func(partition int32) bool
}

func (p *Policy) rules() Rules {
	return Rules{Durability: p.Durability, MinInSyncReplicas: p.MinInSyncReplicas, LagMax: p.ReplicaLagMax}
}

// Peers is what a partition with other replicas needs of its broker. Neither function may block.
type Peers struct {
	ActiveBrokerEpoch ActiveBrokerEpoch
	// ScheduleISRCheck is told that ProposeISR may have something for the controller. No lock of the partition is held.
	ScheduleISRCheck func(*Partition)

	Send, Receive Limiters
	// FollowersServe says that consumers read from followers, whose fetches are therefore woken for a
	// new high watermark.
	FollowersServe bool
}

// Partition is one replica of one partition on this broker.
type Partition struct {
	id  ids.TopicID
	log atomic.Pointer[log.Log] // has locks of its own; mu -> log's, never the reverse. Written under mu.

	// mu guards leadership: the core's state and rules. Appends and reads hold it
	// shared; a change of leader holds it exclusively, so that an append can never land
	// in an epoch that has ended. Java: Partition.leaderIsrUpdateLock.
	mu struct {
		sync.RWMutex
		core      Core
		closedErr error // not nil once this broker has the partition no more
		// truncationRejected says that the leader of rejectedEpoch lacks committed records: see ErrLeaderMissingRecords.
		truncationRejected bool
		rejectedEpoch      ids.LeaderEpoch

		takeovers []Takeover
	}

	// progress guards the offsets in mu.core, end, durable and highWatermark, and what it knows of
	// followers and of the ISR that it asks for, for those who hold mu shared. mu -> progress.
	progress sync.Mutex

	// following lets one answer of the leader at a time into the log. mu -> following -> progress, and the log's.
	following sync.Mutex

	peers   Peers        // set before the first state
	traffic *Traffic     // likewise
	lag     atomic.Int64 // see Behind

	policy           atomic.Pointer[Policy]
	commitWaiters    deferred.Queue // waits for the high watermark
	abandonedEnd     atomic.Int64   // the end of a write that a client waits for no more; 0: none since the last state
	consumerWatchers watchers       // fetches of consumers: they wait for the high watermark
	logStarts        logStartSignal // waits for the log starts of other replicas
	followerWatchers watchers       // fetches of followers: they wait for the end of the log
}

// New returns the partition of node that l holds, without a leader yet. Its high
// watermark is the one that l had when it was last open.
func New(id ids.TopicID, node ids.NodeID, l *log.Log, policy Policy) *Partition {
	p := &Partition{id: id, traffic: new(Traffic)}
	p.log.Store(l)
	p.mu.core = NewCore(node, l.EndOffset(), l.DurableEnd(), max(l.HighWatermark(), l.StartOffset()))
	p.mu.core.SetRules(policy.rules())
	p.policy.Store(&policy)
	l.SetHighWatermark(p.mu.core.highWatermark)
	p.commitWaiters.CompleteUpTo(p.mu.core.highWatermark)
	l.OnDurable(p.onSync)
	return p
}

// SetPeers has the partition replicate with other brokers. To be called before the first SetState.
func (p *Partition) SetPeers(peers Peers) {
	p.peers = peers
	p.mu.core.SetActiveBrokerEpoch(peers.ActiveBrokerEpoch)
}

// TopicPartition names the partition.
func (p *Partition) TopicPartition() ids.TopicPartition { return p.Log().TopicPartition() }

// TopicID is the id of the topic's present life.
func (p *Partition) TopicID() ids.TopicID { return p.id }

// Log returns the partition's log, for what reads it without regard to leadership. It is another
// one after the partition has moved to another data directory, and the former one is closed then.
func (p *Partition) Log() *log.Log { return p.log.Load() }

// ReplaceLog has the partition go on in the log that replace returns, which holds the same, durably, and tells
// the same of syncs. Nobody appends, deletes records or changes configs while replace runs.
func (p *Partition) ReplaceLog(replace func() (*log.Log, error)) error {
	if err := p.replaceLog(replace); err != nil {
		return err
	}
	p.advanceHighWatermark()
	p.wakeFetches() // whoever waits for records finds them in the new log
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

// Policy returns what the topic's configs ask now. The caller must not change it.
func (p *Partition) Policy() *Policy { return p.policy.Load() }

// Configure takes over changed configs of the topic.
func (p *Partition) Configure(config log.Config, policy Policy) {
	p.mu.Lock()
	p.Log().SetConfig(config)
	p.policy.Store(&policy)
	p.mu.core.SetRules(policy.rules())
	p.mu.Unlock()
	p.advanceHighWatermark()
	p.syncIfNeeded()
}

// SetState takes over what the metadata says of the partition; a stale state changes nothing.
func (p *Partition) SetState(s State) {
	accepted, leads := p.setState(s)
	if !accepted {
		return
	}
	if !leads {
		p.commitWaiters.Fail(kerr.NotLeaderForPartition)
	}
	p.advanceHighWatermark()
	p.syncIfNeeded()
	p.confirmMove()
	p.wakeAllFetches()
	p.logStarts.notify()
}

// setState takes s over. The log and the queue know of a new epoch before its first append.
func (p *Partition) setState(s State) (accepted, leads bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.core.Appended(p.Log().EndOffset()) // an append may be about to say so
	if p.mu.closedErr != nil || !p.mu.core.SetState(s, time.Now()) {
		return false, false
	}
	p.Log().SetPurgeLimit(p.mu.core.PurgeLimit())
	if leads = p.mu.core.IsLeader(); leads {
		p.Log().StartEpoch(s.LeaderEpoch)
		p.recordTakeoverLocked(s.LeaderEpoch)
		p.commitWaiters.Reset(p.mu.core.highWatermark, s.LeaderEpoch)
		p.abandonedEnd.Store(0)
	}
	return true, leads
}

// syncIfNeeded asks for the sync that records wait for which were appended before they
// had to: by another leader, in an earlier run, or under another ack.durability.
func (p *Partition) syncIfNeeded() {
	p.mu.RLock()
	p.progress.Lock()
	need := p.mu.core.NeedsSync()
	p.progress.Unlock()
	p.mu.RUnlock()
	if need {
		p.Log().RequestSync()
	}
}

// State returns what the metadata last said.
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

// Close ends the partition on this broker: everybody who waits is told err, and so is
// everybody who comes later. The log is the caller's to close.
func (p *Partition) Close(err error) {
	p.mu.Lock()
	p.mu.closedErr = err
	p.mu.Unlock()
	p.commitWaiters.Fail(err)
	p.wakeAllFetches()
	p.logStarts.notify()
}

// onSync is the log's hook after each sync.
func (p *Partition) onSync(ids.Offset) {
	p.advanceHighWatermark()
	p.confirmMove()
}

// confirmMove has the controller told if a move was waiting for this leader's sync.
func (p *Partition) confirmMove() {
	p.mu.RLock()
	p.progress.Lock()
	due := p.mu.core.MoveConfirmable()
	p.progress.Unlock()
	p.mu.RUnlock()
	if due && p.peers.ScheduleISRCheck != nil {
		p.peers.ScheduleISRCheck(p)
	}
}

// advanceHighWatermark moves the high watermark as far as it goes, and tells those who waited for that. gated tells whether syncs hold it back.
func (p *Partition) advanceHighWatermark() (needsSync bool) {
	hw, moved, needsSync, err := p.updateCore()
	p.afterAdvance(hw, moved, err)
	return needsSync
}

// updateCore tells the core where the log ends and how far it is synced, and moves the high watermark. Both are read with mu held: the log may
// have been cut since who calls this has appended.
func (p *Partition) updateCore() (hw ids.Offset, moved, needsSync bool, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.progress.Lock()
	defer p.progress.Unlock()
	p.mu.core.Appended(p.Log().EndOffset())
	p.mu.core.Durable(p.Log().DurableEnd())
	hw, moved, err = p.advanceLocked()
	return hw, moved, p.mu.core.CommitNeedsSync(), err
}

// advanceLocked moves the high watermark; mu and progress are held. advanced is to follow without them.
func (p *Partition) advanceLocked() (hw ids.Offset, moved bool, err error) {
	before := p.mu.core.highWatermark
	hw, err = p.mu.core.AdvanceHighWatermark()
	if hw > before {
		p.Log().SetHighWatermark(hw)
	}
	return hw, hw > before, err
}

func (p *Partition) afterAdvance(hw ids.Offset, moved bool, err error) {
	if err != nil {
		p.Close(fmt.Errorf("%s: %w", p.TopicPartition(), err))
		return
	}
	if moved {
		p.notifyHighWatermark(hw)
	}
}

// notifyHighWatermark tells everybody of a new high watermark: readers first, so that a producer that
// was answered finds its records with its next fetch, though that reads only what has news.
func (p *Partition) notifyHighWatermark(hw ids.Offset) {
	p.consumerWatchers.wakeIfAny()
	if p.peers.FollowersServe {
		p.followerWatchers.wakeIfAny()
	} else {
		p.followerWatchers.markChanged() // a follower's fetch waits for records, and brings the high watermark with them or when its time is over
	}
	p.commitWaiters.CompleteUpTo(hw)
}

// wakeFetches wakes the fetches that watch this partition.
func (p *Partition) wakeFetches() {
	p.consumerWatchers.wakeIfAny()
	p.followerWatchers.wakeIfAny()
}

// wakeAllFetches wakes them whoever they are.
func (p *Partition) wakeAllFetches() {
	p.consumerWatchers.wake()
	p.followerWatchers.wake()
}

// Watch has w told under key about every later change that a consumer's fetch would answer
// with. A change that raced with the registration is the caller's to find: register first, then read.
func (p *Partition) Watch(w *Watch, key int32) { p.consumerWatchers.add(w, key) }

// Unwatch ends what Watch began.
func (p *Partition) Unwatch(w *Watch, key int32) { p.consumerWatchers.remove(w, key) }

// WatchAsFollower is Watch for a follower's fetch, which is told of appends too, and woken for a higher high watermark only
// with Peers.FollowersServe.
func (p *Partition) WatchAsFollower(w *Watch, key int32) { p.followerWatchers.add(w, key) }

// UnwatchAsFollower ends what WatchAsFollower began.
func (p *Partition) UnwatchAsFollower(w *Watch, key int32) { p.followerWatchers.remove(w, key) }

// WatcherCount returns how many fetches of consumers watch the partition.
func (p *Partition) WatcherCount() int { return int(p.consumerWatchers.count.Load()) }

// CommitWaiterCount returns how many wait for a commit.
func (p *Partition) CommitWaiterCount() int { return p.commitWaiters.Len() }
