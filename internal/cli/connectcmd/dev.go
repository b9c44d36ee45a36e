package connectcmd

import (
	"strings"

	"github.com/moldau/moldau/internal/connect/converters"
)

const (
	// devConnectGroup also starts the names of the worker's topics. They differ from those in Kafka's
	// sample file, so that a worker of the user's can run on the same broker.
	devConnectGroup = "moldau-dev-connect"
	DevConfigTopic  = devConnectGroup + "-configs"
)

// DevWorkerSettings returns the settings of the worker of moldau dev. With its converter, sinks can
// read whatever moldau put writes, and moldau cat shows what sources write without an envelope.
func DevWorkerSettings(brokers []string) map[string]string {
	return map[string]string{
		"bootstrap.servers":           strings.Join(brokers, ","),
		"group.id":                    devConnectGroup,
		"config.storage.topic":        DevConfigTopic,
		"offset.storage.topic":        devConnectGroup + "-offsets",
		"offset.storage.partitions":   "1",
		"status.storage.topic":        devConnectGroup + "-status",
		"status.storage.partitions":   "1",
		"key.converter":               converters.TextClass,
		"value.converter":             converters.TextClass,
		"exactly.once.source.support": "enabled",
	}
}
