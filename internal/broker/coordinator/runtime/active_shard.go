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

// tickRetryDelay is the delay after a tick whose records could not be written. The shard is still
// due, and would otherwise be ticked in a busy loop.
const tickRetryDelay = 500 * time.Millisecond

// shardState is the state of an activeShard. It only advances, except that a panic returns an
// active shard to loading.
type shardState uint8

const (
	loading shardState = iota
	active
	discarded // final; the next election creates a new activeShard
)

// activeShard runs one Shard for one leader epoch of its partition, from this broker's election
// until it resigns. It supplies what the pure Shard lacks: the lock, the clock, the timers and the
// log. Java: CoordinatorRuntime.CoordinatorContext.
//
// It has no goroutine of its own. An event (a request, a tick, or the result of a send) runs on the
// goroutine that brings it, between enter and leave. It asks the Shard for Effects, appends their
// records, and replays them into the Shard, all under mu. Waiting for the commit happens outside
// the lock, so the next event can proceed at once.
//
// Invariants:
//
//   - While active, the Shard's durable state is the result of replaying the log below mu.end.
//     Records are replayed only after their append succeeds, so there is never anything to roll
//     back.
//   - That state may be uncommitted. Every reply and send therefore waits until the high watermark
//     reaches the value that mu.end had after its event.
//   - Only a change of leader can truncate those records. The Shard is then discarded, and the next
//     epoch loads a new one.
type activeShard struct {
	runtime   *Runtime
	partition *partition.Partition
	number    int32
	name      string // the partition's name, for messages
	epoch     ids.LeaderEpoch
	calls     callTable
	loadTime  atomic.Int64 // the duration of the latest load, in nanoseconds

	// mu serializes events, which acquire it through enter. Anything slow under it delays every
	// client of the shard.
	mu struct {
		sync.Mutex
		state         shardState
		shard         Shard       // nil while loading, when the loader owns it, and once discarded
		end           ids.Offset  // the shard has replayed everything below this offset
		timer         *time.Timer // triggers the next tick or, while loading, the next load
		due           time.Time   // when timer fires for a tick; zero if it is not set
		tickNotBefore time.Time   // set after a failed tick
		commitTimer   *time.Timer // calls expire; set while replies may be waiting

		// ctx is canceled when the shard is unloaded, which aborts its sends in progress.
		ctx    context.Context
		cancel context.CancelFunc

		queued []any // notifications that arrived while loading

		reloads int // the number of reloads in this epoch, for the backoff
		// soleCopySince is when a load first hit damage with no other replica in sync or eligible.
		// It is zero if there is such a replica, or no damage was found.
		soleCopySince time.Time

		warned   bool // a failed append was logged, and none has succeeded since
		unsynced bool // this event's append needs a sync that is not requested yet
	}
}

func newActiveShard(r *Runtime, p *partition.Partition, number int32, epoch ids.LeaderEpoch) *activeShard {
	return &activeShard{runtime: r, partition: p, number: number, name: r.name(number), epoch: epoch}
}

// enter begins an event, once the partition's gate is open.
func (s *activeShard) enter() {
	s.partition.PassGate()
	s.enterAtOnce()
}

// enterAtOnce begins an event that appends nothing, or nothing that follows from another append.
func (s *activeShard) enterAtOnce() {
	s.mu.Lock()
	s.calls.enter()
}

// leave ends an event, delivers the responses that are ready, and then requests any sync that the
// event's append needs.
func (s *activeShard) leave() {
	if s.leaveUnsynced() {
		s.partition.Log().RequestSync()
	}
}

// leaveUnsynced is like leave, but only reports whether a sync is needed.
func (s *activeShard) leaveUnsynced() bool {
	unsynced := s.mu.unsynced
	s.mu.unsynced = false
	s.mu.Unlock()
	s.calls.leave()
	return unsynced
}

// request passes a request to the shard, and arranges for respond to be called. See Runtime.Request
// for alone.
func (s *activeShard) request(req any, alone bool, respond func(response any, err error)) {
	s.enter()
	err := s.readyLocked()
	if err == nil {
		s.handleLocked(s.calls.add(respond), req)
	}
	unsynced := s.leaveUnsynced()
	switch {
	case err != nil:
		respond(nil, err)
	case unsynced && alone:
		s.partition.Log().SyncHere()
	case unsynced:
		s.partition.Log().RequestSync()
	}
}

// notify passes the shard a request that has no reply, now or once it is loaded. It does not wait at
// the gate, which would hold up the metadata. A restore point has the metadata from after its cut.
func (s *activeShard) notify(req any) {
	s.enterAtOnce()
	defer s.leave()
	if s.mu.state == loading {
		s.mu.queued = append(s.mu.queued, req)
		return
	}
	if s.readyLocked() == nil {
		s.handleLocked(0, req)
	}
}

func (s *activeShard) handleLocked(t Ticket, req any) {
	defer s.recoverLocked(t)
	now := time.Now()
	var effects Effects
	if m, ok := req.(*Marker); ok {
		effects = Effects{marker: m, Replies: []Reply{{To: t}}}
	} else {
		effects = s.mu.shard.Handle(t, req, now)
	}
	_ = s.executeLocked(now, effects) // executeLocked reports its own errors
	s.scheduleTickLocked()
}

// activate installs a shard that has replayed the log up to end, and handles the queued
// notifications. It reports whether the shard is active afterwards.
func (s *activeShard) activate(shard Shard, end ids.Offset) bool {
	s.enter()
	defer s.leave()
	if s.mu.state != loading {
		return false
	}
	s.mu.shard = shard
	s.mu.end = end
	s.mu.timer = nil
	s.mu.soleCopySince = time.Time{}
	s.mu.ctx, s.mu.cancel = context.WithCancel(context.Background())
	s.loadedLocked()
	for s.mu.state == active && len(s.mu.queued) > 0 {
		req := s.mu.queued[0]
		s.mu.queued = s.mu.queued[1:] // dequeue first: a panic must not repeat it after the reload
		s.handleLocked(0, req)
	}
	return s.mu.state == active
}

func (s *activeShard) loadedLocked() {
	defer s.recoverLocked(0)
	now := time.Now()
	_ = s.executeLocked(now, s.mu.shard.Loaded(now)) // executeLocked reports its own errors
	if s.mu.state == loading {
		s.mu.state = active
		s.scheduleTickLocked()
	}
}

// tick is the timer's callback.
func (s *activeShard) tick() {
	defer s.runtime.background.Done()
	s.enter()
	defer s.leave()
	s.mu.due = time.Time{}
	if s.readyLocked() == nil {
		s.tickLocked()
	}
}

func (s *activeShard) tickLocked() {
	defer s.recoverLocked(0)
	now := time.Now()
	// The deadline may have been postponed after the timer fired.
	if due := s.mu.shard.Due(); !due.IsZero() && !due.After(now) {
		if s.executeLocked(now, s.mu.shard.Tick(now)) != nil {
			s.mu.tickNotBefore = now.Add(tickRetryDelay)
		}
	}
	s.scheduleTickLocked()
}

// discard unloads the shard permanently, and fails its open calls with NOT_COORDINATOR.
func (s *activeShard) discard() {
	s.enterAtOnce()
	defer s.leave()
	s.discardLocked(nil)
}

// discardLocked implements discard. It logs cause if that is not nil.
func (s *activeShard) discardLocked(cause error) {
	if s.mu.state == discarded {
		return
	}
	s.unloadLocked(discarded)
	if cause != nil {
		s.runtime.cfg.Logger.Warn("coordinator: partition is unavailable until the next leader election", "partition", s.name, "epoch", s.epoch, "err", cause)
	}
}

// unloadLocked drops the shard, stops its timers and sends, and fails its open calls.
func (s *activeShard) unloadLocked(next shardState) {
	s.mu.state = next
	s.mu.shard = nil
	s.mu.due = time.Time{}
	s.stopTimerLocked()
	s.stopCommitTimerLocked()
	if s.mu.cancel != nil {
		s.mu.cancel()
	}
	s.calls.failAll(s.notCoordinator())
}

// readyLocked returns nil if the shard can handle events. It discards a shard whose log is offline.
func (s *activeShard) readyLocked() error {
	switch s.mu.state {
	case loading:
		return fmt.Errorf("%s: %w", s.name, kerr.CoordinatorLoadInProgress)
	case discarded:
		return s.notCoordinator()
	case active:
		if err := s.partition.Log().Err(); err != nil { // nothing will ever be committed
			s.discardLocked(err)
			return s.notCoordinator()
		}
	}
	return nil
}

// executeLocked executes the effects of an event. If the append fails, it returns the error after
// passing it to the replies or logging it.
func (s *activeShard) executeLocked(now time.Time, effects Effects) error {
	var err error
	if len(effects.Records) > 0 || effects.marker != nil {
		err = s.writeLocked(now.UnixMilli(), &effects)
		s.mu.warned = s.mu.warned && err != nil
	}
	if err != nil {
		s.failRepliesLocked(effects.Replies, err)
		return err
	}
	if effects.Applied != nil {
		effects.Applied()
	}
	for _, r := range effects.Replies {
		if c := s.replyLocked(r); c != nil {
			s.partition.WhenCommitted(s.mu.end, s.epoch, c)
		}
	}
	if len(effects.Replies) > 0 {
		s.armCommitTimerLocked(s.runtime.cfg.CommitTimeout)
	}
	for _, message := range effects.Sends {
		s.sendLocked(message)
	}
	return nil
}

// failRepliesLocked fails an event's replies after its append has failed. It logs the error if no
// client sees it, or if the client sees only UNKNOWN_SERVER_ERROR.
func (s *activeShard) failRepliesLocked(replies []Reply, err error) {
	mapped := coordinatorError(err)
	for _, r := range replies {
		if c := s.replyLocked(r); c != nil {
			s.calls.complete(c, mapped)
		}
	}
	switch {
	case s.isFatal(err):
		s.discardLocked(err)
	// Log only once, since the failure repeats until the records can be written or fit.
	case !s.mu.warned && (len(replies) == 0 || errors.Is(mapped, kerr.UnknownServerError)):
		s.mu.warned = true
		s.runtime.cfg.Logger.Warn("coordinator: records could not be written", "partition", s.name, "err", err)
	}
}

func (s *activeShard) replyLocked(r Reply) *call {
	c := s.calls.reply(r)
	if c == nil {
		err := invariant.Check(false, "%s replied to ticket %d, which is not pending", s.name, r.To)
		s.runtime.cfg.Logger.Error("coordinator: dropped a response", "partition", s.name, "err", err)
	}
	return c
}

// scheduleTickLocked sets the timer to the shard's next deadline.
func (s *activeShard) scheduleTickLocked() {
	if s.mu.state != active {
		return
	}
	due := s.mu.shard.Due()
	if !due.IsZero() && due.Before(s.mu.tickNotBefore) {
		due = s.mu.tickNotBefore
	}
	if due.Equal(s.mu.due) {
		return
	}
	s.mu.due = due
	if due.IsZero() {
		s.stopTimerLocked()
		return
	}
	wait := max(time.Until(due), 0)
	switch {
	case s.mu.timer == nil:
		s.runtime.background.Add(1)
		s.mu.timer = time.AfterFunc(wait, s.tick)
	case !s.mu.timer.Reset(wait):
		s.runtime.background.Add(1)
	}
}

func (s *activeShard) stopTimerLocked() {
	if s.mu.timer != nil && s.mu.timer.Stop() {
		s.runtime.background.Done()
	}
}

func (s *activeShard) notCoordinator() error {
	return fmt.Errorf("%s: %w", s.name, kerr.NotCoordinator)
}
