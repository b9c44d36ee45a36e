package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// requestTimeout bounds a route that does not stream.
const requestTimeout = 15 * time.Second

// An operation describes a route in the OpenAPI document.
type operation struct {
	method, path string // the path is below Prefix
	id, tag      string
	summary      string
	status       int   // of a success; the default is 200
	bodyBytesMax int64 // the default is 1 MiB
	// harmless marks a POST that changes nothing, which the read-only mode allows.
	harmless bool
}

func (o operation) changes() bool { return o.method != http.MethodGet && !o.harmless }

func (o operation) describe() huma.Operation {
	return huma.Operation{
		Method: o.method, Path: Prefix + o.path, OperationID: o.id, Tags: []string{o.tag}, Summary: o.summary,
		DefaultStatus: o.status, MaxBodyBytes: o.bodyBytesMax, BodyReadTimeout: time.Minute,
	}
}

type response[Body any] struct{ Body *Body }

// route registers a handler that responds with JSON. Its errors go through toStatusError.
func route[In, Out any](a *API, op operation, handle func(context.Context, *call, *In) (*Out, error)) {
	huma.Register(a.huma, op.describe(), func(ctx context.Context, in *In) (*response[Out], error) {
		if op.changes() && a.cfg.ReadOnly {
			return nil, errReadOnly
		}
		c, err := a.acquire(ctx)
		if err != nil {
			return nil, toStatusError(err)
		}
		defer a.clients.release(c)
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		out, err := handle(ctx, c, in)
		if err != nil {
			return nil, toStatusError(err)
		}
		return &response[Out]{out}, nil
	})
}
