package synctest

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// Many timers that end at the same moment, on channels that many goroutines look at: without care, the race detector
// dies of them within a second.
func TestTimersOfOneMoment(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	Test(t, func(*testing.T) {
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				one, other := time.NewTicker(time.Millisecond), time.NewTicker(time.Millisecond)
				for range 5000 {
					select {
					case <-one.C:
					case <-other.C:
					}
					time.AfterFunc(time.Millisecond, func() {})
				}
			})
		}
		all.Wait()
	})
	if now := runtime.GOMAXPROCS(0); now != before {
		t.Errorf("%d processors after the bubble, %d before", now, before)
	}
}
