package api

import (
	"context"
	"net/http"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/wire"
)

func (a *API) historyRoutes() {
	route(a, operation{method: http.MethodGet, path: "/history", id: "getHistory", tag: "Cluster",
		summary: "Get the last hour of throughput, latency and lag"}, a.getHistory)
	route(a, operation{method: http.MethodGet, path: "/topics/{topic}/history", id: "getTopicHistory", tag: "Topics",
		summary: "Get the last hour of a topic's throughput"}, a.getTopicHistory)
	route(a, operation{method: http.MethodGet, path: "/groups/{group}/history", id: "getGroupHistory", tag: "Groups",
		summary: "Get the last hour of the lag of a group or a queue"}, a.getGroupHistory)
}

func (a *API) getHistory(ctx context.Context, c *call, _ *struct{}) (*admin.History, error) {
	return a.history(ctx, c, wire.HistoryQuery{Scope: wire.HistoryOfBroker})
}

func (a *API) getTopicHistory(ctx context.Context, c *call, in *InTopic) (*admin.History, error) {
	if _, err := fetchTopic(ctx, c.anyBroker(), in.Topic); err != nil {
		return nil, err
	}
	return a.history(ctx, c, wire.HistoryQuery{Scope: wire.HistoryOfTopic, Name: in.Topic})
}

func (a *API) getGroupHistory(ctx context.Context, c *call, in *InGroup) (*admin.History, error) {
	if _, err := findGroup(ctx, c, admin.DescribeGroups, in.Group); err != nil {
		return nil, err
	}
	return a.history(ctx, c, wire.HistoryQuery{Scope: wire.HistoryOfGroup, Name: in.Group})
}

// history returns that of the brokers, or else what has been sampled for the caller.
func (a *API) history(ctx context.Context, c *call, q wire.HistoryQuery) (*admin.History, error) {
	h, warnings, err := admin.ReadHistory(ctx, c.client, c.anyBroker(), q)
	if h != nil || err != nil {
		return h, err
	}
	if h, err = a.sampler.History(ctx, c.client, c.caller.Key, q); h == nil {
		return nil, err
	}
	h.Warnings = appendWarnings(warnings, err)
	return h, nil
}
