package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

const (
	requestTimeout  = 15 * time.Second // of a route that does not stream
	bodyReadTimeout = time.Minute
	abandonedGrace  = 500 * time.Millisecond
)

// An operation describes a route in the OpenAPI document.
type operation struct {
	method, path string // the path is below Prefix
	id, tag      string
	summary      string
	status       int   // of a success; the default is 200
	bodyBytesMax int64 // the default is 1 MiB
}

func (o operation) changes() bool { return o.method != http.MethodGet }

func (o operation) describe() huma.Operation {
	return huma.Operation{
		Method: o.method, Path: Prefix + o.path, OperationID: o.id, Tags: []string{o.tag}, Summary: o.summary,
		DefaultStatus: o.status, MaxBodyBytes: o.bodyBytesMax, BodyReadTimeout: bodyReadTimeout,
		RejectUnknownQueryParameters: o.changes(), // or ?dry_run=true would make the change
	}
}

// workContext bounds a handler. Cancelling a Kafka request closes a connection that other requests
// share, so a read that its client has abandoned gets a moment to finish. A change is not abandoned.
func (o operation) workContext(request context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request), requestTimeout)
	if o.changes() {
		return ctx, cancel
	}
	stop := context.AfterFunc(request, func() { time.AfterFunc(abandonedGrace, cancel) })
	return ctx, func() {
		stop()
		cancel()
	}
}

// response is the output of every route that responds with JSON. The compiler emits all of
// huma.Register for each pair of input and output types, so the routes share this one.
type response struct{ Body any }

// A dryRunField is the field dry_run of a request. It rejects null, which would make the change.
type dryRunField bool

// UnmarshalJSON implements json.Unmarshaler.
func (f *dryRunField) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return errors.New("dry_run is null; send true for the plan, or false for the change")
	}
	return json.Unmarshal(data, (*bool)(f))
}

// A previewer is the input of a change that can be a dry run, which the read-only mode allows.
type previewer interface{ dryRun() bool }

// route registers a handler that responds with JSON.
func route[In, Out any](a *API, op operation, handle func(context.Context, *call, *In) (*Out, error)) {
	described := op.describe()
	status := cmp.Or(op.status, http.StatusOK)
	described.Responses = map[string]*huma.Response{strconv.Itoa(status): a.jsonResponse(http.StatusText(status), new(Out))}
	huma.Register(a.huma, described, func(ctx context.Context, in *In) (*response, error) {
		var out response
		err := a.run(ctx, op, in, func(ctx context.Context, c *call) (err error) {
			out.Body, err = handle(ctx, c, in)
			return err
		})
		return &out, err
	})
}

// emptyRoute registers a handler that responds with status 204.
func emptyRoute[In any](a *API, op operation, handle func(context.Context, *call, *In) error) {
	huma.Register(a.huma, op.describe(), func(ctx context.Context, in *In) (*struct{}, error) {
		return nil, a.run(ctx, op, in, func(ctx context.Context, c *call) error { return handle(ctx, c, in) })
	})
}

// run calls the handler of a route, if a broker responds. Errors go through toStatusError.
func (a *API) run(ctx context.Context, op operation, in any, handle func(context.Context, *call) error) error {
	if p, ok := in.(previewer); a.cfg.ReadOnly && op.changes() && !(ok && p.dryRun()) {
		return errReadOnly
	}
	c, err := a.acquire(ctx)
	if err != nil {
		return toStatusError(err)
	}
	defer a.clients.release(c)
	if err := c.survey(ctx); err != nil {
		return toStatusError(err)
	}
	ctx, cancel := op.workContext(ctx)
	defer cancel()
	if err := handle(ctx, c); err != nil {
		return toStatusError(err)
	}
	return nil
}
