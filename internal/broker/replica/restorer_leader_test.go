package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// electBehind makes node 2 the leader with two records, while the bucket is down. Node 1 has ten, and
// has uploaded eight.
func electBehind(c *cluster) {
	c.topic(1)
	c.write(1, 2)
	c.caughtUp(1, 0)
	c.cut(2, true)
	c.write(1, 8)
	c.upload(1, 0, 8)
	c.breakBucket(objstore.Fault{Err: objstore.ErrInjected})
	c.elect(0, 2)
	c.cut(2, false) // the remote log and the election come in one change
	c.wantSuspended(2)
}

// An unclean leader must not assign offsets that are uploaded: the ranges of two leaders overlapped
// in apache/kafka#15817 and apache/kafka#14004.
func TestUncleanLeaderBehindTheBucket(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		electBehind(c)
		time.Sleep(time.Minute)
		c.wantSuspended(2)
		c.wantLocal(1, 0, 10)
		if err := c.members[1].restorer.Problem(c.id, 0); !errors.Is(err, objstore.ErrInjected) {
			t.Errorf("Problem: %v", err)
		}

		changes := c.members[1].changes.Load()
		c.breakBucket(objstore.Fault{})
		c.untilServing(2)
		c.wantLocal(2, 8, 8)
		if c.members[1].changes.Load() == changes {
			t.Error("OnChange was not called after the restore")
		}
		if takeovers := c.partition(2, 0).Takeovers(); len(takeovers) != 1 || takeovers[0].End != 8 {
			t.Errorf("takeovers: %+v", takeovers)
		}
		c.write(2, 3)
		c.caughtUp(2, 0)
		c.wantLocal(1, 0, 11)
	})
}

func TestUncleanLeaderWithOtherRecords(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.topic(2)
		c.write(2, 2)
		c.caughtUp(2, 0)
		c.cut(2, true)
		for range 10 {
			_, err := c.produce(2, 0, 1, 1)
			c.must(err)
		}
		c.elect(0, 1)
		c.write(1, 6)
		c.upload(1, 0, 8)
		c.breakBucket(objstore.Fault{Err: objstore.ErrInjected})
		c.elect(0, 2)
		c.cut(2, false)
		c.wantSuspended(2)
		if hw := c.partition(2, 0).Log().HighWatermark(); hw != 2 {
			t.Errorf("the high watermark is %d", hw)
		}

		c.breakBucket(objstore.Fault{})
		c.untilServing(2)
		c.wantLocal(2, 8, 8)
		if c.tiering.logged.count("conflict with it\" partition=t-0 reason=\"its log has other records than the remote log\" offset=8 discarded_from=0 discarded_to=11") != 1 {
			t.Errorf("the discarded records were not logged:\n%s", &c.tiering.logged.text)
		}
		c.write(2, 1)
		c.caughtUp(2, 0)
	})
}

// A leader that continues the remote log needs no bucket, and shows all uploaded records at once.
func TestCleanElectionNeedsNoBucket(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.topic(1)
		c.caughtUp(1, 0)
		c.cut(2, true)
		_, err := c.partition(2, 0).Log().AppendAsFollower(slices.Concat(batchAt(0, 0), batchAt(1, 0)), nil)
		c.must(err)
		c.policy.MinInSyncReplicas = 2
		c.partition(2, 0).Configure(c.config, c.policy)
		c.cut(1, true)
		c.uploadBatches(0, batchAt(0, 0), []epoch.Entry{{}})
		c.elect(0, 2)
		c.cut(2, false)
		c.untilServing(2)
		c.wantLocal(2, 0, 2)
		if hw, requests := c.partition(2, 0).Log().HighWatermark(), c.objects.Count(); hw != 1 || requests != 0 {
			t.Errorf("high watermark %d after %d requests, want 1 after none", hw, requests)
		}
	})
}

func TestDetachingReleasesALeader(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		electBehind(c)
		c.changeRemote(0, func(r *metadata.RemoteLog) { *r = metadata.RemoteLog{Generation: r.Generation, Detached: true} })
		c.write(2, 1)
		c.caughtUp(2, 0)
		c.wantLocal(2, 0, 3)
		if err := c.members[1].restorer.Problem(c.id, 0); err != nil {
			t.Errorf("Problem: %v", err)
		}
	})
}

// This is the way out if the manifest is lost.
func TestDeletingTheRemoteRecordsReleasesALeader(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		electBehind(c)
		c.deleteRecords(2, -1, 8)
		c.untilServing(2)
		c.wantLocal(2, 8, 8)
		c.write(2, 3)
		c.caughtUp(2, 0)
	})
}

// deleteRecords serves DeleteRecords as the handler does, and waits for the low watermark.
func (c *cluster) deleteRecords(leader ids.NodeID, before, want ids.Offset) {
	c.t.Helper()
	p := c.partition(leader, 0)
	start := p.Log().StartOffset()
	_, err := p.DeleteRecords(before)
	attached, ok := errors.AsType[*partition.AttachedError](err)
	if !ok || attached.Start != want || p.Log().StartOffset() != start {
		c.t.Fatalf("DeleteRecords: %v, and the log starts at %d", err, p.Log().StartOffset())
	}
	c.changeRemote(0, func(r *metadata.RemoteLog) { r.Start = attached.Start })
	c.until("the low watermark", func() bool {
		low, _, err := p.LowWatermark()
		return err == nil && low == want
	})
}

// DeleteRecords was undone in redpanda-data/redpanda#27952. Here the next leader has missed it.
func TestDeleteRecordsSurvivesAnElection(t *testing.T) {
	for _, start := range []ids.Offset{1, 5, 8, 9} {
		inTieredBubble(t, 3, func(c *cluster) {
			c.topic(1)
			c.write(1, 2)
			c.caughtUp(1, 0)
			c.cut(3, true)
			c.write(1, 8)
			c.upload(1, 0, 8)
			c.changeRemote(0, func(r *metadata.RemoteLog) { r.Start = start })
			c.elect(0, 3)
			c.cut(3, false)
			c.untilServing(3)
			c.write(3, 3)
			c.caughtUp(3, 0)
			for _, m := range c.members {
				if l := c.partition(m.node, 0).Log(); l.StartOffset() != start || l.EndOffset() != max(start, 8)+3 {
					t.Errorf("after a deletion below %d, node %d has [%d, %d)", start, m.node, l.StartOffset(), l.EndOffset())
				}
			}
			_, err := c.partition(3, 0).Read(&partition.FetchRequest{From: start - 1, CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1 << 20})
			if !errors.Is(err, kerr.OffsetOutOfRange) {
				t.Errorf("reading below %d: %v", start, err)
			}
		})
	}
}

func TestDeleteRecordsOfAnAttachedPartition(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.topic(1)
		c.write(1, 10)
		c.upload(1, 0, 8)
		c.deleteUploaded(1, 8)
		c.caughtUp(1, 0)
		c.deleteRecords(1, 3, 3)
		if start, err := c.partition(1, 0).DeleteRecords(2); start != 3 || err != nil {
			t.Errorf("deleting what is deleted: %d, %v", start, err)
		}
		if _, err := c.partition(1, 0).DeleteRecords(11); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("deleting beyond the high watermark: %v", err)
		}
		c.deleteRecords(1, -1, 10)
	})
}

// adoptOtherRecords gives nodes 1 and 2 some records of epoch 1, and then commits four of epoch 0 that
// were only in the bucket. Node 2 does not hear of that.
func adoptOtherRecords(c *cluster, records int) {
	c.topic(1)
	c.elect(0, 1)
	c.write(1, records)
	c.caughtUp(1, 0)
	c.cut(2, true)
	c.uploadBatches(0, slices.Concat(batchAt(0, 0), batchAt(1, 0), batchAt(2, 0), batchAt(3, 0)), []epoch.Entry{{}})
}

// The leader's log is replaced within an epoch, so the epochs do not show what a follower must drop.
func TestFollowerDropsRecordsOfAReplacedLog(t *testing.T) {
	for _, records := range []int{2, 4, 6} {
		inTieredBubble(t, 2, func(c *cluster) {
			adoptOtherRecords(c, records)
			c.untilServing(1)
			for range 4 {
				_, err := c.produce(1, 0, 1, 1)
				c.must(err)
			}
			if records > 4 {
				fetch := partition.FollowerRead{Node: 2, BrokerEpoch: 2, From: ids.Offset(records), CurrentEpoch: 1, LastFetchedEpoch: 1}
				res, err := c.partition(1, 0).ReadAsFollower(&fetch)
				res.Slice.Release()
				if err != nil || res.Diverging == nil || res.HighWatermark != 4 {
					t.Errorf("a fetch from the former log's end: %+v, %v", res, err)
				}
			}
			c.cut(2, false)
			c.caughtUp(1, 0)
			c.wantLocal(2, 4, 8)
		})
	}
}

// A write whose record was discarded is not acknowledged, although the high watermark passes its offset.
func TestDiscardedWritesFail(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		c.topic(1)
		c.caughtUp(1, 0)
		c.cut(2, true)
		p := c.partition(1, 0)
		waiting, err := c.produce(1, 0, partition.AcksAll, 1)
		c.must(err)
		late, err := p.AppendAsLeader(record.NewBuilder().Append(time.Now().UnixMilli(), nil, nil).MustBuild(), partition.AcksAll)
		c.must(err)
		c.uploadBatches(0, slices.Concat(batchAt(0, 0), batchAt(1, 0), batchAt(2, 0)), []epoch.Entry{{}})
		synctest.Wait()
		c.wantLocal(1, 3, 3)
		if err := <-waiting; !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("a write that was waiting: %v", err)
		}
		w := partition.NewCommitWait(func() bool { return true }, func() {})
		w.Add(p, late)
		if !w.Register() || !errors.Is(w.Err(0), kerr.KafkaStorageError) {
			t.Errorf("a write that began to wait after the restore: %v", w.Err(0))
		}
		c.write(1, 1)
	})
}

func TestRestoreWithoutABucket(t *testing.T) {
	inTieredBubble(t, 2, func(c *cluster) {
		restorer := c.members[1].restorer
		restorer.bucket = nil
		electBehind(c)
		if err := restorer.Problem(c.id, 0); !errors.Is(err, errNoBucket) {
			t.Errorf("Problem: %v", err)
		}
	})
}

func TestOnChange(t *testing.T) {
	inBubble(t, 1, partition.DurabilityOS, func(c *cluster) {
		c.decide(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.TieringVersion})
		configure := func(tiered bool) func() {
			return func() {
				c.config.Tiered = tiered
				c.partition(1, 0).Configure(c.config, c.policy)
			}
		}
		for _, step := range []struct {
			name   string
			do     func()
			called bool
		}{
			{"created without tiering", func() { c.topic(1) }, false},
			{"tiering turned on", configure(true), true},
			{"elected", func() { c.elect(0, 1) }, true},
			{"tiering turned off", configure(false), true},
			{"elected without tiering", func() { c.elect(0, 1) }, false},
			{"attached", func() { c.changeRemote(0, func(*metadata.RemoteLog) {}) }, true},
			{"closed", func() { c.members[0].CloseAll(kerr.NotLeaderForPartition) }, true},
		} {
			before := c.members[0].changes.Load()
			step.do()
			if called := c.members[0].changes.Load() > before; called != step.called {
				t.Errorf("%s: called is %v", step.name, called)
			}
		}
	})
}
