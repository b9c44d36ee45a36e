package broker

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestBorrowedSegmentsAreCopied(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source, committed := c.mixedLog()
		source.restoreAs("t", "remote.storage.enable", "true")
		c.awaitRemote(func(r metadata.RemoteLog) bool { return r.Borrowed == 0 })
		c.mustBeTidy()
		if kept := c.objects.Objects("backup/topics/"); len(kept) != len(source.segments) || c.remote().Segments != 1 {
			t.Fatalf("the backup has %v, and the remote log is %+v", kept, c.remote())
		}
		for i := range source.segments {
			c.objects.Remove(source.objectKey(i))
		}
		c.mustReadOffsets(committed)
	})
}

func TestLostSourceIsReportedAndCanBeGivenUp(t *testing.T) {
	t.Parallel()
	for _, tiered := range []string{"true", "false"} {
		t.Run("tiered="+tiered, func(t *testing.T) {
			t.Parallel()
			withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
				source := c.newBackedUpLog(0)
				for o := range ids.Offset(3) {
					source.add(nil, offsetBatch(o, 1, ids.NoProducerID))
				}
				c.objects.Remove(source.objectKey(1))
				source.restoreAs("t", "remote.storage.enable", tiered)
				c.awaitRemote(func(r metadata.RemoteLog) bool { return r.LostBase == 1 && r.LostEnd == 2 })
				time.Sleep(tieredGrace)
				c.problemSays(c.leader(), source.key.SegmentKey(source.segments[1]), "--accept-loss")
				c.claim()
				c.awaitRemote(func(r metadata.RemoteLog) bool { return r.Borrowed == 0 && !r.HasLoss() })
				c.mustReadOffsets([]int64{0, 2})
			})
		})
	}
}
