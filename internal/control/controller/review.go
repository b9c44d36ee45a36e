package controller

import (
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// reviewInterval is how long it takes at most until a change counts that no request tells of: one in the file of the
// controller (Java: unclean.leader.election.interval.ms).
const reviewInterval = 5 * time.Minute

// allBrokers has the configurations that count for all brokers.
var allBrokers = metadata.ConfigResource{Type: metadata.ResourceBroker}

// Review decides what the configurations of all brokers mean for partitions, now and then and after each change of
// them. Where there is more to do than one decision takes, it goes on with the next call.
func (c *Core) Review(now time.Time) Decision {
	if !c.replicates() || !c.reviewed.IsZero() && now.Sub(c.reviewed) < reviewInterval {
		return Decision{}
	}
	var recs []metadata.Record
	for t := range c.pending.Topics() {
		if recs = c.reconfigured(recs, t, c.topicConfig(t)); len(recs) >= changedAtOnce {
			return Decision{Why: review, Records: recs[:changedAtOnce]}
		}
	}
	c.reviewed = now
	return Decision{Why: review, Records: recs}
}

const review = "cluster-wide config change"

// reconfigured adds what the configurations of a topic, to be set, mean for its partitions: with a lower
// min.insync.replicas the high watermark moves on without those that were eligible, and an unclean election may be
// allowed now.
func (c *Core) reconfigured(recs []metadata.Record, t *metadata.Topic, set map[string]string) []metadata.Record {
	for i, p := range t.Partitions {
		if p.Leader == ids.NoNode || len(p.ELR) > 0 {
			recs = c.changeUnder(set, p).appendTo(recs, t, i)
		}
	}
	return recs
}
