package partition

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// purgeHoldMax is how long a leader keeps tombstones and markers for a follower that has stopped
// fetching while it was behind. It outlasts a throttle's pause and a short network failure.
const purgeHoldMax = 10 * time.Minute

// purgeHold is a leader's promise to a follower that is behind: the tombstones and markers from
// the follower's offset on stay until it has fetched them.
type purgeHold struct {
	from        ids.Offset
	brokerEpoch int64
	renewed     time.Time
	// fromEmpty says that the hold has lasted since the follower's log was empty. The follower
	// then has no record that a purged tombstone or marker applied to.
	fromEmpty bool
}

// HoldPurges starts, renews or ends the hold for a fetch that FollowerFetched has accepted. start
// and purgedEnd are those of this replica's log. It reports whether the follower may be sent
// records across a purge. The caller must pass PurgeLimit to the log before it reads those records.
func (c *Core) HoldPurges(r FollowerFetch, start, purgedEnd ids.Offset) (mayCrossPurges bool) {
	f := c.follower(r.Node)
	if r.From >= max(c.highWatermark, purgedEnd) { // the cleaner stays below the high watermark
		f.hold = nil
		return false
	}
	empty := r.From <= max(start, r.Start)
	continues := f.hold != nil && f.hold.brokerEpoch == r.BrokerEpoch && f.hold.from <= r.From
	if !continues {
		f.hold = &purgeHold{brokerEpoch: r.BrokerEpoch}
	}
	f.hold.from = r.From
	f.hold.renewed = c.leader.now
	f.hold.fromEmpty = f.hold.fromEmpty || empty
	return f.hold.fromEmpty
}

// PurgeLimit ends the holds that have expired, and returns the lowest offset of the others.
func (c *Core) PurgeLimit() ids.Offset {
	limit := log.NoPurgeLimit
	for i := range c.leader.followers {
		f := &c.leader.followers[i]
		switch {
		case f.hold == nil:
		case c.leader.now.Sub(f.hold.renewed) > purgeHoldMax:
			f.hold = nil
		default:
			limit = min(limit, f.hold.from)
		}
	}
	return limit
}

// keepHolds carries holds over from the previous leader epoch, in which this replica also led.
func (c *Core) keepHolds(before []follower) {
	for _, old := range before {
		if f := c.follower(old.node); f != nil {
			f.hold = old.hold
		}
	}
}
