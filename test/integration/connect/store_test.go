package connect_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/test/harness/virtual"
)

// cancelOnWrite ends a context once the brokers have acknowledged a record.
type cancelOnWrite context.CancelFunc

func (cancel cancelOnWrite) OnProduceRecordUnbuffered(*kgo.Record, error) { cancel() }

func TestCancelledUpdateLeavesNoOpenTransaction(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		topic := topiclog.Topic{
			Name: "configs", NewTopic: kclient.NewTopic{Partitions: 1}, Logger: slog.New(slog.DiscardHandler),
			Client: newCluster(t).Options(kgo.WithHooks(cancelOnWrite(cancel))),
		}
		configs, err := store.OpenConfigs(t.Context(), topic, "writer", store.ConfigEvents{Changed: func() {}})
		if err != nil {
			t.Fatal(err)
		}
		defer configs.Close()
		_ = configs.Update(ctx, func(*store.Snapshot) ([]store.Change, error) { // it may return either way
			return []store.Change{store.PutConnector("a", map[string]string{"name": "a"})}, nil
		})
		if err := configs.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, stored := configs.Snapshot().Connectors["a"]; !stored {
			t.Error("the transaction was left to time out")
		}
	})
}
