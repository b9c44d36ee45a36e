package remoteread

import (
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	sweepInterval = 500 * time.Millisecond
	// idleLifetime is how long a block stays cached without a read. It bounds how long records that
	// were deleted from the bucket remain on this broker.
	idleLifetime = 5 * time.Minute
)

func (r *Reader) armSweeperLocked() {
	if r.mu.sweeper == nil && r.ctx.Err() == nil {
		r.running.Add(1)
		r.mu.sweeper = time.AfterFunc(sweepInterval, r.sweep)
	}
}

// sweep drops whatever has expired.
func (r *Reader) sweep() {
	defer r.running.Done()
	r.mu.Lock()
	defer r.unlock()
	now := time.Now()
	for id, p := range r.mu.partitions {
		r.sweepBlocksLocked(p, now)
		p.sweepDemands(now)
		p.streams = slices.DeleteFunc(p.streams, func(s *stream) bool { return now.Sub(s.used) > streamLifetime })
		maps.DeleteFunc(p.times, func(_ ids.Offset, t *recordTime) bool { return t.expired(now) })
		r.sweepProblemLocked(p, now)
		if len(p.blocks)+len(p.demands)+len(p.streams)+len(p.times) == 0 && p.problem == nil {
			delete(r.mu.partitions, id)
		}
	}
	r.mu.sweeper = nil
	if len(r.mu.partitions) > 0 {
		r.armSweeperLocked()
	} else {
		r.mu.passed = passedBlocks{}
	}
}

func (r *Reader) sweepBlocksLocked(p *partitionState, now time.Time) {
	for i := len(p.blocks) - 1; i >= 0; i-- {
		switch b := p.blocks[i]; {
		case !b.ready:
		case now.Sub(b.used) > idleLifetime:
			r.dropLocked(b)
		case now.After(b.heldUntil):
			b.release()
		}
	}
}
