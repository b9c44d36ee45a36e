package cli

import (
	"context"
	"errors"
	"maps"
	"os"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/service"
	"github.com/moldau/moldau/internal/connect/worker"
)

const (
	devConnectPort = 8083
	// devConnectGroup also starts the names of the worker's topics. They differ from those in Kafka's
	// sample file, so that a worker of the user's can run on the same broker.
	devConnectGroup = "moldau-dev-connect"
	devConfigTopic  = devConnectGroup + "-configs"
)

// devWorkerSettings are those of a worker that nobody configured. With its converter, sinks can read
// whatever moldau put writes, and moldau cat shows what sources write without an envelope.
func devWorkerSettings(brokers []string) map[string]string {
	return map[string]string{
		"bootstrap.servers":           strings.Join(brokers, ","),
		"group.id":                    devConnectGroup,
		"config.storage.topic":        devConfigTopic,
		"offset.storage.topic":        devConnectGroup + "-offsets",
		"offset.storage.partitions":   "1",
		"status.storage.topic":        devConnectGroup + "-status",
		"status.storage.partitions":   "1",
		"key.converter":               converters.TextClass,
		"value.converter":             converters.TextClass,
		"exactly.once.source.support": "enabled",
	}
}

// startConnect serves the REST API of a Connect worker. If the brokers have data of an earlier run, its
// connectors resume without waiting for a request.
func (s *devServices) startConnect(brokers []string, used bool) (stop func(), err error) {
	settings := devWorkerSettings(brokers)
	maps.Copy(settings, s.flags.security.workerSettings())
	env, err := worker.NewEnvironment(s.p.workerOptions(settings, s.logger))
	if err != nil {
		return nil, err
	}
	w, err := service.Start(env, service.Listener{Listener: s.connectListener, TLS: s.flags.secure})
	if err != nil {
		return nil, err
	}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		if used && s.hasConfigTopic(brokers) {
			w.Wake()
		}
		select {
		case <-w.Done():
			s.logger.Error("the Connect worker has failed, and the brokers go on; restart moldau dev to get it back", "err", w.Err())
		case <-s.running.Done():
		}
	})
	return func() {
		watcher.Wait()
		logged := w.Err()
		if err := w.Stop(); err != nil && !errors.Is(err, logged) {
			s.logger.Warn("the Connect worker did not stop cleanly", "err", err)
		}
	}, nil
}

func (s *devServices) hasConfigTopic(brokers []string) (exists bool) {
	client := clientFlags{p: s.p, brokers: strings.Join(brokers, ","), timeout: stopTimeout, settings: s.flags.security.clientSettings()}
	err := client.admin(s.running, func(ctx context.Context, admin *kadm.Client) error {
		topics, err := admin.ListTopics(ctx, devConfigTopic)
		exists = topics.Has(devConfigTopic)
		return err
	})
	if err != nil && s.running.Err() == nil {
		s.logger.Warn("cannot tell whether there are connectors to resume; moldau connect ls starts them", "err", err)
	}
	return exists
}

// hasFiles reports whether dir exists and is not empty.
func hasFiles(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return len(entries) > 0
}
