package worker

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/task"
)

// An exactly-once source must be the only writer of its source partitions from the moment that it
// reads their offsets (KIP-618). Its own transactional ID fences earlier instances of the same task.
// When the config changes, partitions can pass between tasks, so a task takes three steps:
//
//  1. Unless the config topic has a fence after the config, it fences the producers of all earlier
//     tasks and writes one.
//  2. It starts its producer.
//  3. It checks that its config is still the latest.
//
// A task of an older config that starts its producer after a fence therefore fails step 3, and one
// that started it before is fenced.

// fenceWait is how long a task waits for task 0 to take step 1, before it does so itself.
const fenceWait = 2 * time.Second

// transactionalID is the same as Kafka Connect's, so that each fences the other's tasks.
func (w *Worker) transactionalID(id store.ID) string {
	return fmt.Sprintf("%s-%s-%d", w.Worker["group.id"], id.Connector, id.Task)
}

func (w *Worker) isFenced(c store.Connector) bool {
	return c.Fence.Offset > c.Revision && c.Fence.Tasks == w.taskCount(c)
}

// current returns the unit's connector in a snapshot, unless it has changed.
func (u *unit) current(s *store.Snapshot) (store.Connector, error) {
	c, exists := s.Connectors[u.id.Connector]
	if !exists || c.Revision != u.stored.Revision || c.Target != store.Started {
		return c, fmt.Errorf("the connector has changed: %w", task.ErrOutdated)
	}
	return c, nil
}

// fenceEarlierTasks is step 1.
func (u *unit) fenceEarlierTasks(ctx context.Context) error {
	w := u.w
	// Updates of different workers abort each other, so the other tasks leave it to the first for a while.
	for deadline := time.Now().Add(fenceWait); ; {
		if c, err := u.current(w.configs.Snapshot()); err != nil || w.isFenced(c) {
			return err
		}
		if u.id.Task == 0 || time.Now().After(deadline) || !kclient.Sleep(ctx, 20*time.Millisecond) {
			break
		}
	}
	return w.configs.Update(ctx, func(s *store.Snapshot) ([]store.Change, error) {
		c, err := u.current(s)
		if err != nil || w.isFenced(c) {
			return nil, err
		}
		if err := w.fenceTasks(ctx, u.id.Connector, c.Fence.Tasks); err != nil {
			return nil, err
		}
		return []store.Change{store.PutFence(u.id.Connector, w.taskCount(c))}, nil
	})
}

// confirm is step 3.
func (u *unit) confirm(ctx context.Context) error {
	if err := u.w.configs.Sync(ctx); err != nil {
		return err
	}
	c, err := u.current(u.w.configs.Snapshot())
	if err == nil && !u.w.isFenced(c) {
		err = fmt.Errorf("the connector's producers were fenced while it did not run: %w", task.ErrOutdated)
	}
	return err
}

// fenceIdleSources has the group's leader fence the producers of sources that are paused, stopped or
// deleted, once their tasks have had time to commit. A task whose worker has died then has no
// successor to abort its open transaction, which would hold up the readers of its topics, and the
// start of every source that shares its offsets topic, until it times out.
func (w *Worker) fenceIdleSources(ctx context.Context) {
	grace := w.Worker.Millis("task.shutdown.graceful.timeout.ms")
	var since map[store.Fence]time.Time
	for kclient.Sleep(ctx, 500*time.Millisecond) {
		s, earlier := w.configs.Snapshot(), since
		since = map[store.Fence]time.Time{}
		for name, fence := range s.Fences {
			if !idleWithProducers(s, name) {
				continue
			}
			if since[fence] = earlier[fence]; since[fence].IsZero() {
				since[fence] = time.Now()
			}
			if time.Since(since[fence]) < grace || !w.leads() {
				continue
			}
			if err := w.fenceIdle(ctx, name); err != nil && ctx.Err() == nil {
				w.logger.Warn("cannot fence the producers of a source that no longer runs; retrying", "connector", name, "err", err)
				since[fence] = time.Now()
			}
		}
	}
}

func idleWithProducers(s *store.Snapshot, name string) bool {
	return s.Fences[name].Tasks > 0 && s.Connectors[name].Target != store.Started
}

func (w *Worker) fenceIdle(ctx context.Context, name string) error {
	return w.configs.Update(ctx, func(s *store.Snapshot) ([]store.Change, error) {
		if !idleWithProducers(s, name) {
			return nil, nil
		}
		return []store.Change{store.PutFence(name, 0)}, w.fenceTasks(ctx, name, s.Fences[name].Tasks)
	})
}

func (w *Worker) fenceTasks(ctx context.Context, connector string, count int) error {
	var g errgroup.Group
	g.SetLimit(16)
	for i := range count {
		g.Go(func() error {
			id := w.transactionalID(store.ID{Connector: connector, Task: i})
			if err := kclient.Fence(ctx, w.admin, id); err != nil {
				return fmt.Errorf("fencing the producer %q of an earlier task: %w", id, err)
			}
			return nil
		})
	}
	return g.Wait()
}
