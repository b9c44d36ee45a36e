package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/group"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// Offsets returns a connector's offsets. A sink's have the partition fields kafka_topic and
// kafka_partition, and the offset field kafka_offset. The values of providers are masked.
func (w *Worker) Offsets(ctx context.Context, name string) ([]connect.SourceOffset, error) {
	_, c, err := w.loadForOffsets(ctx, name)
	if err != nil {
		return nil, err
	}
	offsets, err := w.storedOffsets(ctx, c)
	for i, o := range offsets {
		offsets[i] = connect.SourceOffset{Partition: maskFields(c, o.Partition), Offset: maskFields(c, o.Offset)}
	}
	return offsets, c.RedactError(err)
}

func (w *Worker) storedOffsets(ctx context.Context, c *plugins.Connector) ([]connect.SourceOffset, error) {
	if c.Kind() == plugins.Sink {
		return w.sinkOffsets(ctx, c)
	}
	topics, release, err := w.offsetTopics(ctx, c)
	if err != nil {
		return nil, err
	}
	defer release()
	return store.Read(ctx, c.Name, topics...)
}

func (w *Worker) loadForOffsets(ctx context.Context, name string) (store.Connector, *plugins.Connector, error) {
	stored, err := w.find(ctx, name)
	if err != nil {
		return stored, nil, err
	}
	c := w.Load(stored.Config)
	if c.Plugin == nil {
		return stored, nil, fmt.Errorf("this worker cannot load connector %s: %w", name, c.Err())
	}
	return stored, c, nil
}

// AlterOffsets sets some offsets of a stopped connector, and deletes those that are nil.
func (w *Worker) AlterOffsets(ctx context.Context, name string, offsets []connect.SourceOffset) error {
	if len(offsets) == 0 {
		return errorf(ErrInvalid, "the request has no offsets; list a partition with its offset, or reset all with DELETE")
	}
	return w.changeOffsets(ctx, name, offsets)
}

// ResetOffsets deletes all offsets of a stopped connector.
func (w *Worker) ResetOffsets(ctx context.Context, name string) error {
	return w.changeOffsets(ctx, name, nil)
}

// changeOffsets stores offsets, or deletes all if there are none.
func (w *Worker) changeOffsets(ctx context.Context, name string, offsets []connect.SourceOffset) error {
	stored, c, err := w.loadForOffsets(ctx, name)
	if err != nil {
		return err
	}
	if stored.Target != store.Stopped {
		return errNotStopped(name)
	}
	if w.Admit != nil {
		if err := w.Admit(ctx, c); err != nil {
			return errorf(ErrForbidden, "the offsets of connector %s are only for those who may store its config: %v", name, c.RedactError(err))
		}
	}
	if offsets, err = w.unmaskOffsets(ctx, c, offsets); err == nil {
		err = w.storeOffsets(ctx, c, offsets)
	}
	return c.RedactError(err)
}

func (w *Worker) storeOffsets(ctx context.Context, c *plugins.Connector, offsets []connect.SourceOffset) error {
	if c.Kind() == plugins.Sink {
		return w.changeSinkOffsets(ctx, c, offsets)
	}
	for _, offset := range offsets {
		if c.Plugin.ValidateOffset != nil {
			if err := plugins.Guard(func() error { return c.Plugin.ValidateOffset(c.Config, offset) }); err != nil {
				return errorf(ErrInvalid, "the offset for partition %v is invalid: %v", offset.Partition, err)
			}
		}
	}
	if err := w.awaitSourceStopped(ctx, c.Name); err != nil {
		return err
	}
	if err := w.changeSourceOffsets(ctx, c, offsets); err != nil {
		return err
	}
	return w.marksOf(c).Clear(ctx) // the user has said what the topics as they are now need
}

func errNotStopped(name string) error {
	return errorf(ErrInvalid, "connector %s must be stopped before its offsets are changed; stop it first", name)
}

// awaitSourceStopped returns once the tasks of a stopped source can store no more offsets. Those that
// write in transactions are fenced, and the others are waited for.
func (w *Worker) awaitSourceStopped(ctx context.Context, name string) error {
	if w.ExactlyOnce() {
		return w.configs.Update(ctx, func(s *store.Snapshot) ([]store.Change, error) {
			if s.Connectors[name].Target != store.Stopped {
				return nil, errNotStopped(name)
			}
			return []store.Change{store.PutFence(name, 0)}, w.fenceTasks(ctx, name, s.Connectors[name].Fence.Tasks)
		})
	}
	errRunning := errors.New("its tasks have not stopped yet; try again")
	ctx, cancel := context.WithTimeout(ctx, w.Worker.Millis("task.shutdown.graceful.timeout.ms")+2*w.Worker.Millis("session.timeout.ms"))
	defer cancel()
	return kclient.Retry(ctx, func(err error) bool { return err == errRunning || kclient.Transient(err) }, func() error {
		running, err := group.MayRun(ctx, w.admin, w.Worker["group.id"], name)
		if running && err == nil {
			return errRunning
		}
		return err
	})
}

// changeSourceOffsets writes to every topic that the source reads, so that none keeps an offset that
// is deleted in another.
func (w *Worker) changeSourceOffsets(ctx context.Context, c *plugins.Connector, offsets []connect.SourceOffset) error {
	topics, release, err := w.offsetTopics(ctx, c)
	if err != nil {
		return err
	}
	defer release()
	for _, topic := range topics {
		stored, err := store.Read(ctx, c.Name, topic)
		if err != nil {
			return err
		}
		changes := slices.Clone(offsets)
		if len(offsets) == 0 {
			for _, offset := range stored {
				changes = append(changes, connect.SourceOffset{Partition: offset.Partition})
			}
		}
		if slices.ContainsFunc(changes, func(o connect.SourceOffset) bool { return o.Offset == nil }) {
			if err := w.marksOf(c).NoteReset(ctx); err != nil {
				return err
			}
		}
		if err := topic.Write(ctx, c.Name, changes); err != nil {
			return err
		}
	}
	return nil
}
