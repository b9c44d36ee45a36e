package connect_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli"
	"github.com/moldau/moldau/test/harness/wait"
)

var (
	kafkaScript = flag.String("kafka", "", "the path of test/harness/kafka/kafka.sh, to run Apache Kafka's worker too")
	rewrite     = flag.Bool("rewrite", false, "with -kafka, record its responses in testdata")
)

// A target is a running worker on a broker of its own, and a directory for its connectors.
type target struct{ url, dir string }

// A starter starts a worker on a cluster, and returns its URL.
type starter func(c *cluster, settings map[string]string) string

func newTarget(t *testing.T, start starter, extra map[string]string) target {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "in"), []byte("one\ntwo\nthree\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, embedded.Topic("lines", 1))
	settings := c.workerSettings(map[string]string{
		"key.converter":            "org.apache.kafka.connect.storage.StringConverter",
		"value.converter":          "org.apache.kafka.connect.storage.StringConverter",
		"offset.flush.interval.ms": "100",
	})
	for _, kind := range []string{"config", "offset", "status"} {
		settings[kind+".storage.replication.factor"] = "1"
	}
	maps.Copy(settings, extra)
	w := target{start(c, settings), dir}
	w.do(t, call{name: "start", request: "GET /health", until: `"healthy"`})
	return w
}

func startMoldau(c *cluster, settings map[string]string) string {
	c.logLevel = slog.LevelError // as in the recording
	return c.startWorker(cli.BuiltinConnectors(), settings).URLs()[0]
}

func startKafka(c *cluster, settings map[string]string) string {
	t := c.t
	url := "http://" + freeAddress(t)
	properties := "plugin.discovery=service_load\nscheduled.rebalance.max.delay.ms=0\nlisteners=" + url + "\n"
	for name, value := range settings {
		properties += name + "=" + value + "\n"
	}
	file := filepath.Join(t.TempDir(), "worker.properties")
	if err := os.WriteFile(file, []byte(properties), 0o644); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), *kafkaScript, "connect-distributed", file) // killed when the test ends
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "KAFKA_HEAP=512M"), &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("Kafka's worker logged:\n%s", regexp.MustCompile(`(?m)^\t.*\n`).ReplaceAll(log.Bytes(), nil))
		}
	})
	return url
}

// do makes a call and returns the facts about its response.
func (w target) do(t *testing.T, c call) (facts []string) {
	t.Helper()
	until := regexp.MustCompile(c.until)
	wait.NoError(t, func() error {
		resp, body, err := w.send(c)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", c.name, err)
		case !until.MatchString(body):
			return fmt.Errorf("%s: the response does not match %s: %s", c.name, c.until, body)
		case resp.StatusCode == http.StatusConflict && !strings.Contains(body, "already exists"):
			return fmt.Errorf("%s: the worker is rebalancing: %s", c.name, body)
		}
		if testing.Verbose() {
			t.Logf("%s: %d %.300s", c.name, resp.StatusCode, body)
		}
		facts = reduce(resp, body, c.exact)
		return nil
	})
	return facts
}

func (w target) send(c call) (*http.Response, string, error) {
	method, path, _ := strings.Cut(c.request, " ")
	req, err := http.NewRequest(method, w.url+path, strings.NewReader(strings.ReplaceAll(c.body, "$DIR", w.dir)))
	if err != nil {
		return nil, "", err
	}
	if req.Header.Set("Content-Type", "application/json"); c.contentType != "" {
		req.Header.Set("Content-Type", c.contentType)
	}
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, strings.ReplaceAll(string(body), w.dir, "$DIR"), err
}
