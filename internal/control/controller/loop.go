package controller

import (
	"bytes"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/deferred"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// entriesInFlightMax is with how much that is proposed and not yet applied requests wait, which then share an entry. Heartbeats and the end of sessions do not.
	entriesInFlightMax = 8
	// An entry takes no further request once it has this much.
	entryRecordsFull = 2000
	entryBytesFull   = 512 << 10
	// operationsAtOnce bounds how long the loop decides without listening to the quorum.
	operationsAtOnce = 1000
	// servingMax bounds that in time: in a large cluster, one request may take a tenth of a second.
	servingMax = 50 * time.Millisecond
	// looksPerSession is how often the loop looks for silent brokers in a session time.
	looksPerSession = 10
)

// loopState belongs to the goroutine that is in run.
type loopState struct {
	core *Core
	next *operation // received and not yet served

	looks      *time.Ticker
	moreSilent chan struct{} // has an element where expire has left brokers for the next turn
	planning   bool          // see runBeside

	// This node leads in epoch, and has applied everything that earlier leaders committed.
	leading bool
	epoch   ids.LeaderEpoch
	// draining is set when the quorum refused an entry: pending then holds decisions
	// that will not be. Nothing is decided until what is in flight is applied.
	draining bool

	inFlight []proposal // not yet applied, in order
	// proposed counts the entries ever proposed. waiting is indexed by it: a request
	// waits for the count at which its entry was proposed. Who gives up takes it out.
	proposed, applied ids.Offset
	waiting           deferred.Queue
	// changed has for each broker the entry that has changed it last: a heartbeat waits for that alone.
	changed map[ids.NodeID]ids.Offset

	entry   metadata.EnvelopeBuilder // the entry being filled
	waiters []*operation             // of the entry being filled
	untold  []acceptance             // of the entry being filled: the log is told once it is proposed, for whoever reads that may be slow
}

// proposal is an entry that the quorum has taken.
type proposal struct {
	envelope []byte
	at       time.Time
	stats    EntryStats
}

// acceptance is a decision as the log tells it.
type acceptance struct {
	before  *metadata.Image
	records []metadata.Record
	why     string
}

// loop runs until Stop.
func (c *Controller) loop() {
	defer close(c.stopped)
	c.looks = time.NewTicker(c.config.SessionTimeout / looksPerSession)
	defer c.looks.Stop()
	c.run(c.stopping)
	c.lose("the controller is stopping")
	if c.next != nil {
		c.decide(c.next)
	}
}

// run takes turns until end is closed. What the quorum told before a request came is taken before it.
//
// Heartbeats go first. A turn may be long, and if each heartbeat had to wait for one, the sessions of
// a few hundred brokers would end.
func (c *Controller) run(end <-chan struct{}) {
	ahead := 0 // heartbeats that have gone first since anything else had a chance
	for {
		c.takeEvents()
		if c.next != nil && c.mayDecide() {
			o := c.next
			c.next = nil
			c.serve(o)
			continue
		}
		heartbeats, reports, requests := c.openQueues()
		if ahead++; ahead <= len(c.core.sessions) {
			select {
			case c.next = <-heartbeats:
				continue
			default:
			}
		}
		ahead = 0
		select {
		case <-end:
			return
		case <-c.wake:
		case <-c.looks.C:
			c.look()
		case <-c.moreSilent:
			c.fenceNow()
		case c.next = <-requests:
		case c.next = <-reports:
		case c.next = <-heartbeats:
		}
	}
}

// openQueues returns nil in place of those whose operations have to wait.
func (c *Controller) openQueues() (heartbeats, reports, requests <-chan *operation) {
	switch {
	case !c.mayDecide():
		return nil, nil, nil
	case !c.mayServe():
		return c.heartbeats, nil, nil
	case c.planning:
		return c.heartbeats, c.reports, nil
	}
	return c.heartbeats, c.reports, c.requests
}

// mayDecide tells whether a request can be decided now, or told that this node does not lead.
func (c *Controller) mayDecide() bool { return !c.leading || !c.draining }

// mayServe tells whether requests are taken now that are no heartbeats.
func (c *Controller) mayServe() bool {
	return c.mayDecide() && (!c.leading || len(c.inFlight) < entriesInFlightMax)
}

// serve decides on o and, unless it is a heartbeat, on the requests that wait already, and proposes it.
func (c *Controller) serve(o *operation) {
	began, alone := time.Now(), o.heartbeatOf != nil
	for n := 1; o != nil; n++ {
		c.decide(o)
		o = nil
		if !alone && n < operationsAtOnce && time.Since(began) < servingMax {
			_, reports, requests := c.openQueues()
			select {
			case o = <-requests:
			case o = <-reports:
			default:
			}
		}
	}
	c.propose()
}

func (c *Controller) decide(o *operation) {
	if !o.taken.CompareAndSwap(false, true) {
		return
	}
	if !c.leading || c.draining {
		close(o.decided)
		o.done <- refuseNotController()
		return
	}
	if c.proposeFull(); c.draining {
		close(o.decided)
		o.done <- refuseNotController()
		return
	}
	recs, err := c.survive(o)
	close(o.decided)
	if err == nil && (!c.leading || c.draining) { // since a plan began
		err = refuseNotController()
	}
	if err == nil {
		err = c.accept(recs, o.why)
	}
	if err != nil {
		o.done <- err
		return
	}
	if c.entry.Count() > 0 {
		c.waiters = append(c.waiters, o)
		return
	}
	// Nothing to commit. Yet the decision was made on what is in flight, so it is
	// told only when that is committed.
	c.await(o)
}

// survive has the core decide, and answers a request that it panics over: sent on, it would end one controller after the other. What is
// pending changes with the records alone, of which there are none then. Test builds want to see the panic.
func (c *Controller) survive(o *operation) (recs []metadata.Record, err error) {
	defer func() {
		if p := recover(); p != nil {
			if invariant.Enabled {
				panic(p)
			}
			c.deps.Logger.Error("the controller panicked while handling a request", "what", o.why, "err", fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
			recs, err = nil, refuse(kerr.UnknownServerError, "the controller failed to handle this request; see its log")
		}
	}()
	return o.decide(c.core), nil
}

// look decides on what nobody asks for: brokers that fell silent, partitions that the
// configurations would have otherwise, leaders that are not the preferred ones. Like heartbeats, silence is taken note of however much is in flight.
// While no heartbeats are taken no time passes for the brokers.
func (c *Controller) look() {
	if !c.leading || c.draining {
		return
	}
	now := time.Now()
	c.decideUnasked(c.core.BeginTimeline()) // after an upgrade
	if c.expire(now) && c.mayServe() {
		for c.decideUnasked(c.core.Relieve()) && !c.entryFull() {
		}
		c.decideUnasked(c.core.CreateFirstAdmin()) // after an upgrade
		c.decideUnasked(c.core.Review(now))
		c.decideUnasked(c.core.ExpireRetained(now))
		c.decideUnasked(c.core.sweepTokens(now))
		c.decideUnasked(c.core.Demote())
		c.decideUnasked(c.core.Balance(now))
		c.moveReplicas(now)
	}
	c.propose()
}

// moveReplicas takes reassignments a step further.
func (c *Controller) moveReplicas(now time.Time) {
	if c.planning {
		return
	}
	plan, err := c.core.AutoBalance(now)
	if err != nil {
		c.deps.Logger.Warn("the balancer found no plan and will try again", "err", err)
	}
	if !c.leading {
		return // since the plan began
	}
	c.decideUnasked(plan)
	c.decideUnasked(c.core.RelieveDisks(time.Now()))
	c.decideUnasked(c.core.CompleteMoves())
	c.decideUnasked(c.core.StartMoves())
}

// expire fences who is gone or silent, and reports whether that is done. It stops at a full entry, so
// that the other brokers are heard while a rack is fenced.
func (c *Controller) expire(now time.Time) (done bool) {
	c.core.Look(now)
	for !c.draining && c.decideUnasked(c.core.Expire(now)) {
		if c.entryFull() {
			signal(c.moreSilent)
			return false
		}
	}
	return true
}

// fenceNow is expire between two looks. Where nothing can be decided now, the next look does.
func (c *Controller) fenceNow() {
	if c.leading && !c.draining {
		c.expire(time.Now())
		c.propose()
	}
}

// decideUnasked tells whether there was something to decide and it was accepted. What many brokers led that are
// silent together does not fit one entry.
func (c *Controller) decideUnasked(d Decision) bool {
	if len(d.Records) == 0 {
		return false
	}
	if !c.proposeFull() || c.draining { // what d was decided on has gone, or will
		return false
	}
	err := c.accept(d.Records, d.Why)
	if err != nil {
		c.deps.Logger.Error("controller failed to apply its own decision", "why", d.Why, "err", err)
	}
	return err == nil
}

// accept makes recs part of the pending image and of the entry being filled.
func (c *Controller) accept(recs []metadata.Record, why string) error {
	if len(recs) == 0 {
		return nil
	}
	mark := c.entry.Mark()
	c.entry.Add(recs)
	if c.entry.Full() {
		size := c.entry.SizeBytes()
		c.entry.Rollback(mark)
		return refuse(kerr.PolicyViolation, "the request makes %d changes of %d bytes, too much for one metadata log entry: send several smaller requests",
			len(recs), size)
	}
	offset := c.core.committed.Offset + ids.Offset(len(c.inFlight)) + 1
	before := c.core.pending
	if err := c.core.Accept(recs, offset, c.epoch); err != nil {
		c.entry.Rollback(mark)
		c.deps.Logger.Error("controller generated invalid records; request rejected", "err", err)
		return refuse(kerr.UnknownServerError, "the controller generated invalid records, which were dropped: %v", err)
	}
	c.untold = append(c.untold, acceptance{before, recs, why})
	for _, rec := range recs {
		if id, ok := BrokerOf(rec); ok {
			c.changed[id] = c.proposed + 1
		}
	}
	return nil
}

// await has o told when every entry proposed so far is applied that it depends on.
func (c *Controller) await(o *operation) {
	last := c.proposed
	if o.heartbeatOf != nil {
		last = min(last, c.changed[*o.heartbeatOf]) // what the quorum has refused was never proposed
	}
	c.waiting.Add(last, c.epoch, o)
}

// proposeFull proposes the entry being filled where that takes no more. It returns false where the quorum refused it.
func (c *Controller) proposeFull() bool { return !c.entryFull() || c.propose() }

func (c *Controller) entryFull() bool {
	return c.entry.Count() >= entryRecordsFull || c.entry.SizeBytes() >= entryBytesFull
}

// propose hands the entry being filled to the quorum. Where that refuses it, it returns false, and pending decisions are dropped.
func (c *Controller) propose() bool {
	if c.entry.Count() == 0 {
		return true
	}
	data := c.entry.AppendTo(nil)
	waiters, untold := c.waiters, c.untold
	c.entry.Reset()
	c.waiters, c.untold = nil, nil
	if err := c.deps.Quorum.Propose(c.epoch, data); err != nil {
		c.deps.Logger.Warn("the quorum rejected a controller entry", "epoch", c.epoch, "err", err)
		for _, o := range waiters {
			o.done <- refuseNotController()
		}
		c.draining = true
		c.settle()
		return false
	}
	c.inFlight = append(c.inFlight, proposal{data, time.Now(), countChanges(untold)})
	c.proposed++
	for _, o := range waiters {
		c.await(o)
	}
	for _, a := range untold {
		explain(c.deps.Logger, a.before, a.records, a.why)
	}
	return true
}

// settle ends draining once nothing is in flight.
func (c *Controller) settle() {
	if c.draining && len(c.inFlight) == 0 {
		c.draining = false
		c.core.Reset(c.core.committed)
	}
}

func (c *Controller) takeEvents() {
	c.mu.Lock()
	events := c.mu.events
	c.mu.events = nil
	c.mu.Unlock()
	gone := false
	for i := range events {
		switch e := &events[i]; {
		case e.gone != nil:
			c.core.Gone(e.gone.node, e.gone.epoch, time.Now())
			gone = true
		case e.image != nil:
			c.core.noteDeleted(e.deleted, e.image.Offset, time.Now())
			c.takeImage(e.image, e.data)
		default:
			c.takeLeader(e.leader, e.epoch)
		}
	}
	if gone && len(c.moreSilent) == 0 { // or they are fenced in their turn
		c.fenceNow()
	}
}

func (c *Controller) takeLeader(leader bool, epoch ids.LeaderEpoch) {
	if c.leading && (!leader || epoch != c.epoch) {
		c.lose("a new epoch started")
	}
	if !leader || c.leading {
		return
	}
	c.leading, c.epoch = true, epoch
	c.mu.Lock()
	close(c.mu.ready)
	c.mu.Unlock()
	c.deps.Logger.Info("controller is active", "epoch", epoch, "offset", c.core.committed.Offset)
	c.core.Lead(time.Now())
	if err := c.bootstrap(); err == nil {
		c.decideUnasked(c.core.BeginTimeline())
		c.decideUnasked(c.core.CreateFirstAdmin()) // before any broker registers
		c.propose()
	}
}

// bootstrap founds the cluster, unless that has been done. A restored cluster gets its id with the last of
// its first entries, so that a later controller begins again if any is missing.
func (c *Controller) bootstrap() error {
	recs := c.core.Bootstrap(c.config.Founding())
	restored := c.config.Restored
	if len(recs) == 0 || len(restored) == 0 {
		return c.accept(recs, "cluster bootstrap")
	}
	cluster, features := recs[:1], recs[1:]
	for _, entry := range restored[:len(restored)-1] {
		if err := c.accept(slices.Concat(features, entry), "cluster restore"); err != nil {
			return err
		}
		if !c.propose() {
			return refuseNotController()
		}
	}
	return c.accept(slices.Concat(cluster, features, restored[len(restored)-1]), "cluster restore")
}

// lose drops everything that is not applied yet, and tells whoever waits for it.
func (c *Controller) lose(why string) {
	if !c.leading {
		return
	}
	c.deps.Logger.Info("controller resigned", "epoch", c.epoch, "why", why, slog.Int("in flight", len(c.inFlight)))
	c.mu.Lock()
	c.mu.ready = make(chan struct{})
	c.mu.Unlock()
	c.leading, c.draining = false, false
	c.inFlight = nil
	c.waiting.Fail(refuseNotController())
	c.applied = c.proposed
	c.waiting.Reset(c.applied, c.epoch)
	c.core.Reset(c.core.committed)
}

// takeImage follows the log. While this node leads, the only entries with records are
// its own, in the order in which it proposed them.
func (c *Controller) takeImage(img *metadata.Image, data []byte) {
	if c.leading && img.Epoch > c.epoch {
		c.lose("another leader's entry was applied")
	}
	switch {
	case !c.leading:
		c.core.Reset(img)
	case len(data) == 0:
		c.core.Commit(img, len(c.inFlight) == 0)
	case len(c.inFlight) > 0 && bytes.Equal(data, c.inFlight[0].envelope):
		if p := c.inFlight[0]; c.deps.Committed != nil {
			p.stats.Duration = time.Since(p.at)
			c.deps.Committed(p.stats)
		}
		c.inFlight = c.inFlight[1:]
		c.core.Commit(img, len(c.inFlight) == 0)
		c.applied++
		c.waiting.CompleteUpTo(c.applied)
		c.settle()
	default:
		c.deps.Logger.Error("the metadata log has an unexpected entry that this controller did not propose", "offset", img.Offset, "epoch", c.epoch)
		c.core.Commit(img, true)
		c.lose("the log has an entry that it did not propose")
	}
}
