package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestPointsFollowThoseThatOlderMetadataLacks(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.addSettings("backup.retention.ms", "30000", "remote.log.manager.task.interval.ms", "1000")
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		values := c.putMany("t", nil, 3, 500<<10)
		c.now()
		c.stopAll()
		copies := c.disks
		for i, disk := range c.disks {
			c.must(disk.SyncFS("/"))
			copies[i] = disk.CrashClone(vfs.SomeUnsynced, 0)
		}
		c.start(0, 1, 2)
		c.createOn("later", []int32{1})
		c.put("later", "k", "later", 0)
		c.put("t", "k", "abandoned", 0)
		c.deleteBelow("t", 4) // so that these points do not reach the first one's segment
		c.now()
		abandoned := c.now()
		time.Sleep(10 * time.Second)
		c.stopAll()

		c.disks = copies
		c.start(0, 1, 2)
		wait.NoError(t, func() error {
			_, err := c.running().remote.owner.Do(t.Context(), bucketclaim.Command{Claim: true})
			return err
		})
		c.put("t", "k", "new", 0)
		wait.NoError(t, func() error {
			_, err := c.tryNow(time.Minute)
			return err
		})
		newest, err := restore.Select(t.Context(), c.reader(), time.Time{})
		c.must(err)
		c.mustHave(newest, "t", append(values, "new")...)
		if deleted := c.status().Deleted; !slices.Equal(deleted, []string{"later"}) {
			t.Errorf("the backup has the deleted topics %q", deleted)
		}
		c.mustHave(abandoned, "later", "later")
		if state := c.running().metadata.Image().Backup(); state.MayBeOldest(abandoned.Number) {
			t.Errorf("%+v lets the objects expire that only the first and the newest point reach", state)
		}
	})
}
