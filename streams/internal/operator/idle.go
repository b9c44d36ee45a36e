package operator

import (
	"time"

	"github.com/moldau/moldau/streams/internal/task"
)

// IdleClock moves the event time of an operator that gets no records. Once the operator has had
// none for the timeout, and the task has no lag, event time is what it was at the last record plus
// the wall-clock time since. A task that opens counts as a record.
type IdleClock struct {
	task  *task.Task
	since time.Time // the wall clock at the last record
	base  int64     // event time then
}

// NewIdleClock returns the clock of the opening step, whose event time is now. While the step is
// idle, each Tick calls advance. Event time moves by at most limit, which should just close all that
// is open: any further would only make the next records late. A timeout of 0 never calls advance.
func NewIdleClock(t *task.Task, timeout time.Duration, now, limit int64, advance func(eventTime int64)) *IdleClock {
	c := &IdleClock{task: t, since: t.Now(), base: now}
	if timeout > 0 {
		t.OnTick(func() {
			if idle := t.Now().Sub(c.since); idle >= timeout && t.CaughtUp() && c.base >= 0 {
				advance(c.base + min(idle.Milliseconds(), limit))
			}
		})
	}
	return c
}

// Touch says that the operator got a record, after which its event time is now.
func (c *IdleClock) Touch(now int64) { c.since, c.base = c.task.Now(), now }
