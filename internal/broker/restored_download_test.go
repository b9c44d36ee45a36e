package broker

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// mustHaveLocally checks that every running node has the offsets from start to end on its disk.
func (c *tieredCluster) mustHaveLocally(start, end ids.Offset) {
	c.t.Helper()
	for i, b := range c.nodes {
		if b == nil {
			continue
		}
		if l := c.log(i); l.LocalStartOffset() != start || l.DurableEnd() != end {
			c.t.Fatalf("node %d has the offsets %d to %d, want %d to %d", i+1, l.LocalStartOffset(), l.DurableEnd(), start, end)
		}
	}
}

func TestRestoredTopicIsDownloaded(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source, committed := c.mixedLog()
		source.restoreAs("t")
		c.awaitRemote(isDetached)
		c.mustHaveLocally(102, 118)
		for i := range source.segments {
			c.objects.Remove(source.objectKey(i))
		}
		c.mustReadOffsets(committed)
		c.written = 118
		c.write(1)
		c.stop(c.leader())
		c.mustReadOffsets(append(committed, 118))
	})
}

func TestDownloadResumesAfterCrash(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source, committed := c.mixedLog()
		c.failBelow(source.objectKey(2)) // in the middle of a transaction
		source.restoreAs("t")
		c.problemSays(c.leader(), "serves nothing", "offset 112 of 118", objstore.ErrInjected.Error())
		time.Sleep(3 * tieredGrace)
		if r := c.remote(); !r.Download || r.Start != 102 {
			t.Fatalf("the remote log is %+v", r)
		}
		crashed := c.disks[c.leader()].CrashClone(vfs.SomeUnsynced, 1)
		leader := c.leader()
		c.stopAll()
		c.disks[leader] = crashed
		c.store.SetHook(nil)
		c.start(0, 1, 2)
		c.awaitRemote(isDetached)
		c.mustReadOffsets(committed)
	})
}

// A follower that can be elected keeps the partition attached until its copy is on its disk.
func TestDetachWaitsForDurableFollowers(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source, committed := c.mixedLog()
		c.stop(2)
		c.faults[2] = vfs.NewFault(c.disks[2])
		var stalled atomic.Bool
		stalled.Store(true)
		defer stalled.Store(false)
		c.faults[2].SetHook(func(e vfs.Event) {
			for e.Op == vfs.OpSync && strings.Contains(e.Name, "t-0") && strings.HasSuffix(e.Name, segment.LogSuffix) && c.log(2).EndOffset() == 118 && stalled.Load() {
				time.Sleep(100 * time.Millisecond)
			}
		})
		c.start(2)
		c.unfenced(0, 1, 2, 3)
		source.restoreAs("t")
		c.mustReadOffsets(committed)
		time.Sleep(3 * time.Second)
		warning := c.nodes[c.leader()].brokerRole.remote.tasks.Warning(c.key().Topic, 0)
		if r := c.remote(); r.Detached || !strings.Contains(warning, "[3]") {
			t.Fatalf("the remote log is %+v, and the warning %q", r, warning)
		}
		stalled.Store(false)
		c.awaitRemote(isDetached)
		c.mustHaveLocally(102, 118)
	})
}

func TestReplicaThatWasDownCopiesRestoredTopic(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source, committed := c.mixedLog()
		c.stop(2)
		source.restoreAs("t")
		c.awaitRemote(isDetached)
		c.failBelow("backup/")
		c.start(2)
		c.inSync(0, "t", 3)
		c.leadWith(3, 1, 2)
		c.mustReadOffsets(committed)
	})
}

func TestRestoredPartitionWithoutRecords(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		c.newBackedUpLog(500).restoreAs("t")
		c.awaitRemote(isDetached)
		c.written = 500
		c.write(2)
		c.mustRead(500)
	})
}

func TestTieringEndsDownload(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source, committed := c.mixedLog()
		c.failBelow(source.objectKey(2))
		source.restoreAs("t")
		c.problemSays(c.leader(), "offset 112 of 118")
		c.set("remote.storage.enable", "true")
		c.awaitRemote(func(r metadata.RemoteLog) bool { return !r.Download })
		c.store.SetHook(nil)
		c.written = 118
		c.write(1)
		c.mustReadOffsets(append(committed, 118))
	})
}

// The next transaction's marker would commit the aborted records.
func TestDownloadStopsAtLostMarker(t *testing.T) {
	t.Parallel()
	withOwnedBucket(t, func(t *testing.T, c *tieredCluster) {
		source := c.newBackedUpLog(0)
		source.add([]segment.AbortedTxn{{ProducerID: sourceProducer, FirstOffset: 0, LastOffset: 2}}, offsetBatch(0, 2, sourceProducer))
		source.add(nil, offsetBatch(3, 1, sourceProducer), markerBatch(4, true))
		source.restoreAs("t")
		c.problemSays(c.leader(), "marker of the transaction at offset 0", "remote.storage.enable=true")
		time.Sleep(3 * tieredGrace)
		if r := c.remote(); r.Detached {
			t.Fatalf("the remote log is %+v", r)
		}
	})
}
