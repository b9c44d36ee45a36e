package console

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/console/api"
)

// What the tests with brokers need. They are in package console_test, because brokers import this one.

func (c *Console) SetRecheckInterval(d time.Duration) { c.recheckInterval = d }

// AddRoute serves GET path below the API's prefix, with the context that the API's routes get.
func (c *Console) AddRoute(path string, handle func(context.Context, http.ResponseWriter)) {
	c.routes().Huma().Adapter().Handle(&huma.Operation{Method: http.MethodGet, Path: api.Prefix + path}, func(ctx huma.Context) {
		handle(ctx.Context(), ctx.BodyWriter().(http.ResponseWriter))
	})
}
