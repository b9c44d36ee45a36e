package broker

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestTieredTopicIsReadFromTheBucket(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(10)
		c.onlyRemote()
		c.leadWith(2, 1, 3)
		c.write(10)
		c.onlyRemote()
		c.mustRead(0)
		c.mustBeTidy()

		var requests atomic.Int64
		c.store.SetHook(func(_ objstore.Op, key string) objstore.Fault {
			if !strings.HasPrefix(key, "owners/") {
				requests.Add(1)
			}
			return objstore.Fault{}
		})
		time.Sleep(time.Minute)
		if n := requests.Load(); n > 0 {
			t.Errorf("an idle partition made %d requests", n)
		}
		c.stopAll()
		c.start(0, 1, 2)
		c.mustRead(0)
	})
}

// apache/kafka#16681: failed uploads counted towards retention.bytes, so good records were deleted.
func TestFailedUploadsDeleteNothing(t *testing.T) {
	withTieredTopic(t, []string{"retention.bytes", "2000"}, func(t *testing.T, c *tieredCluster) {
		c.write(5)
		c.onlyRemote()
		c.failWrites(".manifest", objstore.Fault{Err: objstore.ErrInjected})
		c.write(10)
		c.problemSays(0, "uploading", objstore.ErrInjected.Error())
		time.Sleep(time.Minute) // many times retention.bytes is uploaded in vain
		for i := range c.nodes {
			if l := c.log(i); l.StartOffset() != 0 || l.LocalStartOffset() != 5 {
				t.Errorf("node %d starts at %d, and locally at %d", i+1, l.StartOffset(), l.LocalStartOffset())
			}
		}
		c.store.SetHook(nil)
		c.onlyRemote()
		c.problemSays(0, "<nil>")
		c.mustRead(0)
		c.mustBeTidy()
	})
}

// apache/kafka#15817 and #14004: the segments of two leaders overlapped, and expiry stopped for good.
func TestDeposedLeadersUploadsAreOrphans(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.failWrites(bucket.SegmentSuffix, objstore.Fault{Hang: true, Late: true})
		puts := c.store.Count(objstore.OpPut)
		c.write(6)
		wait.Until(t, "an upload hangs", func() bool { return c.store.Count(objstore.OpPut) > puts })
		c.leadWith(2, 1, 3)
		c.store.SetHook(nil)
		c.write(3)
		c.onlyRemote()
		if c.store.ApplyLate() == 0 {
			t.Fatal("no write was late")
		}
		c.mustRead(0)
		c.mustBeTidy()
		c.set("retention.ms", "1000")
		wait.Until(t, "everything has expired", func() bool { return c.remote().Start == ids.Offset(c.written) })
		c.mustBeTidy()
	})
}

// redpanda-data/redpanda#8959: a crash between a segment and its manifest left the manifest stale.
func TestNextLeaderCompletesACommit(t *testing.T) {
	for _, suffix := range []string{".manifest", ".json"} {
		t.Run(suffix, func(t *testing.T) {
			withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
				c.write(3)
				c.onlyRemote()
				c.mustBeTidy()
				c.failWrites(suffix, objstore.Fault{Err: objstore.ErrInjected})
				c.write(3)
				c.problemSays(0, objstore.ErrInjected.Error())
				time.Sleep(2 * tieredGrace)
				b := bucket.New(c.objects, 0)
				commit, err := b.LatestCommit(t.Context(), c.key())
				c.must(err)
				_, err = b.Manifest(t.Context(), c.key(), commit.Manifest)
				c.must(err) // a reader without a broker still has a whole log

				c.stop(0)
				c.store.SetHook(nil)
				c.onlyRemote()
				c.mustRead(0)
				c.mustBeTidy()
			})
		})
	}
}

func TestRetentionMakesSpaceInAFullBucket(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(10)
		c.onlyRemote()
		c.mustBeTidy()
		full := len(c.objects.Objects("topics/"))
		c.store.SetHook(func(op objstore.Op, _ string) objstore.Fault {
			if (op == objstore.OpPut || op == objstore.OpCreate) && len(c.objects.Objects("topics/")) >= full {
				return objstore.Fault{Err: errors.New("quota exceeded")}
			}
			return objstore.Fault{}
		})
		c.write(1)
		c.problemSays(0, "quota exceeded")
		time.Sleep(5 * tieredGrace) // the claim cannot be renewed either
		c.set("retention.bytes", "300")
		c.onlyRemote()
		c.mustBeTidy()
		if r := c.remote(); r.Bytes < 300 || r.Segments > 5 {
			t.Errorf("retention.bytes=300 has left %+v", r)
		}
		c.mustRead(int(c.remote().Start))
	})
}

func TestPausedTopicStillExpires(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(3)
		c.onlyRemote()
		c.set("remote.log.copy.disable", "true", "local.retention.ms", "-2", "retention.ms", "30000")
		c.write(3)
		time.Sleep(10 * time.Second)
		if r := c.remote(); r.Start != 0 || r.End != 3 {
			t.Fatalf("a paused topic has %+v", r)
		}
		c.mustRead(0)
		wait.Until(t, "everything has expired", func() bool { return c.log(2).StartOffset() == 6 })
		c.set("remote.log.copy.disable", "false", "local.retention.ms", "1", "retention.ms", "-1")
		c.write(3)
		c.onlyRemote()
		c.mustRead(6)
		c.mustBeTidy()
	})
}

func TestTieringIsTurnedOffWithoutTheBucketAndOnAgain(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		c.store.SetHook(func(objstore.Op, string) objstore.Fault { return objstore.Fault{Err: objstore.ErrInjected} })
		c.write(4)
		c.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		wait.Until(t, "the partition is detached", func() bool { return c.remote().Detached })
		c.mustRead(4)
		c.store.SetHook(nil)
		c.mustBeTidy()
		c.set("remote.storage.enable", "true")
		c.onlyRemote()
		c.mustRead(4)
		c.mustBeTidy()
	})
}

func TestUploadsWaitForTheirLagAndTheirQuota(t *testing.T) {
	withTieredTopic(t, []string{"remote.copy.lag.ms", "20000", "local.retention.ms", "20000"}, func(t *testing.T, c *tieredCluster) {
		c.write(3)
		time.Sleep(15 * time.Second)
		if r := c.remote(); r.End != 0 {
			t.Errorf("offsets up to %d were uploaded before remote.copy.lag.ms", r.End)
		}
		c.onlyRemote()

		c.stopAll()
		c.addSettings("remote.log.manager.copy.max.bytes.per.second", "100")
		c.start(0, 1, 2)
		c.set("remote.copy.lag.ms", "0", "local.retention.ms", "1")
		before := c.remote().Bytes
		c.write(40)
		time.Sleep(10 * time.Second)
		if copied := c.remote().Bytes - before; copied == 0 || copied > 1500 {
			t.Errorf("%d bytes were uploaded in ten seconds, at 100 a second", copied)
		}
		c.onlyRemote()
	})
}

func TestDeletedKeyLeavesTheBucketAndTheDisks(t *testing.T) {
	const lag, deleteRetention = 20 * time.Second, 10 * time.Second
	configs := []string{
		"cleanup.policy", "compact", "segment.ms", "86400000", "local.retention.ms", "-1", "min.cleanable.dirty.ratio", "1",
		"max.compaction.lag.ms", fmt.Sprint(lag.Milliseconds()), "delete.retention.ms", fmt.Sprint(deleteRetention.Milliseconds()),
	}
	withTieredTopic(t, configs, func(t *testing.T, c *tieredCluster) {
		stored := func(text string) bool {
			for _, o := range c.objects.Objects("topics/") {
				if bytes.Contains(c.objects.Content(o.Key), []byte(text)) {
					return true
				}
			}
			return false
		}
		cl := c.client(0, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.must(cl.ProduceSync(t.Context(), kgo.KeyStringRecord("erased-key", "personal"), kgo.KeyStringRecord("kept", "1")).FirstErr())
		wait.Until(t, "the value is uploaded", func() bool { return stored("personal") })
		c.must(cl.ProduceSync(t.Context(), &kgo.Record{Key: []byte("erased-key")}).FirstErr())

		const slack = 5 * time.Second // for the roll, the upload and the pass to notice that they are due
		time.Sleep(lag + tieredGrace + slack)
		if stored("personal") {
			t.Error("the value is still in the bucket")
		}
		time.Sleep(deleteRetention + slack)
		if stored("erased-key") {
			t.Error("the key is still in the bucket")
		}
		for i := range c.disks {
			wait.Until(t, "the value has left the disk", func() bool {
				return !strings.Contains(fmt.Sprint(contents(t, c.disks[i], c.log(i).Dir())), "personal")
			})
		}
		// A local tombstone goes with the first cleaning after its horizon, as in any compacted topic.
		c.committedTable(cl)
		time.Sleep(lag + slack)
		if table := c.committedTable(cl); !maps.Equal(table, map[string]string{"kept": "1"}) {
			t.Errorf("the table is %v", table)
		}
	})
}

// One replica has purged a tombstone that another still has, together with its value. A backfill that
// began on the second must not go on with the log of the first.
func TestCompactedBackfillBeginsAgainWithANewLeader(t *testing.T) {
	configs := []string{"remote.storage.enable", "false", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0"}
	withTieredTopic(t, configs, func(t *testing.T, c *tieredCluster) {
		c.stop(0)
		c.Nodes[0].Settings = append(c.Nodes[0].Settings, inproc.Settings("log.cleaner.enable", "false", "remote.log.manager.copy.max.bytes.per.second", "1")...)
		c.start(0)
		c.inSync(0, "t", 3)
		c.leadWith(1, 2, 3)
		cl := c.client(0, kgo.DefaultProduceTopic("t"))
		for _, r := range []*kgo.Record{kgo.KeyStringRecord("erased", "personal"), {Key: []byte("erased")}, kgo.KeyStringRecord("kept", "1")} {
			time.Sleep(5 * time.Millisecond)
			c.must(cl.ProduceSync(t.Context(), r).FirstErr())
		}
		c.leadWith(2, 1, 3)
		wait.Until(t, "node 2 has purged the tombstone", func() bool { return len(c.committedTable(cl)) == 1 })
		c.leadWith(1, 2, 3)
		c.set("remote.storage.enable", "true")
		wait.Until(t, "node 1 has uploaded the value", func() bool { return c.remote().End == 1 })
		c.leadWith(2, 1, 3)
		wait.Until(t, "the backfill has left the disk", func() bool { return c.log(1).LocalStartOffset() >= c.remote().Backfill })
		if table := c.committedTable(cl); len(table) != 1 || table["kept"] != "1" {
			t.Errorf("the table is %v", table)
		}
	})
}
