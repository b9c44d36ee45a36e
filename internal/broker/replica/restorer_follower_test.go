package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// uploadedWithout2 gives node 1 ten records, of which eight are uploaded, before node 2 hears of the
// topic.
func uploadedWithout2(c *cluster) {
	c.cut(2, true)
	c.topic(1)
	c.write(1, 10)
	c.upload(1, 0, 8)
}

func TestNewFollowerCopiesOnlyWhatIsNotUploaded(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.cut(2, true)
		c.topic(1)
		idempotent := func() record.Batch {
			b := record.NewBuilder()
			b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, 0
			return b.Append(time.Now().UnixMilli(), nil, []byte("once")).MustBuild()
		}
		_, err := c.partition(1, 0).AppendAsLeader(idempotent(), 1)
		c.must(err)
		c.elect(0, 1)
		c.write(1, 9)
		c.upload(1, 0, 8)
		c.cut(2, false)
		c.caughtUp(1, 0)
		c.wantLocal(2, 8, 10)

		c.elect(0, 2, 1)
		p := c.partition(2, 0)
		if start := p.Log().StartOffset(); start != 0 {
			t.Errorf("the log starts at %d", start)
		}
		if a, err := p.AppendAsLeader(idempotent(), 1); err != nil || !a.Duplicate {
			t.Errorf("a retry of an uploaded batch: %+v, %v", a, err)
		}
		if e, end, err := p.EndOffsetForEpoch(0, -1); e != 0 || end != 1 || err != nil {
			t.Errorf("epoch %d ends at %d, %v; want epoch 0 and offset 1", e, end, err)
		}
	})
}

func TestNewFollowerCopiesEverythingWithoutTheBucket(t *testing.T) {
	for name, fault := range map[string]objstore.Fault{
		"down":    {Err: objstore.ErrInjected},
		"hanging": {Hang: true},
		"corrupt": {Corrupt: true},
	} {
		t.Run(name, func(t *testing.T) {
			inTieredBubble(t, 2, func(c *cluster) {
				uploadedWithout2(c)
				c.breakBucket(fault)
				c.cut(2, false)
				c.caughtUp(1, 0)
				c.wantLocal(2, 0, 10)
			})
		})
	}
}

func TestNewFollowersShareTheTimeoutOfAHangingBucket(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		const partitions = 3 * restoresMax
		c.cut(2, true)
		c.topic(slices.Repeat([]ids.NodeID{1}, partitions)...)
		for number := range int32(partitions) {
			c.writeTo(1, number, 1)
			c.upload(1, number, 1)
		}
		c.breakBucket(objstore.Fault{Hang: true})
		c.cut(2, false)
		time.Sleep(manifestTimeout)
		c.until("all in sync", func() bool { return c.inSync(partitions-1) == 2 })
		if got := c.objects.Count(); got != restoresMax {
			t.Errorf("%d requests, want %d", got, restoresMax)
		}
	})
}

// A follower keeps its records while the bucket is down, and delays no other partition.
func TestFollowerBehindTheLocalStart(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.policy.KeepCommitted = true
		c.topic(1, 1)
		c.write(1, 2)
		c.caughtUp(1, 0)
		c.cut(2, true)
		c.write(1, 8)
		c.upload(1, 0, 8)
		c.deleteUploaded(1, 8)
		c.breakBucket(objstore.Fault{Err: objstore.ErrInjected})
		c.cut(2, false)
		restorer := c.members[1].restorer
		c.until("a problem", func() bool { return errors.Is(restorer.Problem(c.id, 0), objstore.ErrInjected) })
		c.writeTo(1, 1, 3)
		c.caughtUp(1, 1)
		time.Sleep(time.Minute)
		c.wantLocal(2, 0, 2)
		if requests, logged := c.objects.Count(), c.tiering.logged.count("level=ERROR"); requests > 20 || logged != 1 {
			t.Errorf("%d requests and %d logged errors", requests, logged)
		}

		c.breakBucket(objstore.Fault{})
		c.caughtUp(1, 0)
		c.wantLocal(2, 8, 10)
		if err := restorer.Problem(c.id, 0); err != nil {
			t.Errorf("after the restore: %v", err)
		}
	})
}

func TestPlainCopyEndsWhereTheLeaderHasNoRecords(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		uploadedWithout2(c)
		c.deleteUploaded(1, 8)
		c.breakBucket(objstore.Fault{Err: objstore.ErrInjected})
		c.cut(2, false)
		c.until("a problem", func() bool { return c.members[1].restorer.Problem(c.id, 0) != nil })
		if c.inSync(0) != 1 {
			t.Fatal("the follower is in sync")
		}
		c.breakBucket(objstore.Fault{})
		c.caughtUp(1, 0)
		c.wantLocal(2, 8, 10)
	})
}

// A log that was emptied by an interrupted restore lacks the producer state at its end.
func TestPlainCopyDoesNotContinueAnInterruptedRestore(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		uploadedWithout2(c)
		l, err := c.members[1].store.Create(ids.TopicPartition{Topic: "t"}, c.id, c.config)
		c.must(err)
		c.must(l.TruncateFullyAndStartAt(8))
		c.breakBucket(objstore.Fault{Err: objstore.ErrInjected})
		c.cut(2, false)
		c.caughtUp(1, 0)
		c.wantLocal(2, 0, 10)
	})
}

// Commits may come faster than a manifest is loaded.
func TestFollowerUsesAnOlderManifest(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		uploadedWithout2(c)
		c.breakBucket(objstore.Fault{Delay: time.Second})
		c.cut(2, false)
		synctest.Wait()
		c.upload(1, 0, 9)
		c.caughtUp(1, 0)
		c.wantLocal(2, 8, 10)
	})
}

// A replica that has caught up while its manifest was loading may have acknowledged records.
func TestStaleRestoreKeepsTheLog(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		uploadedWithout2(c)
		c.breakBucket(objstore.Fault{Hang: true})
		c.cut(2, false)
		p := c.partition(2, 0)
		pending, ok := p.PendingRestore()
		if !ok {
			t.Fatal("an empty follower does not wait for a restore")
		}
		c.caughtUp(1, 0)
		if _, err := p.Restore(pending, c.manifests[0].Epochs, nil); !errors.Is(err, partition.ErrStaleRestore) {
			t.Errorf("Restore: %v", err)
		}
		c.wantLocal(2, 0, 10)
	})
}

// A leader that was copied from a compacted log may lack the epoch with which the remote log ends.
func TestLeaderLacksTheLastUploadedEpoch(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.cut(2, true)
		c.topic(2)
		for range 2 {
			c.elect(0, 2)
		}
		batches := [][]byte{batchAt(0, 0), batchAt(1, 1), batchAt(2, 2)}
		_, err := c.partition(1, 0).Log().AppendAsFollower(slices.Concat(batches[0], batches[2]), nil)
		c.must(err)
		c.uploadBatches(0, slices.Concat(batches[:2]...), []epoch.Entry{{Epoch: 0, Start: 0}, {Epoch: 1, Start: 1}})
		c.elect(0, 1)
		c.cut(2, false)
		c.caughtUp(1, 0)
		c.wantLocal(2, 2, 3)
	})
}

func batchAt(offset ids.Offset, e ids.LeaderEpoch) []byte {
	b := record.NewBuilder()
	b.BaseOffset, b.LeaderEpoch = offset, e
	return b.Append(time.Now().UnixMilli(), []byte("k"), []byte("from elsewhere")).MustBuild()
}

// A follower must not skip records that neither the bucket nor its leader has.
func TestFollowerStopsAtAGap(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.topic(1)
		c.write(1, 4)
		c.caughtUp(1, 0)
		c.cut(2, true)
		c.write(1, 6)
		c.upload(1, 0, 2)
		early := c.remote(0)
		c.upload(1, 0, 8)
		c.deleteUploaded(1, 8)
		c.changeRemote(0, func(r *metadata.RemoteLog) { r.Manifest, r.End = early.Manifest, early.End })
		c.cut(2, false)
		time.Sleep(time.Minute)
		c.wantLocal(2, 0, 4)
		if got := c.tiering.logged.count("the remote log does not have them"); got != 1 {
			t.Errorf("the gap was logged %d times", got)
		}
		if err := c.partition(2, 0).Gap(); !errors.Is(err, partition.ErrNotUploaded) {
			t.Errorf("the follower reports %v", err)
		}

		c.changeRemote(0, func(r *metadata.RemoteLog) { r.Start = 8 })
		c.caughtUp(1, 0)
		c.wantLocal(2, 8, 10)
		c.must(c.partition(2, 0).Gap())
	})
}

// The backfill of a compacted log does not count until it is complete.
func TestFollowerIgnoresAnIncompleteBackfill(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		uploadedWithout2(c)
		c.changeRemote(0, func(r *metadata.RemoteLog) { r.Compacted, r.Backfill = true, 10 })
		c.cut(2, false)
		c.caughtUp(1, 0)
		c.wantLocal(2, 0, 10)
	})
}
