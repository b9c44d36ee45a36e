package queue

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// errReload evicts a share partition whose memory is out of date. A fetch then loads it again.
var errReload = fmt.Errorf("the partition's leader, or the group's offsets or settings, have changed: %w", kerr.NotLeaderForPartition)

// ownWork is the principal that is charged for downloads which no fetch has asked for.
const ownWork = ""

// sharePartition is the shell of a Core, for one leader epoch (Java: SharePartition).
type sharePartition struct {
	table  *Table
	key    share.Key
	log    *partition.Partition
	epoch  ids.LeaderEpoch
	policy policyCache
	// ctx ends at the eviction, with the error for clients as its cause.
	ctx    context.Context
	cancel context.CancelCauseFunc

	// stored is what the coordinator has committed. It belongs to the goroutine of sync.
	stored struct {
		epoch int32
		start ids.Offset
		end   ids.Offset // after the last offset that has had a batch
	}

	// turn is held by the one fetch that reads the log and acquires.
	turn sync.Mutex

	mu struct {
		sync.Mutex
		core     *Core // nil until loaded
		sessions int
		// unverified is set from the arrival of a session until the stored state has been read. The
		// group may have been reset or deleted while it had no members, and nobody tells the leader.
		unverified bool

		syncing, copying bool    // the goroutines of sync and copyDeadLetters
		next, writing    *Commit // of the core's pending changes, and of the write in flight; or nil

		waiters []chan struct{} // the fetches that found nothing, oldest first
		// stalled is set while the last fetch has got nothing because of the bucket. Waking the
		// waiters would make them spin; the end of the download wakes their watches instead.
		stalled bool
		timer   *time.Timer
		timerAt time.Time // zero if the timer is not set

		unlogged wire.Incidents
		logTimer *time.Timer // set for incidentInterval after incidents were logged
	}
}

func newSharePartition(t *Table, key share.Key, log *partition.Partition, epoch ids.LeaderEpoch) *sharePartition {
	p := &sharePartition{table: t, key: key, log: log, epoch: epoch}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	t.running.Add(1) // so that the count is not zero when a goroutine starts
	context.AfterFunc(p.ctx, func() {
		defer t.running.Done()
		t.forget(p)
		p.flushIncidents()
	})
	return p
}

func (p *sharePartition) logger() *slog.Logger {
	return p.table.deps.Logger.With("group", p.key.Group, "partition", p.log.TopicPartition().String())
}

func (p *sharePartition) currentPolicy() *Policy { return p.policy.get(&p.table.deps, p.key.Group) }

// evicted returns why the share partition is no longer in use, or nil.
func (p *sharePartition) evicted() error { return context.Cause(p.ctx) }

// attach counts one more session, unless the partition is evicted.
func (p *sharePartition) attach() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.evicted() != nil {
		return false
	}
	p.mu.sessions++
	p.mu.unverified = true
	p.settleLocked()
	return true
}

// detach undoes attach, and releases the records of the member if it has gone.
func (p *sharePartition) detach(member string, gone bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.sessions--
	if c := p.coreLocked(); c != nil && gone {
		c.ReleaseAll(member, time.Now())
		if p.mu.sessions == 0 {
			c.FinishMarkers()
		}
	}
	p.settleLocked()
}

// coreLocked returns the core with the current policy, or nil if it is not loaded or is evicted.
func (p *sharePartition) coreLocked() *Core {
	if p.mu.core == nil || p.evicted() != nil {
		return nil
	}
	before, policy := p.mu.core.policy, p.currentPolicy()
	if policy.KeyOrder != before.KeyOrder || policy.Delays != before.Delays { // both apply at admission
		p.evictLocked(errReload)
		return nil
	}
	p.mu.core.SetPolicy(policy)
	return p.mu.core
}

// update calls f with the core, if there is one, and then starts whatever follows from that.
func (p *sharePartition) update(f func(*Core)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.coreLocked(); c != nil {
		f(c)
		p.settleLocked()
	}
}

// settleLocked starts whatever the state of the core calls for.
func (p *sharePartition) settleLocked() {
	if p.evicted() != nil {
		return
	}
	c := p.mu.core
	if c != nil {
		highWatermark := p.log.Log().HighWatermark() // first, so that it is ahead only of an open transaction
		c.Observe(p.readableEnd(c.policy), highWatermark, time.Now())
	}
	if !p.mu.syncing && (p.mu.unverified || c.Dirty()) {
		p.mu.syncing = true
		p.table.running.Go(p.sync)
	}
	switch {
	case p.mu.sessions == 0 && (c == nil || !p.mu.syncing && c.Idle()):
		p.evictLocked(errReload)
		return
	case c == nil:
		return
	case !p.mu.copying && c.records[dead] > 0:
		p.mu.copying = true
		p.table.running.Go(p.copyDeadLetters)
	}
	p.armLocked(c.Due())
	// One fetch is woken; it passes on what it leaves, by coming here again.
	if len(p.mu.waiters) > 0 && !p.mu.unverified && !p.mu.stalled && c.Deliverable(p.readableEnd(c.policy)) {
		wake(p.mu.waiters[0])
	}
}

// setStalled records whether a fetch has got nothing because of the bucket.
func (p *sharePartition) setStalled(stalled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.stalled != stalled {
		p.mu.stalled = stalled
		p.settleLocked()
	}
}

func wake(waiter chan struct{}) {
	select {
	case waiter <- struct{}{}:
	default:
	}
}

// leave takes a fetch off the list of waiters.
func (p *sharePartition) leave(waiter chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.mu.waiters, waiter); i >= 0 {
		p.mu.waiters = slices.Delete(p.mu.waiters, i, i+1)
		p.settleLocked()
	}
}

func (p *sharePartition) readableEnd(policy *Policy) ids.Offset {
	if policy.ReadCommitted {
		return p.log.Log().LastStableOffset()
	}
	return p.log.Log().HighWatermark()
}

// armLocked has the timer fire no later than due. Firing early is harmless, and saves a reset for
// every acknowledgement.
func (p *sharePartition) armLocked(due time.Time) {
	if due.IsZero() || !p.mu.timerAt.IsZero() && !due.Before(p.mu.timerAt) {
		return
	}
	if p.mu.timerAt = due; p.mu.timer != nil {
		p.mu.timer.Reset(time.Until(due))
		return
	}
	p.mu.timer = time.AfterFunc(time.Until(due), func() {
		p.update(func(c *Core) {
			p.mu.timerAt = time.Time{}
			c.Tick(time.Now())
		})
	})
}

// acknowledge applies a member's acknowledgements. They hold once the commit, if any, has succeeded.
func (p *sharePartition) acknowledge(member string, acks []Ack) (*Commit, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.coreLocked()
	if c == nil {
		if err := p.evicted(); err != nil {
			return nil, err
		}
		return nil, errNotAcquired(acks[0].First)
	}
	if err := c.Acknowledge(member, acks, time.Now()); err != nil {
		return nil, err
	}
	commit := p.mu.writing // may hold what made the core ignore these offsets
	if c.Dirty() {
		if p.mu.next == nil {
			p.mu.next = newCommit()
		}
		commit = p.mu.next
	}
	p.settleLocked()
	return commit, nil
}

func (p *sharePartition) evict(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.evictLocked(cause)
}

func (p *sharePartition) evictLocked(cause error) {
	p.cancel(cause)
	if p.mu.timer != nil {
		p.mu.timer.Stop()
	}
	p.mu.next.end(cause)
	p.mu.writing.end(cause)
	for _, waiter := range p.mu.waiters {
		wake(waiter)
	}
	p.mu.next, p.mu.writing, p.mu.waiters = nil, nil, nil
}
