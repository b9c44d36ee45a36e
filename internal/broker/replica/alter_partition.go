package replica

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// alterPartitionVersion is the version in which ISR members carry broker epochs (KIP-903).
const alterPartitionVersion = 3

// ISRProposal is an ISR change for one partition.
type ISRProposal struct {
	Key PartitionKey
	partition.ISRChange
}

// errPartitionOmitted is the result of a change that the controller's response does not mention.
var errPartitionOmitted = errors.New("the controller's response does not include the partition")

// AlterPartitionRequest builds the request for the given changes, grouped by topic.
func AlterPartitionRequest(node ids.NodeID, brokerEpoch int64, changes []ISRProposal) *kmsg.AlterPartitionRequest {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = alterPartitionVersion
	req.BrokerID = int32(node)
	req.BrokerEpoch = brokerEpoch
	topics := make(map[ids.TopicID]int)
	for i := range changes {
		c := &changes[i]
		at, ok := topics[c.Key.Topic]
		if !ok {
			t := kmsg.NewAlterPartitionRequestTopic()
			t.TopicID = c.Key.Topic
			at = len(req.Topics)
			topics[c.Key.Topic] = at
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition = c.Key.Partition
		p.LeaderEpoch = int32(c.LeaderEpoch)
		p.PartitionEpoch = c.PartitionEpoch
		for _, m := range c.ISR {
			in := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			in.BrokerID = int32(m.Node)
			in.BrokerEpoch = m.BrokerEpoch
			p.NewEpochISR = append(p.NewEpochISR, in)
		}
		req.Topics[at].Partitions = append(req.Topics[at].Partitions, p)
	}
	return req
}

// AlterPartitionErrors returns the result of each change, which is nil if the controller accepted
// it.
func AlterPartitionErrors(changes []ISRProposal, resp *kmsg.AlterPartitionResponse) []error {
	topLevel := kerr.ErrorForCode(resp.ErrorCode)
	byKey := make(map[PartitionKey]error)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			byKey[PartitionKey{
				Topic:     t.TopidID,
				Partition: t.Partitions[j].Partition,
			}] = kerr.ErrorForCode(t.Partitions[j].ErrorCode)
		}
	}
	results := make([]error, len(changes))
	for i := range changes {
		err, ok := byKey[changes[i].Key]
		switch {
		case topLevel != nil:
			err = topLevel
		case !ok:
			err = errPartitionOmitted
		}
		results[i] = err
	}
	return results
}
