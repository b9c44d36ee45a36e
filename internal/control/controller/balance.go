package controller

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
)

// decidedAtOnce bounds the leaders that one decision of Balance moves (Java: MAX_ELECTIONS_PER_IMBALANCE).
const decidedAtOnce = 1000

// Balance elects the preferred replicas, the first ones, where they are in sync and do
// not lead, so that the load goes back to where it was placed once a broker is back. It
// decides once in leader.imbalance.check.interval.seconds; where there is more to do
// than one decision takes, it goes on with the next call.
func (c *Core) Balance(now time.Time) Decision {
	if c.config.BalanceInterval <= 0 || now.Sub(c.balanced) < c.config.BalanceInterval {
		return Decision{}
	}
	var recs []metadata.Record
	leaderRacks := c.settings().LeaderRacks
	for t := range c.pending.Topics() {
		for i, p := range t.Partitions {
			if preferred := c.byPreference(p.Replicas, leaderRacks)[0]; p.Leader == preferred || !slices.Contains(p.ISR, preferred) {
				continue
			}
			if len(recs) >= decidedAtOnce {
				return Decision{Why: preferredInSync, Records: recs}
			}
			ch := c.change(t, p)
			ch.preferred, ch.unclean = true, false
			recs = ch.appendTo(recs, t, i)
		}
	}
	c.balanced = now
	return Decision{Why: preferredInSync, Records: recs}
}

const preferredInSync = "the preferred replica is in sync"
