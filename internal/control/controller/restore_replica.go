package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// RestoreReplica decides on one of the two steps in which a set-aside replica replaces its partition.
// Between them the partition is offline, so a failure at any point erases nothing.
func (c *Core) RestoreReplica(req *kmsg.AssignReplicasToDirsRequest, r *custody.Restore) (*kmsg.AssignReplicasToDirsResponse, []metadata.Record) {
	recs, refusal := c.restoreReplica(ids.NodeID(req.BrokerID), req.BrokerEpoch, r)
	resp, message := kmsg.NewPtrAssignReplicasToDirsResponse(), ""
	if refusal != nil {
		resp.ErrorCode, message = refusal.Code.Code, refusal.Message
	}
	custody.RefusalField.Set(&resp.UnknownTags, message)
	return resp, recs
}

func (c *Core) restoreReplica(node ids.NodeID, brokerEpoch int64, r *custody.Restore) ([]metadata.Record, *Refusal) {
	if refusal := c.checkBrokerEpoch(node, brokerEpoch); refusal != nil {
		return nil, refusal
	}
	count := max(int(r.Partitions), int(r.Partition)+1)
	t, exists := c.pending.TopicByID(r.TopicID)
	switch {
	case !c.pending.HasTimelines():
		return nil, refuse(kerr.UnsupportedVersion, "restoring a replica needs %s %d; upgrade every node and run moldau cluster upgrade", metadata.VersionFeature, metadata.SafetyVersion)
	case r.Partition < 0 || r.TopicID.Reserved() || r.Topic == metadataTopic:
		return nil, refuse(kerr.InvalidRequest, "partition %d of topic %q with id %s cannot be restored", r.Partition, r.Topic, r.TopicID)
	case exists && t.Name != r.Topic:
		return nil, refuse(kerr.InvalidRequest, "id %s of topic %q belongs to topic %q", r.TopicID, r.Topic, t.Name)
	case r.Elect && (!exists || int(r.Partition) >= len(t.Partitions)):
		return nil, refuse(kerr.UnknownTopicID, "topic %q was deleted meanwhile", r.Topic)
	case r.Elect:
		return c.electRestored(t, node, r)
	case exists:
		return c.makeRoom(nil, t, count, node, r)
	}
	if other, taken := c.pending.Topic(r.Topic); taken {
		return nil, refuse(kerr.TopicAlreadyExists, "the replica belongs to topic id %s, but the name %q now belongs to topic id %s; save what you need of that topic, delete it, and restore again",
			r.TopicID, r.Topic, other.ID)
	}
	if refusal := c.checkNotDeletedRemote(r.TopicID); refusal != nil {
		return nil, refusal
	}
	if refusal := c.checkNewTopic(r.Topic); refusal != nil {
		return nil, refusal
	}
	recs := append([]metadata.Record{&metadata.TopicRecord{Name: r.Topic, TopicID: r.TopicID}}, topicConfigRecords(r.Topic, r.Configs)...)
	return c.makeRoom(recs, &metadata.Topic{Name: r.Topic, ID: r.TopicID}, count, node, r)
}

// makeRoom gives a topic count partitions, and takes the one to be restored offline with node among its
// replicas. Partitions that it adds have no leader either: their records may be set aside too.
func (c *Core) makeRoom(recs []metadata.Record, t *metadata.Topic, count int, node ids.NodeID, r *custody.Restore) ([]metadata.Record, *Refusal) {
	if added := count - len(t.Partitions); added > recordsMax {
		return nil, refuseTooMany(added)
	}
	for i := len(t.Partitions); i < count; i++ {
		recs = append(recs, &metadata.PartitionRecord{TopicID: t.ID, PartitionID: int32(i), Partition: metadata.Partition{
			Replicas:    []ids.NodeID{node},
			ISR:         []ids.NodeID{},
			Leader:      ids.NoNode,
			Directories: []ids.DirectoryID{metadata.SupersededDirectory},
		}})
	}
	if int(r.Partition) >= len(t.Partitions) {
		return recs, nil
	}
	before := t.Partitions[r.Partition]
	others := without(before.Replicas, node)
	p := metadata.Partition{
		Replicas:       append([]ids.NodeID{node}, others...),
		ISR:            []ids.NodeID{},
		Leader:         ids.NoNode,
		LeaderEpoch:    before.LeaderEpoch + 1,
		PartitionEpoch: before.PartitionEpoch,
		Directories:    slices.Repeat([]ids.DirectoryID{metadata.SupersededDirectory}, 1+len(others)),
		Placement:      metadata.Placement{Pinned: before.Pinned},
	}
	return append(recs, replacePartition(t, int(r.Partition), p)), nil
}

// electRestored makes node the leader, in an epoch beyond those of its log.
func (c *Core) electRestored(t *metadata.Topic, node ids.NodeID, r *custody.Restore) (recs []metadata.Record, refusal *Refusal) {
	p := *t.Partitions[r.Partition]
	b, registered := c.pending.Broker(node)
	switch {
	case !registered || !b.Active() || !slices.Contains(p.Replicas, node):
		return nil, refuse(kerr.BrokerNotAvailable, "broker %d is fenced, or no longer has the partition", node)
	case p.Leader != ids.NoNode && p.Leader != node:
		return nil, refuse(kerr.ElectionNotNeeded, "broker %d was elected meanwhile", p.Leader)
	}
	p.Directories = superseding(&p, p.Replicas)
	p.Directories[slices.Index(p.Replicas, node)] = r.Directory
	p.Leader = node
	p.ISR = []ids.NodeID{node}
	p.ELR, p.LastKnownELR = nil, nil
	p.LeaderEpoch = EpochBeyond(max(p.LeaderEpoch, r.LeaderEpoch))
	recs = append(recs, replacePartition(t, int(r.Partition), p))
	if c.pending.NextProducerID() < r.NextProducerID {
		recs = append(recs, ProducerIDsBeyond(r.NextProducerID))
	}
	return recs, nil
}
