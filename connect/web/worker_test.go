package web

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/worker"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/wait"
)

// create creates the connector of a page's first JSON block, with other addresses.
func create(t *testing.T, api, page string, replacements ...string) {
	t.Helper()
	text, err := os.ReadFile("../../docs/use/connect/" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ = bytes.Cut(text, []byte("```json\n"))
	text, _, _ = bytes.Cut(text, []byte("```"))
	if !json.Valid(text) || !bytes.Contains(text, []byte(replacements[0])) {
		t.Fatalf("%s has no config with %s", page, replacements[0])
	}
	resp, err := http.Post(api+"/connectors", "application/json", strings.NewReader(strings.NewReplacer(replacements...).Replace(string(text))))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusCreated {
		t.Fatalf("%s: %s: %s", page, resp.Status, body)
	}
}

func startWorker(t *testing.T, broker *embedded.Cluster, exactlyOnce string) (api string) {
	api = "http://" + freeAddress(t)
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() {
		stopped <- worker.Run(ctx, worker.Config{Plugins: []connect.Plugin{Sink, Webhook}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Settings: map[string]string{
			"bootstrap.servers": broker.Addrs()[0], "group.id": "workers", "listeners": api, "exactly.once.source.support": exactlyOnce,
			"config.storage.topic": "configs", "offset.storage.topic": "offsets", "status.storage.topic": "statuses",
			"offset.storage.partitions": "1", "status.storage.partitions": "1", "task.shutdown.graceful.timeout.ms": "200",
		}})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
	wait.Until(t, "the worker is ready", func() bool { return statusOf(http.Get(api+"/health")) == http.StatusOK })
	return api
}

// TestPages runs the configs of both pages: requests pass through a topic to another server.
func TestPages(t *testing.T) {
	for _, exactlyOnce := range []string{"disabled", "enabled"} {
		t.Run("exactly once "+exactlyOnce, func(t *testing.T) {
			t.Parallel()
			broker := embedded.Start(t, embedded.Topic("events", 1))
			server := newReceiver(t, func(w http.ResponseWriter, body string) {
				if strings.Contains(body, "bad") {
					w.WriteHeader(http.StatusUnprocessableEntity)
				}
			})
			api, address := startWorker(t, broker, exactlyOnce), freeAddress(t)
			create(t, api, "webhook.md", "127.0.0.1:8090", address)
			create(t, api, "http.md", "http://localhost:8000", server.URL)

			w := sender(address + "/events")
			const token = "Authorization: Bearer change-me"
			wait.Until(t, "the webhook listens", func() bool { return <-w.post(t.Context(), "{}") == http.StatusUnauthorized })
			for _, body := range []string{`{"bad":true}`, "not JSON", `{"n":1}`} {
				wait.Until(t, "the webhook takes "+body, func() bool { return <-w.post(t.Context(), body, token) == http.StatusOK })
			}
			wait.Until(t, "the good record arrives alone", func() bool {
				got := server.got()
				return len(got) > 0 && got[len(got)-1] == `POST /ingest/events [{"n":1}]`
			})
		})
	}
}

func TestWebhookWithoutBrokers(t *testing.T) {
	t.Parallel()
	broker := embedded.Start(t, embedded.Topic("events", 1))
	api, address := startWorker(t, broker, "disabled"), freeAddress(t)
	create(t, api, "webhook.md", "127.0.0.1:8090", address, `"topic"`, `"request.timeout.ms": "500", "topic"`)
	w := sender(address + "/events")
	post := func() int { return <-w.post(t.Context(), "a", "Authorization: Bearer change-me") }
	wait.Until(t, "a record is stored", func() bool { return post() == http.StatusOK })
	if err := broker.Stop(1); err != nil {
		t.Fatal(err)
	}
	if post() == http.StatusOK {
		t.Error("the webhook responded with success while the broker was down")
	}
	if err := broker.Restart(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "records are stored again", func() bool { return post() == http.StatusOK })
}
