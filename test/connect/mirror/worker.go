//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/moldau/moldau/test/harness/nodes"
)

// startWorker starts a process of Moldau's worker ("go") or of Kafka's ("java").
func startWorker(side, exactlyOnce string) (*nodes.Node, error) {
	const converter = "org.apache.kafka.connect.converters.ByteArrayConverter"
	w := nodes.Worker{
		Command: nodes.WorkerCommand(*moldau),
		Dir:     *dir,
		Brokers: *targetAddr,
		Group:   "connect-" + side,
		URL:     "http://" + *restAddr,
		Settings: map[string]string{
			"exactly.once.source.support": exactlyOnce, "key.converter": converter, "value.converter": converter,
		},
	}
	if side == "java" {
		w.Command = []string{"env", "KAFKA_HEAP=512M", *kafka, "connect-distributed"}
		w.Settings["plugin.discovery"] = "service_load"
	}
	n, err := w.Node()
	if err != nil {
		return nil, err
	}
	return n, n.Start()
}

// putConnector creates the connector, as soon as the worker takes it.
func putConnector(ctx context.Context, config map[string]string) error {
	body, _ := json.Marshal(config)
	return await(ctx, "the worker to take the connector", 2*patience, func() error {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+*restAddr+"/connectors/mirror/config", bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode >= 300 {
			return fmt.Errorf("%s: %s", resp.Status, text)
		}
		return nil
	})
}
