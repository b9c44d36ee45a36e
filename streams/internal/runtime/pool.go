package runtime

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
)

// pool gives turns to the tasks that have work, first come, first served. A turn ends when the
// task has processed the records that it has decoded, or at the next tick or pause.
type pool struct {
	// full has a value when the caches are full. No task gets a turn until a commit makes room.
	full   chan struct{}
	budget *state.Budget
	fail   func(error)

	workers    sync.WaitGroup
	interrupts []atomic.Bool // one for each worker

	mu         sync.Mutex
	work, idle sync.Cond
	tasks      []*active
	queue      []*active
	running    int
	paused     bool
	closed     bool
}

// schedule is a task's place in the pool.
type schedule struct {
	added   bool
	claimed bool // it is queued or running
	woken   bool // since its turn began
	tickDue bool
}

func startPool(workers int, budget *state.Budget, fail func(error)) *pool {
	p := &pool{full: make(chan struct{}, 1), budget: budget, fail: fail, interrupts: make([]atomic.Bool, workers)}
	p.work.L, p.idle.L = &p.mu, &p.mu
	for i := range workers {
		p.workers.Go(func() { p.runWorker(&p.interrupts[i]) })
	}
	return p
}

func (p *pool) runWorker(interrupt *atomic.Bool) {
	p.mu.Lock()
	for !p.closed {
		if p.paused || len(p.queue) == 0 || p.waitForCommit() {
			p.work.Wait()
			continue
		}
		a := p.queue[0]
		p.queue = slices.Delete(p.queue, 0, 1)
		tick := a.tickDue
		a.woken, a.tickDue = false, false
		interrupt.Store(false)
		p.running++
		p.mu.Unlock()
		more := p.turn(a, interrupt, tick)
		p.mu.Lock()
		if a.claimed = more || a.woken; a.claimed {
			p.queue = append(p.queue, a)
		}
		if p.running--; p.running == 0 {
			p.idle.Broadcast()
		}
	}
	p.mu.Unlock()
}

func (p *pool) turn(a *active, interrupt *atomic.Bool, tick bool) (more bool) {
	more, err := a.turn(interrupt, tick)
	if err != nil {
		p.fail(cluster.Fatal(err))
	}
	return more && err == nil
}

// waitForCommit asks for a commit, and reports true, if the caches are full.
func (p *pool) waitForCommit() bool {
	if !p.budget.Full() {
		return false
	}
	p.paused = true
	select {
	case p.full <- struct{}{}:
	default:
	}
	return true
}

func (p *pool) add(a *active) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tasks, a.added = append(p.tasks, a), true
	p.enqueue(a)
}

// remove is called while the pool is paused or closed.
func (p *pool) remove(a *active) {
	p.mu.Lock()
	defer p.mu.Unlock()
	isTask := func(other *active) bool { return other == a }
	p.tasks, p.queue, a.added = slices.DeleteFunc(p.tasks, isTask), slices.DeleteFunc(p.queue, isTask), false
}

// wake gives a task a turn soon.
func (p *pool) wake(a *active) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.enqueue(a)
}

func (p *pool) enqueue(a *active) {
	if a.woken = true; a.added && !a.claimed {
		p.queue, a.claimed = append(p.queue, a), true
		p.work.Signal()
	}
}

// tick gives every task a turn that tells it the time.
func (p *pool) tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.tasks {
		a.tickDue = true
		p.enqueue(a)
	}
	p.interrupt()
}

func (p *pool) interrupt() {
	for i := range p.interrupts {
		p.interrupts[i].Store(true)
	}
}

// pause waits until no task is running, and returns the tasks, which are the caller's until resume.
func (p *pool) pause() []*active {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.paused = true
	p.interrupt()
	for p.running > 0 {
		p.idle.Wait()
	}
	select {
	case <-p.full:
	default:
	}
	return slices.Clone(p.tasks)
}

func (p *pool) resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.paused {
		p.paused = false
		p.work.Broadcast()
	}
}

func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.interrupt()
	p.work.Broadcast()
	p.mu.Unlock()
	p.workers.Wait()
}
