package connect_test

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
)

// registryProxy returns the URL of the cluster's registry behind a proxy that fails while down is set.
func (c *bench) registryProxy(down *atomic.Bool) string {
	target, _ := url.Parse(c.SchemaRegistryURL())
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
	server := virtual.Server(c.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	return server.URL
}

// While the registry is down, neither a source nor a sink leaves out a record, although both tolerate errors.
func TestRegistryOutageLosesNoRecord(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newBench(t, embedded.SchemaRegistry())
		var down atomic.Bool
		n := c.start("value.converter", "AvroConverter", "value.converter.schema.registry.url", c.registryProxy(&down))
		tolerant := []string{"errors.tolerance", "all", "errors.deadletterqueue.topic.name", "rejected"}
		createDuringOutage := func(name string, config map[string]string) {
			down.Store(true)
			n.do(201, "PUT", "/connectors/"+name+"/config", config)
			n.awaitTasks(name, func(s rest.TaskStatus) bool {
				return is(store.StateFailed)(s) && strings.Contains(s.Trace, "the schema registry is unavailable")
			})
			down.Store(false)
		}
		c.with(func() { c.limit = 3 })
		createDuringOutage("source", source(append(tolerant, "topic", "in")...))
		written := c.consume("in", atLeast(3))

		inHeader := &kgo.Record{Topic: "in", Value: written[0].Value[5:], Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: written[0].Value[:5]}}}
		c.Produce(&kgo.Record{Topic: "in", Value: []byte("text")}, inHeader)
		createDuringOutage("sink", sink(tolerant...))
		c.awaitFlushed("0:0", "0:1", "0:2", "0:0")
		if rejected := values(c.consume("rejected", atLeast(1))); rejected[0] != "text" {
			t.Errorf("the dead letters are %q", rejected)
		}
	})
}
