package controller

import (
	"maps"
	"strings"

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
	if topic == offsetsTopic || topic == transactionsTopic {
		optsOut := strings.EqualFold(strings.TrimSpace(after["backup.enable"]), "false")
		encrypts := strings.EqualFold(strings.TrimSpace(after["backup.encrypt"]), "true")
		if optsOut || encrypts {
			return refuse(kerr.InvalidConfig, "%s cannot have backup.enable=false or backup.encrypt=true, because every restore needs it", topic)
		}
	}
	// An older controller does not know these names, and would reject every later change of the topic.
	_, lagMs := after["remote.copy.lag.ms"]
	_, lagBytes := after["remote.copy.lag.bytes"]
	if (tiered || lagMs || lagBytes) && !c.pending.HasTiering() {
		return refuse(kerr.InvalidConfig, "tiered storage needs %s %d; upgrade every node and run moldau cluster upgrade",
			metadata.VersionFeature, metadata.TieringVersion)
	}
	for _, name := range []string{"backup.enable", "backup.encrypt"} {
		if _, set := after[name]; set && !c.pending.HasTiering() {
			return refuse(kerr.InvalidConfig, "%s needs %s %d; upgrade every node and run moldau cluster upgrade",
				name, metadata.VersionFeature, metadata.TieringVersion)
		}
	}
	if err := c.schema.ValidateTiering(topic, c.pending.ClusterDefaults(), before, after); err != nil {
		return refuse(kerr.InvalidConfig, "%v", err)
	}
	return nil
}

// checkTieredUnder rejects a log.cleanup.policy, for one broker or all, that gives a tiered topic configs
// which could not be set on the topic itself. set is everything that would be set for res.
func (c *Core) checkTieredUnder(res metadata.ConfigResource, set map[string]string) *Refusal {
	const policy = "log.cleanup.policy"
	before := c.pending.ClusterDefaults()
	after := set
	if res != allBrokers {
		after = maps.Clone(before)
		maps.Copy(after, set)
		maps.Copy(before, c.pending.Config(res))
	}
	if before[policy] == after[policy] {
		return nil
	}
	for _, topic := range c.pending.Configured(metadata.ResourceTopic) {
		configs := c.pending.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic})
		if !c.schema.Tiered(configs) {
			continue
		}
		err := c.schema.ValidateTiering(topic, after, nil, configs)
		if known := c.schema.ValidateTiering(topic, before, nil, configs); err != nil && (known == nil || !strings.Contains(known.Error(), err.Error())) {
			return refuse(kerr.InvalidConfig, "%s would apply to tiered topic %q, unless you first set its own cleanup.policy: %v", policy, topic, err)
		}
	}
	return nil
}
