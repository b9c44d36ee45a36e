package broker

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/wait"
)

// copyBucket returns a function that puts the partition's objects back as they are now.
func (c *tieredCluster) copyBucket() (restore func()) {
	partitionKeys := func() (keys []string) {
		for _, o := range slices.Concat(c.objects.Objects("commits/"), c.objects.Objects("topics/")) {
			keys = append(keys, o.Key)
		}
		return keys
	}
	saved := map[string][]byte{}
	for _, key := range partitionKeys() {
		saved[key] = bytes.Clone(c.objects.Content(key))
	}
	return func() {
		for _, key := range partitionKeys() {
			c.objects.Remove(key)
		}
		for key, content := range saved {
			c.objects.Overwrite(key, content)
		}
	}
}

// checkBucket makes the leader look at the bucket at once, unless the claim is refused for a loss.
func (c *tieredCluster) checkBucket() {
	c.t.Helper()
	_, err := c.nodes[c.anyNode()].brokerRole.remote.owner.Do(c.t.Context(), bucketclaim.Command{Claim: true})
	c.must(err)
}

// mustReadValues checks the values that a read_committed consumer gets up to the last of them.
func (c *tieredCluster) mustReadValues(want string) {
	c.t.Helper()
	cl := c.client(c.anyNode(), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), clusterPatience)
	defer cancel()
	var got []string
	for len(got) < len(strings.Fields(want)) {
		fetches := cl.PollFetches(ctx)
		c.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			got = append(got, string(r.Value))
		}
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("read %q, want %q", got, want)
	}
}

func (c *tieredCluster) repaired() {
	c.t.Helper()
	wait.Until(c.t, "the check has ended", func() bool { return !c.remote().Held && !c.remote().HasLoss() })
	c.problemSays(0, "<nil>")
}

func TestLostManifestCostsNoRecord(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		c.mustBeTidy()
		lost := c.remote().Manifest
		c.objects.Remove(c.key().ManifestKey(bucket.ObjectID(lost)))
		c.checkBucket()
		wait.Until(t, "the manifest is rebuilt", func() bool { return c.remote().Manifest != lost })
		c.repaired()
		m, err := bucket.New(c.objects, 0).Manifest(t.Context(), c.key(), bucket.ObjectID(c.remote().Manifest))
		if c.must(err); m.Producers == nil || m.LastEpoch() != c.log(0).EpochAt(3) {
			t.Errorf("the manifest lacks the state of the log: %+v", m)
		}
		c.write(2)
		c.onlyRemote()
		c.mustRead(0)
		c.mustBeTidy()
	})
}

func TestOldCopyOfTheBucketCostsOnlyWhatItLacks(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(3)
		c.onlyRemote()
		c.mustBeTidy()
		restore := c.copyBucket()
		c.write(2)
		c.onlyRemote()
		c.mustBeTidy()
		restore()
		c.failWrites(".manifest", objstore.Fault{Err: objstore.ErrInjected})
		c.leadWith(2, 1, 3)
		c.problemSays(1, "cannot be read from the bucket")
		time.Sleep(3 * tieredGrace)
		b := bucket.New(c.objects, 0)
		commit, err := b.LatestCommit(t.Context(), c.key())
		c.must(err, b.CheckManifest(t.Context(), c.key(), commit.Manifest))

		c.store.SetHook(nil)
		c.leadWith(1, 2, 3)
		c.problemSays(0, "offsets 3 to 4 cannot be read", "partition leader t:0", "claim-bucket --accept-loss")
		c.write(2)
		c.onlyRemote()
		if r := c.remote(); r.Start != 0 || r.LostBase != 3 || r.LostEnd != 5 {
			t.Fatalf("the remote log is %+v", r)
		}
		c.claim()
		c.repaired()
		c.mustReadValues("0 1 2 5 6")
		c.mustBeTidy()
	})
}

func TestLeaderUploadsWhatItHasOfALoss(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(3)
		c.onlyRemote()
		c.set("local.retention.ms", "3600000")
		c.write(4)
		c.uploaded()
		c.mustBeTidy()
		keys := c.segmentKeys()
		content := bytes.Clone(c.objects.Content(keys[2]))
		c.objects.Remove(keys[2])
		c.objects.Remove(keys[3])
		c.checkBucket()
		c.problemSays(0, "offsets 2 to 2 cannot be read")
		c.objects.Overwrite(keys[2], content)
		c.repaired()
		c.set("local.retention.ms", "1")
		c.onlyRemote()
		c.mustRead(0)
	})
}

func TestGivingUpAnAbortMarkerHidesAndRevealsNothing(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(1)
		cl := c.client(0, kgo.DefaultProduceTopic("t"), kgo.TransactionalID("x"))
		defer cl.Close()
		for i, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			time.Sleep(5 * time.Millisecond)
			c.must(cl.BeginTransaction(), cl.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("txn", i))).FirstErr())
			time.Sleep(5 * time.Millisecond)
			c.must(cl.EndTransaction(t.Context(), commit))
		}
		c.written = 5
		c.onlyRemote()
		c.mustBeTidy()
		keys := c.segmentKeys()
		if len(keys) != 5 {
			t.Fatalf("the segments are %q", keys)
		}
		c.objects.Remove(keys[0])
		c.objects.Remove(keys[2])
		c.objects.Archive(keys[3], true)
		c.claim()
		c.problemSays(0, "offsets 3 to 3 cannot be read", "archived")
		c.objects.Archive(keys[3], false)
		c.repaired()
		c.mustReadValues("txn1")
		if start := c.remote().Start; start != 1 {
			t.Errorf("the log starts at %d", start)
		}
	})
}

func TestCompactedRangeIsUploadedAgain(t *testing.T) {
	configs := []string{"cleanup.policy", "compact", "local.retention.ms", "3600000", "delete.retention.ms", "1", "min.cleanable.dirty.ratio", "0"}
	withTieredTopic(t, configs, func(t *testing.T, c *tieredCluster) {
		c.write(1)
		c.uploaded()
		cl := c.client(0, kgo.DefaultProduceTopic("t"))
		defer cl.Close()
		for _, r := range []*kgo.Record{{Key: []byte("k")}, kgo.KeyStringRecord("a", "a"), kgo.KeyStringRecord("b", "b")} {
			time.Sleep(5 * time.Millisecond)
			c.must(cl.ProduceSync(t.Context(), r).FirstErr())
		}
		c.written = 4
		wait.Until(t, "the tombstone is purged", func() bool { return c.remote().Purged >= 2 })
		c.mustBeTidy()
		c.objects.Remove(c.segmentKeys()[0])
		c.checkBucket()
		c.repaired()
		c.set("local.retention.ms", "1")
		c.onlyRemote()
		c.mustReadValues("a b")
	})
}

func TestLostMarkerOfAnUploadedTransactionIsWrittenAgain(t *testing.T) {
	for want, commit := range map[string]kgo.TransactionEndTry{"txn 2": kgo.TryCommit, "2": kgo.TryAbort} {
		withTieredTopic(t, []string{"local.retention.ms", "3600000"}, func(t *testing.T, c *tieredCluster) {
			c.move("t", 1)
			cl := c.client(0, kgo.DefaultProduceTopic("t"), kgo.TransactionalID("x"))
			c.must(cl.BeginTransaction(), cl.ProduceSync(t.Context(), kgo.StringRecord("txn")).FirstErr())
			time.Sleep(5 * time.Millisecond)
			c.must(cl.EndTransaction(t.Context(), commit))
			cl.Close()
			wait.Until(t, "all but the marker is uploaded", func() bool { return c.remote().End == 1 })
			c.loseOnlyReplica()
			wait.Until(t, "the transaction has ended", func() bool { return c.log(0).LastStableOffset() == 2 })
			if aborted, err := c.log(0).AbortedTxns(0, 2); err != nil || (len(aborted) == 0) != bool(commit) {
				t.Errorf("the aborted transactions are %v, %v", aborted, err)
			}
			c.written = 2
			c.write(1)
			c.uploaded()
			c.mustReadValues(want)
		})
	}
}
