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
	var previous *run
	for i := range entries {
		e := &entries[i]
		for c.Skip(e.First); c.end <= e.Last; {
			if !c.hasRoomToWait() {
				return false
			}
			previous = c.admitNext(batch, e, previous, now)
		}
	}
	return true
}

// admitNext admits the records of an entry from end on that have the same stored state, and returns
// their run. That is previous, which may be nil, if they can join it.
func (c *Core) admitNext(batch *Batch, e *Entry, previous *run, now time.Time) *run {
	stored := c.storedUpTo(e.Last)
	c.advance(stored.Last + 1)
	if e.Undelayed {
		c.noteUndelayed(stored.First)
	}
	due := e.NotBefore
	if stored.Deliveries > 0 { // when its backoff began is not stored, so it begins again
		due = now.Add(c.policy.backoff(stored.Deliveries))
	}
	givenUp := stored.State == share.Archiving
	var places []place
	var ahead *place
	// What was delivered comes first in its key, unless the order was switched on later.
	if e.Keyed && (!givenUp || c.order.tails[e.Key] == nil) {
		places, ahead = c.order.enqueue(e.Key)
	}
	state := ready
	switch {
	case givenUp:
		state = dead
	case ahead != nil:
		state = blocked
	case due.After(now):
		state = sleeping
	}
	if places != nil && previous.continuesWith(stored, state, due) {
		previous.last++
		previous.places = previous.places[:previous.len()]
		c.records[state]++
		return previous
	}
	r := &run{first: stored.First, last: stored.Last, batch: batch, due: due, deliveries: stored.Deliveries, places: places}
	r.flight = Extent{From: batch.Base, Next: batch.Next}
	r.rejected = givenUp && r.deliveries < c.policy.DeliveryLimit
	if ahead != nil {
		ahead.behind = r
	}
	c.runs.Set(r.first, r)
	c.move(r, state)
	return r
}

// storedUpTo returns the stored state at end, for as far as it stays the same, up to last.
func (c *Core) storedUpTo(last ids.Offset) share.Batch {
	if len(c.restored) > 0 {
		b := c.restored[0]
		if b.First <= c.end {
			return share.Batch{First: c.end, Last: min(last, b.Last), State: b.State, Deliveries: b.Deliveries}
		}
		last = min(last, b.First-1)
	}
	return share.Batch{First: c.end, Last: last, State: share.Available}
}

// continuesWith reports whether a record with a key can join the run that was admitted just before it.
// If that has spare capacity for places, the record's place is the first of it.
func (r *run) continuesWith(next share.Batch, state runState, due time.Time) bool {
	if r == nil || state == blocked || len(r.places) == cap(r.places) {
		return false
	}
	return r.last+1 == next.First && r.deliveries == next.Deliveries && r.state == state && r.due.Equal(due)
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
