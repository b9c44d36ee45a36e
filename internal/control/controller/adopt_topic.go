package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// epochsSkipped is how far above the latest leader epoch in its log an adopted partition goes on. Epochs that began and ended without a
// batch may be missing there, and a client that has seen one ignores metadata with an older one (KIP-320).
const epochsSkipped = 1_000_000

// AdoptTopic asks to register a topic whose partitions lie in a broker's directory
// already, copied there from another cluster.
type AdoptTopic struct {
	Name string
	ID   ids.TopicID // as in its partition.metadata
	Node ids.NodeID  // the broker that has the files; it becomes the only replica
	// LatestEpochs has one element a partition: the highest leader epoch in its log,
	// ids.NoLeaderEpoch where it has none. The partition goes on epochsSkipped above it.
	LatestEpochs []ids.LeaderEpoch
	// NextProducerID is above every producer id that the logs know. Ids below it are not
	// handed out: the logs would take a new producer's records for retries of the old one's.
	NextProducerID ids.ProducerID
	// Directory holds all partitions; metadata.UnassignedDirectory where they are spread.
	Directory ids.DirectoryID
	Configs   map[string]string
}

// AdoptTopic registers a topic under a given id. It is refused where the name or the
// id is taken: the files then belong to something else.
func (c *Core) AdoptTopic(a *AdoptTopic) ([]metadata.Record, *Refusal) {
	if refusal := c.checkNewTopic(a.Name); refusal != nil {
		return nil, refusal
	}
	if a.Name == metadataTopic {
		return nil, refuse(kerr.InvalidRequest, "topic %s is reserved for the controller and cannot be adopted", metadataTopic)
	}
	if a.ID.Reserved() {
		return nil, refuse(kerr.InvalidRequest, "%s cannot be the id of topic %q", a.ID, a.Name)
	}
	if t, ok := c.pending.TopicByID(a.ID); ok {
		return nil, refuse(kerr.TopicAlreadyExists, "id %s of topic %q already belongs to topic %q", a.ID, a.Name, t.Name)
	}
	if refusal := c.checkNotDeletedRemote(a.ID); refusal != nil {
		return nil, refusal
	}
	if len(a.LatestEpochs) == 0 {
		return nil, refuse(kerr.InvalidPartitions, "topic %q has no partition", a.Name)
	}
	if n := 1 + len(a.Configs) + len(a.LatestEpochs); n > recordsMax {
		return nil, refuseTooMany(n)
	}
	if b, ok := c.pending.Broker(a.Node); !ok || b.Fenced {
		return nil, refuse(kerr.BrokerIDNotRegistered, "broker %d, which has the files of topic %q, is not available", a.Node, a.Name)
	}
	recs := append([]metadata.Record{&metadata.TopicRecord{Name: a.Name, TopicID: a.ID}}, topicConfigRecords(a.Name, a.Configs)...)
	for i, latest := range a.LatestEpochs {
		if latest < ids.NoLeaderEpoch || latest > math.MaxInt32-epochsSkipped {
			return nil, refuse(kerr.InvalidRequest, "partition %d of topic %q cannot continue after leader epoch %d", i, a.Name, latest)
		}
		p := metadata.Partition{
			Replicas: []ids.NodeID{a.Node}, ISR: []ids.NodeID{a.Node}, Leader: a.Node, LeaderEpoch: latest + epochsSkipped,
			Directories: []ids.DirectoryID{a.Directory},
		}
		recs = append(recs, &metadata.PartitionRecord{TopicID: a.ID, PartitionID: int32(i), Partition: p})
	}
	if a.NextProducerID > c.pending.NextProducerID() {
		recs = append(recs, &metadata.ProducerIdsRecord{BrokerID: ids.NoNode, BrokerEpoch: -1, NextProducerID: a.NextProducerID})
	}
	return recs, nil
}
