package virtual

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	lookInterval = 5 * time.Second
	// stalledLooks is how often a bubble must be found unchanged, with nothing that could run. A
	// lack of CPU does not count, because its goroutines are runnable then.
	stalledLooks = 6
	// timeLimit is in virtual time, so it does not depend on the machine.
	timeLimit = time.Hour
)

// A watchdog explains the two ways in which a bubble fails to end: its clock has stopped, or its
// goroutines outlive the test. It runs outside the bubble, on the real clock.
type watchdog struct {
	test    string
	bubble  atomic.Value // a bubble; set before the test begins
	stopped chan struct{}
}

func startWatchdog(test string) *watchdog {
	w := &watchdog{test: test, stopped: make(chan struct{})}
	go w.run()
	return w
}

func (w *watchdog) watch(b bubble) { w.bubble.Store(b) }

func (w *watchdog) goroutines() []goroutine {
	b, ok := w.bubble.Load().(bubble)
	if !ok {
		return nil
	}
	return b.goroutines()
}

func (w *watchdog) run() {
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	var before []goroutine
	for looks := 0; looks < stalledLooks; looks++ {
		select {
		case <-w.stopped:
			return
		case <-ticker.C:
		}
		now := w.goroutines()
		if len(now) == 0 || slices.ContainsFunc(now, goroutine.works) || !slices.Equal(now, before) {
			looks = 0
		}
		before = now
	}
	blocking := slices.DeleteFunc(slices.Clone(before), goroutine.letsTimePass)
	panic(fmt.Sprintf("%s: virtual time has stopped, because these goroutines wait for a mutex or for something outside the test:\n\n%s\n\nAll its goroutines:\n\n%s",
		w.test, describe(blocking), describe(before)))
}

// stop must be deferred. It turns the panic of a bubble whose goroutines are all blocked for good
// into a failure of that one test.
func (w *watchdog) stop(t *testing.T) {
	close(w.stopped)
	p := recover()
	if p == nil {
		return
	}
	if err, ok := p.(error); !ok || !strings.HasPrefix(err.Error(), "deadlock: ") {
		panic(p)
	}
	t.Errorf("%v:\n\n%s", p, describe(w.goroutines()))
}

// limitTime ends a test that waits forever while the timers of a broker keep its clock moving.
func limitTime(t *testing.T) {
	timer := time.AfterFunc(timeLimit, func() {
		own := slices.DeleteFunc(ownBubble().goroutines(), func(g goroutine) bool { return !strings.Contains(g.stack, "_test.go:") })
		panic(fmt.Sprintf("%s: it has not ended after %v of virtual time; if it must sleep so long, use virtual.Always. It waits here:\n\n%s",
			t.Name(), timeLimit, describe(own)))
	})
	t.Cleanup(func() { timer.Stop() })
}
