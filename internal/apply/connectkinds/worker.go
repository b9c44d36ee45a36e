package connectkinds

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
)

const (
	nameSetting  = "name"
	classSetting = "connector.class"
)

// The states of a connector, as the files have them.
const (
	running = "running"
	paused  = "paused"
	stopped = "stopped"
)

// A stored is a connector that a worker has.
type stored struct {
	config     map[string]string // as the worker returns it
	state      string
	stopReason string // set if a worker has stopped it
	compares   bool   // the worker masks secrets, and compares them
}

// A worker is one reading of a Connect cluster.
type worker struct {
	cluster    *apply.Cluster
	connectors map[string]*stored
	passwords  map[string][]string // by class, the settings that it defines as secrets
}

func readWorker(ctx context.Context, c *apply.Cluster) (*worker, error) {
	if c.Connect == nil {
		return nil, fmt.Errorf("%w: no Connect worker is known; name it with --connect-url", apply.ErrAbsent)
	}
	var server rest.ServerInfo
	if err := c.Connect(ctx, http.MethodGet, "/", nil, &server); err != nil {
		return nil, err
	}
	if err := c.CheckServer(ctx, "the Connect worker", server.KafkaClusterID); err != nil {
		return nil, fmt.Errorf("%w; check --connect-url", err)
	}
	// Asked for both at once, Apache Kafka leaves out a connector that has no status yet.
	var infos, statuses map[string]rest.Expanded
	if err := c.Connect(ctx, http.MethodGet, "/connectors?expand=info&expand=target", nil, &infos); err != nil {
		return nil, err
	}
	if err := c.Connect(ctx, http.MethodGet, "/connectors?expand=status", nil, &statuses); err != nil {
		return nil, err
	}
	w := &worker{cluster: c, connectors: make(map[string]*stored), passwords: make(map[string][]string)}
	for name, e := range infos {
		if e.Info == nil {
			return nil, fmt.Errorf("the worker lists connector %q without its config; try again", name)
		}
		e.Status = statuses[name].Status
		w.connectors[name] = storedOf(e)
		if err := w.learnPasswords(ctx, e.Info.Config[classSetting]); err != nil {
			return nil, err
		}
	}
	return w, nil
}

func storedOf(e rest.Expanded) *stored {
	s := &stored{config: e.Info.Config, state: running}
	var target store.Target
	if e.Target != nil {
		target = e.Target.State
		s.stopReason = e.Target.Reason
		s.compares = true
	} else if e.Status != nil {
		target = store.Target(e.Status.Connector.State)
	}
	if target == store.Paused || target == store.Stopped {
		s.state = strings.ToLower(string(target))
	}
	return s
}

func (w *worker) names() []string { return slices.Sorted(maps.Keys(w.connectors)) }

// learnPasswords passes over a class that the worker lacks, whose secrets are then known only by their names.
func (w *worker) learnPasswords(ctx context.Context, class string) error {
	if _, known := w.passwords[class]; known {
		return nil
	}
	var defined []rest.SettingInfo
	err := w.cluster.Connect(ctx, http.MethodGet, pluginPath(class), nil, &defined)
	if err != nil && !apply.HasStatus(err, http.StatusNotFound) && !apply.HasStatus(err, http.StatusBadRequest) {
		return fmt.Errorf("reading the settings of %s: %w", class, err)
	}
	w.passwords[class] = nil
	for _, s := range defined {
		if s.Type == "PASSWORD" {
			w.passwords[class] = append(w.passwords[class], s.Name)
		}
	}
	return nil
}

// mask returns a setting of a config without its secrets.
func (w *worker) mask(config map[string]string, name string) string {
	if slices.Contains(w.passwords[config[classSetting]], name) {
		return plugins.MaskPassword(config[name])
	}
	return plugins.MaskUnknown(name, config[name])
}

// masked returns the config of a stored connector without its secrets.
func (w *worker) masked(s *stored) map[string]string {
	config := maps.Clone(s.config)
	if !s.compares {
		for name := range config {
			config[name] = w.mask(s.config, name)
		}
	}
	return config
}

func pluginPath(class string) string {
	return "/connector-plugins/" + url.PathEscape(class) + "/config"
}

func connectorPath(name string) string { return "/connectors/" + url.PathEscape(name) }

// validate returns the problems of a config, each on the line of its setting below where.
func (w *worker) validate(ctx context.Context, where manifest.Position, config map[string]string) (warnings []string, _ error) {
	var v rest.Validation
	if err := w.cluster.Connect(ctx, http.MethodPut, pluginPath(config[classSetting])+"/validate", config, &v); err != nil {
		return nil, err
	}
	var errs []error
	for _, s := range v.Configs {
		for _, problem := range s.Value.Errors {
			errs = append(errs, where.Of(s.Value.Name).Errorf("connector %s: %s: %s", config[nameSetting], s.Value.Name, problem))
		}
	}
	return v.Warnings, errors.Join(errs...)
}

var verbs = map[string]string{running: "resume", paused: "pause", stopped: "stop"}

func (w *worker) setState(ctx context.Context, name, state string) error {
	return w.cluster.Connect(ctx, http.MethodPut, connectorPath(name)+"/"+verbs[state], nil, nil)
}

// deletion returns the step that deletes what is at path.
func (w *worker) deletion(stage apply.Stage, name, path, warning string) apply.Step {
	return apply.Step{
		Stage:   stage,
		Changes: []apply.Change{{Name: name, Action: apply.Delete, Warning: warning}},
		Do:      func(ctx context.Context) error { return w.cluster.Connect(ctx, http.MethodDelete, path, nil, nil) },
	}
}
