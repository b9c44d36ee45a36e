package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/client/httpserver"
)

const forwardRequestBytesMax = 8 << 20

// A forwardKind says what a forwarded request does, and so who may send it.
type forwardKind int

const (
	reads     forwardKind = iota
	validates             // changes nothing, but has a worker resolve secrets and connect to what the config names
	changes
)

// registryRoutes and connectRoutes are all that is forwarded. They leave out the routes between
// nodes, and those for loggers.
var registryRoutes = map[forwardKind][]string{
	reads: {
		"GET /schemas", "GET /schemas/types", "GET /schemas/ids/{id}", "GET /schemas/ids/{id}/schema", "GET /schemas/ids/{id}/subjects",
		"GET /schemas/ids/{id}/versions", "GET /schemas/guids/{guid}", "GET /schemas/guids/{guid}/ids", "GET /contexts",
		"GET /subjects", "GET /subjects/{subject}/metadata", "GET /subjects/{subject}/versions", "GET /subjects/{subject}/versions/{version}",
		"GET /subjects/{subject}/versions/{version}/schema", "GET /subjects/{subject}/versions/{version}/referencedby",
		"GET /config", "GET /config/{subject}", "GET /mode", "GET /mode/{subject}",
		"POST /subjects/{subject}", "POST /compatibility/subjects/{subject}/versions", "POST /compatibility/subjects/{subject}/versions/{version}",
	},
	changes: {
		"POST /subjects/{subject}/versions", "DELETE /subjects/{subject}", "DELETE /subjects/{subject}/versions/{version}",
		"PUT /config", "DELETE /config", "PUT /config/{subject}", "DELETE /config/{subject}",
		"PUT /mode", "PUT /mode/{subject}", "DELETE /mode/{subject}",
	},
}

var connectRoutes = map[forwardKind][]string{
	reads: {
		"GET /{$}", "GET /health", "GET /connectors", "GET /connectors/{name}", "GET /connectors/{name}/config", "GET /connectors/{name}/status",
		"GET /connectors/{name}/tasks", "GET /connectors/{name}/tasks/{task}/status", "GET /connectors/{name}/topics",
		"GET /connectors/{name}/offsets", "GET /connectors/{name}/snapshots", "GET /connector-plugins", "GET /connector-plugins/{plugin}/config",
		"GET /tables", "GET /tables/{name}",
	},
	validates: {"PUT /connector-plugins/{plugin}/config/validate"},
	changes: {
		"POST /connectors", "DELETE /connectors/{name}", "PUT /connectors/{name}/config", "PATCH /connectors/{name}/config",
		"PUT /connectors/{name}/pause", "PUT /connectors/{name}/resume", "PUT /connectors/{name}/stop", "POST /connectors/{name}/restart",
		"POST /connectors/{name}/tasks/{task}/restart", "PUT /connectors/{name}/topics/reset",
		"PATCH /connectors/{name}/offsets", "DELETE /connectors/{name}/offsets", "POST /connectors/{name}/snapshots",
		"POST /tables", "DELETE /tables/{name}",
	},
}

func (a *API) forwardRoutes() {
	a.registry = &service{name: "the schema registry", urls: a.cfg.RegistryURLs, probePath: "/config",
		advice: "set schema.registry.url, or pass --schema-registry-url to moldau console"}
	a.connect = &service{name: "Connect", probePath: "/connectors", advice: "set console.connect.url, or pass --connect-url to moldau console"}
	if a.cfg.ConnectURL != "" {
		a.connect.urls = []string{a.cfg.ConnectURL}
	}
	a.forwardTo(a.registry, "/registry", registryRoutes)
	a.forwardTo(a.connect, "/connect", connectRoutes)
}

func (a *API) forwardTo(s *service, prefix string, routes map[forwardKind][]string) {
	for kind, patterns := range routes {
		for _, pattern := range patterns {
			method, template, _ := strings.Cut(pattern, " ")
			a.mux.HandleFunc(method+" "+Prefix+prefix+template, func(w http.ResponseWriter, r *http.Request) {
				resp, err := a.forward(w, r, s, forwarded{kind: kind, method: method}, template)
				if err != nil {
					writeStatusError(w, err)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(resp.status)
				_, _ = w.Write(resp.body) // fails only if the client has gone
			})
		}
	}
}

// forward passes on the method, the path, the query and the body of a request, and no header.
func (a *API) forward(w http.ResponseWriter, r *http.Request, s *service, req forwarded, template string) (*serviceResponse, error) {
	if err := req.setTarget(r, template); err != nil {
		return nil, err
	}
	if a.cfg.ReadOnly && req.kind != reads {
		return nil, errReadOnly
	}
	c, err := a.acquire(r.Context())
	if err != nil {
		return nil, err
	}
	defer a.clients.release(c)
	if req.method != http.MethodGet {
		if req.body, err = readForwardedBody(w, r); err != nil {
			return nil, err
		}
	}
	if s == a.connect {
		return a.askConnect(r.Context(), c, req, template)
	}
	return s.do(r.Context(), c, req)
}

// setTarget builds the path from the route's template, so that a name stays one segment.
func (req *forwarded) setTarget(r *http.Request, template string) error {
	segments := strings.Split(strings.TrimSuffix(template, "{$}"), "/")
	for i, segment := range segments {
		if !strings.HasPrefix(segment, "{") {
			continue
		}
		name := r.PathValue(strings.Trim(segment, "{}"))
		parts, err := pathParts(name)
		if err != nil {
			return err
		}
		if len(parts) > 1 && len(policyOf(r.Context())) > 0 && strings.HasPrefix(template, "/connector") { // x/offsets could become that route
			return errAroundMasks
		}
		if len(parts) > 1 && req.method != http.MethodGet { // the lookup of x/versions could become a registration
			req.kind = changes
		}
		segments[i] = url.PathEscape(name)
	}
	if req.target = strings.Join(segments, "/"); r.URL.RawQuery != "" {
		req.target += "?" + r.URL.Query().Encode()
	}
	return nil
}

// pathParts splits a name as a proxy before the service may, which can decode it, even twice, and then
// follow it as a path. It fails if that would leave the route.
func pathParts(name string) ([]string, error) {
	decoded := strings.NewReplacer("%2e", ".", "%2f", "/", "%5c", "/", `\`, "/", ";", "/").Replace(strings.ToLower(name))
	parts := strings.Split(decoded, "/")
	if slices.Contains(parts, "..") || slices.Contains(parts, ".") {
		return nil, statusErrorf(http.StatusBadRequest, "a name in the path cannot be . or .., or have such a part")
	}
	return parts, nil
}

func readForwardedBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(bodyReadTimeout)) // not every writer has deadlines
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, forwardRequestBytesMax))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, statusErrorf(http.StatusRequestEntityTooLarge, "the request body is larger than %d MiB", forwardRequestBytesMax>>20)
	} else if err != nil {
		return nil, statusErrorf(http.StatusBadRequest, "cannot read the request body: %v", err)
	}
	return withoutBOM(body), nil
}

// connectGet decodes Connect's response to a GET of path, which may have a query. The caller needs
// the same rights as for /connect, but configs are not masked: they must not reach a response.
func (a *API) connectGet(ctx context.Context, c *call, path string, into any) error {
	resp, err := a.askConnect(ctx, c, forwarded{kind: reads, method: http.MethodGet, target: path}, "")
	if err != nil {
		return err
	}
	if resp.status != http.StatusOK {
		var failure httpserver.Error
		_ = json.Unmarshal(resp.body, &failure) // the status says enough
		return statusErrorf(resp.status, "Connect responded with status %d: %s", resp.status, failure.Message)
	}
	if err := json.Unmarshal(resp.body, into); err != nil {
		return statusErrorf(http.StatusBadGateway, "Connect's response is not what its API describes: %v", err)
	}
	return nil
}
