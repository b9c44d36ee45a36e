package rest

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/connect/worker"
)

type namedLogger struct {
	Logger string `path:"logger"`
}

func (a *api) loggerRoutes() {
	route(a, "GET", "/admin/loggers", 200, "List the loggers that have a level", func(_ context.Context, w *worker.Worker, _ *struct{}) (*reply[map[string]worker.LoggerLevel], error) {
		return ok(w.Loggers.All(), nil)
	})
	route(a, "GET", "/admin/loggers/{logger}", 200, "Get a logger's level", func(_ context.Context, w *worker.Worker, in *namedLogger) (*reply[worker.LoggerLevel], error) {
		level, known := w.Loggers.All()[in.Logger]
		if !known {
			return nil, failure(http.StatusNotFound, "logger %s has no level of its own", in.Logger)
		}
		return ok(level, nil)
	})
	route(a, "PUT", "/admin/loggers/{logger}", 200, "Set the level of a logger and those below it", setLevel)
}

type levelRequest struct {
	Logger string `path:"logger"`
	Scope  string `query:"scope" doc:"With cluster, all running workers set the level"`
	JSONBody
}

func setLevel(ctx context.Context, w *worker.Worker, in *levelRequest) (*replyWithStatus[[]string], error) {
	var body Config
	if err := in.decode(&body); err != nil {
		return nil, err
	}
	level, set := body.Values()["level"]
	if !set {
		return nil, failure(http.StatusBadRequest, `the body has no level; send {"level": "DEBUG"}`)
	}
	if strings.EqualFold(in.Scope, "cluster") {
		return &replyWithStatus[[]string]{Status: http.StatusNoContent}, w.SetClusterLoggerLevel(ctx, in.Logger, level)
	}
	affected, err := w.Loggers.Set(in.Logger, level)
	slices.Sort(affected)
	return &replyWithStatus[[]string]{Status: http.StatusOK, Body: affected}, err
}
