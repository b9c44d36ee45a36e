package plugins

import (
	"slices"
	"strings"
)

// Kafka Connect's settings that only concern Java's worker, or tune its clients. Those that would
// change a result, such as interceptor.classes and partitioner.class, are not listed, so users are
// warned of them.
var (
	ignoredOfConnectors = []string{"config.action.reload", "tasks.max.enforce", "connector.plugin.version", "task.class"}
	ignoredOfConverters = []string{"schemas.enable", "plugin.version"}
	ignoredOfSteps      = []string{"plugin.version"}
	ignoredOfClients    = []string{
		"acks", "batch.size", "client.dns.lookup", "client.id", "connections.max.idle.ms",
		"default.api.timeout.ms", "delivery.timeout.ms", "enable.auto.commit", "enable.idempotence", "heartbeat.interval.ms",
		"max.block.ms", "max.in.flight.requests.per.connection", "metadata.max.age.ms", "partition.assignment.strategy",
		"receive.buffer.bytes", "reconnect.backoff.*", "request.timeout.ms", "retries", "retry.backoff.*", "send.buffer.bytes",
	}
)

// ignore notes settings under prefix of which users need no warning.
func (ld *loading) ignore(prefix string, names []string) {
	for _, name := range names {
		ld.c.ignored = append(ld.c.ignored, prefix+name)
	}
}

func (c *Connector) ignores(name string) bool {
	return slices.ContainsFunc(c.ignored, func(ignored string) bool {
		prefix, family := strings.CutSuffix(ignored, "*")
		return name == ignored || family && strings.HasPrefix(name, prefix)
	})
}
