package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// The damaged log of the last replica that is left is removed: an unclean election has the partition go on without its records.
func TestDamagedLogIsRemoved(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		create := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", -1, -1
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2}}}
		create.Topics = append(create.Topics, topic)
		if resp, err := create.RequestWith(t.Context(), c.client(0)); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		c.inSync(0, "t", 2)
		c.write("t", 1, 10)
		lostDirectory := c.nodes[1].store.MetadataDirectory()
		c.stop(1)
		c.until(0, "t", "led by broker 1 alone", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 && len(p.ISR) == 1 })
		c.stop(0)
		c.flip(0, "t", 16) // the first batch is of another format
		c.start(0)
		c.until(0, "t", "without a leader", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == -1 })
		wait.NoError(t, func() error {
			remove := &kmsg.RemoveRaftVoterRequest{VoterID: 2, VoterDirectoryID: lostDirectory}
			resp, err := remove.RequestWith(t.Context(), c.client(0).SeedBrokers()[0])
			if err != nil || resp.ErrorCode == kerr.VoterNotFound.Code { // an earlier attempt has succeeded
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		wait.NoError(t, func() error {
			unregister := kmsg.NewPtrUnregisterBrokerRequest()
			unregister.BrokerID = 2
			resp, err := unregister.RequestWith(t.Context(), c.client(0))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		c.stop(0)
		if err := c.disks[0].RemoveAll("/data/t-0"); err != nil {
			t.Fatal(err)
		}
		c.start(0)
		wait.NoError(t, func() error {
			elect := kmsg.NewPtrElectLeadersRequest()
			elect.ElectionType = 1
			elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
			resp, err := elect.RequestWith(t.Context(), c.client(0))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		})
		c.write("t", 1, 1)
	})
}
