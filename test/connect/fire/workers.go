//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/moldau/moldau/test/harness/nodes"
)

// sessionTimeout is the shortest that brokers accept by default, so that a run has many faults.
const sessionTimeout = 6 * time.Second

const workerConfig = `bootstrap.servers=%s
listeners=http://%s
exactly.once.source.support=%s
session.timeout.ms=%[4]d
consumer.session.timeout.ms=%[4]d
group.id=workers
config.storage.topic=configs
offset.storage.topic=offsets
offset.storage.partitions=3
status.storage.topic=statuses
status.storage.partitions=1
key.converter=StringConverter
value.converter=StringConverter
`

// newWorkers writes the configs of three workers, which are not started yet.
func newWorkers(brokers *nodes.Cluster, dir string, exactlyOnce bool) (*nodes.Cluster, error) {
	workers, mode := &nodes.Cluster{Port: brokers.Port + 10}, "disabled"
	if exactlyOnce {
		mode = "enabled"
	}
	for id := 1; id <= nodes.Count; id++ {
		name := filepath.Join(dir, fmt.Sprint("worker", id))
		workers.Nodes = append(workers.Nodes, nodes.FromCommand(id, []string{brokers.Moldau, "connect", "worker", "-c", name + ".properties"}, name+".log"))
		config := fmt.Appendf(nil, workerConfig, brokers.Addresses(), workers.Address(int32(id)), mode, sessionTimeout.Milliseconds())
		if err := os.WriteFile(name+".properties", config, 0o644); err != nil {
			return nil, err
		}
	}
	return workers, nil
}

func (p *pipeline) source() string { return "/connectors/" + p.name + "-source" }
func (p *pipeline) sink() string   { return "/connectors/" + p.name + "-sink" }

// startConnectors starts the workers and the connectors, and waits for their first records. A value
// is a JSON object, so that a line which a crash has cut short cannot pass for another record.
func (t *fireTest) startConnectors(ctx context.Context) error {
	for _, n := range t.workers.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, p := range t.pipelines {
		err := t.call(ctx, "PUT", p.source()+"/config", map[string]string{
			"connector.class": "DatagenSource", "kind": "sequence", "topic": p.name, "rate": "200", "tasks.max": "3",
			"source.partitions": strconv.Itoa(sourcePartitions), "transaction.boundary": p.name,
			"value.converter": "JsonConverter", "value.converter.schemas.enable": "false",
			"transforms": "wrap", "transforms.wrap.type": "HoistField$Value", "transforms.wrap.field": "n",
		})
		if err == nil {
			err = t.call(ctx, "PUT", p.sink()+"/config", map[string]string{"connector.class": "FileStreamSink", "topics": p.name, "file": p.file})
		}
		if err != nil {
			return err
		}
	}
	return t.awaitProgress(ctx)
}

// call repeats a request until it succeeds.
func (t *fireTest) call(ctx context.Context, method, path string, body any) error {
	worker := t.pick(t.workers)
	return t.await(ctx, method+" "+path, func() error { return t.request(ctx, worker, method, path, body, nil) })
}

func (t *fireTest) request(ctx context.Context, worker *nodes.Node, method, path string, body, response any) (err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+t.workers.Address(int32(worker.ID))+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(resp.Body); err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		logf("worker %d responded to %s %s with %s", worker.ID, method, path, bytes.TrimSpace(text))
		return errors.New(resp.Status)
	}
	if response == nil {
		return nil
	}
	return json.Unmarshal(text, response)
}

// allRunning returns nil if every worker says that all connectors and tasks are RUNNING.
func (t *fireTest) allRunning(ctx context.Context) error {
	type state struct{ State, Trace string }
	for _, worker := range t.workers.Nodes {
		var connectors map[string]struct {
			Status struct {
				Connector state
				Tasks     []state
			}
		}
		if err := t.request(ctx, worker, "GET", "/connectors?expand=status", nil, &connectors); err != nil {
			return err
		}
		if len(connectors) != 2*len(t.pipelines) {
			return fmt.Errorf("worker %d knows %d connectors", worker.ID, len(connectors))
		}
		for name, c := range connectors {
			for _, s := range append(c.Status.Tasks, c.Status.Connector) {
				if s.State != "RUNNING" || len(c.Status.Tasks) == 0 {
					return fmt.Errorf("the status of %s is %+v", name, c.Status)
				}
			}
		}
	}
	return nil
}

func (t *fireTest) storedPositions(ctx context.Context, p *pipeline) (stored positions, err error) {
	var response struct {
		Offsets []struct {
			Partition struct{ Partition int }
			Offset    struct{ Position int64 }
		}
	}
	err = t.request(ctx, t.workers.Nodes[0], "GET", p.source()+"/offsets", nil, &response)
	for _, o := range response.Offsets {
		stored[o.Partition.Partition] = o.Offset.Position
	}
	return stored, err
}
