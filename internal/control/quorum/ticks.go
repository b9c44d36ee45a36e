package quorum

import "time"

// To be woken costs an idle node more than all that it does then. So it is not woken for each tick: it takes those that have passed whenever
// it is awake anyway, and sleeps for as many as Member.Rest allows. A follower is woken by the heartbeats of its leader alone.

// followerRest is longer than a follower waits for a heartbeat, and so short that its election is far away after twice as long.
const followerRest = 2 * heartbeatTicks

// Rest returns how many ticks may be told at once, when the last of them has passed, without anything coming much later for it. Where an election
// may be near that is one: members that draw different timeouts have to campaign at different times.
func (m *Member) Rest() int {
	switch {
	case m.leading != 0:
		return heartbeatTicks
	case m.core != nil && m.core.Leader() != 0 && m.ticks-m.led < followerRest:
		return followerRest
	case m.core == nil && m.standing.role != forming:
		return followTicks
	}
	return 1
}

// ticker turns time into ticks. It belongs to one goroutine.
type ticker struct {
	timer *time.Timer // fires when the rest is over
	last  time.Time   // of the last tick that was taken
	rest  int
}

func newTicker() *ticker {
	return &ticker{timer: time.NewTimer(tickInterval), last: time.Now(), rest: 1}
}

// restFor has the timer fire so many ticks after the last.
func (t *ticker) restFor(ticks int) {
	t.rest = ticks
	t.timer.Reset(time.Until(t.last.Add(time.Duration(ticks) * tickInterval)))
}

// restForEver stops the timer, and has take return no ticks.
func (t *ticker) restForEver() {
	t.rest = 0
	t.timer.Stop()
}

// take returns how many ticks have passed, and no more than those of one rest: a node that has stood still, or has waited for its disk, has
// not listened meanwhile, and must not hold that time against the others.
func (t *ticker) take() int {
	passed := time.Since(t.last) / tickInterval
	t.last = t.last.Add(passed * tickInterval)
	return int(min(passed, time.Duration(t.rest)))
}
