package broker

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/test/harness/wait"
)

// withoutSweeps keeps records on disk, uploads six, and waits until the next sweep is a day away.
func withoutSweeps(t *testing.T, test func(*testing.T, *tieredCluster)) {
	withTieredTopic(t, []string{"local.retention.ms", "3600000"}, func(t *testing.T, c *tieredCluster) {
		c.write(6)
		c.uploaded()
		time.Sleep(4 * tieredGrace)
		test(t, c)
	})
}

func (c *tieredCluster) mustStartLocally(i int, want ids.Offset) {
	c.t.Helper()
	if got := c.log(i).LocalStartOffset(); got != want {
		c.t.Fatalf("node %d has the records from %d on, want %d", i+1, got, want)
	}
}

func TestLocalRetentionSparesALostObjectsRecords(t *testing.T) {
	withoutSweeps(t, func(t *testing.T, c *tieredCluster) {
		c.objects.Remove(c.segmentKeys()[0])
		c.set("local.retention.ms", "1")
		c.problemSays(1, "may be the last copy")
		c.onlyRemote() // the leader has uploaded it again
		c.mustRead(0)
		c.problemSays(1, "<nil>")
	})
}

func TestFollowerDoesNotRestartOverTheLastCopy(t *testing.T) {
	withoutSweeps(t, func(t *testing.T, c *tieredCluster) {
		c.stop(2)
		c.write(3)
		c.set("local.retention.ms", "1")
		c.onlyRemote()
		c.objects.Remove(c.segmentKeys()[2])
		c.start(2)
		c.problemSays(2, "the bucket has lost", "trim t:0 --before 6")
		c.mustStartLocally(2, 0)
		c.trim(6)
		wait.Until(t, "the follower has caught up", func() bool { return c.log(2).EndOffset() == 9 })
	})
}
