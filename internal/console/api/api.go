package api

import (
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console/mask"
)

// Prefix starts the path of every route.
const Prefix = "/api/v1"

// Config configures an API.
type Config struct {
	Version string
	// ReadOnly rejects every request that would change something.
	ReadOnly bool
	// RegistryURLs are those of one schema registry, and ConnectURL is that of a Connect worker. Both
	// are optional.
	RegistryURLs []string
	ConnectURL   string
	// Masking has the rules for all callers, and is nil without a rules file.
	Masking *mask.Rules
	// Base is the path that clients put before Prefix, or "".
	Base string
	// TailLifetime ends the tail of a caller who has logged in, who then has to show the login again.
	// The default is five minutes.
	TailLifetime time.Duration
}

// An API serves the routes under Prefix. It is safe for concurrent use.
type API struct {
	cfg     Config
	mux     *http.ServeMux
	huma    huma.API
	clients clientPool
	records *recordRoutes
	sampler admin.HistorySampler

	gated http.Handler // mux behind the limits of each principal

	registry, connect *service
	redriving         sync.Map // the names of the queues that a request is redriving
}

// New returns an API. It does not connect.
func New(cfg Config) *API {
	a := &API{cfg: cfg, mux: http.NewServeMux()}
	a.gated = httpserver.NewGate().Guard(a.mux)
	a.clients.limit = budget.NewLimit(clientsMax, "logins that were used in the last minute", 0)
	a.huma = humago.New(a.mux, humaConfig(cfg.Version))
	if cfg.Base != "" {
		a.huma.OpenAPI().Servers = []*huma.Server{{URL: cfg.Base}}
	}
	a.mux.Handle("GET "+Prefix+"/openapi.json", a.documentHandler())

	a.clusterRoutes()
	a.topicRoutes()
	a.recordRoutes()
	a.configRoutes()
	a.groupRoutes()
	a.queueRoutes()
	a.transactionRoutes()
	a.connectedRoutes()
	a.linkRoutes()
	a.aclRoutes()
	a.userRoutes()
	a.quotaRoutes()
	a.maskingRoutes()
	a.forwardRoutes()
	a.historyRoutes()
	a.flowRoutes()

	a.mux.HandleFunc("/", a.noRoute)
	return a
}

// Huma returns what further operations are registered on, so that the OpenAPI document has them.
func (a *API) Huma() huma.API { return a.huma }

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := checkPath(r.URL); err != nil {
		writeStatusError(w, err)
		return
	}
	// This is what curl -d sends unless told otherwise. No route takes a form.
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		r = r.Clone(r.Context())
		r.Header.Set("Content-Type", "application/json")
	}
	// The routes for a request without a login take small bodies. They are not behind the gate, where a
	// stranger could use the share of an administrator's address.
	if CallerOf(r.Context()) == nil {
		a.mux.ServeHTTP(w, r)
		return
	}
	if err := a.checkExposure(r); err != nil {
		writeStatusError(w, err)
		return
	}
	a.gated.ServeHTTP(w, r)
}

// checkPath rejects the names that Kafka's protocol cannot carry.
func checkPath(u *url.URL) error {
	if !utf8.ValidString(u.Path) {
		return statusErrorf(http.StatusBadRequest, "the path is not percent-encoded UTF-8")
	}
	for segment := range strings.SplitSeq(u.EscapedPath(), "/") {
		name, _ := url.PathUnescape(segment) // EscapedPath is a valid encoding
		if err := checkLengths("a name in the path", name); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the Kafka clients. Requests must have ended.
func (a *API) Close() {
	a.clients.close()
	a.sampler.Close()
}

// noRoute replaces the mux's own responses, which are not JSON.
func (a *API) noRoute(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		if _, pattern := a.mux.Handler(&http.Request{Method: method, URL: r.URL, Host: r.Host}); pattern != "/" {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) == 0 {
		httpserver.WriteError(w, http.StatusNotFound, "no such path; "+Prefix+"/openapi.json lists the routes")
		return
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	httpserver.WriteError(w, http.StatusMethodNotAllowed, "this path takes only "+strings.Join(allowed, ", "))
}
