//go:build linux

package nodes

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/test/harness/wait"
)

// A Worker describes the process of a Connect worker, Moldau's or Apache Kafka's.
type Worker struct {
	Command  []string // the path of the properties file is appended
	Dir      string   // gets GROUP.properties and GROUP.log
	Brokers  string
	Group    string            // also the prefix of the three storage topics
	URL      string            // of the REST API
	Settings map[string]string // take precedence over those that follow from the other fields
}

// WorkerCommand returns the Command of Moldau's worker.
func WorkerCommand(moldau string) []string { return []string{moldau, "connect", "worker", "-c"} }

// Node writes the worker's properties file and returns its node, which is not started yet.
func (w Worker) Node() (*Node, error) {
	settings := map[string]string{"bootstrap.servers": w.Brokers, "group.id": w.Group, "listeners": w.URL}
	for _, kind := range []string{"config", "offset", "status"} {
		settings[kind+".storage.topic"] = w.Group + "-" + kind
		settings[kind+".storage.replication.factor"] = "1"
	}
	maps.Copy(settings, w.Settings)

	var text []byte
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		text = fmt.Appendf(text, "%s=%s\n", name, settings[name])
	}
	base := filepath.Join(w.Dir, w.Group)
	if err := os.WriteFile(base+".properties", text, 0o600); err != nil {
		return nil, err
	}
	return FromCommand(1, append(slices.Clone(w.Command), base+".properties"), base+".log"), nil
}

// Start starts the worker and waits until it is healthy. The worker is killed at the end of the
// test, and a test that has failed shows the end of its log.
func (w Worker) Start(t *testing.T) *Node {
	t.Helper()
	n, err := w.Node()
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.Kill()
		if t.Failed() {
			const tailBytes = 6000
			log, _ := os.ReadFile(n.Log) // the test has failed already
			t.Logf("the log of the worker at %s ends with:\n%s", w.URL, log[max(len(log)-tailBytes, 0):])
		}
	})
	wait.For(t, "the worker to be healthy", func() error {
		if n.Ended() {
			t.Fatalf("the worker at %s has exited", w.URL)
		}
		return w.checkHealth()
	})
	return n
}

func (w Worker) checkHealth() error {
	client := http.Client{Timeout: time.Minute}
	resp, err := client.Get(w.URL + "/health")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET /health: %s", resp.Status)
	}
	return nil
}
