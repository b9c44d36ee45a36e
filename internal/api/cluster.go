package api

import (
	"context"
	"net/http"

	"github.com/moldau/moldau/internal/admin"
)

func (a *API) clusterRoutes() {
	route(a, operation{method: http.MethodGet, path: "/cluster/health", id: "getHealth", tag: "Cluster", summary: "Check the cluster's health"}, getHealth)
}

func getHealth(ctx context.Context, c *call, _ *struct{}) (*admin.Health, error) {
	broker, err := c.broker(ctx)
	if err != nil {
		return nil, err
	}
	return admin.CheckHealth(ctx, c.client, broker)
}
