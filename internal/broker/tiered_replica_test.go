package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/wait"
)

// redpanda-data/redpanda#27952: DeleteRecords was undone. Here no manifest has it, and the next leader
// was down.
func TestDeletedTieredRecordsStayDeleted(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(10)
		c.onlyRemote()
		c.failWrites("", objstore.Fault{Err: objstore.ErrInjected})
		c.stop(2)
		c.trim(4)
		for i := range 2 {
			if start := c.log(i).StartOffset(); start != 4 {
				t.Errorf("after the response, the log of node %d starts at %d", i+1, start)
			}
		}
		c.stopAll()
		c.start(0, 1, 2)
		c.inSync(0, "t", 3)
		c.leadWith(3, 1, 2)
		c.mustRead(4)
	})
}

func TestMovedReplicaCopiesOnlyWhatIsNotUploaded(t *testing.T) {
	withTieredTopic(t, []string{"local.retention.ms", "3600000"}, func(t *testing.T, c *tieredCluster) {
		c.move("t", 1, 2)
		c.write(10)
		wait.Until(t, "the sealed segments are uploaded", func() bool { return c.remote().End == 9 })
		c.move("t", 3)
		if local := c.log(2).LocalStartOffset(); local != 9 {
			t.Errorf("the new replica has the records from %d on", local)
		}
		c.stopAll()
		c.start(0, 1, 2)
		c.write(2)
		c.mustRead(0)
	})
}

// The loss of the records that were not uploaded must still be accepted with an unclean election.
func TestLostOnlyReplicaRestartsFromTheBucket(t *testing.T) {
	withTieredTopic(t, []string{"local.retention.ms", "3600000"}, func(t *testing.T, c *tieredCluster) {
		c.move("t", 1)
		c.write(10)
		wait.Until(t, "the sealed segments are uploaded", func() bool { return c.remote().End == 9 })
		c.loseOnlyReplica()
		c.written = 9
		c.write(2)
		c.mustRead(0)
	})
}

// loseOnlyReplica deletes the replica on the first node, and elects it again.
func (c *tieredCluster) loseOnlyReplica() {
	t := c.t
	t.Helper()
	c.stop(0)
	c.must(c.disks[0].RemoveAll("/data/t-0"))
	c.start(0)
	cl := c.client(0)
	wait.NoError(t, func() error {
		elect := kmsg.NewPtrElectLeadersRequest()
		elect.ElectionType = 1
		elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		resp, err := elect.RequestWith(t.Context(), cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}
