package queue

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// transactionPatience is how long one open transaction may hold a group back before that is reported.
const transactionPatience = 30 * time.Second

// note adds n records from first to last to the incidents that the next write stores.
func (c *Core) note(cause wire.IncidentCause, first, last ids.Offset, n int) {
	if n > 0 {
		c.pending.incidents[cause].Add(wire.Incident{Records: int64(n), First: first, Last: last})
		c.pending.reported = true
		c.stats.Missed[cause] += int64(n)
	}
}

// noteUndelayed notes a record with an invalid delay header, unless an earlier leader has.
func (c *Core) noteUndelayed(offset ids.Offset) {
	if known := c.report.Incidents[wire.IncidentUndelayed]; known.Records == 0 || offset > known.Last {
		c.note(wire.IncidentUndelayed, offset, offset, 1)
	}
}

// LettersFailed notes why the dead letters from an offset on cannot be written.
func (c *Core) LettersFailed(offset ids.Offset, err error) {
	c.letterWait = wire.Wait{Cause: wire.WaitDeadLetters, Offset: offset, Detail: err.Error()}
}

// Observe updates what the share partition is reported to wait for. The group may read the log up to
// readable.
func (c *Core) Observe(readable, highWatermark ids.Offset, now time.Time) {
	if held := c.end >= readable && readable < highWatermark; !held {
		c.heldSince = time.Time{}
	} else if c.heldSince.IsZero() || c.heldAt != readable {
		c.heldAt, c.heldSince = readable, now
	}
	if wait := c.wait(readable, now); wait != c.report.Wait {
		c.report.Wait, c.pending.reported = wait, true
	}
}

func (c *Core) wait(readable ids.Offset, now time.Time) wire.Wait {
	full := !c.hasRoomToWait() && (c.end < readable || c.records[ready] > 0 && c.backlogged())
	switch {
	case c.letterWait.Cause != wire.WaitNone:
		return c.letterWait
	case full && c.records[sleeping] >= c.records[blocked]:
		return wire.Wait{Cause: wire.WaitTimers, Offset: c.end}
	case full:
		return wire.Wait{Cause: wire.WaitKeys, Offset: c.end}
	case !c.heldSince.IsZero() && now.Sub(c.heldSince) >= transactionPatience:
		return wire.Wait{Cause: wire.WaitTransaction, Offset: readable}
	}
	return wire.Wait{}
}
