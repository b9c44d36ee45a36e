package partition

import (
	"sync/atomic"
	"time"
)

// A Gate holds back the appends of all leaders on a broker while a backup reads their end offsets
// (ADR 0066). The zero value is open, and a nil Gate always is. It is safe for concurrent use.
type Gate struct {
	closure atomic.Pointer[Closure] // nil while it is open
}

// A Closure is one period for which a Gate is closed.
type Closure struct {
	gate   *Gate
	timer  *time.Timer
	opened chan struct{}
}

// Close closes the gate for at most limit. It ends an earlier closure, without letting an append pass.
func (g *Gate) Close(limit time.Duration) *Closure {
	c := &Closure{gate: g, opened: make(chan struct{})}
	if earlier := g.closure.Swap(c); earlier != nil {
		close(earlier.opened)
	}
	c.timer = time.AfterFunc(limit, func() { c.end() })
	return c
}

// Open opens the gate, and reports whether the closure has lasted until now.
func (c *Closure) Open() (held bool) {
	c.timer.Stop()
	return c.end()
}

func (c *Closure) end() bool {
	held := c.gate.closure.CompareAndSwap(c, nil)
	if held {
		close(c.opened)
	}
	return held
}

// pass returns after a moment at which the gate was open.
func (g *Gate) pass() {
	if g == nil {
		return
	}
	for c := g.closure.Load(); c != nil; c = g.closure.Load() {
		<-c.opened
	}
}

// SetGate must be called before the partition is used.
func (p *Partition) SetGate(g *Gate) { p.gate = g }

// PassGate waits until the broker's gate is open. The caller should hold no lock.
func (p *Partition) PassGate() { p.gate.pass() }
