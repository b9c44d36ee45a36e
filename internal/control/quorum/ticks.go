package quorum

import "time"

// Waking up is the main cost of an idle node, so it does not wake for every tick. It sleeps for as
// many ticks as Member.MaxTickBatch allows, and delivers the elapsed ticks whenever it is awake. A
// follower is woken only by its leader's heartbeats.

// followerTickBatch is longer than the heartbeat interval, but twice its length is still well below
// the election timeout.
const followerTickBatch = 2 * heartbeatTicks

// MaxTickBatch returns how many ticks may be delivered together, after the last has elapsed,
// without delaying anything much. It is 1 if an election may be near, because members that draw
// different timeouts must campaign at different times.
func (m *Member) MaxTickBatch() int {
	switch {
	case m.leadingTerm != 0:
		return heartbeatTicks
	case m.core != nil && m.core.Leader() != 0 && m.ticks-m.leaderContactTick < followerTickBatch:
		return followerTickBatch
	case m.core == nil && m.record.role != roleForming:
		return fetchTicks
	}
	return 1
}

// ticker converts elapsed time to ticks. It is owned by one goroutine.
type ticker struct {
	timer *time.Timer // fires when the current batch of ticks has elapsed
	last  time.Time   // the time of the last tick that was taken
	batch int
}

func newTicker() *ticker {
	return &ticker{timer: time.NewTimer(tickInterval), last: time.Now(), batch: 1}
}

// sleepFor sets the timer to fire the given number of ticks after the last one.
func (t *ticker) sleepFor(ticks int) {
	t.batch = ticks
	t.timer.Reset(time.Until(t.last.Add(time.Duration(ticks) * tickInterval)))
}

// sleepForever stops the timer, and makes take return no ticks.
func (t *ticker) sleepForever() {
	t.batch = 0
	t.timer.Stop()
}

// take returns the number of elapsed ticks, but at most one batch. A node that was suspended or
// blocked on its disk has not been receiving, and must not count that time as silence of the
// others.
func (t *ticker) take() int {
	passed := time.Since(t.last) / tickInterval
	t.last = t.last.Add(passed * tickInterval)
	return int(min(passed, time.Duration(t.batch)))
}
