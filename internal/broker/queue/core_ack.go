package queue

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// AckType is what a member says of a record, with Kafka's numbers.
type AckType int8

// The types of acknowledgements.
const (
	Gap AckType = iota // there is no record at the offset
	Accept
	Release
	Reject
	Renew // extends the lock (KIP-1222)
)

// Ack acknowledges the offsets from First to Last, inclusive.
type Ack struct {
	First, Last ids.Offset
	Type        AckType
}

// Acknowledge applies all of a member's acknowledgements, which are in order, or none. As in Kafka,
// offsets below Start are ignored.
func (c *Core) Acknowledge(member string, acks []Ack, now time.Time) error {
	start := c.Start()
	for i, a := range acks {
		if i > 0 && a.First <= acks[i-1].Last {
			return fmt.Errorf("offset %d is acknowledged twice: %w", a.First, kerr.InvalidRecordState)
		}
		a.First = max(a.First, start)
		if err := c.checkAck(member, a); err != nil {
			return err
		}
	}
	for _, a := range acks {
		c.each(&c.runs, a.First, a.Last, func(r *run) { c.apply(r, a.Type, now) })
	}
	return nil
}

func (c *Core) checkAck(member string, a Ack) error {
	switch {
	case a.First > a.Last:
		return nil
	case a.Type == Renew && !c.policy.Renewable:
		return fmt.Errorf("share.renew.acknowledge.enable is false for this group: %w", kerr.InvalidRecordState)
	case a.Last >= c.delivered && c.delivered > c.Start():
		return fmt.Errorf("offset %d has not been delivered: %w", a.Last, kerr.InvalidRequest)
	case a.Last >= c.delivered:
		return errNotAcquired(a.Last)
	}
	for next := a.First; next <= a.Last; {
		r := from(&c.runs, next)
		if (r == nil || r.first > next) && a.Type != Gap {
			return errNotAcquired(next)
		}
		if r == nil || r.first > a.Last {
			break
		}
		if r.state != acquired || r.owner != member {
			return errNotAcquired(max(next, r.first))
		}
		next = r.last + 1
	}
	return nil
}

func errNotAcquired(offset ids.Offset) error {
	return fmt.Errorf("offset %d is not acquired by this member; its lock may have expired: %w", offset, kerr.InvalidRecordState)
}

func (c *Core) apply(r *run, typ AckType, now time.Time) {
	if r.batch.Marker && typ != Renew {
		typ = Gap
	}
	switch n := int64(r.len()); typ {
	case Gap:
		c.finish(r, share.Archived)
	case Accept:
		c.stats.Accepted += n
		c.finish(r, share.Acknowledged)
	case Release:
		c.stats.Released += n
		c.release(r, now)
	case Reject:
		c.stats.Rejected += n
		r.rejected = true
		c.archive(r)
	case Renew:
		c.moveUntil(r, acquired, now.Add(c.policy.LockDuration))
	}
}

// ReleaseAll releases every record of a member that has gone.
func (c *Core) ReleaseAll(member string, now time.Time) {
	var held []*run
	for _, r := range c.timers {
		if r.state == acquired && r.owner == member {
			held = append(held, r)
		}
	}
	for _, r := range held {
		c.apply(r, Release, now)
	}
}

// FinishMarkers finishes the markers that are ready, which would count as lag while the group has no
// members.
func (c *Core) FinishMarkers() {
	c.each(&c.ready, c.Start(), c.end-1, func(r *run) {
		if r.batch.Marker {
			c.finish(r, share.Archived)
		}
	})
}

// release ends a delivery attempt that has not succeeded.
func (c *Core) release(r *run, now time.Time) {
	if r.batch.Marker {
		c.finish(r, share.Archived)
		return
	}
	if r.deliveries >= c.policy.DeliveryLimit {
		c.stats.Exhausted += int64(r.len())
		c.archive(r)
		return
	}
	c.pending.add(r.stored(share.Available))
	c.offer(r, now.Add(c.policy.backoff(r.deliveries)), now)
}

// archive gives up on a run.
func (c *Core) archive(r *run) {
	if c.policy.DeadLetterTopic == "" {
		c.note(wire.IncidentGivenUp, r.first, r.last, r.len())
		c.finish(r, share.Archived)
		return
	}
	c.move(r, archiving)
	c.pending.add(r.stored(share.Archiving))
	c.pending.archiving = append(c.pending.archiving, Range{First: r.first, Last: r.last})
}

func (c *Core) finish(r *run, as share.DeliveryState) {
	c.move(r, untracked)
	c.runs.Delete(r.first)
	c.pending.add(r.stored(as))
	c.pending.finished += r.len()
	if r.places != nil {
		c.pending.keyed = append(c.pending.keyed, r)
	}
}

func (r *run) stored(as share.DeliveryState) share.Batch {
	return share.Batch{First: r.first, Last: r.last, State: as, Deliveries: r.deliveries}
}

// DeadLetter is records that are to be copied to the dead-letter topic.
type DeadLetter struct {
	Range
	Rejected bool // else they have reached the delivery limit
}

// DeadLetters returns the oldest of them: at most n records, all of one batch.
func (c *Core) DeadLetters(n int) (letters []DeadLetter, where Extent) {
	c.dead.Scan(func(_ ids.Offset, r *run) bool {
		if letters == nil {
			where = Extent{r.first, r.batch.Next}
		} else if r.first >= where.Next {
			return false
		}
		last := min(r.last, r.first+ids.Offset(n)-1)
		letters = append(letters, DeadLetter{Range{r.first, last, r.deliveries}, r.rejected})
		n -= r.len()
		return n > 0
	})
	return letters, where
}

// Unwritten has the offsets that are given up without their dead letter, and why.
type Unwritten map[ids.Offset]wire.IncidentCause

func unwrittenFor(letters []DeadLetter, cause wire.IncidentCause) Unwritten {
	all := make(Unwritten)
	for _, l := range letters {
		for offset := l.First; offset <= l.Last; offset++ {
			all[offset] = cause
		}
	}
	return all
}

// DeadLettered finishes letters, which are in the dead-letter topic unless they are unwritten.
func (c *Core) DeadLettered(letters []DeadLetter, unwritten Unwritten) {
	c.letterWait = wire.Wait{}
	for _, l := range letters {
		c.each(&c.dead, l.First, l.Last, func(r *run) {
			c.stats.DeadLettered += int64(r.len())
			c.finish(r, share.Archived)
		})
	}
	c.stats.DeadLettered -= int64(len(unwritten))
	for offset, cause := range unwritten {
		c.note(cause, offset, offset, 1)
	}
}
