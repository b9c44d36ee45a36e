package connect_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/web"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

const webhookToken = "Bearer change-me" // of the page

// createFromPage creates the connector of a page's first JSON block, with other addresses.
func (n *node) createFromPage(page string, replacements ...string) {
	n.t.Helper()
	text, err := os.ReadFile("../../../docs/use/connect/" + page)
	testclient.Must(n.t, err)
	_, text, _ = bytes.Cut(text, []byte("```json\n"))
	text, _, _ = bytes.Cut(text, []byte("```"))
	if !json.Valid(text) || !bytes.Contains(text, []byte(replacements[0])) {
		n.t.Fatalf("%s has no config with %s", page, replacements[0])
	}
	n.do(201, "POST", "/connectors", strings.NewReplacer(replacements...).Replace(string(text)))
}

func (c *cluster) startWebWorker(exactlyOnce string) *node {
	return c.startWorker([]connect.Plugin{web.Sink, web.Webhook}, map[string]string{
		"exactly.once.source.support":       exactlyOnce,
		"task.shutdown.graceful.timeout.ms": "200",
	})
}

// postEvent sends a body without a declared length to a webhook, and returns the status.
func postEvent(address, body, authorization string) int {
	req, _ := http.NewRequest(http.MethodPost, "http://"+address+"/events", io.MultiReader(strings.NewReader(body)))
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	return statusOf(http.DefaultClient.Do(req))
}

// TestWebPages runs the configs of both pages: requests pass through a topic to another server.
func TestWebPages(t *testing.T) {
	t.Parallel()
	for _, exactlyOnce := range []string{"disabled", "enabled"} {
		t.Run("exactly once "+exactlyOnce, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				c := newCluster(t, embedded.Topic("events", 1))
				var last atomic.Value
				server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					last.Store(fmt.Sprintf("%s %s %s", r.Method, r.RequestURI, body))
					if bytes.Contains(body, []byte("bad")) {
						w.WriteHeader(http.StatusUnprocessableEntity)
					}
				}))
				n, address := c.startWebWorker(exactlyOnce), freeAddress(t)
				n.createFromPage("webhook.md", "127.0.0.1:8090", address)
				n.createFromPage("http.md", "http://localhost:8000", server.URL)

				wait.Until(t, "the webhook listens", func() bool { return postEvent(address, "{}", "") == http.StatusUnauthorized })
				for _, body := range []string{`{"bad":true}`, "not JSON", `{"n":1}`} {
					wait.Until(t, "the webhook takes "+body, func() bool { return postEvent(address, body, webhookToken) == http.StatusOK })
				}
				wait.Until(t, "the good record arrives alone", func() bool { return last.Load() == `POST /ingest/events [{"n":1}]` })
			})
		})
	}
}

func TestWebhookWithoutBrokers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t, embedded.Topic("events", 1))
		n, address := c.startWebWorker("disabled"), freeAddress(t)
		n.createFromPage("webhook.md", "127.0.0.1:8090", address, `"topic"`, `"request.timeout.ms": "500", "topic"`)
		post := func() int { return postEvent(address, "a", webhookToken) }
		wait.Until(t, "a record is stored", func() bool { return post() == http.StatusOK })
		if err := c.Stop(1); err != nil {
			t.Fatal(err)
		}
		if post() == http.StatusOK {
			t.Error("the webhook responded with success while the broker was down")
		}
		if err := c.Restart(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "records are stored again", func() bool { return post() == http.StatusOK })
	})
}
