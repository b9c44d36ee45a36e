package quorum

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestTickerKeepsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tick := newTicker()
		begun, ticks := time.Now(), 0
		for i := range 100 {
			tick.sleepFor(1 + i%followerTickBatch)
			select {
			case <-tick.timer.C:
			case <-time.After(time.Duration(i) * time.Millisecond): // a message
			}
			ticks += tick.take()
		}
		if want := int(time.Since(begun) / tickInterval); ticks != want {
			t.Errorf("%d ticks in the time of %d", ticks, want)
		}
		tick.sleepFor(heartbeatTicks)
		time.Sleep(time.Minute)
		if first, next := tick.take(), tick.take(); first != heartbeatTicks || next != 0 {
			t.Errorf("after standing still %d ticks, and then %d", first, next)
		}
	})
}

// A follower rests for as long as its leader is heard, and counts single ticks well before its election may begin.
func TestRestEndsBeforeAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		leader, _ := tr.leader()
		time.Sleep(time.Second)
		synctest.Wait() // the members are this goroutine's until it sleeps
		if rest := tr.nodes[leader].member.MaxTickBatch(); rest != heartbeatTicks {
			t.Errorf("the leader rests for %d ticks", rest)
		}
		m := tr.nodes[(leader+1)%3].member
		rested := 0
		for ; m.MaxTickBatch() > 1 && rested < electionTicks; rested += followerTickBatch {
			for range m.MaxTickBatch() {
				m.Tick()
			}
		}
		if rested <= heartbeatTicks || rested > electionTicks/2 {
			t.Errorf("a follower that hears nothing more has rested for %d ticks", rested)
		}
	})
}
