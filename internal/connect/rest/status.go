package rest

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
)

func (a *api) statusRoutes() {
	route(a, "GET", "/connectors/{connector}/status", 200, "Get the status of a connector and its tasks", func(ctx context.Context, w *worker.Worker, in *named) (*reply[ConnectorStatus], error) {
		return ok(status(ctx, w, in.Name))
	})
	route(a, "GET", "/connectors/{connector}/tasks/{task}/status", 200, "Get the status of a task", taskStatus)
	route(a, "POST", "/connectors/{connector}/restart", 204, "Restart a connector, its tasks, or those that have failed", restart)
	route(a, "POST", "/connectors/{connector}/tasks/{task}/restart", 204, "Restart a task", restartTask)
	route(a, "GET", "/connectors/{connector}/topics", 200, "List the topics that a connector has used", func(ctx context.Context, w *worker.Worker, in *named) (*reply[map[string]Topics], error) {
		topics, err := w.Topics(ctx, in.Name)
		return ok(map[string]Topics{in.Name: {topics}}, err)
	})
	route(a, "PUT", "/connectors/{connector}/topics/reset", 202, "Forget the topics that a connector has used", func(ctx context.Context, w *worker.Worker, in *named) (*struct{}, error) {
		return noBody(w.ResetTopics(ctx, in.Name))
	})
}

func status(ctx context.Context, w *worker.Worker, name string) (ConnectorStatus, error) {
	c, err := w.Connector(ctx, name)
	if err != nil {
		return ConnectorStatus{}, err
	}
	statuses, err := w.Statuses(ctx, c)
	if err != nil {
		return ConnectorStatus{}, err
	}
	return statusOf(c, statuses[0]), nil
}

func statusOf(c worker.Connector, s worker.Status) ConnectorStatus {
	state := func(s store.Status) State { return State{s.State, s.WorkerID, s.Version, s.Trace} }
	status := ConnectorStatus{Name: c.Name, Connector: state(s.Connector), Tasks: []TaskStatus{}, Type: typeOf(c), Warnings: c.Warnings}
	for i, task := range s.Tasks {
		status.Tasks = append(status.Tasks, TaskStatus{i, state(task), task.Progress})
	}
	return status
}

type namedTask struct {
	Name string `path:"connector"`
	Task string `path:"task"`
}

func (t *namedTask) number() (int, error) {
	n, err := strconv.Atoi(t.Task)
	if err != nil || n < 0 {
		return 0, t.notFound()
	}
	return n, nil
}

func (t *namedTask) notFound() error {
	return failure(http.StatusNotFound, "connector %s has no task %s", t.Name, t.Task)
}

func taskStatus(ctx context.Context, w *worker.Worker, in *namedTask) (*reply[TaskStatus], error) {
	n, err := in.number()
	if err != nil {
		return nil, err
	}
	s, err := status(ctx, w, in.Name)
	if err != nil {
		return nil, err
	}
	if n >= len(s.Tasks) {
		return nil, in.notFound()
	}
	return ok(s.Tasks[n], nil)
}

func restartTask(ctx context.Context, w *worker.Worker, in *namedTask) (*struct{}, error) {
	n, err := in.number()
	if err == nil {
		_, err = w.Restart(ctx, in.Name, store.Restart{Task: &n})
	}
	return noBody(err)
}

type restartRequest struct {
	Name         string `path:"connector"`
	IncludeTasks string `query:"includeTasks" doc:"With true, the tasks are restarted too"`
	OnlyFailed   string `query:"onlyFailed" doc:"With true, only what has failed is restarted"`
}

func restart(ctx context.Context, w *worker.Worker, in *restartRequest) (*replyWithStatus[*ConnectorStatus], error) {
	c, err := w.Connector(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	r := store.Restart{IncludeTasks: strings.EqualFold(in.IncludeTasks, "true"), OnlyFailed: strings.EqualFold(in.OnlyFailed, "true")}
	s, err := w.Restart(ctx, in.Name, r)
	if !r.IncludeTasks && !r.OnlyFailed {
		return &replyWithStatus[*ConnectorStatus]{Status: http.StatusNoContent}, err
	}
	return &replyWithStatus[*ConnectorStatus]{Status: http.StatusAccepted, Body: new(statusOf(c, s))}, err
}
