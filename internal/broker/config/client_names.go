package config

import (
	"fmt"
	"slices"
	"strings"
)

// clientCounterparts maps the client settings that have a counterpart on the broker to it.
var clientCounterparts = map[string]string{
	"allow.auto.create.topics":  "auto.create.topics.enable",
	"client.rack":               "broker.rack",
	"max.partition.fetch.bytes": "fetch.max.bytes",
	"max.request.size":          "message.max.bytes",
	"receive.buffer.bytes":      "socket.receive.buffer.bytes",
	"security.protocol":         "listener.security.protocol.map",
	"send.buffer.bytes":         "socket.send.buffer.bytes",
	"transaction.timeout.ms":    "transaction.max.timeout.ms",
}

// clientOnly are the other settings of Kafka's producer, consumer and admin client that brokers do
// not have. Many are spelled like an unrelated setting of the broker.
var clientOnly = strings.Fields(`
	acks auto.commit.interval.ms auto.offset.reset batch.size bootstrap.controllers bootstrap.servers
	buffer.memory check.crcs client.dns.lookup client.id default.api.timeout.ms delivery.timeout.ms
	enable.auto.commit enable.idempotence enable.metrics.push exclude.internal.topics
	fetch.max.wait.ms fetch.min.bytes group.id group.instance.id group.protocol group.remote.assignor
	heartbeat.interval.ms interceptor.classes isolation.level key.deserializer key.serializer
	linger.ms max.block.ms max.in.flight.requests.per.connection max.poll.interval.ms
	max.poll.records metadata.max.age.ms metadata.max.idle.ms
	metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy partition.assignment.strategy
	partitioner.adaptive.partitioning.enable partitioner.availability.timeout.ms partitioner.class
	partitioner.ignore.keys reconnect.backoff.max.ms reconnect.backoff.ms retries
	retry.backoff.max.ms retry.backoff.ms sasl.mechanism session.timeout.ms
	share.acknowledgement.mode transactional.id value.deserializer value.serializer`)

// misplacedClientSetting returns an error if name is a client's setting given for a broker, a
// topic or a group. The error names the counterpart of that kind, if there is one.
func misplacedClientSetting(kind, name string) error {
	plain := plainName(name)
	counterpart, ok := clientCounterparts[plain]
	if !ok && !slices.Contains(clientOnly, plain) {
		return nil
	}
	switch kind {
	case "topic":
		counterpart = topicCounterpart(counterpart)
	case "group":
		if counterpart = "consumer." + plain; groupByName[counterpart] == nil {
			counterpart = ""
		}
	}
	if counterpart == "" {
		return fmt.Errorf("unknown %s config name %s: it is a client config; set it in the producer or consumer instead", kind, name)
	}
	return fmt.Errorf("unknown %s config name %s: it is a client config; did you mean %s?", kind, name, counterpart)
}
