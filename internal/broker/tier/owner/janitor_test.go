package owner

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

func wantObjects(t *testing.T, store *objstore.Memory, id ids.TopicID, want int) {
	t.Helper()
	got := 0
	for _, prefix := range bucket.TopicPrefixes(id) {
		got += len(store.Objects(prefix))
	}
	if got != want {
		t.Fatalf("the topic has %d objects, want %d", got, want)
	}
}

// Kafka's metadata of remote segments grows for ever (KIP-1266). Here a deleted topic leaves nothing.
func TestDeletedTopicIsSweptTwiceAndForgotten(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, _ *broker) {
		c.start(2, store).store.SetHook(func(_ objstore.Op, key string) objstore.Fault {
			if strings.HasPrefix(key, "topics/") {
				t.Errorf("a second janitor works on %s", key)
			}
			return objstore.Fault{}
		})
		gone := c.upload(store, "orders", 2500)
		c.apply(&metadata.RemoveTopicRecord{TopicID: gone})
		kept := c.upload(store, "orders", 3)
		unknown := newCluster(t, "b").upload(store, "unknown", 3)
		pass(renewal)
		wantObjects(t, store, gone, 0)

		pass(testGrace / 2)
		store.Overwrite(bucket.Partition{Topic: gone}.SegmentKey(bucket.Segment{}), []byte("an upload that was under way"))
		if !c.hasDeleted(gone) {
			t.Fatal("the topic was forgotten within the grace period")
		}
		pass(testGrace / 2)
		wantObjects(t, store, gone, 0)
		wantObjects(t, store, kept, 5)
		wantObjects(t, store, unknown, 5)
		if c.hasDeleted(gone) {
			t.Error("the topic is still listed")
		}
	})
}

func TestDeletedTopicLeavesAFullBucket(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		id := c.upload(store, "orders", 3)
		b.failing(objstore.OpCreate)
		c.apply(&metadata.RemoveTopicRecord{TopicID: id})
		pass(renewal)
		wantObjects(t, store, id, 0)
	})
}

func TestJanitorStopsWhenItIsFenced(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		id := c.upload(store, "orders", 2500)
		c.apply(&metadata.RemoveTopicRecord{TopicID: id})
		b.store.SetHook(func(objstore.Op, string) objstore.Fault { return objstore.Fault{Delay: 100 * time.Millisecond} })
		pass(renewal + 10*time.Second)
		newCluster(t, "b").start(1, store).claim(bucketclaim.OtherCluster)
		pass(3 * renewal)
		wantObjects(t, store, id, 1501) // the request that was under way deleted 1,000
		if !c.hasDeleted(id) {
			t.Error("the topic was forgotten")
		}
	})
}

func TestJanitorReportsFailuresAndResumes(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, b *broker) {
		locked, free := c.upload(store, "locked", 3), c.upload(store, "free", 3)
		c.apply(&metadata.RemoveTopicRecord{TopicID: locked}, &metadata.RemoveTopicRecord{TopicID: free})
		var denied atomic.Int64
		b.store.SetHook(func(op objstore.Op, key string) objstore.Fault {
			if op == objstore.OpDelete && strings.HasPrefix(key, bucket.TopicPrefixes(locked)[1]) {
				denied.Add(1)
				return objstore.Fault{Err: objstore.ErrDenied}
			}
			return objstore.Fault{}
		})
		pass(testGrace + 2*renewal)
		err := b.CleanupProblem()
		if !errors.Is(err, objstore.ErrDenied) || !strings.Contains(err.Error(), `"locked"`) || !c.hasDeleted(locked) || c.hasDeleted(free) {
			t.Fatalf("CleanupProblem = %v; listed: %v and %v", err, c.hasDeleted(locked), c.hasDeleted(free))
		}
		if n := denied.Load(); n > int64((testGrace+2*renewal)/testInterval) {
			t.Errorf("%d attempts", n)
		}
		b.Stop()
		b = c.start(1, store)
		pass(settling + testGrace + renewal)
		wantObjects(t, store, locked, 0)
		if c.hasDeleted(locked) || b.CleanupProblem() != nil {
			t.Errorf("listed: %v; CleanupProblem = %v", c.hasDeleted(locked), b.CleanupProblem())
		}
	})
}

func TestNextBrokerStandsInForAJanitorWithoutABucket(t *testing.T) {
	run(t, func(t *testing.T, store *objstore.Memory, c *cluster, _ *broker) {
		c.apply(&metadata.RegisterBrokerRecord{BrokerID: 0})
		id := c.upload(store, "orders", 3)
		c.apply(&metadata.RemoveTopicRecord{TopicID: id})
		pass(gracesPerRank*testGrace + renewal)
		wantObjects(t, store, id, 0)
	})
}
