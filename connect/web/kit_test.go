package web

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/connect/kithook"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestSinkKit(t *testing.T) {
	kithook.Wrap(t, virtual.Parallel)
	connecttest.TestSink(t, Sink, func(t *testing.T) connecttest.SinkSystem {
		var down atomic.Bool
		var items []int // guarded by the server
		server := newReceiver(t, func(w http.ResponseWriter, body string) {
			switch {
			case down.Load():
				w.WriteHeader(http.StatusServiceUnavailable)
			case strings.Contains(body, "bad"):
				w.WriteHeader(http.StatusBadRequest)
			default:
				for text := range strings.SplitSeq(body, ",") {
					item, _ := strconv.Atoi(text)
					items = append(items, item)
				}
			}
		})
		return connecttest.SinkSystem{
			Config:  map[string]string{"http.api.url": server.URL, "batch.max.size": "3", "max.retries": "0"},
			Record:  func(item int) connect.Record { return connect.Record{Value: connect.Data{Value: int64(item)}} },
			Invalid: func(int) connect.Record { return connect.Record{Value: connect.Data{Value: "bad"}} },
			Read: func(context.Context) ([]int, error) {
				server.Lock()
				defer server.Unlock()
				return slices.Clone(items), nil
			},
			Outage: func() func() {
				down.Store(true)
				return func() { down.Store(false) }
			},
		}
	})
}

func TestWebhookKit(t *testing.T) {
	kithook.Wrap(t, virtual.Parallel)
	connecttest.TestSource(t, Webhook, func(t *testing.T) connecttest.SourceSystem {
		address := freeAddress(t)
		w := sender(address + "/kit")
		return connecttest.SourceSystem{
			Config: map[string]string{"topic": "t", "http.listener": address, "http.path": "/kit"},
			Write: func(ctx context.Context, item int) error {
				for ctx.Err() == nil && <-w.post(ctx, strconv.Itoa(item)) != http.StatusOK {
					time.Sleep(time.Millisecond)
				}
				return ctx.Err()
			},
			Item: func(r connect.Record) (int, bool) {
				item, err := strconv.Atoi(string(r.Value.Value.([]byte)))
				return item, err == nil
			},
		}
	})
}
