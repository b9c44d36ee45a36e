package runtime

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/deferred"
)

// watchLocked has expire called after wait, unless that is to come. One timer does for all replies, as each may wait for
// Config.CommitTimeout.
func (l *life) watchLocked(wait time.Duration) {
	if l.mu.watch != nil || l.runtime.cfg.CommitTimeout == 0 {
		return
	}
	l.runtime.background.Add(1)
	l.mu.watch = time.AfterFunc(wait, l.expire)
}

func (l *life) stopWatchLocked() {
	if l.mu.watch != nil && l.mu.watch.Stop() {
		l.runtime.background.Done()
	}
	l.mu.watch = nil
}

// expire answers those whose replies have not been committed in time. What their requests wrote stays, and may be committed yet.
func (l *life) expire() {
	defer l.runtime.background.Done()
	l.enter()
	defer l.leave()
	l.mu.watch = nil
	now, limit := time.Now(), l.runtime.cfg.CommitTimeout
	late := fmt.Errorf("%s: not committed within %v: %w", l.name, limit, kerr.RequestTimedOut)
	failed, next, waits := l.calls.failReplied(now.Add(-limit), coordinatorError(late))
	if waits {
		l.watchLocked(next.Add(limit).Sub(now))
	}
	l.partition.Forget(func(w deferred.Waiter) bool { // or clients that try again would fill memory until the next commit
		c, ok := w.(*call)
		return ok && failed[c]
	})
}

// failReplied ends the calls whose replies were given at last or before, in order of their tickets, and returns them and when the oldest
// of the others was. The caller has entered.
func (cs *calls) failReplied(last time.Time, err error) (failed map[*call]bool, oldest time.Time, waits bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	failed = make(map[*call]bool)
	for _, t := range slices.Sorted(maps.Keys(cs.mu.open)) {
		c := cs.mu.open[t]
		switch {
		case !c.replied:
		case !c.repliedAt.After(last):
			delete(cs.mu.open, t)
			c.end(err)
			cs.mu.ready = append(cs.mu.ready, c)
			failed[c] = true
		case !waits || c.repliedAt.Before(oldest):
			oldest, waits = c.repliedAt, true
		}
	}
	return failed, oldest, waits
}
