package connect_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/connect/worker"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestWarehouseThatHangsLeavesTheWorkerAlone(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		var readers sync.WaitGroup
		defer readers.Wait()
		ctx, release := context.WithCancel(t.Context())
		defer release()
		s3 := virtual.Server(c.t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ctx.Done() }))
		n := c.start("table.warehouse", "s3://lake/tables", "table.s3.endpoint", s3.URL, "table.client.region", "us-east-1",
			"table.s3.access-key-id", "id", "table.s3.secret-access-key", "key")
		n.do(200, "GET", "/iceberg/v1/config", nil)

		for _, path := range []string{"/tables", "/iceberg/v1/namespaces"} {
			var full atomic.Bool
			for range httpserver.RequestsMax/2 + 8 { // more than the share of one address
				readers.Go(func() {
					req, _ := http.NewRequestWithContext(ctx, "GET", n.URLs()[0]+path, nil)
					if resp, err := http.DefaultClient.Do(req); err == nil {
						resp.Body.Close()
						full.CompareAndSwap(false, resp.StatusCode == http.StatusTooManyRequests)
					}
				})
			}
			wait.Until(t, path+" to refuse further requests", full.Load)
		}
		n.do(201, "PUT", "/connectors/numbers/config", source())
		n.awaitTasks("numbers", is(store.StateRunning))
	})
}

func TestBadWarehouseSettings(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t)
		for name, value := range map[string]string{"table.warehouse": "ftp://lake", "table.s3.acess-key-id": "id", "table.token.secret": "short"} {
			settings := c.settings("listeners", "http://127.0.0.1:0", "table.warehouse", t.TempDir(), name, value)
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			err := worker.Run(ended, worker.Config{Settings: settings, Logger: slog.New(slog.DiscardHandler)})
			if err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s=%s: %v", name, value, err)
			}
		}
		if text := c.start().do(404, "GET", "/tables", nil); !strings.Contains(text, "table.warehouse") {
			t.Errorf("without a warehouse: %s", text)
		}
	})
}
