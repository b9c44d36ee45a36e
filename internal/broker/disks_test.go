package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// seeds knows all nodes.
func (c *cluster) seeds() kgo.Opt { return kgo.SeedBrokers(c.clients[:]...) }

// write produces that many records to each partition of a topic, through any node, and fails the test where one is refused.
func (c *cluster) write(topic string, partitions, count int) {
	c.t.Helper()
	opts := []kgo.Opt{c.seeds(), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.RecordRetries(1000)}
	cl := testclient.New(c.t, opts...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
	defer cancel()
	var records []*kgo.Record
	for p := range partitions {
		for n := range count {
			records = append(records, &kgo.Record{Partition: int32(p), Value: fmt.Appendf(nil, "%d of partition %d", n, p)})
		}
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// until waits for a condition of a topic's partitions, as node i sees them.
func (c *cluster) until(i int, topic, what string, holds func(kmsg.MetadataResponseTopicPartition) bool) {
	c.t.Helper()
	cl := c.client(i)
	wait.NoError(c.t, func() error {
		partitions := c.metadata(cl, topic).Topics[0].Partitions
		if len(partitions) > 0 && !slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return !holds(p) }) {
			return nil
		}
		return fmt.Errorf("not all partitions are %s: %+v", what, partitions)
	})
}

// sameLogs fails unless all nodes have the same bytes of partition 0 of a topic on their disks, all of which is readable.
func (c *cluster) sameLogs(topic string) {
	c.t.Helper()
	const name = "/data/%s-0/00000000000000000000.log"
	var first []byte
	for i, disk := range c.disks {
		content, err := vfs.ReadFile(disk, fmt.Sprintf(name, topic), 1<<24)
		if err != nil {
			c.t.Fatalf("node %d: %v", i+1, err)
		}
		if i == 0 {
			first = content
		}
		if !bytes.Equal(content, first) {
			c.t.Errorf("nodes 1 and %d differ, %d and %d bytes", i+1, len(first), len(content))
		}
	}
}

// flip changes one byte of a replica's first segment.
func (c *cluster) flip(i int, topic string, at int64) {
	c.t.Helper()
	f, err := c.disks[i].OpenExisting("/data/" + topic + "-0/00000000000000000000.log")
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		c.t.Fatal(err)
	}
	b[0] ^= 0x40
	if _, err := f.WriteAt(b, at); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) create(topic string, partitions int32) {
	c.t.Helper()
	if _, err := kadm.NewClient(c.client(0)).CreateTopic(c.t.Context(), partitions, 3, nil, topic); err != nil {
		c.t.Fatal(err)
	}
	for i := range c.nodes {
		c.inSync(i, topic, 3)
	}
}

// A directory that fails while its logs are opened is offline, and the broker starts without it.
func TestDirectoryFailsAtStart(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		disk, dirs := vfs.NewMem(), [2]string{"log.dirs", "/data,/more"}
		b := started(t, disk, dirs)
		cl := clientOf(t, b, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 4, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		for range 4 {
			if err := cl.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		left := vfs.NewFault(disk.CrashClone(vfs.AllUnsynced, 1))
		cl.Close()
		stopped(t, b)
		left.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "/more/recovery-point-offset-checkpoint*", Err: syscall.EIO})
		left.SetHook(func(e vfs.Event) {
			if e.Op == vfs.OpWrite {
				time.Sleep(10 * time.Millisecond) // the failure is told of before all is open
			}
		})
		b = started(t, left, dirs)
		defer stopped(t, b)
		if got := b.store.Dirs(); got[0].Err != nil || got[1].Err == nil {
			t.Errorf("%+v", got)
		}
	})
}

// One of a broker's directories fails: others lead and are in sync for what is in it, and only for that. After a restart with the directory
// well again its replicas are fetched anew.
func TestFailedDirectory(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("log.dirs", "/data,/more")
		c.faults[0] = vfs.NewFault(c.disks[0])
		c.start(0, 1, 2)
		const partitions = 6
		c.create("t", partitions)
		c.write("t", partitions, 10)
		var there, elsewhere []int32
		for p := range int32(partitions) {
			if l := c.nodes[0].store.Log(ids.TopicPartition{Topic: "t", Partition: p}); l.DataDir() == "/more" {
				there = append(there, p)
			} else {
				elsewhere = append(elsewhere, p)
			}
		}
		if len(there) == 0 || len(elsewhere) == 0 {
			t.Fatalf("partitions %v are in the one directory, %v in the other", there, elsewhere)
		}
		fault := c.faults[0].Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite, vfs.OpSync}, Path: "/more/*/*", Err: syscall.EIO})
		c.write("t", partitions, 10)
		for i := range c.nodes {
			c.until(i, "t", "served without the directory", func(p kmsg.MetadataResponseTopicPartition) bool {
				if slices.Contains(there, p.Partition) {
					return p.Leader > 1 && !slices.Contains(p.ISR, 1) && slices.Equal(p.OfflineReplicas, []int32{1})
				}
				return len(p.ISR) == 3 && len(p.OfflineReplicas) == 0
			})
		}
		c.write("t", partitions, 10)
		cl := c.client(0)
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -1
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = there[0], -1
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
		resp, err := cl.SeedBrokers()[0].Request(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		if code := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode; code != kerr.KafkaStorageError.Code {
			t.Errorf("offsets in the failed directory: error %d", code)
		}
		if _, running := c.Nodes[0].Broker(); !running {
			t.Errorf("the broker cannot go on: %v", c.Nodes[0].Stop())
		}
		restart := func() {
			if err := c.Nodes[0].Stop(); err != nil {
				t.Log(err)
			}
			c.start(0)
		}
		fault.Remove()
		fault = c.faults[0].Inject(vfs.Rule{Path: "/more/*", Err: syscall.EIO})
		restart()
		for i := range c.nodes {
			c.until(i, "t", "served without the directory after a restart", func(p kmsg.MetadataResponseTopicPartition) bool {
				if slices.Contains(there, p.Partition) {
					return p.Leader > 1 && !slices.Contains(p.ISR, 1) && slices.Equal(p.OfflineReplicas, []int32{1})
				}
				return len(p.ISR) == 3 && len(p.OfflineReplicas) == 0
			})
		}
		if b, _ := c.nodes[1].metadata.Image().Broker(1); len(b.OfflineDirs) != 1 {
			t.Errorf("after the restart %v count as offline: what was there passes for gone", b.OfflineDirs)
		}
		for _, p := range there { // or there would be two when the directory is well
			if l := c.nodes[0].store.Log(ids.TopicPartition{Topic: "t", Partition: p}); l != nil {
				t.Errorf("partition %d has been made anew in %s", p, l.DataDir())
			}
		}
		fault.Remove()
		restart()
		for i := range c.nodes {
			c.until(i, "t", "in sync again", func(p kmsg.MetadataResponseTopicPartition) bool {
				return len(p.ISR) == 3 && len(p.OfflineReplicas) == 0
			})
		}
	})
}

// A broker ends right after it has moved a replica that is alone in sync, and one of the two disks is gone. Where it is the former one it goes on leading with all records,
// though nobody had heard of the move. Where it is the new one it does so once that is back, and not before.
func TestDiskFailsAfterAnUntoldMove(t *testing.T) {
	t.Parallel()
	t.Run("former", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) { testUntoldMove(t, false) })
	})
	t.Run("new", func(t *testing.T) {
		virtual.Parallel(t, func(t *testing.T) { testUntoldMove(t, true) })
	})
}

func testUntoldMove(t *testing.T, newGoes bool) {
	c, tp := newCluster(t), ids.TopicPartition{Topic: "t"}
	c.addSettings("log.dirs", "/data,/more", "metadata.log.dir", "/meta")
	c.faults[0] = vfs.NewFault(c.disks[0])
	c.start(0, 1, 2)
	create := kmsg.NewPtrCreateTopicsRequest()
	created := kmsg.NewCreateTopicsRequestTopic()
	created.Topic, created.NumPartitions, created.ReplicationFactor = "t", -1, -1
	created.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}
	create.Topics = append(create.Topics, created)
	if resp, err := create.RequestWith(t.Context(), c.client(0)); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("create: %+v, %v", resp, err)
	}
	c.inSync(0, "t", 2)
	c.stop(1)
	c.until(0, "t", "led by broker 1 alone", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 && len(p.ISR) == 1 })
	const records = 10
	c.write("t", 1, records)
	b := c.nodes[0]
	l := b.store.Log(tp)
	knowsIn := func(dir ids.DirectoryID) {
		wait.Until(t, "the controller to know where the replica is", func() bool {
			topic, _ := c.nodes[0].metadata.Image().Topic("t")
			return topic.Partitions[0].Directory(1) == dir
		})
	}
	knowsIn(b.store.Directory(l))
	b.brokerRole.assigner.Stop()
	if err := b.brokerRole.mover.Move(tp, map[string]string{"/data": "/more", "/more": "/data"}[l.DataDir()]); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the move", func() bool { return b.store.Log(tp) != l })
	gone, now := l.DataDir(), b.store.Log(tp)
	if newGoes {
		gone = now.DataDir()
	}
	c.stop(0)
	fault := c.faults[0].Inject(vfs.Rule{Path: gone + "/*", Err: syscall.EIO})
	c.start(0)
	if newGoes {
		knowsIn(b.store.Directory(now))
		if l := c.nodes[0].store.Log(tp); l != nil {
			t.Errorf("there is another log, of %d records", l.EndOffset())
		}
		c.stop(0)
		fault.Remove()
		c.start(0)
	}
	c.until(0, "t", "led by broker 1", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 })
	if end := c.nodes[0].store.Log(tp).EndOffset(); end != records {
		t.Errorf("it has %d of %d records", end, records)
	}
}

// A broker without any directory stops.
func TestEveryDirectoryFails(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("log.dirs", "/one,/two", "metadata.log.dir", "/meta")
		c.faults[2] = vfs.NewFault(c.disks[2])
		c.start(0, 1, 2)
		c.create("t", 4)
		for _, dir := range []string{"/one", "/two"} {
			c.faults[2].Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite, vfs.OpSync}, Path: dir + "/*/*", Err: syscall.EIO})
		}
		c.write("t", 4, 10)
		wait.Until(t, "the broker to stop without a directory", func() bool {
			_, running := c.Nodes[2].Broker()
			return !running
		})
		if err := c.Nodes[2].Stop(); !errors.Is(err, syscall.EIO) {
			t.Errorf("it stops because %v", err)
		}
		c.until(0, "t", "served without broker 3", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 3 && !slices.Contains(p.ISR, 3) })
	})
}

// A broker whose disk is full leads nothing and is out of sync, the others go on; when there is room again it catches up and leads.
func TestFullDisk(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.NoReserve = false
		c.addSettings("leader.imbalance.check.interval.seconds", "1")
		c.start(0, 1, 2)
		const partitions = 3
		c.create("t", partitions)
		c.write("t", partitions, 10)
		free, total, err := c.disks[1].Usage("/data")
		if err != nil {
			t.Fatal(err)
		}
		c.disks[1].SetCapacity(int64(total-free) + 64<<10)
		c.until(0, "t", "served without broker 2", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader != 2 && p.Leader > 0 && !slices.Contains(p.ISR, 2)
		})
		c.write("t", partitions, 100)
		if _, running := c.Nodes[1].Broker(); !running {
			t.Errorf("the broker cannot go on: %v", c.Nodes[1].Stop())
		}
		c.disks[1].SetCapacity(int64(total))
		c.until(0, "t", "in sync, and led by their preferred replicas", func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.ISR) == 3 && p.Leader == p.Replicas[0]
		})
		c.write("t", partitions, 1)
		for i := range c.nodes {
			c.inSync(i, "t", 3)
		}
		c.sameLogs("t")
	})
}

// A topic is created through the node that was the active controller until its disk had no room for metadata, and others lead what it has led as a broker.
func TestFullDiskOfTheController(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.NoReserve = false
		for i := range c.faults {
			c.faults[i] = vfs.NewFault(c.disks[i])
		}
		c.start(0, 1, 2)
		c.create("t", 3)
		full := c.leading()
		refused := c.faults[full].Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: "/data/__cluster_metadata-0/*", Err: syscall.ENOSPC})
		admin := kadm.NewClient(c.client(full))
		for _, topic := range []string{"a", "b"} {
			if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
		}
		if c.leading() == full {
			t.Error("it leads without room")
		}
		c.until((full+1)%3, "t", "led by others", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader != int32(full+1) && !slices.Contains(p.ISR, int32(full+1))
		})
		refused.Remove()
		c.until(full, "b", "known with room again", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 })
		c.inSync(full, "t", 3)
	})
}

// The leader's replica is damaged: a follower finds out, the leader gives up leading, and fetches its replica again.
func TestDamagedLeader(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.create("t", 1)
		c.write("t", 1, 1000)
		leader := int(c.metadata(c.client(0), "t").Topics[0].Partitions[0].Leader) - 1
		behind := (leader + 1) % 3
		c.stop(behind)
		if err := c.disks[behind].RemoveAll("/data/t-0"); err != nil {
			t.Fatal(err)
		}
		c.flip(leader, "t", 500)
		c.start(behind)
		for i := range c.nodes {
			c.until(i, "t", "in sync", func(p kmsg.MetadataResponseTopicPartition) bool {
				return len(p.ISR) == 3 && int(p.Leader)-1 != leader && len(p.OfflineReplicas) == 0
			})
		}
		c.write("t", 1, 1)
		c.inSync(0, "t", 3)
		c.sameLogs("t")
	})
}

// What has rotted on the disk of a leader is not served: a consumer meets it first, and gets it from another broker, which the
// replica is fetched from again.
func TestConsumerMeetsDamage(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.addSettings("leader.imbalance.check.interval.seconds", "1")
		c.start(0, 1, 2)
		c.create("t", 1)
		const records = 1000
		c.write("t", 1, records)
		first := int(c.metadata(c.client(0), "t").Topics[0].Partitions[0].Replicas[0]) - 1
		c.stop(first)
		c.flip(first, "t", 500)
		c.start(first)
		c.until(0, "t", "led by the damaged replica", func(p kmsg.MetadataResponseTopicPartition) bool { return int(p.Leader)-1 == first })

		cl := testclient.New(t, c.seeds(), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(50*time.Millisecond))
		defer cl.Close()
		ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
		defer cancel()
		for n := 0; n < records; {
			fetches := cl.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("after %d records: %v", n, err)
			}
			n += fetches.NumRecords()
		}
		for i := range c.nodes {
			c.inSync(i, "t", 3)
		}
		c.write("t", 1, 1)
		c.inSync(0, "t", 3)
		c.sameLogs("t")
	})
}

// Where no other replica has them, damaged records are refused with an error that reaches the application, and the others are served.
func TestDamageWithoutAnotherReplica(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		if _, err := kadm.NewClient(c.client(0)).CreateTopics(t.Context(), 1, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			c.write("t", 1, 1)
		}
		topic := c.metadata(c.client(0), "t").Topics[0]
		leader := int(topic.Partitions[0].Leader) - 1
		c.stop(leader)
		c.flip(leader, "t", 65) // in the first of three batches
		c.start(leader)
		c.until(leader, "t", "served", func(p kmsg.MetadataResponseTopicPartition) bool { return int(p.Leader)-1 == leader })
		for offset, want := range []error{kerr.CorruptMessage, nil, nil} {
			req := kmsg.NewPtrFetchRequest()
			req.MaxBytes = 1 << 20
			p := kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes = int64(offset), 1<<20
			req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topic.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := req.RequestWith(t.Context(), c.client(leader).Broker(leader+1))
			if err != nil {
				t.Fatal(err)
			}
			got := resp.Topics[0].Partitions[0]
			if err := kerr.ErrorForCode(got.ErrorCode); !errors.Is(err, want) || err == nil && len(got.RecordBatches) == 0 {
				t.Errorf("offset %d: %v and %d bytes, want %v", offset, err, len(got.RecordBatches), want)
			}
		}
	})
}

// A follower that finds its own replica damaged when it opens has it fetched again.
func TestDamagedFollower(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.create("t", 1)
		c.write("t", 1, 10)
		leader := int(c.metadata(c.client(0), "t").Topics[0].Partitions[0].Leader) - 1
		damaged := (leader + 1) % 3
		c.stop(damaged)
		c.flip(damaged, "t", 16) // the first batch is of another format
		c.start(damaged)
		for i := range c.nodes {
			c.inSync(i, "t", 3)
		}
		c.write("t", 1, 10)
		c.inSync(0, "t", 3)
		c.sameLogs("t")
	})
}

// DeleteRecords is answered once the records are gone on every broker.
func TestDeleteRecordsOnEveryReplica(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.create("t", 1)
		c.write("t", 1, 100)
		admin := kadm.NewClient(c.client(0))
		for below := int64(10); below <= 100; below += 10 {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, below, -1)
			deleted, err := admin.DeleteRecords(t.Context(), offsets)
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := deleted.Lookup("t", 0); got.Err != nil || got.LowWatermark != below {
				t.Fatalf("%+v", got)
			}
			for i, b := range c.nodes {
				if start := b.store.Log(ids.TopicPartition{Topic: "t"}).StartOffset(); start != ids.Offset(below) {
					t.Errorf("the log of node %d starts at %d, its records below %d were deleted", i+1, start, below)
				}
			}
		}
	})
}

// TestStartOnAFullDisk: what a node has to write before it serves finds room where the reserve was, after a stop in good order and after a crash.
func TestStartOnAFullDisk(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		for _, crash := range []bool{false, true} {
			disk := vfs.NewMem()
			b := started(t, disk)
			produce(t, b, "t")
			wait.Until(t, "the reserve", func() bool {
				info, err := disk.Stat("/data/.moldau_reserve")
				return err == nil && info.Size() == log.DefaultReservedBytes
			})
			left := disk
			if crash {
				left = disk.CrashClone(vfs.AllUnsynced, 1)
			}
			stopped(t, b)
			free, total, err := left.Usage("/data")
			if err != nil {
				t.Fatal(err)
			}
			left.SetCapacity(int64(total - free))
			stopped(t, started(t, left))
		}
	})
}
