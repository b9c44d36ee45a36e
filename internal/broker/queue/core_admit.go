package queue

import (
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Entry is adjacent records of a batch that are admitted together. One with a key is one record.
type Entry struct {
	First, Last ids.Offset
	NotBefore   time.Time // the zero time for at once
	Undelayed   bool      // one record, whose delay header is invalid
	Keyed       bool
	Key         uint64 // a hash; a collision only orders more records than necessary
}

// End returns the offset at which admission goes on.
func (c *Core) End() ids.Offset { return c.end }

// Wants reports whether more records should be admitted so that n are ready.
func (c *Core) Wants(n int) bool { return c.records[ready] < n && c.hasRoomToWait() }

// hasRoomToWait turns true again only below nine tenths of the bound, because admission from the
// middle of a batch decodes all of it.
func (c *Core) hasRoomToWait() bool {
	waiting, limit := c.records[blocked]+c.records[sleeping], c.policy.WaitingMax
	c.full = waiting >= limit || c.full && waiting > limit-limit/10
	return !c.full
}

// Admit adds records of a batch. The entries are in order, and offsets before and between them hold
// nothing to deliver. It reports false if it has stopped early at WaitingMax.
func (c *Core) Admit(batch *Batch, entries []Entry, now time.Time) bool {
	for _, e := range entries {
		for c.Skip(e.First); c.end <= e.Last; {
			if !c.hasRoomToWait() {
				return false
			}
			c.admitNext(batch, &e, now)
		}
	}
	return true
}

// admitNext admits the records of an entry from end on that have the same stored state.
func (c *Core) admitNext(batch *Batch, e *Entry, now time.Time) {
	r := &run{first: c.end, last: e.Last, batch: batch, due: e.NotBefore, keyed: e.Keyed, key: e.Key}
	r.flight = Extent{From: batch.Base, Next: batch.Next}
	if e.Undelayed {
		c.noteUndelayed(r.first)
	}
	stored := share.Available
	if len(c.restored) > 0 {
		if b := c.restored[0]; b.First > r.first {
			r.last = min(r.last, b.First-1)
		} else {
			r.last, r.deliveries, stored = min(r.last, b.Last), b.Deliveries, b.State
		}
	}
	if r.deliveries > 0 { // when its backoff began is not stored, so it begins again
		r.due = now.Add(c.policy.backoff(r.deliveries))
	}
	c.runs.Set(r.first, r)
	c.advance(r.last + 1)
	switch {
	case stored == share.Archiving:
		r.rejected = r.deliveries < c.policy.DeliveryLimit
		// It was delivered, so it comes first in its key, unless the order was switched on later.
		if r.keyed = r.keyed && c.tails[r.key] == nil; r.keyed {
			c.tails[r.key] = r
		}
		c.move(r, dead)
	case c.enqueue(r):
		c.move(r, blocked)
	default:
		c.offer(r, r.due, now)
	}
}

// enqueue puts a run last in the order of its key, and reports whether another is before it.
func (c *Core) enqueue(r *run) bool {
	if !r.keyed {
		return false
	}
	tail := c.tails[r.key]
	if c.tails[r.key] = r; tail != nil {
		tail.behind = r
	}
	return tail != nil
}

// Skip finishes the offsets from End up to next, which hold nothing to deliver.
func (c *Core) Skip(next ids.Offset) {
	if next > c.end {
		c.pending.add(share.Batch{First: c.end, Last: next - 1, State: share.Archived})
		c.advance(next)
	}
}

// advance moves end to an offset, and past what the stored state has finished there.
func (c *Core) advance(to ids.Offset) {
	for c.end = to; len(c.restored) > 0; c.restored = c.restored[1:] {
		switch b := c.restored[0]; {
		case b.Last < c.end:
		case b.First <= c.end && b.State.Finished():
			c.end = b.Last + 1
		default:
			return
		}
	}
}

// Trim finishes the records that were deleted from the log, as an incident. Those that a member
// holds, or that wait for one that it holds, are trimmed once they come back.
func (c *Core) Trim(logStart ids.Offset) {
	if c.Start() >= logStart {
		return
	}
	c.each(&c.runs, c.Start(), logStart-1, func(r *run) {
		if r.state == ready || r.state == sleeping {
			c.note(wire.IncidentDeleted, r.first, r.last, r.count())
			c.finish(r, share.Archived)
		}
	})
	unread := logStart - c.end
	for _, b := range c.restored {
		if b.State.Finished() && b.First < logStart {
			unread -= min(b.Last+1, logStart) - b.First
		}
	}
	c.note(wire.IncidentDeleted, c.end, logStart-1, int(unread))
	c.Skip(logStart)
}
