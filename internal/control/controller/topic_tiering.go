package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
)

// checkTiering checks a change of a topic's configs against the rules of tiered storage. before is
// nil for a new topic.
func (c *Core) checkTiering(topic string, before, after map[string]string) *Refusal {
	tiered := c.schema.Tiered(after)
	if tiered && (topic == offsetsTopic || topic == transactionsTopic || topic == shareTopic) {
		return refuse(kerr.InvalidConfig, "%s cannot use tiered storage, because its coordinators must be able to start without the bucket", topic)
	}
	// An older controller does not know these names, and would reject every later change of the topic.
	_, lagMs := after["remote.copy.lag.ms"]
	_, lagBytes := after["remote.copy.lag.bytes"]
	if (tiered || lagMs || lagBytes) && !c.pending.HasTiering() {
		return refuse(kerr.InvalidConfig, "tiered storage needs %s %d; upgrade every node and run moldau cluster upgrade",
			metadata.VersionFeature, metadata.TieringVersion)
	}
	if err := c.schema.ValidateTiering(c.pending.ClusterDefaults(), before, after); err != nil {
		return refuse(kerr.InvalidConfig, "%v", err)
	}
	return nil
}
