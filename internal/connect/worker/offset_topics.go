package worker

import (
	"context"

	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// offsetTopics returns the topics with a source's offsets: the worker's, and then its own if it has
// one. That is read anew for each use, because a user may delete it to start the source afresh. The
// caller must call release unless there is an error.
func (w *Worker) offsetTopics(ctx context.Context, c *plugins.Connector) (topics []*store.Offsets, release func(), err error) {
	t := w.storageTopic("offset")
	if t.Name = c.Config["offsets.storage.topic"]; t.Name == "" || t.Name == w.offsets.Topic() {
		return []*store.Offsets{w.offsets}, func() {}, nil
	}
	if t.Client, err = w.clientOf(c); err != nil { // a connector names the topic, so it needs the rights
		return nil, nil, err
	}
	own, err := store.OpenOffsets(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	return []*store.Offsets{w.offsets, own}, own.Close, nil
}

func (w *Worker) marksOf(c *plugins.Connector) store.Marks {
	if c.Kind() == plugins.Sink {
		return w.offsets.SinkMarks(c.ConsumerGroup())
	}
	return w.offsets.SourceMarks(c.Name)
}
