package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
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
		// Without listings the leader cannot repair the loss before the follower has met it.
		c.store.SetHook(func(op objstore.Op, key string) objstore.Fault {
			if op == objstore.OpList && strings.HasPrefix(key, "topics/") {
				return objstore.Fault{Err: objstore.ErrInjected}
			}
			return objstore.Fault{}
		})
		c.set("local.retention.ms", "1")
		c.problemSays(1, "may be the last copy")
		c.mustStartLocally(1, 0)
		c.store.SetHook(nil)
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

func TestMoveKeepsTheLastCopy(t *testing.T) {
	withoutSweeps(t, func(t *testing.T, c *tieredCluster) {
		c.move("t", 1, 2)
		c.move("t", 3, 1) // node 3 starts at the end of the bucket
		c.leadWith(3, 1)
		time.Sleep(4 * tieredGrace)
		c.objects.Remove(c.segmentKeys()[2])
		for _, to := range [][]int32{{3}, {3, 2}} {
			c.startMove("t", to...)
			time.Sleep(2 * tieredGrace)
			moves, err := admin.ListMoves(t.Context(), c.client(0), time.Second)
			c.must(err)
			if len(moves) != 1 || !strings.Contains(moves[0].Blocked, "between offsets 2 and 2") {
				t.Fatalf("the moves are %+v", moves)
			}
			c.mustStartLocally(0, 0)
		}
		c.trim(3)
		c.settled("t", 3, 2)
		c.mustRead(3)
	})
}

// withShortFollower gives node 3 only the last of six records. The others have them all.
func withShortFollower(t *testing.T, test func(*testing.T, *tieredCluster)) {
	withoutSweeps(t, func(t *testing.T, c *tieredCluster) {
		c.move("t", 1, 2)
		c.move("t", 1, 2, 3)
		c.mustStartLocally(2, 5)
		test(t, c)
	})
}

func (c *tieredCluster) turnOff() {
	c.t.Helper()
	c.set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
	wait.Until(c.t, "the partition is detached", func() bool { return c.remote().Detached })
}

func TestTurningOffGivesEveryReplicaTheStartOfTheWarning(t *testing.T) {
	withShortFollower(t, func(t *testing.T, c *tieredCluster) {
		usage, err := admin.DescribeUntiering(t.Context(), c.client(0), "t")
		c.must(err)
		if !strings.Contains(usage, "5 offsets") || !strings.Contains(usage, "broker 3") {
			t.Errorf("the warning is %q", usage)
		}
		c.turnOff()
		wait.Until(t, "all replicas start at 5", func() bool { return c.log(0).StartOffset() == 5 && c.log(1).StartOffset() == 5 })
		c.mustRead(5)
	})
}

func TestShortFollowerThatMissedTheTurningOffCopiesTheRest(t *testing.T) {
	withShortFollower(t, func(t *testing.T, c *tieredCluster) {
		c.stop(2)
		c.turnOff()
		c.start(2)
		c.inSync(0, "t", 3)
		c.leadWith(3, 1, 2)
		c.mustRead(0)
	})
}
