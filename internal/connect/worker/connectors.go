package worker

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// configBytesMax keeps a config, also with every character escaped, below the size of a record.
const configBytesMax = 160 << 10

// A Connector is a stored connector as users see it.
type Connector struct {
	Name   string
	Kind   plugins.Kind      // empty if this worker lacks the plugin
	Config map[string]string // with secrets masked
	Target store.Target
	Tasks  int

	StopReason string   // set if a worker, and not a user, has stopped it
	Warnings   []string // about the config, and what else is not the fault of a task
}

func (w *Worker) describe(name string, stored store.Connector) Connector {
	c := w.Load(stored.Config)
	warnings := slices.Concat(c.Warnings(), w.storageRisks())
	if stored.StopReason != "" {
		warnings = append(warnings, stored.StopReason)
	}
	return Connector{Name: name, Kind: c.Kind(), Config: c.Masked(), Target: stored.Target, Tasks: w.taskCount(stored), StopReason: stored.StopReason, Warnings: warnings}
}

// Connectors returns all connectors, by name.
func (w *Worker) Connectors(ctx context.Context) (all []Connector, err error) {
	if err := w.configs.Sync(ctx); err != nil {
		return nil, err
	}
	stored := w.configs.Snapshot().Connectors
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		all = append(all, w.describe(name, stored[name]))
	}
	return all, nil
}

// Connector returns one connector.
func (w *Worker) Connector(ctx context.Context, name string) (Connector, error) {
	stored, err := w.find(ctx, name)
	if err != nil {
		return Connector{}, err
	}
	return w.describe(name, stored), nil
}

func (w *Worker) find(ctx context.Context, name string) (store.Connector, error) {
	if err := w.configs.Sync(ctx); err != nil {
		return store.Connector{}, err
	}
	return findIn(w.configs.Snapshot(), name)
}

func findIn(s *store.Snapshot, name string) (store.Connector, error) {
	stored, exists := s.Connectors[name]
	if !exists {
		return stored, errNoConnector(name)
	}
	return stored, nil
}

// Unmask returns a config with the secrets of the stored connector of its name in place of masks.
func (w *Worker) Unmask(config map[string]string) map[string]string {
	if stored, exists := w.configs.Snapshot().Connectors[config["name"]]; exists {
		return w.Load(stored.Config).Unmask(config)
	}
	return config
}

// Create stores a new connector. An empty target means store.Started.
func (w *Worker) Create(ctx context.Context, name string, config map[string]string, target store.Target) (Connector, error) {
	c, _, err := w.edit(ctx, name, target, func(_ map[string]string, exists bool) (map[string]string, error) {
		if exists {
			return nil, errorf(ErrExists, "Connector %s already exists", name)
		}
		return config, nil
	})
	return c, err
}

// Put creates a connector or replaces its config.
func (w *Worker) Put(ctx context.Context, name string, config map[string]string) (c Connector, created bool, err error) {
	return w.edit(ctx, name, "", func(map[string]string, bool) (map[string]string, error) { return config, nil })
}

// Patch sets some entries of a connector's config, and removes those whose value is nil.
func (w *Worker) Patch(ctx context.Context, name string, patch map[string]*string) (Connector, error) {
	c, _, err := w.edit(ctx, name, "", func(stored map[string]string, exists bool) (map[string]string, error) {
		if !exists {
			return nil, errNoConnector(name)
		}
		config := w.Load(stored).Masked() // so that Unmask decides whether the secrets stay
		for setting, value := range patch {
			if delete(config, setting); value != nil {
				config[setting] = *value
			}
		}
		return config, nil
	})
	return c, err
}

// edit stores the config that change makes of the stored one. Validation can take long, so it runs
// outside the update, and everything is repeated if the connector has changed meanwhile.
func (w *Worker) edit(ctx context.Context, name string, target store.Target, change func(stored map[string]string, exists bool) (map[string]string, error)) (_ Connector, created bool, err error) {
	if err := w.configs.Sync(ctx); err != nil {
		return Connector{}, false, err
	}
	for {
		before, existed := w.configs.Snapshot().Connectors[name]
		config, err := change(before.Config, existed)
		if err != nil {
			return Connector{}, false, err
		}
		config, warnings, err := w.check(ctx, name, config)
		if err != nil {
			return Connector{}, false, err
		}
		outdated := false
		err = w.configs.Update(ctx, func(s *store.Snapshot) (changes []store.Change, _ error) {
			now, exists := s.Connectors[name]
			if outdated = exists != existed || now.Revision != before.Revision; outdated || maps.Equal(config, now.Config) {
				return nil, nil
			}
			if target != "" {
				changes = append(changes, store.PutTarget(name, target))
			}
			return append(changes, store.PutConnector(name, config)), nil
		})
		if err != nil {
			return Connector{}, false, err
		}
		if !outdated {
			w.logger.Info("stored the config of a connector", "connector", name)
			for _, warning := range warnings {
				w.logger.Warn("the config of a connector has a warning", "connector", name, "warning", warning)
			}
			stored := w.describe(name, store.Connector{Config: config, Target: w.configs.Snapshot().Connectors[name].Target})
			stored.Warnings = warnings
			return stored, !existed, nil
		}
	}
}

// check returns the config to store with its warnings, or an error with each setting that is invalid.
func (w *Worker) check(ctx context.Context, name string, given map[string]string) (_ map[string]string, warnings []string, _ error) {
	config, size := map[string]string{"name": name}, 0
	for setting, value := range given {
		config[setting], size = value, size+len(setting)+len(value)
	}
	switch {
	case config["name"] != name:
		return nil, nil, errorf(ErrInvalid, "the config has the name %q, but the request is for %q; make them agree", config["name"], name)
	case name != strings.TrimSpace(name) || name == "." || name == "..":
		return nil, nil, errorf(ErrInvalid, "name: %q cannot be used in a URL; choose another", name)
	case size > configBytesMax:
		return nil, nil, errorf(ErrInvalid, "the config has %d bytes; the limit is %d", size, configBytesMax)
	}
	config = w.Unmask(config)
	c := w.Validate(ctx, config)
	if err := c.Err(); err != nil {
		// Clients of Kafka Connect match the start of this text.
		return nil, nil, errorf(ErrInvalid, "Connector configuration is invalid and contains the following %d error(s):\n%v", len(err.(interface{ Unwrap() []error }).Unwrap()), err)
	}
	return config, c.Warnings(), nil
}

// change writes changes to a connector that must exist.
func (w *Worker) change(ctx context.Context, name string, changes ...store.Change) error {
	if _, err := w.find(ctx, name); err != nil {
		return err
	}
	return w.configs.Update(ctx, func(s *store.Snapshot) ([]store.Change, error) {
		_, err := findIn(s, name)
		return changes, err
	})
}

// Delete removes a connector. Its offsets stay, for a later connector of that name.
func (w *Worker) Delete(ctx context.Context, name string) error {
	return w.change(ctx, name, store.DeleteConnector(name)...)
}

// SetTarget pauses, resumes or stops a connector.
func (w *Worker) SetTarget(ctx context.Context, name string, target store.Target) error {
	return w.change(ctx, name, store.PutTarget(name, target))
}

// Restart asks for a restart, and returns the status with what is restarted marked as RESTARTING.
func (w *Worker) Restart(ctx context.Context, name string, r store.Restart) (Status, error) {
	c, err := w.Connector(ctx, name)
	if err != nil {
		return Status{}, err
	}
	if r.Task != nil && (*r.Task < 0 || *r.Task >= c.Tasks) {
		return Status{}, errorf(ErrNotFound, "connector %s has no task %d", name, *r.Task)
	}
	statuses, err := w.Statuses(ctx, c)
	if err != nil {
		return Status{}, err
	}
	status := statuses[0]
	mark := func(id store.ID, s *store.Status) {
		if restarts(r, id, s.State) {
			s.State = store.StateRestarting
		}
	}
	mark(store.ConnectorID(name), &status.Connector)
	for i := range status.Tasks {
		mark(store.ID{Connector: name, Task: i}, &status.Tasks[i])
	}
	return status, w.change(ctx, name, store.PutRestart(name, r))
}

// SetClusterLoggerLevel sets the level of a logger on all running workers.
func (w *Worker) SetClusterLoggerLevel(ctx context.Context, name, level string) error {
	if err := CheckLevel(level); err != nil {
		return err
	}
	return w.configs.Update(ctx, func(*store.Snapshot) ([]store.Change, error) {
		return []store.Change{store.PutLoggerLevel(name, level)}, nil
	})
}
