package quota

import (
	"hash/maphash"
	"math"
	"net/netip"
	"sync/atomic"
	"time"
)

// Window is Kafka's pair of settings for measuring a rate. Both are positive.
type Window struct {
	Samples int           // quota.window.num
	Size    time.Duration // quota.window.size.seconds
}

// span returns the length of n samples, but at least of one.
func (w Window) span(n int) time.Duration {
	return time.Duration(min(float64(max(1, n))*float64(w.Size), float64(delayMax)))
}

// Accounts is what all clients of one node have used of their quotas. It is safe for concurrent use.
type Accounts struct {
	window  Window
	seed    maphash.Seed
	start   time.Time
	ledgers [Kinds]ledger
	stats   [Kinds]struct{ count, micros atomic.Int64 }
}

// NewAccounts returns empty accounts. controller is the window of controller_mutation_rate, and
// window that of all other quotas.
func NewAccounts(window, controller Window) *Accounts {
	a := &Accounts{window: window, seed: maphash.MakeSeed(), start: time.Now()}
	burst := window.span(window.Samples - 1)
	for kind := range Kinds {
		g := &a.ledgers[kind]
		g.initial, g.capacity = burst, burst
		switch kind {
		case Produce, Fetch: // a burst has to be saved up, or a short run would far exceed its quota
			g.initial = window.span(1)
		case Request, Connections: // delays are capped, so a debt could grow without end
			g.debtMax = burst
		case Mutation:
			g.capacity = controller.span(controller.Samples)
			g.initial = g.capacity
		}
	}
	return a
}

// charge removes amount tokens whatever the balance, and returns the new balance.
func (a *Accounts) charge(kind Kind, l limit, amount float64) float64 {
	balance, _ := a.ledgers[kind].take(l, amount, math.Inf(-1), time.Since(a.start))
	return balance
}

// ConnectFrom counts a connection from an address that may make rate of them a second. If that is
// exceeded, the connection is not counted, and is to be closed after the delay.
func (a *Accounts) ConnectFrom(ip netip.Addr, rate float64) (delay time.Duration, ok bool) {
	l := limit{maphash.Comparable(a.seed, ip), rate}
	balance, ok := a.ledgers[IPConnections].take(l, 1, 1, time.Since(a.start))
	if ok {
		return 0, true
	}
	return min(l.delay(balance-1), a.window.Size), false
}

// Accept counts a connection to a listener, or to the whole broker if listener is "", and returns
// how long accepting has to pause. A rate of 0 admits one connection in each sample of the window.
func (a *Accounts) Accept(listener string, rate float64) time.Duration {
	if rate == 0 {
		return a.window.Size
	}
	l := limit{maphash.String(a.seed, listener), rate}
	return min(l.delay(a.charge(Connections, l, 1)), a.window.Size)
}

// NoteThrottle records that a delay was imposed, for Throttled.
func (a *Accounts) NoteThrottle(kind Kind, delay time.Duration) {
	if delay > 0 {
		a.stats[kind].count.Add(1)
		a.stats[kind].micros.Add(delay.Microseconds())
	}
}

// Throttled returns the number and the sum of the delays that a kind of quota has caused.
func (a *Accounts) Throttled(kind Kind) (count int64, seconds float64) {
	return a.stats[kind].count.Load(), float64(a.stats[kind].micros.Load()) / 1e6
}
