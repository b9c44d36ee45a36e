package services

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/virtual"
)

// An upstream stands for Connect and the schema registry. It echoes a request, unless canned has its path.
type upstream struct {
	*httptest.Server
	changes atomic.Int32 // requests other than GET
}

const connectorWithSecrets = `{"name":"config","connector.class":"Sink","connection.url":"db://u:hunter2@h","transforms.a.type":"Cast"}`

var canned = map[string]string{
	"/connectors":           `{"config":{"info":{"config":` + connectorWithSecrets + `},"status":{"name":"config","type":"sink"}}}`,
	"/connectors/c":         `{"config":` + connectorWithSecrets + `}`,
	"/connectors/c/config":  connectorWithSecrets,
	"/connectors/c/tasks":   `[{"config":` + connectorWithSecrets + `}]`,
	"/schemas/ids/1/schema": `<script>syntax = "proto3";`,
}

// newUpstream asks for a login if password is not empty.
func newUpstream(t *testing.T, password string) *upstream {
	u := new(upstream)
	u.Server = virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Set-Cookie", "upstream=1")
		w.Header().Set("Content-Type", "text/html")
		if r.Method != http.MethodGet {
			u.changes.Add(1)
		}
		body, _ := io.ReadAll(r.Body)
		switch {
		case password != "" && r.Header.Get("Authorization") != password:
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/mode":
			http.Redirect(w, r, "/subjects", http.StatusFound)
		case r.URL.Path == "/contexts":
			http.Error(w, "<h1>broken</h1>", http.StatusInternalServerError)
		case canned[r.URL.Path] != "":
			fmt.Fprint(w, canned[r.URL.Path])
		default:
			fmt.Fprintf(w, `{"request": %q, "body": %q, "cookie": %q}`, r.Method+" "+r.RequestURI, body, r.Header.Get("Cookie"))
		}
	}))
	return u
}

func (u *upstream) config() api.Config {
	return api.Config{RegistryURLs: []string{u.URL}, ConnectURL: u.URL + "/"}
}

type withPassword string

func (p withPassword) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", string(p))
	return http.DefaultTransport.RoundTrip(r)
}

// withoutBrokers is a session whose only broker is an address of u, which no request may need.
func (u *upstream) withoutBrokers(t *testing.T, cfg api.Config, user string) *session {
	return newSession(t, cfg, user, kgo.SeedBrokers(u.Listener.Addr().String()))
}

func TestForward(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		u := newUpstream(t, "")
		s := u.withoutBrokers(t, u.config(), "")
		s.want(200, "POST /registry/subjects/a%2Fb%20%25%3F/versions?normalize=true", `{"schema": "x"}`).
			has("request", `"POST /subjects/a%2Fb%20%25%3F/versions?normalize=true"`, "body", `"{\"schema\": \"x\"}"`, "cookie", `""`)
		s.get("/connect/").has("request", `"GET /"`)
		s.get("/connect/connectors/c").says("hunter2")
		if got := s.get("/registry/schemas/ids/1/schema"); got.json != canned["/schemas/ids/1/schema"] {
			t.Errorf("a text became %s", got.text)
		}
		s.want(502, "GET /registry/mode", "").says("redirect")
		s.want(500, "GET /registry/contexts", "").has("error_code", "500")

		before := u.changes.Load()
		s.want(413, "POST /connect/connectors", strings.Repeat(" ", 9<<20))
		s.want(404, "PUT /connect/admin/loggers/root", "{}")
		s.want(404, "PUT /connect/connectors/c/fence", "")
		s.want(405, "POST /connect/connectors/c/tasks", "[]")
		for _, name := range []string{"%2e%2e", "..%2Fadmin", "%252E%252e%252fadmin", "..%5Cadmin", "..;", "%2e"} {
			s.want(400, "DELETE /connect/connectors/"+name, "")
		}
		if u.changes.Load() != before {
			t.Error("a rejected request was forwarded")
		}
	})
}

func TestForwardToUnreachable(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		u := newUpstream(t, "")
		hangsUp := virtual.Server(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
		s := u.withoutBrokers(t, api.Config{RegistryURLs: []string{hangsUp.URL, u.URL}, ConnectURL: hangsUp.URL}, "")
		s.want(503, "GET /connect/connectors", "").says("Connect at " + hangsUp.URL)
		s.get("/registry/subjects")
		s.want(503, "DELETE /registry/subjects/s", "") // the first may have done it
	})
}

func TestForwardReadOnly(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		u := newUpstream(t, "")
		cfg := u.config()
		cfg.ReadOnly = true
		s := u.withoutBrokers(t, cfg, "")
		for _, request := range []string{
			"POST /connect/connectors", "PUT /connect/connectors/c/pause", "DELETE /connect/connectors/c/offsets",
			"POST /registry/subjects/s/versions", "POST /registry/subjects/s%2Fversions", "PUT /registry/config",
			"PUT /connect/connector-plugins/Sink/config/validate", // its errors can quote the secrets that it resolves
		} {
			s.want(403, request, "{}").says("read-only")
		}
		s.want(200, "POST /registry/subjects/s", "{}")
		s.want(200, "POST /registry/compatibility/subjects/s/versions/latest", "{}")
		for _, path := range []string{"?expand=info", "/c", "/c/config", "/c/tasks"} {
			s.get("/connect/connectors" + path).omits("hunter2").says("Sink").says("Cast")
		}
		s.get("/connect/connectors").has("config/status/type", `"sink"`)
	})
}

func TestForwardWithLogin(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		u := newUpstream(t, "right")
		s := u.withoutBrokers(t, u.config(), "alice")
		s.caller.Transport = withPassword("right")
		s.want(200, "DELETE /registry/subjects/s", "")
		s.caller.Transport = withPassword("wrong")
		s.want(403, "GET /registry/subjects", "").says("does not accept")
	})
}

func TestForwardIsNoOpenDoor(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		u := newUpstream(t, "")
		cluster := securedCluster(t, []string{"guest", "reader"}, embedded.Allow("reader", "cluster", "DescribeConfigs"), embedded.Allow("guest", "cluster", "Describe"))
		for _, tt := range []struct {
			user         string
			read, change int
		}{{"guest", 403, 403}, {"reader", 200, 403}, {"root", 200, 200}} {
			if u.changes.Load() != 0 {
				t.Error("a rejected request was forwarded")
			}
			s := newSession(t, u.config(), tt.user, cluster.ClientOptions(tt.user)...)
			s.want(tt.read, "GET /connect/connectors", "")
			s.want(tt.read, "GET /registry/subjects", "")
			s.want(tt.change, "PUT /connect/connector-plugins/Sink/config/validate", "{}")
			s.want(tt.change, "DELETE /connect/connectors/c", "")
			s.want(tt.change, "DELETE /registry/subjects/s", "")
		}
	})
}
