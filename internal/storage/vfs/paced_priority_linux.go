package vfs

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// urgentLinger bridges the gaps between the operations of one metadata change.
	urgentLinger = 5 * time.Millisecond
	// Bulk I/O waits for at most yieldMax at once, and for one part in yieldShare of its time.
	yieldMax   = 250 * time.Millisecond
	yieldShare = 5
	yieldPoll  = time.Millisecond
)

// priority holds back a device's bulk I/O while urgent operations are under way.
type priority struct {
	urgent atomic.Int32
	ended  atomic.Pointer[time.Time] // of the last urgent operation

	mu struct {
		sync.Mutex               // leaf; held while waiting, so that concurrent waits count once
		credit     time.Duration // how long bulk I/O may wait, as of updated
		updated    time.Time
	}
}

// run runs an urgent operation. A nil priority only runs it.
func (p *priority) run(op func() error) error {
	if p == nil {
		return op()
	}
	p.urgent.Add(1)
	err := op()
	p.ended.Store(new(time.Now()))
	p.urgent.Add(-1)
	return err
}

func (p *priority) busy() bool {
	if p.urgent.Load() > 0 {
		return true
	}
	ended := p.ended.Load()
	return ended != nil && time.Since(*ended) < urgentLinger
}

// yield is called before each step of bulk I/O.
func (p *priority) yield() {
	if !p.busy() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	credit := min(yieldMax, p.mu.credit+began.Sub(p.mu.updated)/yieldShare)
	for p.busy() && time.Since(began) < credit {
		time.Sleep(yieldPoll)
	}
	p.mu.credit = credit - time.Since(began)
	p.mu.updated = began
}
