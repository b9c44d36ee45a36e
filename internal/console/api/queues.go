package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) queueRoutes() {
	const tag = "Queues"
	route(a, operation{method: http.MethodGet, path: "/queues", id: "listQueues", tag: tag, summary: "List queues (share groups) with their lag and settings"}, listQueues)
	route(a, operation{method: http.MethodGet, path: "/queues/{queue}", id: "getQueue", tag: tag, summary: "Describe a queue"}, getQueue)
	emptyRoute(a, operation{method: http.MethodDelete, path: "/queues/{queue}", id: "deleteQueue", tag: tag, summary: "Delete a queue that has no members; its topics and configs stay"}, deleteQueue)
	route(a, operation{method: http.MethodGet, path: "/queues/{queue}/dead-letters", id: "listDeadLetters", tag: tag, summary: "List a queue's dead letters"}, a.listDeadLetters)
	route(a, operation{method: http.MethodPost, path: "/queues/{queue}/redrive", id: "redrive", tag: tag, summary: "Write dead letters back to the partitions that they came from"}, a.redrive)
}

// InQueue is embedded in the input of a route below /queues/{queue}.
type InQueue struct {
	Queue string `path:"queue" doc:"The queue's name."`
}

type queueList struct {
	Queues []admin.Queue `json:"queues" doc:"Those that the caller may describe, sorted by name."`
	Partial
}

func listQueues(ctx context.Context, c *call, _ *struct{}) (*queueList, error) {
	queues, err := admin.DescribeQueues(ctx, c.client)
	if err := c.checkListed(len(queues), err); err != nil {
		return nil, err
	}
	list := &queueList{Queues: []admin.Queue{}}
	var groups []*admin.Group
	for _, q := range queues {
		list.Queues, groups = append(list.Queues, *q), append(groups, q.Group)
	}
	list.Partial = c.partial(err, admin.HideForbiddenTopics(ctx, c.anyBroker(), groups), readLagSeconds(ctx, c, groups))
	return list, nil
}

type queueDetail struct {
	admin.Queue
	Advice string       `json:"advice" doc:"How its settings lose records or stall it; empty if they do not."`
	Rights admin.Rights `json:"rights" nullable:"true" doc:"The caller's operations on the group; null if unknown."`
	// Incomplete is Partial.Warnings. Under that name the OpenAPI document would drop it for Queue.Warnings.
	Incomplete []string `json:"warnings" doc:"The brokers that are down, and what else could not be read."`
}

func getQueue(ctx context.Context, c *call, in *InQueue) (*queueDetail, error) {
	g, err := findGroup(ctx, c, admin.DescribeShareGroups, in.Queue)
	if err != nil {
		return nil, err
	}
	q, groups := admin.Queue{Group: g}, []*admin.Group{g}
	err = errors.Join(admin.ReadLag(ctx, c.client, groups), q.Inspect(ctx, c.client), readLagSeconds(ctx, c, groups))
	return &queueDetail{q, q.Warning(), admin.GroupRights(ctx, c.client, g), c.partial(err).Warnings}, nil
}

func deleteQueue(ctx context.Context, c *call, in *InQueue) error {
	return removeGroup(ctx, c, admin.DescribeShareGroups, in.Queue)
}
