package broker

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// forgetCluster leaves nothing but partition directories under /data, as if they had been copied there.
func forgetCluster(t *testing.T, disk vfs.FS) {
	t.Helper()
	names, err := disk.List("/data")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if partition := strings.ContainsAny(name[len(name)-1:], "0123456789"); partition && !strings.HasPrefix(name, "__cluster_metadata") {
			continue
		}
		if err := disk.RemoveAll("/data/" + name); err != nil {
			t.Fatal(err)
		}
	}
}

// adopt registers whatever partition directories are under /data, which may be one of several data directories.
func adopt(t *testing.T, disk vfs.FS, others ...string) error {
	t.Helper()
	b := newTestBroker(t, disk)
	b.cfg.LogDirs = append(b.cfg.LogDirs, others...)
	_, err := Adopt(t.Context(), b.cfg, b.deps, "/data")
	return err
}

// writeOne writes a record to a partition, as a producer that is new, and returns its offset.
func writeOne(t *testing.T, b *Broker, topic string, partition int32) int64 {
	t.Helper()
	cl := clientOf(t, b, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	r, err := cl.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Value: []byte("hello")}).First()
	if err != nil {
		t.Fatal(err)
	}
	return r.Offset
}

// createTopic creates a topic that nobody has written to.
func createTopic(t *testing.T, b *Broker, topic string, partitions int32) {
	t.Helper()
	cl := clientOf(t, b)
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
}

// What configs a topic had is not in its directories: whatever the defaults of the broker are, nothing of an adopted one is
// removed before somebody asks for it.
func TestAdoptedTopicKeepsEverything(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		from := started(t, disk, [2]string{"offsets.topic.num.partitions", "1"})
		produce(t, from, "t")
		client := testclient.New(t, kgo.SeedBrokers(from.Addr()), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for p := range int32(3) {
			if err := client.ProduceSync(t.Context(), &kgo.Record{Partition: p}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		offsets := kadm.Offsets{}
		offsets.AddOffset("t", 0, 1, -1)
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), "g", offsets); err != nil {
			t.Fatal(err)
		}
		client.Close()
		stopped(t, from)
		forgetCluster(t, disk)
		cfg, err := config.New([]settings.Entry{
			{Name: "node.id", Value: "1"}, {Name: "log.dirs", Value: "/data"}, {Name: "listeners", Value: "PLAINTEXT://127.0.0.1:0"},
			{Name: "log.retention.ms", Value: "1"}, {Name: "log.cleanup.policy", Value: "compact"},
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Adopt(t.Context(), cfg, Deps{FS: disk, Listen: sockets.Listen, Logger: slog.New(slog.DiscardHandler)}, "/data"); err != nil {
			t.Fatal(err)
		}
		to := started(t, disk)
		defer stopped(t, to)
		topic := func(name string) config.Topic {
			return cfg.Topic(to.metadata.Image().Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}))
		}
		if c := topic("t").Log; c.CompactPolicy || c.RetentionMs != -1 || c.RetentionBytes != -1 {
			t.Errorf("t is compacted %v, and kept for %d ms and %d bytes", c.CompactPolicy, c.RetentionMs, c.RetentionBytes)
		}
		if c := topic(config.OffsetsTopic).Log; !c.CompactPolicy || c.DeletePolicy {
			t.Errorf("%s is compacted %v, deleted %v", config.OffsetsTopic, c.CompactPolicy, c.DeletePolicy)
		}
	})
}

// Whoever finds partition directories that belong to no topic is told which they are.
func TestStraysAreNamed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		from := started(t, disk)
		produce(t, from, "t")
		produce(t, from, "u")
		stopped(t, from)
		forgetCluster(t, disk)
		b := newTestBroker(t, disk)
		var logged strings.Builder
		b.deps.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		if err := b.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		stopped(t, b)
		names, err := disk.List("/data")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if (strings.HasPrefix(name, "t-") || strings.HasPrefix(name, "u-")) && !strings.Contains(logged.String(), "/data/"+name) {
				t.Errorf("%s is not named in:\n%s", name, logged.String())
			}
		}
	})
}

// adopted stops a broker and starts one of another cluster that has adopted its topics.
func adopted(t *testing.T, disk vfs.FS, from *Broker) *Broker {
	t.Helper()
	stopped(t, from)
	forgetCluster(t, disk)
	if err := adopt(t, disk); err != nil {
		t.Fatal(err)
	}
	return started(t, disk)
}

// The producer ids in adopted logs are not given out again: the first record of a new producer would be taken for a retry.
func TestNewProducerWritesToAdoptedTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		from := started(t, disk)
		createTopic(t, from, "t", 1)
		old := writeOne(t, from, "t", 0)
		to := adopted(t, disk, from)
		defer stopped(t, to)
		if offset := writeOne(t, to, "t", 0); offset != old+1 {
			t.Errorf("the record after that at offset %d got offset %d", old, offset)
		}
	})
}

// A transaction whose coordinator stayed behind is aborted: nobody else could end it, and it would hold back all that follows.
func TestAdoptionAbortsOpenTransactions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		from := started(t, disk)
		createTopic(t, from, "t", 1)
		l := from.store.Log(ids.TopicPartition{Topic: "t"})
		inTxn := record.NewBuilder()
		inTxn.ProducerID, inTxn.ProducerEpoch, inTxn.BaseSequence, inTxn.Transactional = 7, 2, 0, true
		ended := record.EndTxnMarker{ProducerID: 7, ProducerEpoch: 2, Commit: true, CoordinatorEpoch: 5}
		open := record.NewBuilder()
		open.ProducerID, open.ProducerEpoch, open.BaseSequence, open.Transactional = 7, 2, 1, true
		now := time.Now().UnixMilli()
		for _, b := range []record.Batch{
			inTxn.Append(now, nil, []byte("committed")).MustBuild(), ended.Build(now), open.Append(now, nil, []byte("open")).MustBuild(),
		} {
			if _, err := l.AppendAsLeader(b, 0); err != nil {
				t.Fatal(err)
			}
		}
		to := adopted(t, disk, from)
		defer stopped(t, to)
		writeOne(t, to, "t", 0)
		l = to.store.Log(ids.TopicPartition{Topic: "t"})
		if stable, end := l.LastStableOffset(), l.EndOffset(); stable != end {
			t.Errorf("the last stable offset is %d, the log ends at %d", stable, end)
		}
		txns, err := l.AbortedTxns(0, l.EndOffset())
		if want := []log.AbortedTxn{{ProducerID: 7, FirstOffset: 2}}; err != nil || !slices.Equal(txns, want) {
			t.Errorf("aborted are %v, %v; want %v", txns, err, want)
		}
	})
}

// Kafka notes a new leader epoch where the log ends, and opening a log forgets the epochs that have no batch. Clients have seen them
// all, and take no metadata with an older one.
func TestAdoptedPartitionLeadsAboveEveryEpoch(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		from := started(t, disk)
		createTopic(t, from, "t", 1)
		writeOne(t, from, "t", 0)
		stopped(t, from)
		forgetCluster(t, disk)
		if err := vfs.ReplaceFile(disk, "/data/t-0", "leader-epoch-checkpoint", []byte("0\n2\n0 0\n20 1\n")); err != nil {
			t.Fatal(err)
		}
		stopped(t, started(t, disk)) // which writes the checkpoint anew
		if err := adopt(t, disk); err != nil {
			t.Fatal(err)
		}
		to := started(t, disk)
		defer stopped(t, to)
		topic, _ := to.metadata.Image().Topic("t")
		if epoch := topic.Partitions[0].LeaderEpoch; epoch <= 20 {
			t.Errorf("the partition is led in epoch %d, and was in 20 before", epoch)
		}
	})
}

// A topic has as many partitions as were adopted, so one that lacks some of those that are there is refused.
func TestTopicIsAdoptedWhole(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		part func(disk vfs.FS) error
		want string // in the error
	}{
		"damaged": {
			func(disk vfs.FS) error {
				return vfs.ReplaceFile(disk, "/data/t-2", "leader-epoch-checkpoint", []byte("damaged"))
			}, "partition 2 is damaged",
		},
		"apart": {
			func(disk vfs.FS) error {
				return errors.Join(disk.MkdirAll("/more"), disk.Rename("/data/t-2", "/more/t-2"))
			}, "partition 2 is in /more/t-2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				disk := vfs.NewMem()
				from := started(t, disk)
				createTopic(t, from, "t", 3)
				for p := range int32(3) {
					writeOne(t, from, "t", p)
				}
				stopped(t, from)
				forgetCluster(t, disk)
				if err := c.part(disk); err != nil {
					t.Fatal(err)
				}
				if err := adopt(t, disk, "/more"); err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %v, want %q", err, c.want)
				}
			})
		})
	}
}

func TestAdoptIsForALoneNode(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := newTestBroker(t, vfs.NewMem())
		b.cfg.Voters = append(b.cfg.Voters, config.Voter{ID: 2}, config.Voter{ID: 3})
		b.deps.Dial = sockets.Dial
		_, err := Adopt(t.Context(), b.cfg, b.deps, "/data")
		if err == nil || !strings.Contains(err.Error(), "names 3 nodes") || !strings.Contains(err.Error(), "MirrorMaker 2") {
			t.Error(err)
		}
	})
}

// Kafka keeps the leader epochs of the segments that it has moved to tiered storage.
func TestAdoptionRejectsATopicWithTieredRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk := vfs.NewMem()
		cfg := log.DefaultConfig()
		cfg.SegmentBytes = 1
		store, err := log.OpenStore(t.Context(), log.StoreConfig{FS: disk, Dirs: []string{"/data"}})
		if err != nil {
			t.Fatal(err)
		}
		l, err := store.Create(ids.TopicPartition{Topic: "t"}, ids.TopicID{1, 2, 3}, cfg)
		for i := 0; i < 3 && err == nil; i++ {
			_, err = l.AppendAsLeader(record.NewBuilder().Append(1, nil, []byte("v")).MustBuild(), 0)
		}
		if err := errors.Join(err, store.Close(), disk.Remove("/data/t-0/00000000000000000000.log")); err != nil {
			t.Fatal(err)
		}
		forgetCluster(t, disk)

		const epochs = "/data/t-0/leader-epoch-checkpoint"
		for range 2 { // the first attempt must not erase the sign
			if err := adopt(t, disk); err == nil || !strings.Contains(err.Error(), "offsets 0 to 0 of partition 0") || !strings.Contains(err.Error(), epochs) {
				t.Fatalf("adoption returned %v", err)
			}
		}
		if err := errors.Join(disk.Remove(epochs), adopt(t, disk)); err != nil {
			t.Fatalf("after following the advice: %v", err)
		}
	})
}
