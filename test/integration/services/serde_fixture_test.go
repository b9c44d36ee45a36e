package services

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// A serdeFixture is a real registry behind a proxy that counts requests and can fail them.
type serdeFixture struct {
	cluster  *testcluster.Cluster
	direct   *sr.Client
	proxyURL string
	requests atomic.Int64
	status   atomic.Int64 // of every response, unless 0
}

func startSerdeFixture(t testing.TB, opts ...embedded.Option) *serdeFixture {
	f := &serdeFixture{cluster: testcluster.Start(t, append(opts, embedded.SchemaRegistry())...)}
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(f.cluster.SchemaRegistryURL())))
	server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := f.status.Load()
		f.requests.Add(1)
		if status != 0 {
			http.Error(w, "from the proxy", int(status))
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	f.proxyURL, f.direct = server.URL, schemaClient(f.cluster.SchemaRegistryURL())
	return f
}

func schemaClient(url string) *sr.Client {
	return must(sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: time.Minute})))
}

// registry returns a Registry with an empty cache.
func (f *serdeFixture) registry() *serde.Registry { return serde.NewRegistry(schemaClient(f.proxyURL)) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errorOf[T any](_ T, err error) error { return err }

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error is %v, want one with %q", err, want)
	}
}
