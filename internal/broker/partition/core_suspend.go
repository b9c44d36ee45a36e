package partition

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Suspend stops a leader from advancing the high watermark and from changing the ISR, until Resume
// or the next leader epoch. Its log may be replaced in that time.
func (c *Core) Suspend() { c.leader.suspended = true }

// Suspended reports whether this replica is a suspended leader.
func (c *Core) Suspended() bool { return c.leader.suspended }

// Resume begins the leader epoch again at the log end offset. What the followers have acknowledged
// before no longer counts.
func (c *Core) Resume(now time.Time) {
	c.leader.suspended = false
	c.leader.epochStart = c.end
	c.leader.followers = nil
	c.leader.followers = c.rebuildFollowers(now)
	for i := range c.leader.followers {
		c.leader.followers[i].unconfirmed = true
	}
}

// FetchLimit returns the highest offset from which a follower may fetch, or false if only the
// leader epochs limit that. remoteEnd is the end of the remote log.
//
// If a leader's log is replaced in the middle of an epoch, the epochs cannot show which of a
// follower's records are from the former log. So its first fetch must not go beyond the records
// that it could have got elsewhere.
func (c *Core) FetchLimit(node ids.NodeID, remoteEnd ids.Offset) (ids.Offset, bool) {
	f := c.follower(node)
	return max(c.leader.epochStart, remoteEnd), f != nil && f.unconfirmed
}

// Committed records that the records below end are known to be committed, and returns the high
// watermark.
func (c *Core) Committed(end ids.Offset) ids.Offset {
	c.highWatermark = max(c.highWatermark, min(end, c.end))
	return c.highWatermark
}
