package broker

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/test/harness/wait"
)

// fetchFails waits until a fetch of offset 0 fails with a code, and ends the test if it gets the other.
func (c *tieredCluster) fetchFails(want, never error) {
	c.t.Helper()
	reader := kclient.Reader{Client: c.client(c.anyNode()), Topic: "t"}
	wait.Until(c.t, "the fetch fails", func() bool {
		_, err := reader.First(c.t.Context(), 0, 1)
		if errors.Is(err, never) {
			c.t.Fatal(err)
		}
		return errors.Is(err, want)
	})
}

func TestRecordsAreNotCalledLostAfterARestore(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.restoreOldDisks()
		c.fetchFails(kerr.KafkaStorageError, kerr.CorruptMessage)
		c.written = 4
		c.write(2)
		c.claim()
		c.problemSays(0, "different records") // a failed read does not hide it
		time.Sleep(2 * time.Minute)
		c.fetchFails(kerr.KafkaStorageError, kerr.CorruptMessage)
	})
}

func TestLossNamesTheReplicaThatHasTheRecords(t *testing.T) {
	withTieredTopic(t, []string{"local.retention.ms", "3600000"}, func(t *testing.T, c *tieredCluster) {
		c.leadWith(1)
		c.write(6)
		c.uploaded()
		c.leadWith(1, 2) // the new replica starts at the bucket's end
		c.inSync(0, "t", 2)
		c.leadWith(2, 1)
		c.objects.Remove(c.segmentKeys()[0])
		cl := c.client(0)
		at := admin.TopicPartition{Topic: "t"}
		var got *admin.Tiering
		wait.Until(t, "the loss is reported", func() bool {
			got = admin.PartitionSizes(t.Context(), cl, map[admin.TopicPartition]int32{at: 2})[at].Tiering
			return got != nil && got.Lost
		})
		if !got.Held || !strings.Contains(got.Problem.Do, "disk of broker 1") || !strings.Contains(got.Problem.Do, "move t:0 --to 1,2 ") {
			t.Fatalf("%+v, with %+v", got, got.Problem)
		}
		c.leadWith(1, 2)
		wait.Until(t, "the advice has healed the bucket", func() bool { return !c.remote().HasLoss() })
		c.leadWith(1, 2, 3)
		c.inSync(0, "t", 3)
		c.set("local.retention.ms", "1")
		c.onlyRemote()
		c.mustRead(0)
	})
}

func TestUncleanElectionCountsTheBucket(t *testing.T) {
	withTieredTopic(t, []string{"min.insync.replicas", "1"}, func(t *testing.T, c *tieredCluster) {
		c.leadWith(1, 2)
		c.stop(1)
		c.inSync(0, "t", 1)
		c.write(4)
		wait.Until(t, "all records are uploaded", func() bool { return c.remote().End == 4 })
		c.stop(0)
		c.start(1)
		cl := c.client(1)
		var plan []admin.UncleanElection
		wait.Until(t, "an election can be planned", func() bool {
			plan, _ = admin.PlanUncleanElections(t.Context(), cl, cl, []admin.TopicPartition{{Topic: "t"}})
			return len(plan) == 1 && plan[0].LostFrom != nil
		})
		if e := plan[0]; e.UploadedEnd != 4 || *e.LostFrom != 4 {
			t.Errorf("%+v loses the records from %d on", e, *e.LostFrom)
		}
	})
}
