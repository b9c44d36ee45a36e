package worker

import (
	"context"
	"slices"

	"github.com/moldau/moldau/internal/connect/store"
)

// A Status is the status of a connector and its tasks.
type Status struct {
	Connector store.Status
	Tasks     []store.Status // by number
}

// Statuses returns the status of each connector. What no worker has reported yet is UNASSIGNED.
func (w *Worker) Statuses(ctx context.Context, connectors ...Connector) ([]Status, error) {
	if err := w.statuses.Sync(ctx); err != nil {
		return nil, err
	}
	stored := w.statuses.All()
	get := func(id store.ID) store.Status {
		if s, known := stored[id]; known {
			return s
		}
		return store.Status{State: store.StateUnassigned}
	}
	statuses := make([]Status, len(connectors))
	for i, c := range connectors {
		statuses[i].Connector = get(store.ConnectorID(c.Name))
		for task := range c.Tasks {
			statuses[i].Tasks = append(statuses[i].Tasks, get(store.ID{Connector: c.Name, Task: task}))
		}
	}
	return statuses, nil
}

// Topics returns the topics that a connector has used since they were last reset, with the values of
// providers masked.
func (w *Worker) Topics(ctx context.Context, name string) ([]string, error) {
	topics, err := w.usedTopics(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := w.configs.Sync(ctx); err != nil {
		return nil, err
	}
	c := w.Load(w.configs.Snapshot().Connectors[name].Config)
	for i, topic := range topics {
		topics[i] = c.RedactName(topic)
	}
	return topics, nil
}

func (w *Worker) usedTopics(ctx context.Context, name string) ([]string, error) {
	if !w.Worker.Bool("topic.tracking.enable") {
		return nil, errorf(ErrForbidden, "topic tracking is off; set topic.tracking.enable=true on the workers")
	}
	if err := w.statuses.Sync(ctx); err != nil {
		return nil, err
	}
	topics := []string{}
	for _, use := range w.statuses.Uses() {
		if use.Connector == name {
			topics = append(topics, use.Topic)
		}
	}
	slices.Sort(topics)
	return topics, nil
}

// ResetTopics forgets which topics a connector has used.
func (w *Worker) ResetTopics(ctx context.Context, name string) error {
	topics, err := w.usedTopics(ctx, name)
	if err != nil {
		return err
	}
	if !w.Worker.Bool("topic.tracking.allow.reset") {
		return errorf(ErrForbidden, "tracked topics cannot be reset; set topic.tracking.allow.reset=true on the workers")
	}
	var report store.Report
	for _, topic := range topics {
		report.Unused = append(report.Unused, store.TopicUse{Connector: name, Topic: topic})
	}
	return w.statuses.Write(ctx, report)
}
