package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/test/harness/wait"
)

const expiryRetention = 30 * time.Second

// withExpiringBackup runs a test with a topic that is tiered, and again with one that is copied.
func withExpiringBackup(t *testing.T, test func(*testing.T, *tieredCluster)) {
	for _, tiered := range []string{"true", "false"} {
		t.Run("tiered="+tiered, func(t *testing.T) {
			withTieredTopic(t, []string{"remote.storage.enable", tiered}, func(t *testing.T, c *tieredCluster) {
				c.restartWith("backup.enable", "true", "backup.interval.ms", "2000", "backup.retention.ms", fmt.Sprint(expiryRetention.Milliseconds()))
				test(t, c)
			})
		})
	}
}

// restartWith restarts all nodes with more settings, given as NAME, VALUE pairs.
func (c *tieredCluster) restartWith(settings ...string) {
	c.stopAll()
	c.addSettings(settings...)
	c.start(0, 1, 2)
	c.inSync(0, "t", 3)
}

func (c *tieredCluster) backupState() metadata.Backup {
	return c.nodes[c.anyNode()].metadata.Image().Backup()
}

// writeSegment writes enough for the tail to become a segment.
func (c *tieredCluster) writeSegment() {
	c.t.Helper()
	cl := c.client(c.anyNode(), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for range 3 {
		c.must(cl.ProduceSync(c.t.Context(), kgo.SliceRecord(make([]byte, 400<<10))).FirstErr())
		c.written++
	}
	time.Sleep(5 * time.Second)
}

func (c *tieredCluster) pointProblems(points ...metadata.RestorePoint) (problems []string) {
	c.t.Helper()
	b := bucket.New(c.objects, 0)
	for _, id := range points {
		p, err := b.Point(c.t.Context(), bucket.PointID(id))
		c.must(err)
		verified, err := restore.Verify(c.t.Context(), b, p, func(int64, int64) {})
		c.must(err)
		problems = append(problems, verified.Problems...)
	}
	return problems
}

func (c *tieredCluster) mustBeRestorable() {
	c.t.Helper()
	b := c.backupState()
	if problems := c.pointProblems(b.Oldest, b.Latest); len(problems) > 0 {
		c.t.Fatalf("%+v: %q", b, problems)
	}
}

// recordObjects returns the segments and tails of a topic in all areas.
func (c *tieredCluster) recordObjects(key bucket.Partition) (keys []string) {
	for _, o := range c.objects.Objects("") {
		holdsRecords := strings.HasSuffix(o.Key, bucket.SegmentSuffix) || strings.HasSuffix(o.Key, ".tail")
		if holdsRecords && strings.Contains(o.Key, bucket.TopicPrefixes(key.Topic)[1]) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// outlast checks the points until the backup's retention has passed, and then that the topic's records go.
func (c *tieredCluster) outlast(key bucket.Partition) {
	c.t.Helper()
	for range expiryRetention/(5*time.Second) - 1 {
		time.Sleep(5 * time.Second)
		c.mustBeRestorable()
		if len(c.recordObjects(key)) == 0 {
			c.t.Fatal("the records are gone before the backup's retention has passed")
		}
	}
	wait.NoError(c.t, func() error {
		if left := c.recordObjects(key); len(left) > 0 {
			return fmt.Errorf("%q are left", left)
		}
		return nil
	})
	c.mustBeRestorable()
	if points := c.objects.Objects("backup/points/"); len(points) > 20 {
		c.t.Errorf("there are %d points", len(points))
	}
}

func TestTrimmedRecordsStayForTheBackupsRetention(t *testing.T) {
	withExpiringBackup(t, func(t *testing.T, c *tieredCluster) {
		c.writeSegment()
		c.writeSegment()
		c.trim(6)
		c.outlast(c.key())
	})
}

func TestDeletedTopicStaysForTheBackupsRetention(t *testing.T) {
	withExpiringBackup(t, func(t *testing.T, c *tieredCluster) {
		c.writeSegment()
		key := c.key()
		_, err := c.admin().DeleteTopic(t.Context(), "t")
		c.must(err)
		c.outlast(key)
		wait.Until(t, "the metadata has forgotten the topic", func() bool { return !c.nodes[0].metadata.Image().BackupCovers(key.Topic) })
	})
}

func TestObjectsOfEarlierTieringExpire(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.restartWith("backup.enable", "true", "backup.interval.ms", "2000", "backup.retention.ms", fmt.Sprint(expiryRetention.Milliseconds()))
		c.writeSegment()
		c.onlyRemote()
		c.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		c.outlast(c.key())
	})
}

func TestBackupExpiresOnceItIsTurnedOff(t *testing.T) {
	withExpiringBackup(t, func(t *testing.T, c *tieredCluster) {
		c.writeSegment()
		c.restartWith("backup.enable", "false")
		c.mustBeRestorable()
		wait.Until(t, "the backup is gone", func() bool { return len(c.objects.Objects("backup/")) == 0 })
		wait.Until(t, "the metadata has forgotten the topic", func() bool { return !c.nodes[0].metadata.Image().BackupCovers(c.key().Topic) })
	})
}

func TestLostCopyIsUploadedAgain(t *testing.T) {
	withExpiringBackup(t, func(t *testing.T, c *tieredCluster) {
		c.writeSegment()
		c.write(1)
		time.Sleep(5 * time.Second)
		var lost []string
		for _, o := range c.objects.Objects("backup/topics/") {
			lost = append(lost, o.Key)
		}
		c.must(c.objects.Delete(t.Context(), lost))
		c.claim()
		time.Sleep(10 * time.Second)
		if problems := c.pointProblems(c.backupState().Latest); len(problems) > 0 {
			t.Errorf("%q", problems)
		}
	})
}
