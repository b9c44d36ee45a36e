package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/wait"
)

// uploaded waits until the bucket has all records but those of the active segment.
func (c *tieredCluster) uploaded() {
	c.t.Helper()
	wait.Until(c.t, "the sealed segments are uploaded", func() bool { return int(c.remote().End) >= c.written-1 })
}

// segmentKeys returns the keys of the segments in the bucket, by offset.
func (c *tieredCluster) segmentKeys() (keys []string) {
	for _, o := range c.objects.Objects("topics/") {
		if strings.HasSuffix(o.Key, bucket.SegmentSuffix) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

func TestLostObjectIsUploadedAgainFromTheDisk(t *testing.T) {
	withTieredTopic(t, []string{"local.retention.ms", "3600000"}, func(t *testing.T, c *tieredCluster) {
		c.write(6)
		c.uploaded()
		before := c.segmentKeys()
		c.objects.Remove(before[2])
		wait.Until(t, "the object is replaced", func() bool { return len(c.segmentKeys()) >= len(before) && !c.remote().HasLoss() })
		c.set("local.retention.ms", "1")
		c.onlyRemote()
		c.mustRead(0)
		c.mustBeTidy()
	})
}

func TestEmptiedBucketKeepsTheLastCopy(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		c.set("local.retention.ms", "3600000")
		c.write(4)
		c.uploaded()
		c.mustBeTidy()
		for _, o := range c.objects.Objects("") {
			c.objects.Remove(o.Key)
		}
		c.problemSays(0, "no owner object", "claim-bucket")
		time.Sleep(2 * time.Second) // until every broker has looked
		c.set("local.retention.ms", "1")
		c.write(4)
		c.claim()
		c.onlyRemote()
		c.problemSays(0, "<nil>")
		c.mustRead(4)
		c.mustBeTidy()
	})
}

func TestArchivedObjectIsReportedAndUploadsGoOn(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		archived := c.segmentKeys()[1]
		c.objects.Archive(archived, true)
		c.problemSays(0, archived, "archived", "lifecycle")
		c.write(4)
		c.onlyRemote()
		c.objects.Archive(archived, false)
		c.problemSays(0, "<nil>")
		c.mustRead(0)
	})
}

// restoreOldDisks uploads eight records, and then starts every node on a copy of its disk from after the
// first four. It checks that the cluster leaves the bucket alone.
func (c *tieredCluster) restoreOldDisks() {
	c.t.Helper()
	c.write(4)
	c.onlyRemote()
	c.stopAll()
	var copies [3]*vfs.Mem
	for i, disk := range c.disks {
		copies[i] = disk.CrashClone(vfs.NoUnsynced, 0)
	}
	c.start(0, 1, 2)
	for range 3 { // the bucket gets leader epochs that the copies have not reached
		c.inSync(0, "t", 3)
		c.leadWith(2, 1, 3)
		c.leadWith(1, 2, 3)
	}
	c.write(4)
	c.onlyRemote()
	c.mustBeTidy()
	c.stopAll()
	segments := c.segmentKeys()

	c.disks = copies
	c.start(0, 1, 2)
	c.inSync(0, "t", 3)
	c.leadWith(1, 2, 3)
	c.problemSays(0, "claim-bucket")
	time.Sleep(3 * tieredGrace)
	if now := c.segmentKeys(); len(now) != len(segments) {
		c.t.Fatalf("the bucket had %q, and now has %q", segments, now)
	}
}

func TestRestoredClusterWithOtherRecordsDeletesNeither(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.restoreOldDisks()
		c.written = 4
		c.write(2)
		segments := c.segmentKeys()
		c.claim()
		c.problemSays(0, "different records at offset 5")
		time.Sleep(time.Minute)
		if now := c.segmentKeys(); !slices.Equal(now, segments) {
			t.Errorf("the bucket had %q, and now has %q", segments, now)
		}
		if l := c.log(0); l.LocalStartOffset() != 4 || l.EndOffset() != 6 {
			t.Errorf("the leader has offsets %d to %d", l.LocalStartOffset(), l.EndOffset())
		}
	})
}

func TestOperatorSettlesAConflictWithTheBucket(t *testing.T) {
	for side, end := range map[string]int{bucketclaim.KeepBucket: 8, bucketclaim.KeepLocal: 6} {
		t.Run(side, func(t *testing.T) {
			withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
				c.restoreOldDisks()
				c.written = 4
				c.write(2)
				c.claim()
				c.problemSays(0, "--keep "+side)
				c.claimKeeping(side)
				c.written = end
				c.onlyRemote()
				c.write(2)
				c.onlyRemote()
				c.mustRead(0)
				c.mustBeTidy()
			})
		})
	}
}

func TestRestoredConfigsDeleteNothingUntilTheyAreConfirmed(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.restoreOldDisks()
		c.set("retention.ms", "1000") // stands for a config that was raised after the backup
		c.claim()
		c.set("cleanup.policy", "compact,delete", "max.compaction.lag.ms", "1")
		time.Sleep(30 * time.Second)
		c.mustRead(0)
		c.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		time.Sleep(30 * time.Second)
		c.mustRead(0)
	})
}

// The records after the adoption come from a producer whose id the bucket has seen.
func TestRestoredClusterAdoptsTheBucket(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.restoreOldDisks()
		c.claim()
		wait.Until(t, "the leader has restarted at the bucket's end", func() bool { return c.log(0).EndOffset() == 8 })
		c.write(4)
		c.onlyRemote()
		c.mustRead(0)
		c.mustBeTidy()
	})
}

func TestDeletedTopicLeavesTheBucket(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		deleted, err := c.admin().DeleteTopic(t.Context(), "t")
		c.must(err, deleted.Err)
		wait.Until(t, "its objects are gone", func() bool {
			return len(c.objects.Objects("topics/"))+len(c.objects.Objects("commits/")) == 0
		})
	})
}
