package rest

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
)

type named struct {
	Name string `path:"connector"`
}

type namedWithBody struct {
	Name string `path:"connector"`
	JSONBody
}

func (a *api) connectorRoutes() {
	route(a, "GET", "/connectors", 200, "List connectors", listConnectors)
	route(a, "POST", "/connectors", 201, "Create a connector", createConnector)
	route(a, "GET", "/connectors/{connector}", 200, "Describe a connector", func(ctx context.Context, w *worker.Worker, in *named) (*reply[ConnectorInfo], error) {
		c, err := w.Connector(ctx, in.Name)
		return ok(infoOf(c), err)
	})
	route(a, "DELETE", "/connectors/{connector}", 204, "Delete a connector", func(ctx context.Context, w *worker.Worker, in *named) (*struct{}, error) {
		return noBody(w.Delete(ctx, in.Name))
	})
	route(a, "GET", "/connectors/{connector}/config", 200, "Get a connector's config", func(ctx context.Context, w *worker.Worker, in *named) (*reply[map[string]string], error) {
		c, err := w.Connector(ctx, in.Name)
		return ok(c.Config, err)
	})
	route(a, "PUT", "/connectors/{connector}/config", 200, "Create a connector or replace its config", putConfig)
	route(a, "PATCH", "/connectors/{connector}/config", 200, "Change some of a connector's config", patchConfig)
	route(a, "POST", "/connectors/{connector}/config/compare", 200, "Compare settings, such as secrets, with those of a connector", compareConfig)
	route(a, "GET", "/connectors/{connector}/tasks", 200, "List a connector's tasks", listTasks)
	a.targetRoute("pause", 202, store.Paused, "Pause a connector")
	a.targetRoute("resume", 202, store.Started, "Resume a paused or stopped connector")
	a.targetRoute("stop", 204, store.Stopped, "Stop a connector, so that its offsets can be changed")
}

func (a *api) targetRoute(verb string, status int, target store.Target, summary string) {
	route(a, "PUT", "/connectors/{connector}/"+verb, status, summary, func(ctx context.Context, w *worker.Worker, in *named) (*struct{}, error) {
		return noBody(w.SetTarget(ctx, in.Name, target))
	})
}

func typeOf(c worker.Connector) string { return cmp.Or(string(c.Kind), "unknown") }

func infoOf(c worker.Connector) ConnectorInfo {
	info := ConnectorInfo{Name: c.Name, Config: c.Config, Tasks: make([]store.ID, c.Tasks), Type: typeOf(c)}
	for i := range info.Tasks {
		info.Tasks[i] = store.ID{Connector: c.Name, Task: i}
	}
	return info
}

// storedInfo describes a connector to the user who has sent its config.
func storedInfo(c worker.Connector) ConnectorInfo {
	info := infoOf(c)
	info.Warnings = c.Warnings
	return info
}

type listRequest struct {
	Expand []string `query:"expand,explode" doc:"With status, info or target, the response is an object with these for each connector"`
}

func listConnectors(ctx context.Context, w *worker.Worker, in *listRequest) (*reply[any], error) {
	connectors, err := w.Connectors(ctx)
	var statuses []worker.Status
	if err == nil && slices.Contains(in.Expand, "status") {
		statuses, err = w.Statuses(ctx, connectors...)
	}
	names, expanded := []string{}, map[string]Expanded{}
	for i, c := range connectors {
		var e Expanded
		if statuses != nil {
			e.Status = new(statusOf(c, statuses[i]))
		}
		if slices.Contains(in.Expand, "info") {
			e.Info = new(infoOf(c))
		}
		if slices.Contains(in.Expand, "target") {
			e.Target = &Target{State: cmp.Or(c.Target, store.Started), Reason: c.StopReason}
		}
		names, expanded[c.Name] = append(names, c.Name), e
	}
	if len(in.Expand) == 0 {
		return ok[any](names, err)
	}
	return ok[any](expanded, err)
}

var initialStates = map[string]store.Target{"": "", "RUNNING": store.Started, "PAUSED": store.Paused, "STOPPED": store.Stopped}

func createConnector(ctx context.Context, w *worker.Worker, in *JSONBody) (*replyWithStatus[ConnectorInfo], error) {
	var req CreateRequest
	if err := in.decode(&req); err != nil {
		return nil, err
	}
	target, known := initialStates[strings.ToUpper(req.InitialState)]
	switch {
	case !known:
		return nil, failure(http.StatusBadRequest, "initial_state %q is not one of RUNNING, PAUSED, STOPPED", req.InitialState)
	case req.Config == nil:
		return nil, failure(http.StatusBadRequest, `the body has no "config"; send {"name": "...", "config": {...}}`)
	}
	c, err := w.Create(ctx, strings.TrimSpace(req.Name), req.Config.Values(), target)
	return created(c), err
}

func created(c worker.Connector) *replyWithStatus[ConnectorInfo] {
	c.Tasks = 0 // as in Kafka's response: none has been started yet
	return &replyWithStatus[ConnectorInfo]{Status: http.StatusCreated, Location: "/connectors/" + url.PathEscape(c.Name), Body: storedInfo(c)}
}

func putConfig(ctx context.Context, w *worker.Worker, in *namedWithBody) (*replyWithStatus[ConnectorInfo], error) {
	var config Config
	if err := in.decode(&config); err != nil {
		return nil, err
	}
	c, isNew, err := w.Put(ctx, in.Name, config.Values())
	if isNew {
		return created(c), err
	}
	return &replyWithStatus[ConnectorInfo]{Status: http.StatusOK, Body: storedInfo(c)}, err
}

func patchConfig(ctx context.Context, w *worker.Worker, in *namedWithBody) (*reply[ConnectorInfo], error) {
	var patch Config
	if err := in.decode(&patch); err != nil {
		return nil, err
	}
	c, err := w.Patch(ctx, in.Name, patch)
	return ok(storedInfo(c), err)
}

func compareConfig(ctx context.Context, w *worker.Worker, in *namedWithBody) (*reply[Comparison], error) {
	var config Config
	if err := in.decode(&config); err != nil {
		return nil, err
	}
	different, err := w.Compare(ctx, in.Name, config.Values())
	return ok(Comparison{Different: different}, err)
}

func listTasks(ctx context.Context, w *worker.Worker, in *named) (*reply[[]TaskInfo], error) {
	c, err := w.Connector(ctx, in.Name)
	tasks := []TaskInfo{}
	for _, id := range infoOf(c).Tasks {
		tasks = append(tasks, TaskInfo{id, c.Config})
	}
	return ok(tasks, err)
}
