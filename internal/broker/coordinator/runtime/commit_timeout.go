package runtime

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/deferred"
)

// armCommitTimerLocked schedules expire after wait, unless it is already scheduled. One timer
// serves all replies, because they all have the same timeout.
func (s *activeShard) armCommitTimerLocked(wait time.Duration) {
	if s.mu.commitTimer != nil || s.runtime.cfg.CommitTimeout == 0 {
		return
	}
	s.runtime.background.Add(1)
	s.mu.commitTimer = time.AfterFunc(wait, s.expire)
}

func (s *activeShard) stopCommitTimerLocked() {
	if s.mu.commitTimer != nil && s.mu.commitTimer.Stop() {
		s.runtime.background.Done()
	}
	s.mu.commitTimer = nil
}

// expire fails the calls whose replies were not committed within Config.CommitTimeout. Their
// records stay in the log, and may still be committed.
func (s *activeShard) expire() {
	defer s.runtime.background.Done()
	s.enterAtOnce()
	defer s.leave()
	s.mu.commitTimer = nil
	now := time.Now()
	limit := s.runtime.cfg.CommitTimeout
	late := fmt.Errorf("%s: not committed within %v: %w", s.name, limit, kerr.RequestTimedOut)
	failed, next, waits := s.calls.failReplied(now.Add(-limit), coordinatorError(late))
	if waits {
		s.armCommitTimerLocked(next.Add(limit).Sub(now))
	}
	// Drop them from the commit queue, or retrying clients would fill memory until the next commit.
	s.partition.Forget(func(w deferred.Waiter) bool {
		c, ok := w.(*call)
		return ok && failed[c]
	})
}

// failReplied fails, in ticket order, the calls that were replied to at or before last, and returns
// them. waits reports whether other replied calls remain, and oldest is the earliest of their reply
// times. The caller must be between enter and leave.
func (ct *callTable) failReplied(last time.Time, err error) (failed map[*call]bool, oldest time.Time, waits bool) {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	failed = make(map[*call]bool)
	for _, t := range slices.Sorted(maps.Keys(ct.mu.open)) {
		c := ct.mu.open[t]
		switch {
		case !c.replied:
		case !c.repliedAt.After(last):
			delete(ct.mu.open, t)
			c.setError(err)
			ct.mu.ready = append(ct.mu.ready, c)
			failed[c] = true
		case !waits || c.repliedAt.Before(oldest):
			oldest = c.repliedAt
			waits = true
		}
	}
	return failed, oldest, waits
}
