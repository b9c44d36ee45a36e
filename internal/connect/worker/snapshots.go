package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// Workers do not call each other, so a request for a snapshot and its answer are records of the
// config topic. See snapshotInbox.
const (
	// snapshotWait is how long a request waits for its answer. It is below the clients' timeouts.
	snapshotWait = 30 * time.Second
	// openWait is how long a question about progress waits for a task that is starting.
	openWait = 5 * time.Second
	// snapshotCheckInterval is how soon either notices a change of the task's state.
	snapshotCheckInterval = 200 * time.Millisecond
	// snapshotBytesMax keeps a request below the size of a record.
	snapshotBytesMax = 512 << 10
)

// Snapshot passes a request to task 0 of a source, and returns once that has stored it.
func (w *Worker) Snapshot(ctx context.Context, name string, r connect.SnapshotRequest) error {
	request := store.SnapshotMessage{ID: rand.Text(), Table: r.Table, Keys: r.Keys, Cancel: r.Cancel}
	if r.Table == "" {
		return errorf(ErrInvalid, `the request has no "table"; send {"table": "public.orders"}`)
	}
	if text, _ := json.Marshal(request); len(text) > snapshotBytesMax {
		return errorf(ErrInvalid, "the request has %d bytes, and the limit is %d; send fewer keys at a time", len(text), snapshotBytesMax)
	}
	deadline := time.Now().Add(snapshotWait)
	// A worker that starts later would not see the request.
	if _, err := w.awaitOpened(ctx, name, deadline); err != nil {
		return err
	}
	answered, forget := w.snapshots.expect(request.ID)
	defer forget()
	if err := w.change(ctx, name, store.PutSnapshotMessage(name, request)); err != nil {
		return err
	}
	answer, err := w.awaitAnswer(ctx, name, answered, deadline)
	switch {
	case err != nil:
		// Withdraws the request, unless the task has taken it.
		w.snapshots.answer(name, request.ID, store.SnapshotAnswer{Error: "withdrawn"})
		return err
	case answer.Refused:
		return errorf(ErrInvalid, "%s", answer.Error)
	case answer.Error != "":
		return errorf(ErrUnavailable, "%s", answer.Error)
	}
	return nil
}

func (w *Worker) awaitAnswer(ctx context.Context, name string, answered <-chan store.SnapshotAnswer, deadline time.Time) (store.SnapshotAnswer, error) {
	for {
		select {
		case answer := <-answered:
			return answer, nil
		case <-time.After(snapshotCheckInterval):
		}
		status, err := w.firstSourceTask(ctx, name)
		if err != nil {
			return store.SnapshotAnswer{}, err
		}
		if time.Now().After(deadline) {
			cause := cmp.Or(status.Progress.Waiting, "it is inside a long transaction or its first snapshot")
			return store.SnapshotAnswer{}, errorf(ErrUnavailable, "connector %s has not stored the request within %v, and may still do so: %s", name, snapshotWait, cause)
		}
	}
}

// Snapshots returns the snapshots of a running source.
func (w *Worker) Snapshots(ctx context.Context, name string) ([]store.TableSnapshot, error) {
	status, err := w.awaitOpened(ctx, name, time.Now().Add(openWait))
	return append([]store.TableSnapshot{}, status.Progress.Snapshots...), err
}

// awaitOpened returns the status of a source's task 0 once its plugin is open.
func (w *Worker) awaitOpened(ctx context.Context, name string, deadline time.Time) (store.Status, error) {
	for {
		status, err := w.firstSourceTask(ctx, name)
		if err != nil || status.Opened {
			return status, err
		}
		if time.Now().After(deadline) || !kclient.Sleep(ctx, snapshotCheckInterval) {
			cause := cmp.Or(status.Progress.Waiting, "it is starting, or its worker is of a release without snapshots")
			return status, errorf(ErrUnavailable, "task 0 of connector %s is not ready: %s", name, cause)
		}
	}
}

// firstSourceTask returns the status of task 0, or why the connector takes no snapshots now.
func (w *Worker) firstSourceTask(ctx context.Context, name string) (store.Status, error) {
	c, err := w.Connector(ctx, name)
	switch {
	case err != nil:
		return store.Status{}, err
	case c.Kind == plugins.Sink:
		return store.Status{}, errorf(ErrInvalid, "connector %s is a sink; only sources take snapshots", name)
	case c.Target != store.Started:
		return store.Status{}, errorf(ErrInvalid, "connector %s is %s; its snapshots go on when it is resumed, and it takes new ones then", name, strings.ToLower(string(c.Target)))
	}
	statuses, err := w.Statuses(ctx, c)
	if err != nil {
		return store.Status{}, err
	}
	status := statuses[0].Tasks[0]
	if status.State == store.StateFailed {
		return status, errorf(ErrInvalid, "task 0 of connector %s has failed: %s", name, status.Progress.LastFailure)
	}
	return status, nil
}
