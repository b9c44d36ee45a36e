package connect_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/file"
	"github.com/moldau/moldau/connect/worker"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestBadRequestsStoreNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		n := newBench(t).start()
		for _, tt := range []struct {
			method, path string
			body         any
			status       int
			want         string
		}{
			{"PUT", "/connectors/x/config", source("topic", "", "tasks.max", "0"), 400, `2 error(s):\ntasks.max: 0 is out of range; it must be between 1 and 10000\ntopic: it is required`},
			{"PUT", "/connectors/x/config", source("connector.class", "Nope"), 400, "it has MemorySinkConnector, NumbersSourceConnector"},
			{"PUT", "/connectors/x/config", source("name", "y"), 400, "make them agree"},
			{"PUT", "/connectors/x/config", source("exactly.once.support", "required"), 400, "exactly.once.source.support=enabled"},
			{"PUT", "/connectors/x/config", source("producer.override.bootstrap.servers", "localhost:1"), 400, "uses the worker's connection"},
			{"PUT", "/connectors/x/config", source("transforms", "a", "transforms.a.type", "Picky", "transforms.a.predicate", "p"), 400, `transforms.a.predicate: \"p\" is not listed`},
			{"PUT", "/connectors/x/config", sink("errors.deadletterqueue.topic.name", "in"), 400, "its own dead letters"},
			{"PUT", "/connectors/x/config", sink("topics.regex", "(?!a)"), 400, "RE2"},
			{"PUT", "/connectors/a%0Ab/config", source(), 400, "control characters"},
			{"PUT", "/connectors/x/config", "{\n\"topics\": [\"a\"]}", 400, "one string with commas"},
			{"POST", "/connectors", "{\n\"name\" 1}", 400, "line 2"},
			{"POST", "/connectors", `{"name": "x"}`, 400, `no \"config\"`},
			{"POST", "/connectors", map[string]any{"config": source()}, 400, "name: it is required"},
			{"PATCH", "/connectors/x/config", "{}", 404, "Connector x not found"},
			{"GET", "/nothing", nil, 404, `"error_code":404`},
			{"DELETE", "/connectors", nil, 405, `"error_code":405`},
			{"PUT", "/connector-plugins/NumbersSource/config/validate", source("name", "x", "topic", ""), 200, `"error_count":1`},
			{"GET", "/connectors", nil, 200, "[]"},
			{"GET", "/", nil, 200, `"version":"test"`},
			{"GET", "/health", nil, 200, `"healthy"`},
			{"GET", "/openapi.json", nil, 200, `"/connectors/{connector}/status"`},
		} {
			if status, got := n.try(tt.method, tt.path, tt.body); status != tt.status || !strings.Contains(got, tt.want) {
				t.Errorf("%s %s %v: got %d %.600s, want %d %s", tt.method, tt.path, tt.body, status, got, tt.status, tt.want)
			}
		}
		req, _ := http.NewRequest("POST", n.URLs()[0]+"/connectors", strings.NewReader("{}"))
		req.Header.Set("Origin", "http://other.example")
		if resp, err := http.DefaultClient.Do(req); err != nil || resp.StatusCode != 403 {
			t.Errorf("a cross-site request got %v, %v", resp, err)
		} else {
			resp.Body.Close()
		}
	})
}

func TestConcurrentChangesOnTwoWorkersAreSerialized(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		nodes := []*benchNode{c.start(), c.start()}
		var all sync.WaitGroup
		var statuses [6]int
		for i := range statuses {
			all.Go(func() {
				statuses[i], _ = nodes[i%2].try("POST", "/connectors", map[string]any{"name": "a/b c", "config": source(), "initial_state": "STOPPED"})
				nodes[i%2].try("PATCH", "/connectors/a%2Fb%20c/config", map[string]int{fmt.Sprint("extra", i): i})
			})
		}
		all.Wait()
		if text := fmt.Sprint(statuses); strings.Count(text, "201") != 1 || strings.Count(text, "409") != 5 {
			t.Errorf("the statuses are %s", text)
		}
		if got := nodes[0].do(200, "GET", "/connectors/a%2Fb%20c/config", nil); strings.Count(got, "extra") != 6 {
			t.Errorf("a change is lost: %s", got)
		}
	})
}

func TestSecretsAreMasked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, dir := newBench(t), t.TempDir()
		os.WriteFile(filepath.Join(dir, "secrets"), []byte("topic=provided-s3cret\n"), 0o600)
		c.pollErr = func() error { return fmt.Errorf("denied with typed-s3cret, %q and url-s3cret", "provided-s3cret") }
		n := c.start("config.providers", "file", "files.allowed.paths", dir)
		variable := "${file:" + filepath.Join(dir, "secrets") + ":topic}"
		config := source("name", "n", "password", "typed-s3cret", "topic", variable, "url", "pg://me:url-s3cret@db/x", "api.token", "named-s3cret")
		seen := n.do(201, "PUT", "/connectors/n/config", config)
		masked := n.do(200, "GET", "/connectors/n/config", nil)
		n.do(200, "PUT", "/connectors/n/config", strings.Replace(masked, `"50"`, `"60"`, 1))
		n.awaitTasks("n", is(store.StateFailed))
		for _, path := range []string{"/connectors?expand=info&expand=status", "/connectors/n/tasks", "/connectors/n/status"} {
			seen += n.do(200, "GET", path, nil)
		}
		seen += n.do(200, "PUT", "/connector-plugins/NumbersSource/config/validate", config)
		seen += n.do(400, "PATCH", "/connectors/n/config", map[string]string{"padding": variable})
		if seen += c.log.String(); strings.Contains(seen, "s3cret") || !strings.Contains(seen, "denied with ********") || !strings.Contains(masked, variable) {
			t.Errorf("got %s", seen)
		}
		var configs []string
		c.consume("configs", func(records []*kgo.Record) bool {
			configs = values(slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return string(r.Key) != "connector-n" }))
			return len(configs) >= 2
		})
		if stored := configs[1]; !strings.Contains(stored, "typed-s3cret") || !strings.Contains(stored, "url-s3cret") {
			t.Errorf("writing the masked config back has stored %s", stored)
		}
		if got := n.do(400, "PUT", "/connectors/other/config", strings.Replace(masked, `"name":"n"`, `"name":"other"`, 1)); !strings.Contains(got, "masked value") {
			t.Errorf("got %s", got)
		}
		if got := n.do(400, "PATCH", "/connectors/n/config", `{"topic": "${file:`+filepath.Join(t.TempDir(), "x")+`:k}"}`); !strings.Contains(got, "outside") {
			t.Errorf("got %s", got)
		}
	})
}

func TestLoggerLevels(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		first, second := c.start(), c.start()
		second.do(404, "GET", "/admin/loggers/connector", nil)
		first.do(204, "PUT", "/admin/loggers/connector?scope=cluster", `{"level": "off"}`)
		second.awaitBody("/admin/loggers", `"connector":{"level":"OFF"`)
		first.do(201, "PUT", "/connectors/quiet/config", source())
		first.awaitTasks("quiet", is(store.StateRunning))
		if strings.Contains(c.log.String(), "starting task") {
			t.Error("the connector has logged")
		}
		if got := first.do(200, "PUT", "/admin/loggers/root", `{"level": "DEBUG"}`); got != `["connector","root"]` {
			t.Errorf("got %s", got)
		}
	})
}

func TestWorkerRefusesWhatWouldLoseStateOrSafety(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.Topic("deleting", 1), embedded.Topic("wide", 2, "cleanup.policy=compact"))
		for want, settings := range map[string][]string{
			"cleanup.policy=delete":       {"offset.storage.topic", "deleting"},
			"has 2 partitions":            {"config.storage.topic", "wide"},
			"three different topics":      {"config.storage.topic", "offsets"},
			"needs a user and a password": {"security.protocol", "SASL_SSL"},
			"needs the security.protocol": {"rest.authentication.enable", "true"},
			"would lack their checks":     {"rest.extension.classes", "BasicAuth"},
			"PEM files":                   {"listeners", "https://127.0.0.1:0"},
			"session.timeout.ms":          {"session.timeout.ms", "2000000000"},
		} {
			options := worker.Config{Settings: pairs(c.settings("listeners", "HTTP://127.0.0.1:0"), settings), Logger: slog.New(slog.DiscardHandler)}
			if err := worker.Run(t.Context(), options); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got %v, want %q", settings, err, want)
			}
		}
	})
}

func TestRunServesUntilItsContextEnds(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, url := newCluster(t), "http://"+freeAddress(t)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() {
			ended <- worker.Run(ctx, worker.Config{
				Settings: c.workerSettings(map[string]string{"listeners": url}),
				Plugins:  []connect.Plugin{file.Sink},
				Logger:   slog.New(slog.NewTextHandler(&c.log, nil)),
			})
		}()
		wait.Until(t, "the worker to log that it is ready", func() bool { return strings.Contains(c.log.String(), "listeners="+url) })
		if status := statusOf(http.Get(url + "/connector-plugins/FileStreamSink/config")); status != http.StatusOK {
			t.Errorf("the plugin's settings have status %d", status)
		}
		stop()
		c.Must(<-ended)
	})
}
