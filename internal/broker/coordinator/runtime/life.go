package runtime

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/twmb/franz-go/pkg/kerr"
)

// tickRetry is how long a tick whose records could not be written waits for the next: the shard is as due as before.
const tickRetry = 500 * time.Millisecond

// state is how far a life is. It goes up only, but for that of a shard that panicked, which is loaded again.
type state uint8

const (
	loading state = iota
	active
	discarded // for good: the next election begins another life
)

// life is a shard from the election of this broker to its end, in one leader epoch.
type life struct {
	runtime   *Runtime
	partition *partition.Partition
	number    int32
	name      string // of the partition
	epoch     ids.LeaderEpoch
	calls     calls
	loadTime  atomic.Int64 // of the latest load, in ns

	// mu is taken with enter alone. Whatever takes long under it keeps every client of the shard waiting.
	mu struct {
		sync.Mutex
		state state
		shard Shard       // nil unless active: whoever loads has it until then
		end   ids.Offset  // exclusive: the shard has replayed everything below
		timer *time.Timer // of the next tick, or while loading of the next load
		due   time.Time   // for which timer is set; zero where it is not
		retry time.Time   // before which no tick is to be, after one that failed
		watch *time.Timer // set while replies may be waiting, to expire

		// ctx ends when the active shard is discarded, and with it the messages that it is sending.
		ctx    context.Context
		cancel context.CancelFunc

		told []any // while loading, for the shard to handle once it is loaded

		reloads int       // in this life, each after a longer pause
		lone    time.Time // while loading: since when nobody else has had what is damaged; zero where somebody has, or no load has met any

		warned   bool // of an append that failed; none has succeeded since
		unsynced bool // this event has appended what waits for a sync that nobody has asked for
	}
}

func newLife(r *Runtime, p *partition.Partition, number int32, epoch ids.LeaderEpoch) *life {
	return &life{runtime: r, partition: p, number: number, name: r.name(number), epoch: epoch}
}

// enter begins an event.
func (l *life) enter() {
	l.mu.Lock()
	l.calls.enter()
}

// leave ends an event and answers whom it has an answer for. What was appended is synced after that.
func (l *life) leave() {
	if l.leaveUnsynced() {
		l.partition.Log().RequestSync()
	}
}

// leaveUnsynced is leave, and tells whether the log is to be asked for a sync.
func (l *life) leaveUnsynced() bool {
	unsynced := l.mu.unsynced
	l.mu.unsynced = false
	l.mu.Unlock()
	l.calls.leave()
	return unsynced
}

// request has the shard handle a request of which somebody waits for the reply; alone where the caller has nothing
// else to do until then.
func (l *life) request(req any, alone bool, answer func(response any, err error)) {
	l.enter()
	err := l.readyLocked()
	if err == nil {
		l.handleLocked(l.calls.add(answer), req)
	}
	unsynced := l.leaveUnsynced()
	switch {
	case err != nil:
		answer(nil, err)
	case unsynced && alone:
		l.partition.Log().SyncHere()
	case unsynced:
		l.partition.Log().RequestSync()
	}
}

// tell has the shard handle a request without a reply, now or when it is loaded.
func (l *life) tell(req any) {
	l.enter()
	defer l.leave()
	if l.mu.state == loading {
		l.mu.told = append(l.mu.told, req)
		return
	}
	if l.readyLocked() == nil {
		l.handleLocked(0, req)
	}
}

func (l *life) handleLocked(t Ticket, req any) {
	defer l.surviveLocked(t)
	now := time.Now()
	var effects Effects
	if m, ok := req.(*Marker); ok {
		effects = Effects{marker: m, Replies: []Reply{{To: t}}}
	} else {
		effects = l.mu.shard.Handle(t, req, now)
	}
	_ = l.carryOutLocked(now, effects) // has been told to whom it concerns
	l.armLocked()
}

// activate makes a shard whose log has been replayed up to end ready for requests, and tells whether the life
// goes on.
func (l *life) activate(shard Shard, end ids.Offset) bool {
	l.enter()
	defer l.leave()
	if l.mu.state != loading {
		return false
	}
	l.mu.shard, l.mu.end, l.mu.timer, l.mu.lone = shard, end, nil, time.Time{}
	l.mu.ctx, l.mu.cancel = context.WithCancel(context.Background())
	l.loadedLocked()
	for l.mu.state == active && len(l.mu.told) > 0 {
		req := l.mu.told[0]
		l.mu.told = l.mu.told[1:] // first: the shard may panic over it, and be loaded again
		l.handleLocked(0, req)
	}
	return l.mu.state == active
}

func (l *life) loadedLocked() {
	defer l.surviveLocked(0)
	now := time.Now()
	_ = l.carryOutLocked(now, l.mu.shard.Loaded(now)) // as in handleLocked
	if l.mu.state == loading {
		l.mu.state = active
		l.armLocked()
	}
}

// tick is what the timer calls.
func (l *life) tick() {
	defer l.runtime.background.Done()
	l.enter()
	defer l.leave()
	l.mu.due = time.Time{}
	if l.readyLocked() == nil {
		l.tickLocked()
	}
}

func (l *life) tickLocked() {
	defer l.surviveLocked(0)
	now := time.Now()
	// What was due may have been put off after the timer fired.
	if due := l.mu.shard.Due(); !due.IsZero() && !due.After(now) {
		if l.carryOutLocked(now, l.mu.shard.Tick(now)) != nil {
			l.mu.retry = now.Add(tickRetry)
		}
	}
	l.armLocked()
}

// discard ends the life: whoever waits is told to look for another coordinator.
func (l *life) discard() {
	l.enter()
	defer l.leave()
	l.discardLocked(nil)
}

// discardLocked ends the life because of cause, which may be nil.
func (l *life) discardLocked(cause error) {
	if l.mu.state == discarded {
		return
	}
	l.endLocked(discarded)
	if cause != nil {
		l.runtime.cfg.Logger.Warn("coordinator: partition is unavailable until the next leader election", "partition", l.name, "epoch", l.epoch, "err", cause)
	}
}

// endLocked takes the shard away, and fails whoever waits.
func (l *life) endLocked(next state) {
	l.mu.state, l.mu.shard, l.mu.due = next, nil, time.Time{}
	l.stopTimerLocked()
	l.stopWatchLocked()
	if l.mu.cancel != nil {
		l.mu.cancel()
	}
	l.calls.failAll(l.notCoordinator())
}

// readyLocked returns nil where the shard takes events.
func (l *life) readyLocked() error {
	switch l.mu.state {
	case loading:
		return fmt.Errorf("%s: %w", l.name, kerr.CoordinatorLoadInProgress)
	case discarded:
		return l.notCoordinator()
	case active:
		if err := l.partition.Log().Err(); err != nil { // nothing will ever be committed
			l.discardLocked(err)
			return l.notCoordinator()
		}
	}
	return nil
}

// carryOutLocked does what an event of the active shard wants. Its error is that of the append, which the replies
// have, too, or else the log of this broker.
func (l *life) carryOutLocked(now time.Time, effects Effects) error {
	var err error
	if len(effects.Records) > 0 || effects.marker != nil {
		err = l.writeLocked(now.UnixMilli(), &effects)
		l.mu.warned = l.mu.warned && err != nil
	}
	if err != nil {
		l.refuseLocked(effects.Replies, err)
		return err
	}
	if effects.Applied != nil {
		effects.Applied()
	}
	for _, r := range effects.Replies {
		if c := l.replyLocked(r); c != nil {
			l.partition.WhenCommitted(l.mu.end, l.epoch, c)
		}
	}
	if len(effects.Replies) > 0 {
		l.watchLocked(l.runtime.cfg.CommitTimeout)
	}
	for _, message := range effects.Sends {
		l.sendLocked(message)
	}
	return nil
}

// refuseLocked tells of an append that failed.
func (l *life) refuseLocked(replies []Reply, err error) {
	answer := coordinatorError(err)
	for _, r := range replies {
		if c := l.replyLocked(r); c != nil {
			l.calls.settle(c, answer)
		}
	}
	switch {
	case l.lost(err):
		l.discardLocked(err)
	case !l.mu.warned && (len(replies) == 0 || errors.Is(answer, kerr.UnknownServerError)): // which goes on until they can be, or fit
		l.mu.warned = true
		l.runtime.cfg.Logger.Warn("coordinator: records could not be written", "partition", l.name, "err", err)
	}
}

func (l *life) replyLocked(r Reply) *call {
	c := l.calls.reply(r)
	if c == nil {
		err := invariant.Check(false, "%s replied to ticket %d, which is not pending", l.name, r.To)
		l.runtime.cfg.Logger.Error("coordinator: dropped a response", "partition", l.name, "err", err)
	}
	return c
}

// armLocked sets the timer to when the shard is due.
func (l *life) armLocked() {
	if l.mu.state != active {
		return
	}
	due := l.mu.shard.Due()
	if !due.IsZero() && due.Before(l.mu.retry) {
		due = l.mu.retry
	}
	if due.Equal(l.mu.due) {
		return
	}
	l.mu.due = due
	if due.IsZero() {
		l.stopTimerLocked()
		return
	}
	wait := max(time.Until(due), 0)
	switch {
	case l.mu.timer == nil:
		l.runtime.background.Add(1)
		l.mu.timer = time.AfterFunc(wait, l.tick)
	case !l.mu.timer.Reset(wait):
		l.runtime.background.Add(1)
	}
}

func (l *life) stopTimerLocked() {
	if l.mu.timer != nil && l.mu.timer.Stop() {
		l.runtime.background.Done()
	}
}

func (l *life) notCoordinator() error { return fmt.Errorf("%s: %w", l.name, kerr.NotCoordinator) }
