package broker

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// silent has no leader answer.
type silent struct{}

func (silent) Follow(*partition.Partition, ids.NodeID, ids.LeaderEpoch) {}

func (silent) Unfollow(*partition.Partition) {}

func (silent) HasBatch(*metadata.LocalPartition, ids.Offset, []byte) (has, answered bool) {
	return false, false
}

func (silent) LeaderResponds(*metadata.LocalPartition) bool { return false }

// TestStrays: a damaged log that is kept until the partition's leader answers is no stray, though the partition is not served, and though it may have lost
// its partition.metadata. One whose partition is on other brokers is.
func TestStrays(t *testing.T) {
	const self, leader = 1, 2
	logger, id, tp := slog.New(slog.DiscardHandler), ids.NewUUID(), ids.TopicPartition{Topic: "t"}
	for _, c := range []struct {
		other  ids.NodeID // the replica that does not lead
		idLost bool
	}{{self, false}, {self, true}, {3, false}} {
		mem, replicas := vfs.NewMem(), []ids.NodeID{leader, c.other}
		open := func() *log.Store {
			store, err := log.OpenStore(context.Background(), log.StoreConfig{
				FS: mem, Dirs: []string{"/data"}, NodeID: self, Logger: logger, Config: func(string) log.Config { return log.DefaultConfig() },
			})
			if err != nil {
				t.Fatal(err)
			}
			return store
		}
		store := open()
		l, err := store.Create(tp, id, log.DefaultConfig())
		if err != nil {
			t.Fatal(err)
		}
		if c.idLost {
			_, err := l.AppendAsLeader(record.NewBuilder().Append(1, nil, []byte("x")).MustBuild(), 1)
			if err := errors.Join(err, store.Close(), mem.Remove(l.Dir()+"/partition.metadata")); err != nil {
				t.Fatal(err)
			}
			store = open()
			l = store.Log(tp)
		}
		delta := metadata.NewDelta(nil)
		for _, rec := range []metadata.Record{&metadata.TopicRecord{Name: tp.Topic, TopicID: id}, &metadata.PartitionRecord{TopicID: id, Partition: metadata.Partition{
			Replicas: replicas, ISR: replicas[:1], Leader: leader, Directories: []ids.DirectoryID{ids.NewUUID(), metadata.LostDirectory},
		}}} {
			if err := delta.Replay(rec); err != nil {
				t.Fatal(err)
			}
		}
		img := delta.Apply(1, 1)
		b := &brokerRole{node: &node{cfg: &config.Broker{NodeID: self}, store: store, metadata: newMetadataLog(self, logger)}}
		b.metadata.pendingImage.Store(img)
		b.table = replica.NewTable(replica.Config{
			Node: self, Logs: store, Assigner: replica.NewAssigner(replica.AssignerConfig{}), Followers: silent{}, Logger: logger,
			Settings: func(*metadata.Image, string) (log.Config, partition.Policy) {
				return log.DefaultConfig(), partition.Policy{}
			},
		})
		b.table.Apply(delta, img)
		if _, err := b.table.ByID(id, 0); err == nil {
			t.Fatalf("%+v: the partition is served", c)
		}
		if got, want := b.isStray(l), c.other != self; got != want {
			t.Errorf("%+v: the log is a stray: %v, want %v", c, got, want)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}
