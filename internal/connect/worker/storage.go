package worker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/task"
)

// storageCheckInterval is how soon a worker notices what has happened to its own topics.
const storageCheckInterval = 3 * time.Second

// storageLosses says, for each kind of the worker's topics, what is lost with it.
var storageLosses = map[string]string{
	"config": "it held the connectors' configs, so create them again after a restart; their offsets are kept",
	"offset": "it held the offsets of sources, so after a restart those are stopped until you set their offsets or resume them",
	"status": "it held only statuses, so a restart is all that it takes",
}

func (w *Worker) storageNames() (names []string) {
	for kind := range storageLosses {
		names = append(names, w.storageTopic(kind).Name)
	}
	return names
}

// identifyStorage notes the ids of the worker's topics, which it has just opened.
func (w *Worker) identifyStorage(ctx context.Context) error {
	return kclient.Retry(ctx, kclient.Transient, func() (err error) {
		if w.storage, err = task.DescribeTopics(ctx, w.admin, w.storageNames()); err == nil && len(w.storage) < len(storageLosses) {
			return kerr.UnknownTopicOrPartition // this broker has not learnt of one yet
		}
		return err
	})
}

// warnOfLostConfigs names the connectors that have a status although no config was ever stored.
func (w *Worker) warnOfLostConfigs(ctx context.Context) error {
	if !w.configs.Empty() {
		return nil
	}
	if err := w.statuses.Sync(ctx); err != nil {
		return err
	}
	lost := map[string]bool{}
	for id := range w.statuses.All() {
		lost[id.Connector] = true
	}
	// Another worker may have been given the first connector just now.
	if len(lost) > 0 && w.configs.Sync(ctx) == nil && w.configs.Empty() {
		w.logger.Error("the config topic is empty, although connectors have run; check config.storage.topic, or create them again",
			"topic", w.configs.Topic(), "connectors", strings.Join(slices.Sorted(maps.Keys(lost)), ","))
	}
	return nil
}

// watchStorage returns nil when ctx ends, or an error once one of the worker's topics is gone. What
// the worker has in memory would then differ from what the next one reads.
func (w *Worker) watchStorage(ctx context.Context) error {
	var suspected error // a broker's metadata can be behind, so it takes two checks
	for kclient.Sleep(ctx, storageCheckInterval) {
		lost := w.lostStorage(ctx)
		if lost != nil && suspected != nil {
			return lost
		}
		suspected = lost
		w.checkCleanupPolicies(ctx)
	}
	return nil
}

// lostStorage also returns nil if the brokers cannot be asked.
func (w *Worker) lostStorage(ctx context.Context) error {
	now, err := task.DescribeTopics(ctx, w.admin, w.storageNames())
	for _, kind := range slices.Sorted(maps.Keys(storageLosses)) {
		name := w.storageTopic(kind).Name
		if topic, exists := now[name]; err == nil && (!exists || topic.ID != w.storage[name].ID) {
			return fmt.Errorf("the worker's %s topic %q was deleted; %s", kind, name, storageLosses[kind])
		}
	}
	return nil
}

// checkCleanupPolicies finds a policy that was changed while the worker runs. Stopping would save
// nothing, so it is reported wherever users look.
func (w *Worker) checkCleanupPolicies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storageCheckInterval)
	defer cancel()
	described, err := kadm.NewClient(w.admin).DescribeTopicConfigs(ctx, w.storageNames()...)
	if err != nil {
		return
	}
	var risks []string
	for _, topic := range described {
		for _, c := range topic.Configs {
			if c.Key == "cleanup.policy" && c.MaybeValue() != "compact" {
				risks = append(risks, fmt.Sprintf("the worker's topic %q has cleanup.policy=%s, which deletes the state that it holds; set cleanup.policy=compact", topic.Name, c.MaybeValue()))
			}
		}
	}
	slices.Sort(risks)
	known := w.storageRisks()
	w.risks.Store(&risks)
	for _, risk := range risks {
		if !slices.Contains(known, risk) {
			w.logger.Error(risk)
		}
	}
}

// storageRisks returns what endangers the worker's topics.
func (w *Worker) storageRisks() []string {
	if risks := w.risks.Load(); risks != nil {
		return *risks
	}
	return nil
}

// checkOffsetsTopic stops a source whose offsets were in an earlier offsets topic, rather than let it
// send everything again. Each source's record in the config topic names the topic that it last used.
func (u *unit) checkOffsetsTopic(ctx context.Context) error {
	w, name := u.w, u.id.Connector
	id := w.storage[w.offsets.Topic()].ID
	if last := w.configs.Snapshot().Connectors[name].OffsetsTopicID; last == id || last == "" && u.id.Task > 0 {
		return nil
	}
	offsets, err := store.Read(ctx, name, w.offsets)
	if err != nil {
		return err
	}
	err = w.configs.Update(ctx, func(s *store.Snapshot) ([]store.Change, error) {
		c, err := u.current(s)
		if err != nil || c.OffsetsTopicID == id {
			return nil, err
		}
		changes := []store.Change{store.PutOffsetsTopic(name, id)}
		if c.OffsetsTopicID == "" || len(offsets) > 0 {
			return changes, nil
		}
		reason := fmt.Sprintf("the worker has stopped it, because the topic %q is not the one that had its offsets; "+
			"set them with moldau connect offsets, or resume it to start from the beginning", w.offsets.Topic())
		w.logger.Error("a source has lost its offsets", "connector", name, "err", reason)
		return append(changes, store.PutStop(name, reason)), nil
	})
	if err == nil {
		_, err = u.current(w.configs.Snapshot())
	}
	return err
}
