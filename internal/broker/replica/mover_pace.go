package replica

import (
	"errors"
	"time"

	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/storage/log"
)

// outrunMax is how long a move may copy at full speed without getting closer to its end. It is then
// given up, because it keeps its log from being compacted.
const outrunMax = 5 * time.Minute

var errOutrun = errors.New("the partition is written faster than the disks can copy it")

// A pace throttles one move. The limiter is charged only for what shortens the backlog, and what
// producers add meanwhile is copied on top of that. So the move takes its size divided by the rate,
// however fast the partition is written.
type pace struct {
	limiter *throttle.Limiter
	lowest  int64     // the smallest backlog so far, in bytes
	copied  int64     // the size of the copy at the last call
	gained  time.Time // when the move last got closer, or waited for the limiter
}

// next takes note of the move's progress, and returns how long to wait before asking again, or 0 to copy a step.
func (p *pace) next(now time.Time, copied, left int64) (time.Duration, error) {
	switch {
	case p.gained.IsZero() || copied < p.copied: // a truncation restarts the copy
		p.lowest = left
		p.gained = now
	case left < p.lowest:
		if p.limiter.Limits() {
			p.limiter.Record(int(min(p.lowest-left, copied-p.copied))) // retention shortens the backlog for free
		}
		p.lowest = left
		p.gained = now
	}
	p.copied = copied
	if left-p.lowest < log.MoveStepBytes || p.limiter.Paused() {
		_, wait := p.limiter.Allow(now)
		p.gained = now
		return wait, nil
	}
	if now.Sub(p.gained) > outrunMax {
		return 0, errOutrun
	}
	return 0, nil
}
