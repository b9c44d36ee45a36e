package runtime

import (
	"context"
	"errors"
	"maps"
	goruntime "runtime"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/group"
	"github.com/moldau/moldau/streams/internal/produce"
	"github.com/moldau/moldau/streams/internal/restore"
)

const tickInterval = 50 * time.Millisecond

// processor runs the assigned tasks for as long as nothing fails. Its fields belong to the
// goroutine in run.
type processor struct {
	*session
	term *group.Term
	// ctx ends with the term or with the first error, which fail reports.
	ctx     context.Context
	fail    context.CancelCauseFunc
	helpers sync.WaitGroup

	producer *produce.Producer
	routes   routeTable
	restorer *restore.Restorer
	pool     *pool

	assignment *group.Assignment // the one that slots reflects
	slots      map[group.TaskID]*slot
	restored   chan *slot
	opening    chan struct{} // has a value while a task opens
	paused     bool          // by the user, and committed since
	misplaced  int64         // the count of misplaced records at the last commit
	exclusion  *cluster.Wait // while the group runs another topology
}

// process runs a processor. It returns nil after the last commit of an orderly stop.
func (s *session) process() error {
	p := &processor{session: s, term: s.member.Term(), slots: map[group.TaskID]*slot{}, restored: make(chan *slot)}
	p.ctx, p.fail = context.WithCancelCause(p.term.Context())
	defer p.fail(nil)
	p.opening = make(chan struct{}, 1)
	p.paused = s.pauseWanted.Load()
	p.publish()
	if err := p.openProducer(); err != nil {
		if s.stop.Err() != nil {
			return nil
		}
		return err
	}
	workers := goruntime.GOMAXPROCS(0)
	p.restorer = &restore.Restorer{
		Local: s.local, Fetcher: s.fetcher, Logger: s.log, Slots: make(chan struct{}, min(workers, 4)), Restored: &s.Metrics.Restored,
		Report: s.reportRestore,
	}
	p.pool = startPool(workers, s.budget, &s.pauseWanted, p.fail)
	defer p.close()
	err := p.run()
	if err != nil {
		// An earlier error, if there is one, has caused this one.
		p.fail(err)
		return p.explain(context.Cause(p.ctx))
	}
	return nil
}

// explain names a transaction timeout, which the brokers report only by rejecting the producer.
func (p *processor) explain(err error) error {
	if produce.Aborted(err) && p.producer.TransactionAge() >= p.transactionTimeout() {
		return p.timedOut(err)
	}
	return err
}

func (p *processor) openProducer() (err error) {
	cfg := produce.Config{
		Client: p.cfg.Client, Group: p.cfg.App,
		Topics: p.layout.Topics, BufferBytes: p.cfg.share(produceShare), Logger: p.log, Fail: p.fail,
		ChosenBatchBytes: p.routes.maxBatchBytes,
	}
	if p.cfg.ExactlyOnce {
		cfg.TransactionalID = p.transactionalID(p.id)
	}
	// There is nothing to commit yet, so a stop need not wait for the brokers.
	defer context.AfterFunc(p.stop, func() { p.fail(nil) })()
	p.producer, err = produce.Open(p.ctx, cfg)
	return err
}

func (p *processor) run() error {
	tick, housekeeping, commit := time.NewTicker(tickInterval), time.NewTicker(HousekeepingInterval), time.NewTimer(p.cfg.CommitInterval)
	err := p.reconcile()
	for err == nil {
		select {
		case <-p.ctx.Done():
			err = context.Cause(p.ctx)
		case <-p.stop.Done():
			return p.commitLast(func(*active) bool { return true })
		case <-p.term.Changed():
			p.Metrics.Rebalances.Add(1)
			err = p.reconcile()
		case restored := <-p.restored:
			p.activate(restored)
		case <-p.pauseChanged:
			err = p.applyPause()
		case <-tick.C:
			err = p.tick()
		case <-housekeeping.C:
			p.purgeRepartitions()
			err = p.dropUnused(time.Now())
		case <-p.pool.due:
			err = p.commit()
			commit.Reset(p.cfg.CommitInterval)
		case <-commit.C:
			err = p.commit()
			commit.Reset(p.cfg.CommitInterval)
		}
		p.pool.resume()
	}
	return err
}

func (p *processor) tick() error {
	p.pool.tick()
	p.supervise()
	// The commit interval may be too long for a transaction timeout from ClientOptions.
	if p.producer.TransactionAge() > p.transactionTimeout()/2 {
		return p.commit()
	}
	return nil
}

// reconcile makes the slots match the latest assignment. Tasks that stay are not disturbed.
func (p *processor) reconcile() error {
	assignment := p.term.Assignment()
	if assignment == nil {
		return nil
	}
	var leaving []*slot
	for id, s := range p.slots {
		if s.standby && !slices.Contains(assignment.Standby, id) || !s.standby && !slices.Contains(assignment.Active, id) {
			leaving = append(leaving, s)
		}
	}
	if slices.ContainsFunc(leaving, func(s *slot) bool { return s.active != nil }) {
		if err := p.commitLast(func(a *active) bool { return !slices.Contains(assignment.Active, a.id) }); err != nil {
			return err
		}
	}
	for _, s := range leaving {
		p.closeSlot(s)
	}
	for _, id := range slices.Concat(assignment.Active, assignment.Standby) {
		if p.slots[id] == nil {
			p.openSlot(id, !slices.Contains(assignment.Active, id))
		}
	}
	if old := p.assignment; old == nil || !slices.Equal(old.Active, assignment.Active) || !slices.Equal(old.Standby, assignment.Standby) {
		p.log.Info("tasks are assigned", "active", len(assignment.Active), "standby", len(assignment.Standby), "instances", len(assignment.Owners))
	}
	p.noteExclusion(assignment.Excluded)
	p.assignment = assignment
	p.publish()
	p.term.Release(assignment.Active)
	return nil
}

var errExcluded = errors.New("most of the group runs a topology with other topics or stores; " +
	"this one takes over once at least half of the instances run it")

func (p *processor) noteExclusion(excluded bool) {
	switch {
	case !excluded:
		p.exclusion.End()
		p.exclusion = nil
	case p.exclusion == nil:
		p.exclusion = cluster.BeginWait(p.ctx, "get tasks")
		p.exclusion.Blame(errExcluded)
	}
}

// activate starts a task that is restored and open.
func (p *processor) activate(s *slot) {
	<-s.done
	s.active = s.opened
	if !p.isSlow(s.id) {
		s.active.stopHolding()
	}
	p.pool.add(s.active)
	p.publish()
}

// close drops all that is not committed.
func (p *processor) close() {
	p.fail(nil)
	p.pool.close()
	p.drain()
	for _, s := range slices.Collect(maps.Values(p.slots)) {
		p.closeSlot(s)
	}
	p.assignment = nil
	p.publish()
	p.helpers.Wait()
	p.producer.Close()
}
