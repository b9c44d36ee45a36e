package queue

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// changes is what one write stores, and what follows once it is committed.
type changes struct {
	batches   []share.Batch
	finished  int     // records; each holds a lock until then, which bounds what a failover repeats
	keyed     []*run  // finished; the next record of each key waits until then
	archiving []Range // not runs, which Trim may split meanwhile
	incidents wire.Incidents
	reported  bool // the report has changed
}

func (ch *changes) add(b share.Batch) {
	if n := len(ch.batches) - 1; n >= 0 {
		if last := &ch.batches[n]; last.Last+1 == b.First && last.State == b.State && last.Deliveries == b.Deliveries {
			last.Last = b.Last
			return
		}
	}
	ch.batches = append(ch.batches, b)
}

// Dirty reports whether there are changes that no write has taken.
func (c *Core) Dirty() bool { return len(c.pending.batches) > 0 || c.pending.reported }

// TakeWrite returns the changes since the last call. The caller stores them, however often it has to
// try, and calls Written before it takes the next ones.
func (c *Core) TakeWrite(now time.Time) share.State {
	c.writing, c.pending = c.pending, changes{}
	for cause, i := range c.writing.incidents {
		if i.Records > 0 {
			c.writing.incidents[cause].TimeMs = now.UnixMilli()
		}
	}
	c.report.Incidents.Add(&c.writing.incidents)
	c.report.Untouched = c.report.Untouched && len(c.writing.batches) == 0
	start := c.Start()
	batches := slices.DeleteFunc(c.writing.batches, func(b share.Batch) bool { return b.Last < start })
	return share.State{Start: start, Batches: batches, Report: c.report}
}

// Written tells the core that the last write is committed.
func (c *Core) Written(now time.Time) {
	for _, r := range c.writing.keyed {
		for i := range r.places {
			if next := c.order.dequeue(&r.places[i]); next != nil {
				c.offer(next, next.due, now)
			}
		}
	}
	for _, stored := range c.writing.archiving {
		c.each(&c.runs, stored.First, stored.Last, func(r *run) { c.move(r, dead) })
	}
	c.writing = changes{}
}
