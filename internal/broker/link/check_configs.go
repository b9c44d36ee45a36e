package link

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
)

// clientFacing has the beginnings of the names of the brokers' configs that applications rely on: the
// limits and lifetimes of groups and transactions, and the defaults of topics that are created later.
var clientFacing = []string{
	"group.", "offsets.retention.minutes", "offset.metadata.max.bytes",
	"transaction.max.timeout.ms", "transactional.id.expiration.ms", "producer.id.expiration.ms",
	"auto.create.topics.enable", "delete.topic.enable", "num.partitions", "message.max.bytes", "compression.type",
	"log.retention.ms", "log.retention.minutes", "log.retention.hours", "log.retention.bytes",
	"log.cleanup.policy", "log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms", "log.message.timestamp.",
}

// checkBrokerConfigs compares one broker of the source with this one.
func (in *inspection) checkBrokerConfigs(ctx context.Context) {
	brokers, err := in.pair.SourceBrokers(ctx)
	reachable := slices.IndexFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return !in.unreachable[b.NodeID] })
	if err != nil || reachable < 0 {
		return // checkBrokers reports it
	}
	theirs, err := brokerConfigs(ctx, in.pair.Source, int(brokers[reachable].NodeID))
	var ours []admin.DocumentedConfig
	if err == nil {
		ours, err = brokerConfigs(ctx, in.pair.Target, int(in.cfg.Node))
	}
	if err != nil {
		in.unchecked("whether the source's brokers have other configs, which a link does not copy", err)
		return
	}
	for _, there := range theirs {
		i := slices.IndexFunc(ours, func(c admin.DocumentedConfig) bool { return c.Name == there.Name })
		if i >= 0 && clientsNotice(there.ConfigValue, ours[i].ConfigValue) {
			in.warn("%s is %s on the source and %s here, and a link does not copy the brokers' configs; change it here before clients that rely on it move",
				there.Name, valueText(there.ConfigValue), valueText(ours[i].ConfigValue))
		}
	}
}

func brokerConfigs(ctx context.Context, client *kgo.Client, node int) ([]admin.DocumentedConfig, error) {
	return admin.DocumentConfigs(ctx, client, admin.Resource{Kind: admin.BrokerResource, Name: strconv.Itoa(node)})
}

// clientsNotice reports whether somebody has set a config so that applications find another value here.
func clientsNotice(there, here admin.ConfigValue) bool {
	byDefault := kmsg.ConfigSourceDefaultConfig.String()
	if valueText(there) == valueText(here) || there.Source == byDefault && here.Source == byDefault {
		return false
	}
	if scopes, err := config.Explain(here.Name); err != nil || !scopes[0].HasEffect {
		return false
	}
	return slices.ContainsFunc(clientFacing, func(prefix string) bool { return strings.HasPrefix(here.Name, prefix) })
}

func valueText(c admin.ConfigValue) string {
	if c.Value == nil {
		return "not set"
	}
	return *c.Value
}
