package api

import (
	"context"
	"net/http"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) flowRoutes() {
	route(a, operation{method: http.MethodGet, path: "/flow", id: "getFlow", tag: "Cluster",
		summary: "Get the graph of producers, connectors, topics, groups, queues and Streams applications"}, a.getFlow)
}

type flowInput struct {
	Topic string `query:"topic" maxLength:"249" doc:"Only this topic's writers and readers, and the other topics of the applications and queues among them."`
}

func (a *API) getFlow(ctx context.Context, c *call, in *flowInput) (*admin.Flow, error) {
	if in.Topic != "" {
		if _, err := fetchTopic(ctx, c.anyBroker(), in.Topic); err != nil {
			return nil, err
		}
	}
	opts := admin.FlowOptions{Topic: in.Topic, OwnClientID: clientID}
	if a.cfg.ConnectURL != "" {
		opts.Connectors = func(ctx context.Context) ([]admin.FlowConnector, error) { return a.flowConnectors(ctx, c) }
	}
	flow, err := admin.ReadFlow(ctx, c.client, c.anyBroker(), opts)
	if flow == nil {
		return nil, err
	}
	flow.Warnings = appendWarnings(flow.Warnings, err)
	return flow, nil
}
