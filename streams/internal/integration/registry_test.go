package integration

import (
	"errors"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// registryEnv has a schema registry behind a proxy that counts requests and can fail them.
type registryEnv struct {
	*env
	proxyURL string
	requests atomic.Int64
	status   atomic.Int64 // of every response, unless 0
}

func newRegistryEnv(t *testing.T) *registryEnv {
	e := &registryEnv{env: newEnv(t, 1, embedded.SchemaRegistry())}
	target, err := url.Parse(e.SchemaRegistryURL())
	e.Must(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	e.proxyURL = virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := e.status.Load()
		e.requests.Add(1)
		if status != 0 {
			http.Error(w, "from the proxy", int(status))
			return
		}
		proxy.ServeHTTP(w, r)
	})).URL
	return e
}

func (e *registryEnv) registryClient(url string) *sr.Client {
	e.Helper()
	client, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: time.Minute}))
	e.Must(err)
	return client
}

// registry returns a Registry with an empty cache.
func (e *registryEnv) registry() *serde.Registry {
	return serde.NewRegistry(e.registryClient(e.proxyURL))
}

type order struct {
	ID   int64  `avro:"id"`
	Item string `avro:"item"`
}

// orderSchema is the schema of a table's rows as change capture writes it.
const orderSchema = `{"type":"record","name":"Value","namespace":"db.orders","fields":[{"name":"id","type":"int"},
	{"name":"item","type":["null","string"],"default":null}]}`

// copyOrders copies a table of orders, and skips the records that fail.
func copyOrders(r *serde.Registry) func(*streams.Builder) {
	return func(b *streams.Builder) {
		b.OnError(streams.Skip())
		orders := streams.NewTopic("in", streams.String, serde.Avro[order](r, "in-value"))
		copies := streams.NewTopic("out", streams.String, serde.Avro[order](r, "out-value"))
		streams.TableFrom(b, orders, "orders", streams.EveryUpdate()).Stream().To(copies)
	}
}

func TestStreamsNeverSkipsForTheRegistry(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newRegistryEnv(t)
		writer := serde.Avro[map[string]any](e.registry(), "in-value", serde.WithSchema(orderSchema))
		value, err := writer.Encode(nil, map[string]any{"id": 1, "item": "tea"})
		e.Must(err)
		headers := []kgo.RecordHeader{{Key: schema.ValueHeader, Value: value[:5]}, {Key: "trace"}}
		e.Produce(
			&kgo.Record{Topic: "in", Key: []byte("prefix"), Value: value},
			&kgo.Record{Topic: "in", Key: []byte("garbage"), Value: []byte{0, 0, 255, 255, 255}},
			&kgo.Record{Topic: "in", Key: []byte("header"), Value: value[5:], Headers: headers},
			&kgo.Record{Topic: "in", Key: []byte("prefix")},
		)

		e.status.Store(http.StatusUnauthorized)
		err = e.start(copyOrders(e.registry())).wait()
		if failed, ok := errors.AsType[*streams.RecordError](err); !ok || failed.Offset != 0 {
			t.Fatalf("with a rejected login, Run returned %v", err)
		}

		e.status.Store(http.StatusServiceUnavailable)
		before := e.requests.Load()
		a := e.start(copyOrders(e.registry()))
		wait.Until(t, "a retry", func() bool { return e.requests.Load() >= before+2 })
		e.status.Store(0)
		copies := e.Consume("out", 3)
		if len(copies) != 3 || a.Stats().Skipped != 1 {
			t.Fatalf("%d records written, %d skipped; want 3 and 1", len(copies), a.Stats().Skipped)
		}
		for _, r := range copies[:2] {
			if got, err := serde.Avro[order](e.registry(), "out-value").DecodeValue(r); err != nil || got != (order{1, "tea"}) {
				t.Errorf("%s: decoded %v, %v", r.Key, got, err)
			}
		}
		if len(copies[1].Headers) != 1 || copies[2].Value != nil {
			t.Errorf("headers are %v, and the tombstone is %q", copies[1].Headers, copies[2].Value)
		}
		direct := e.registryClient(e.SchemaRegistryURL())
		subjects, err := direct.Subjects(t.Context())
		e.Must(err)
		versions, err := direct.SubjectVersions(t.Context(), "in-value")
		e.Must(err)
		if !slices.Equal(subjects, []string{"app-in-value", "in-value", "out-value"}) || len(versions) != 1 {
			t.Errorf("subjects are %v, and the input's versions %v", subjects, versions)
		}
	})
}
