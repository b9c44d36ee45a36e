package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
)

type request struct {
	Backend
	api     *api
	ctx     context.Context
	http    *http.Request
	caller  *httpserver.Caller // nil without a login
	context string             // of a path that starts with /contexts/NAME, or ""
	params  map[string]string
	query   url.Values
	body    []byte
	memory  parseMemory

	// These belong to one run of the route.
	state   *state.State
	records []state.Record
}

// qualify returns the full form of a subject, a scope or a prefix that the request names.
func (r *request) qualify(name string) string {
	if strings.HasPrefix(name, state.AnyContext) {
		return name
	}
	return schema.Qualify(cmp.Or(r.context, schema.DefaultContext), name)
}

// subject returns the subject of the path, or the one that it is an alias of, if the caller has a
// right to it.
func (r *request) subject(need right) (string, error) {
	subject := r.state.Resolve(r.qualify(r.params["subject"]))
	return subject, r.allow(need, subject)
}

// version returns the version of the path, or 0 if the route has none.
func (r *request) version() (int, error) {
	text, ok := r.params["version"]
	if !ok {
		return 0, nil
	} else if strings.EqualFold(text, "latest") || text == "-1" {
		return state.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 {
		return 0, state.InvalidVersion.Errorf(`version %q is not valid; use a number from 1 to 2147483647, or "latest"`, text)
	}
	return int(number), nil
}

func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// decode decodes the body as JSON, whatever media type the client has declared.
func (r *request) decode(into any) error {
	body := bytes.TrimSpace(bytes.TrimPrefix(r.body, []byte("\ufeff")))
	if len(body) == 0 || string(body) == "null" {
		return state.Unprocessable.Errorf("the request needs a JSON object as its body")
	}
	if err := json.Unmarshal(body, into); err != nil {
		return state.DecodeError(err)
	}
	return nil
}

// page returns the part of a list that the parameters offset and limit select. It is never nil.
func page[T any](r *request, list []T) ([]T, error) {
	offset, err := strconv.Atoi(cmp.Or(r.query.Get("offset"), "0"))
	if err != nil || offset < 0 {
		return nil, state.BadRequest.Errorf("offset must be a number, 0 or more")
	}
	limit, err := strconv.Atoi(cmp.Or(r.query.Get("limit"), "-1"))
	if err != nil {
		return nil, state.BadRequest.Errorf("limit must be a number; -1 is no limit")
	}
	if list = list[min(offset, len(list)):]; limit > 0 {
		list = list[:min(limit, len(list))]
	}
	return append([]T{}, list...), nil
}

func each[T any](versions []*state.Version, of func(*state.Version) T) []T {
	list := make([]T, len(versions))
	for i, v := range versions {
		list[i] = of(v)
	}
	return list
}
