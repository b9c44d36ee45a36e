package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
)

// pingTimeout bounds the check of the signal topic's cluster.
const pingTimeout = 10 * time.Second

// Heartbeat reads the settings of heartbeats.
func Heartbeat(cfg connect.Config) (cdc.Heartbeat, error) {
	prefix := cmp.Or(cfg["topic.heartbeat.prefix"], cfg["heartbeat.topics.prefix"], "__debezium-heartbeat")
	heartbeat := cdc.Heartbeat{
		Interval: cfg.Millis("heartbeat.interval.ms"),
		Topic:    cmp.Or(cfg["topic.heartbeat.name"], prefix+"."+cfg["topic.prefix"]),
		Query:    strings.TrimSpace(cfg["heartbeat.action.query"]),
	}
	if heartbeat.Query != "" && heartbeat.Interval == 0 {
		return heartbeat, &connect.SettingError{Name: "heartbeat.action.query", Err: errors.New("it would never run; set heartbeat.interval.ms too")}
	}
	return heartbeat, nil
}

// Signals reads where signals come from.
func Signals(c *connect.Connector) (from signals.Config, _ error) {
	cfg := c.Config
	channels := cfg.List("signal.enabled.channels")
	if slices.Contains(channels, "source") {
		from.Table = strings.ReplaceAll(strings.TrimSpace(cfg["signal.data.collection"]), `"`, "")
	}
	if !slices.Contains(channels, "kafka") {
		return from, nil
	}
	from.Topic = cmp.Or(cfg["signal.kafka.topic"], cfg["topic.prefix"]+"-signal")
	from.Client = c.ClientOptions
	if servers := cfg.List("signal.kafka.bootstrap.servers"); len(servers) > 0 {
		from.Client = []kgo.Opt{kgo.SeedBrokers(servers...), kgo.DisableClientMetrics()} // the worker's credentials are not for other servers
	}
	for name := range cfg {
		if strings.HasPrefix(name, "signal.consumer.") {
			return from, &connect.SettingError{Name: name, Err: errors.New("this setting of Debezium is not supported; " +
				"remove it and signal.kafka.bootstrap.servers, to read the topic as the connector does in the worker's cluster")}
		}
	}
	return from, nil
}

// CheckSignals returns what would keep the signal topic from being read, and warns of channels that are not read.
func CheckSignals(ctx context.Context, c *connect.Connector, from signals.Config) error {
	for _, channel := range c.Config.List("signal.enabled.channels") {
		if channel != "source" && channel != "kafka" {
			c.Logger.Warn(fmt.Sprintf("signal.enabled.channels: there is no channel %q; use source, kafka or moldau connect snapshot", channel))
		}
	}
	if from.Topic == "" && c.Config["signal.kafka.topic"] != "" {
		c.Logger.Warn("signal.kafka.topic: the topic is not read; add kafka to signal.enabled.channels")
	}
	if from.Topic == "" || c.Config["signal.kafka.bootstrap.servers"] == "" {
		return nil
	}
	if err := ping(ctx, from.Client); err != nil {
		return &connect.SettingError{Name: "signal.kafka.bootstrap.servers", Err: fmt.Errorf("%w; remove the setting to use the worker's cluster", err)}
	}
	return nil
}

func ping(ctx context.Context, options []kgo.Opt) error {
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return client.Ping(ctx)
}
