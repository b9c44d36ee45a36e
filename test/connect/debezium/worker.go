package debezium

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/worker"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/wait"
)

// A Worker is Moldau's or Apache Kafka's. Those of a broker have the same topics, so one can follow another.
type Worker struct {
	// Stop ends the worker in order, as the end of the test does.
	Stop func()

	t   *testing.T
	url string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newWorker(t *testing.T, broker *embedded.Cluster) (_ *Worker, settings map[string]string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	w := &Worker{t: t, url: "http://" + l.Addr().String()}
	const converter = "org.apache.kafka.connect.json.JsonConverter"
	settings = map[string]string{
		"bootstrap.servers": broker.Addrs()[0], "group.id": "workers", "listeners": w.url, "session.timeout.ms": "60000",
		"offset.storage.partitions": "1", "status.storage.partitions": "1", "key.converter": converter, "value.converter": converter,
	}
	for _, kind := range []string{"config", "offset", "status"} {
		settings[kind+".storage.topic"] = kind
		settings[kind+".storage.replication.factor"] = "1"
	}
	return w, settings
}

func (w *Worker) started(stop func()) *Worker {
	w.Stop = sync.OnceFunc(stop)
	w.t.Cleanup(w.Stop)
	wait.For(w.t, "the worker", func() error {
		_, err := w.try("GET", "/health", nil)
		return err
	})
	return w
}

// StartMoldau starts a worker with exactly-once.
func StartMoldau(t *testing.T, broker *embedded.Cluster, plugins ...connect.Plugin) *Worker {
	w, settings := newWorker(t, broker)
	settings["exactly.once.source.support"] = "enabled"
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	running.Go(func() {
		if err := worker.Run(ctx, worker.Config{Plugins: plugins, Logger: logger, Settings: settings}); err != nil {
			t.Error(err)
		}
	})
	return w.started(func() { cancel(); running.Wait() })
}

// Install returns the plugin.path for the connector "postgres", "mysql" or "mariadb". It needs Maven.
func Install(t *testing.T, connector string) string {
	cmd := exec.Command("../debezium/install.sh", connector)
	cmd.Stderr = os.Stderr
	path, err := cmd.Output()
	check(t, err)
	return strings.TrimSpace(string(path))
}

// Start starts Apache Kafka's worker with one of Debezium's connectors.
func Start(t *testing.T, broker *embedded.Cluster, connector string) *Worker {
	w, settings := newWorker(t, broker)
	text := fmt.Appendf(nil, "plugin.path=%s\nplugin.discovery=service_load\noffset.flush.interval.ms=1000\n", Install(t, connector))
	for name, value := range settings {
		text = fmt.Appendf(text, "%s=%s\n", name, value)
	}
	file := filepath.Join(t.TempDir(), "worker.properties")
	check(t, os.WriteFile(file, text, 0o600))
	cmd := exec.Command("../../harness/kafka/kafka.sh", "connect-distributed", file)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KAFKA_HEAP=768M", "TZ=UTC"), t.Output()
	check(t, cmd.Start())
	return w.started(func() { _ = cmd.Process.Signal(syscall.SIGTERM); _ = cmd.Wait() })
}

func (w *Worker) try(method, path string, body any) (response string, _ error) {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	req, err := http.NewRequest(method, w.url+path, bytes.NewReader(text))
	check(w.t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(resp.Body); err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return string(text), err
}

// Do sends a request that must succeed, and returns the response.
func (w *Worker) Do(method, path string, body any) string {
	w.t.Helper()
	response, err := w.try(method, path, body)
	check(w.t, err)
	return response
}

// ExpectNoFailure fails the test if a connector or task has failed.
func (w *Worker) ExpectNoFailure() {
	if status := w.Do("GET", "/connectors?expand=status", nil); strings.Contains(status, "FAILED") {
		w.t.Fatal(status)
	}
}
