package search

import (
	"context"
	"net/http"
	"strconv"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/connect/kithook"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestKit(t *testing.T) {
	kithook.Wrap(t, virtual.Parallel)
	connecttest.TestSink(t, Sink, func(t *testing.T) connecttest.SinkSystem {
		f := newFake(t)
		f.onItem = func(_, doc string) (int, string) {
			switch {
			case doc == `{"bad":true}`:
				return http.StatusBadRequest, "mapper_parsing_exception"
			case f.items%9 == 0:
				return http.StatusTooManyRequests, "rejected_execution_exception"
			}
			return 0, ""
		}
		return connecttest.SinkSystem{
			Config:      map[string]string{"connection.url": f.URL, "topics": "t", "batch.size": "3", "max.retries": "0"},
			Record:      func(item int) connect.Record { return record(0, int64(item), doc(item)) },
			Invalid:     func(item int) connect.Record { return record(0, int64(item), `{"bad":true}`) },
			ExactlyOnce: true,
			Read: func(context.Context) (items []int, _ error) {
				f.Lock()
				defer f.Unlock()
				for target := range f.docs {
					item, err := strconv.Atoi(target.ID)
					if err != nil {
						return nil, err
					}
					items = append(items, item)
				}
				return items, nil
			},
			Outage: func() func() {
				f.with(func() { f.onRequest = func(string) int { return http.StatusServiceUnavailable } })
				return func() { f.with(func() { f.onRequest = nil }) }
			},
		}
	})
}
