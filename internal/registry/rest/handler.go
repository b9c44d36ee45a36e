package rest

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry/election"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/registry/store"
)

const (
	mediaType = "application/vnd.schemaregistry.v1+json"
	// requestTimeout outlasts a change of writer.
	requestTimeout = 30 * time.Second
)

// A Backend is an instance that has read its topic.
type Backend struct {
	Store  *store.Store
	Member *election.Member
}

// Config configures the API.
type Config struct {
	// Await returns the backend once there is one.
	Await     func(context.Context) (Backend, error)
	ClusterID func(context.Context) (string, error)
	// Peers forwards writes. If Encrypted is set, they go to https URLs only.
	Peers     http.RoundTripper
	Encrypted bool

	Topic, Group, Version string
	Logger                *slog.Logger
}

type api struct {
	Config
	routes []route
}

// Handler returns the API. If requests have an httpserver.Caller, its rights decide.
func Handler(cfg Config) http.Handler { return &api{cfg, routes()} }

func (a *api) ServeHTTP(w http.ResponseWriter, hr *http.Request) {
	ctx, cancel := context.WithTimeout(hr.Context(), requestTimeout)
	defer cancel()
	r := &request{api: a, ctx: ctx, http: hr, query: hr.URL.Query(), caller: httpserver.CallerOf(ctx)}
	r.memory = parseMemory{ctx: ctx, hold: budget.Memory.Hold(ctx)}
	result, err := r.serve()
	r.memory.hold.Release()
	if err != nil {
		rejection, ok := errors.AsType[*state.Error](err)
		if !ok {
			rejection = &state.Error{Code: state.TimedOut, Message: err.Error()}
		}
		result = response{rejection.Code.Status(), encode(rejection)}
	}
	resp, ok := result.(response)
	if !ok {
		resp = response{http.StatusOK, encode(result)}
	}
	if accept := hr.Header.Get("Accept"); strings.Contains(accept, "application/json") && !strings.Contains(accept, mediaType) {
		w.Header().Set("Content-Type", "application/json")
	} else {
		w.Header().Set("Content-Type", mediaType)
	}
	w.WriteHeader(resp.status)
	_, _ = w.Write(resp.body)
}

// A response is the result of a route that is not a value to encode.
type response struct {
	status int
	body   []byte
}

func encode(value any) []byte {
	body, _ := json.Marshal(value) // the values have no type that can fail
	return body
}

func (r *request) serve() (any, error) {
	route, err := r.match()
	if err == nil {
		err = checkQuery(r.http.Method, r.query)
	}
	if err != nil {
		return nil, err
	}
	if r.body, err = io.ReadAll(r.http.Body); err != nil {
		if _, large := errors.AsType[*http.MaxBytesError](err); large {
			return nil, state.BodyTooLarge.Errorf("the request body has more than %d bytes", httpserver.BodyBytesMax)
		}
		return nil, state.BadRequest.Errorf("cannot read the request body: %v", err)
	}
	if r.Backend, err = r.api.Await(r.ctx); err != nil {
		return nil, err
	}
	if route.kind == writes {
		return r.write(route)
	}
	return r.read(route)
}

// read runs a route, and once more after catching up if it has missed something: the client may have
// written that through another instance. If catching up fails, a 404 could be wrong, so there is none.
func (r *request) read(route route) (any, error) {
	if route.kind == reads {
		result, err := r.run(route, r.Store.State())
		if !mayBeStale(err) {
			return result, err
		}
	}
	if err := r.Store.CatchUp(r.ctx); err != nil {
		return nil, err
	}
	return r.run(route, r.Store.State())
}

// mayBeStale reports whether a version that is not read yet could explain err: the one that was asked
// for, one that is referred to, or one that gives the caller the right to see an id.
func mayBeStale(err error) bool {
	e, ok := errors.AsType[*state.Error](err)
	return ok && (e.Code.Status() == http.StatusNotFound || e.Code == state.InvalidSchema || e.Code == state.Forbidden)
}

func (r *request) run(route route, s *state.State) (any, error) {
	r.state, r.records = s.Within(r.memory.reserve), nil
	result, err := route.run(r)
	if r.memory.refused != nil {
		r.records = nil
		return nil, r.memory.refused
	}
	return result, err
}

// match finds the route, and sets the request's context and parameters. Empty segments are ignored.
func (r *request) match() (route, error) {
	segments := strings.FieldsFunc(r.http.URL.EscapedPath(), func(c rune) bool { return c == '/' })
	for i := range segments {
		segments[i], _ = url.PathUnescape(segments[i]) // EscapedPath is valid
	}
	if len(segments) > 2 && segments[0] == "contexts" {
		if r.context = contextName(segments[1]); strings.Contains(r.context, ":") {
			return route{}, state.BadRequest.Errorf("the name of context %q cannot have a colon", r.context)
		}
		segments = segments[2:]
	}
	method := strings.Replace(r.http.Method, http.MethodHead, http.MethodGet, 1)
	err := state.NotFound.Errorf("the registry has no resource %s", r.http.URL.EscapedPath())
	for _, route := range r.api.routes {
		if params, ok := route.match(segments); ok && route.method == method {
			r.params = params
			return route, nil
		} else if ok {
			err = state.MethodNotAllowed.Errorf("%s does not take %s", r.http.URL.EscapedPath(), r.http.Method)
		}
	}
	return route{}, err
}

// contextName accepts "staging", ".staging" and ":.staging:".
func contextName(text string) string {
	return "." + strings.TrimPrefix(strings.Trim(text, ":"), ".")
}
