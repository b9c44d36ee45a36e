package schemas

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/serde"
)

// A fixture is a real registry behind a proxy that counts requests and can fail them.
type fixture struct {
	cluster  *embedded.Cluster
	direct   *sr.Client
	proxyURL string
	requests atomic.Int64
	status   atomic.Int64 // of every response, unless 0
}

func start(t *testing.T, opts ...embedded.Option) *fixture {
	f := &fixture{cluster: embedded.Start(t, append(opts, embedded.SchemaRegistry())...)}
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(f.cluster.SchemaRegistryURL())))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := f.status.Load()
		f.requests.Add(1)
		if status != 0 {
			http.Error(w, "from the proxy", int(status))
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	f.proxyURL = server.URL
	f.direct = client(f.cluster.SchemaRegistryURL())
	return f
}

func client(url string) *sr.Client {
	return must(sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: time.Minute})))
}

// registry returns a Registry with an empty cache.
func (f *fixture) registry() *serde.Registry { return serde.NewRegistry(client(f.proxyURL)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
