package worker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/connect/store"
)

const (
	// reportInterval is how soon a status is corrected that another worker has overwritten.
	reportInterval = time.Second
	// progressInterval is how often a status is written of which only the counts and times have changed.
	progressInterval = 3 * time.Second
	reportTimeout    = 30 * time.Second
)

// A reporter makes the status topic agree with this worker's units. Workers do not coordinate their
// writes, so a task's old owner can overwrite the new one's status; the new one then writes it again.
type reporter struct {
	w       *Worker
	written map[store.ID]writtenStatus // for units that this worker has, or has not released yet
	answers []store.Change             // that are not sent yet
}

type writtenStatus struct {
	store.Status
	at time.Time
}

func (r *reporter) run(ctx context.Context) {
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.w.report:
		case <-tick.C:
		}
		attempt, cancel := context.WithTimeout(ctx, reportTimeout)
		if err := r.write(attempt); err != nil && ctx.Err() == nil {
			r.w.logger.Warn("cannot report statuses; retrying", "err", err)
		}
		cancel()
	}
}

// write sends the answers to requests for snapshots last, so that whoever has one finds its snapshot
// in the status.
func (r *reporter) write(ctx context.Context) error {
	r.answers = append(r.answers, r.w.snapshots.takeAnswers()...)
	if err := r.writeStatuses(ctx); err != nil || len(r.answers) == 0 {
		return err
	}
	err := r.w.configs.Update(ctx, func(*store.Snapshot) ([]store.Change, error) { return r.answers, nil })
	if err == nil {
		r.answers = nil
	}
	return err
}

func (r *reporter) writeStatuses(ctx context.Context) error {
	w := r.w
	own, used, leader := w.takeStatuses()
	report, stored := store.Report{Statuses: map[store.ID]store.Status{}, Used: used}, w.statuses.All()
	for id, status := range own {
		due := len(r.answers) > 0 || time.Since(r.written[id].at) >= progressInterval
		if !status.Equal(stored[id]) && (due || !lasting(status).Equal(lasting(stored[id]))) {
			report.Statuses[id], r.written[id] = status, writtenStatus{status, time.Now()}
		}
	}
	for id, last := range r.written {
		if _, has := own[id]; !has {
			if delete(r.written, id); stored[id].Equal(last.Status) {
				report.Statuses[id] = last.Unassigned()
			}
		}
	}
	if leader {
		r.addObsolete(ctx, &report, stored)
	}
	return w.statuses.Write(ctx, report)
}

// lasting returns a status without what changes while a task simply works.
func lasting(s store.Status) store.Status {
	s.Generation, s.Progress.Records, s.Progress.FailedRecords, s.Progress.Waiting = 0, min(s.Progress.Records, 1), 0, ""
	s.Progress.LastProgress = 0
	s.Progress.Snapshots = slices.Clone(s.Progress.Snapshots)
	for i := range s.Progress.Snapshots {
		s.Progress.Snapshots[i].Rows = 0
	}
	return s
}

// addObsolete deletes what is stored about connectors and tasks that no longer exist.
func (r *reporter) addObsolete(ctx context.Context, report *store.Report, stored map[store.ID]store.Status) {
	w, uses := r.w, r.w.statuses.Uses()
	find := func() (ids []store.ID, unused []store.TopicUse) {
		connectors := w.configs.Snapshot().Connectors
		for id := range stored {
			if c, exists := connectors[id.Connector]; !exists || id.Task >= w.taskCount(c) {
				ids = append(ids, id)
			}
		}
		for _, use := range uses {
			if _, exists := connectors[use.Connector]; !exists {
				unused = append(unused, use)
			}
		}
		return ids, unused
	}
	// Another worker may know of a connector that this one has not read yet.
	if ids, unused := find(); len(ids)+len(unused) == 0 || w.configs.Sync(ctx) != nil {
		return
	}
	ids, unused := find()
	for _, id := range ids {
		report.Statuses[id] = store.Status{}
	}
	report.Unused = unused
}

// takeStatuses returns the statuses of the units, the topics used since the last call, and whether
// this worker leads.
func (w *Worker) takeStatuses() (own map[store.ID]store.Status, used map[store.TopicUse]int, leader bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	own = map[store.ID]store.Status{}
	for id, u := range w.units {
		status := u.monitor.Status()
		status.WorkerID, status.Generation = w.ID, w.assignment.Generation
		if plugin, err := w.Catalog.Find(u.stored.Config["connector.class"]); err == nil {
			status.Version = plugin.Version
		}
		if id.IsConnector() {
			status.Progress = store.Progress{}
		}
		if status.Progress.Notice != "" {
			status.NoticeRevision = u.stored.Revision
		}
		own[id] = status
	}
	used = maps.Clone(w.used)
	clear(w.used)
	return own, used, w.assignment.Leader
}
