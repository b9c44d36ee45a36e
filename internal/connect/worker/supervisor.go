package worker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/connect/group"
	"github.com/moldau/moldau/internal/connect/store"
)

// tasksOf returns the tasks of a snapshot's connectors, in order.
func (w *Worker) tasksOf(s *store.Snapshot) (tasks []store.ID) {
	for _, name := range slices.Sorted(maps.Keys(s.Connectors)) {
		for i := range w.taskCount(s.Connectors[name]) {
			tasks = append(tasks, store.ID{Connector: name, Task: i})
		}
	}
	return tasks
}

func (w *Worker) taskCount(c store.Connector) int {
	if c.Config == nil || c.Target == store.Stopped {
		return 0
	}
	return w.Catalog.TaskCount(c.Config)
}

// latestTasks returns the tasks for the group's leader to assign. If the configs cannot be read in
// time, it makes do with what it has, and the supervisor rebalances again when the rest arrives.
func (w *Worker) latestTasks(ctx context.Context) []store.ID {
	ctx, cancel := context.WithTimeout(ctx, min(time.Second, w.Worker.Millis("session.timeout.ms")/4))
	defer cancel()
	_ = w.configs.Sync(ctx)
	return w.tasksOf(w.configs.Snapshot())
}

func (w *Worker) assign(a group.Assignment) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.assignment = a
	signal(w.supervise)
}

func (w *Worker) leads() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.assignment.Leader
}

// claim returns the tasks that no other worker may be given.
func (w *Worker) claim() []store.ID {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.claimed = slices.Collect(maps.Keys(w.heldLocked()))
	return w.claimed
}

func (w *Worker) heldLocked() map[store.ID]bool {
	held := map[store.ID]bool{}
	for _, id := range w.assignment.Tasks {
		held[id] = true
	}
	for id := range w.units {
		if !id.IsConnector() {
			held[id] = true
		}
	}
	return held
}

// runSupervisor keeps the units as they should be until ctx ends, and returns once all have stopped.
func (w *Worker) runSupervisor(ctx context.Context) {
	for done := ctx.Done(); ; {
		if running := w.reconcile(ctx); running == 0 && ctx.Err() != nil {
			return
		}
		select {
		case <-w.supervise:
		case <-done:
			done = nil
		}
	}
}

// wantedLocked returns what this worker is to run: its tasks, and if it leads, the connectors.
func (w *Worker) wantedLocked(s *store.Snapshot) map[store.ID]store.Connector {
	wanted := map[store.ID]store.Connector{}
	for _, id := range w.assignment.Tasks {
		if c := s.Connectors[id.Connector]; id.Task < w.taskCount(c) {
			wanted[id] = c
		}
	}
	if w.assignment.Leader {
		for name, c := range s.Connectors {
			wanted[store.ConnectorID(name)] = c
		}
	}
	return wanted
}

// reconcile starts and stops units, and returns how many there are. A unit is replaced only after
// it has stopped, of which it tells the supervisor.
func (w *Worker) reconcile(ctx context.Context) int {
	snapshot := w.configs.Snapshot()
	w.mu.Lock()
	defer w.mu.Unlock()
	wanted := w.wantedLocked(snapshot)
	if ctx.Err() != nil {
		clear(wanted)
	}
	previous := map[store.ID]*unit{}
	for id, u := range w.units {
		if c, ok := wanted[id]; !ok || c.Revision != u.stored.Revision || c.Target != u.stored.Target {
			u.stop()
		}
		if u.stopped.Load() {
			previous[id] = u
			delete(w.units, id)
		}
	}
	for id, c := range wanted {
		if w.units[id] == nil {
			w.units[id] = w.startUnit(id, c, previous[id])
		}
	}
	if ctx.Err() == nil && w.needsRebalanceLocked(snapshot) {
		w.member.Rejoin()
	}
	signal(w.report)
	return len(w.units)
}

// needsRebalanceLocked reports whether this worker leads and the cluster's tasks have changed, or it
// has stopped all tasks that were taken from it, which others can have now.
func (w *Worker) needsRebalanceLocked(s *store.Snapshot) bool {
	if w.assignment.Leader && !slices.Equal(w.assignment.All, w.tasksOf(s)) {
		return true
	}
	held := w.heldLocked()
	return len(held) == len(w.assignment.Tasks) && slices.ContainsFunc(w.claimed, func(id store.ID) bool { return !held[id] })
}

// restartUnits carries out this worker's part of a request to restart.
func (w *Worker) restartUnits(connector string, r store.Restart) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, u := range w.units {
		if id.Connector == connector && restarts(r, id, u.monitor.Status().State) {
			u.restart()
		}
	}
}

// restarts reports whether a request concerns a connector or task in some state.
func restarts(r store.Restart, id store.ID, state store.State) bool {
	if r.Task != nil {
		return id.Task == *r.Task
	}
	return (id.IsConnector() || r.IncludeTasks) && (state == store.StateFailed || !r.OnlyFailed)
}
