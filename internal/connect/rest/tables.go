package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/connect/tables"
	"github.com/moldau/moldau/internal/connect/worker"
)

// Origin is the URL under which a request has reached the worker. It is exported as JSONBody is.
type Origin struct{ url string }

// Resolve implements huma.Resolver.
func (o *Origin) Resolve(ctx huma.Context) []error {
	if o.url = "http://" + ctx.Host(); ctx.TLS() != nil {
		o.url = "https://" + ctx.Host()
	}
	return nil
}

func (o Origin) baseURL() string { return o.url }

type listTablesRequest struct {
	Origin
	Topic string `query:"topic" doc:"Only the tables that this topic feeds"`
}

type createTableRequest struct {
	Origin
	JSONBody
}

type tableRequest struct {
	Origin
	Name string `path:"table"`
}

type removeTableRequest struct {
	Origin
	Name  string `path:"table"`
	Purge bool   `query:"purge" doc:"With true, the table's files are erased too"`
}

func (a *api) tableRoutes(s *tables.Service) {
	route(a, "GET", "/tables", 200, "List tables", withView(s, func(ctx context.Context, v *tables.View, in listTablesRequest) (*reply[[]tables.Info], error) {
		return ok(v.List(ctx, in.Topic))
	}))
	route(a, "POST", "/tables", 201, "Keep a topic as a table", withView(s, createTable))
	route(a, "POST", "/tables/validate", 204, "Check a request for a table", withView(s, validateTable))
	route(a, "GET", "/tables/{table}", 200, "Describe a table", withView(s, func(ctx context.Context, v *tables.View, in tableRequest) (*reply[tables.Info], error) {
		return ok(v.Describe(ctx, in.Name))
	}))
	route(a, "DELETE", "/tables/{table}", 204, "Stop writing a table", withView(s, func(ctx context.Context, v *tables.View, in removeTableRequest) (*struct{}, error) {
		return noBody(v.Remove(ctx, in.Name, in.Purge))
	}))
}

func withView[In interface{ baseURL() string }, Out any](s *tables.Service, handle func(context.Context, *tables.View, In) (*Out, error)) func(context.Context, *worker.Worker, *In) (*Out, error) {
	return func(ctx context.Context, w *worker.Worker, in *In) (*Out, error) {
		v, err := s.View(ctx, w, (*in).baseURL())
		if err != nil {
			return nil, err
		}
		return handle(ctx, v, *in)
	}
}

// request refuses unknown fields, since a misspelt choice would be made automatically.
func (in createTableRequest) request() (request tables.Request, _ error) {
	var body json.RawMessage
	if err := in.decode(&body); err != nil {
		return request, err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&request); err != nil {
		return request, failure(http.StatusBadRequest, "cannot parse the request body: %v", err)
	}
	return request, nil
}

func createTable(ctx context.Context, v *tables.View, in createTableRequest) (*reply[tables.Created], error) {
	request, err := in.request()
	if err != nil {
		return nil, err
	}
	return ok(v.Create(ctx, request))
}

func validateTable(ctx context.Context, v *tables.View, in createTableRequest) (*struct{}, error) {
	request, err := in.request()
	if err != nil {
		return nil, err
	}
	return noBody(v.Validate(ctx, request))
}
