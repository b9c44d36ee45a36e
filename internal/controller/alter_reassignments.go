package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/ids"
	"github.com/moldau/moldau/internal/metadata"
)

// AlterPartitionReassignments decides on versions 0 and 1 (Java:
// ReplicationControlManager.alterPartitionReassignments). A partition stays on the
// brokers that it is on. In another order the first of them is its preferred leader,
// which is done with one record: no reassignment is ever in progress. A change that is
// one of too many gets POLICY_VIOLATION.
func (c *Core) AlterPartitionReassignments(req *kmsg.AlterPartitionAssignmentsRequest) (*kmsg.AlterPartitionAssignmentsResponse, []metadata.Record) {
	if len(req.Topics) == 0 {
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		resp.ErrorMessage = kmsg.StringPtr("")
		return resp, nil
	}
	r := reassignment{core: c, factorMayChange: req.Version == 0 || req.AllowReplicationFactorChange, ordered: make(map[*metadata.Partition][]ids.NodeID)}
	return answerReassignments(req, r.decide), r.recs
}

// reassignment is one request on its way.
type reassignment struct {
	core            *Core
	factorMayChange bool
	recs            []metadata.Record
	ordered         map[*metadata.Partition][]ids.NodeID // the replicas of those of recs: a partition may be named twice
}

func (r *reassignment) decide(topic string, asked *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *Refusal {
	t, ok := r.core.pending.Topic(topic)
	if !ok {
		return refuse(kerr.UnknownTopicOrPartition, "the topic does not exist")
	}
	if asked.Partition < 0 || int(asked.Partition) >= len(t.Partitions) {
		return refuse(kerr.UnknownTopicOrPartition, "topic %q has no partition %d", topic, asked.Partition)
	}
	if asked.Replicas == nil {
		return refuse(kerr.NoReassignmentInProgress, "partition %d of topic %q is not being reassigned", asked.Partition, topic)
	}
	nodes, refusal := r.core.assignable(asked.Replicas)
	if refusal != nil {
		return refusal
	}
	p := &t.Partitions[asked.Partition]
	have := p.Replicas
	if ordered, ok := r.ordered[p]; ok {
		have = ordered
	}
	moves := len(nodes) != len(have) || slices.ContainsFunc(nodes, func(id ids.NodeID) bool { return !slices.Contains(have, id) })
	switch {
	case !r.factorMayChange && len(nodes) != len(have):
		return refuse(kerr.InvalidReplicationFactor, "partition %d of topic %q has %d replicas, not %d, and the request does not allow changing the replication factor",
			asked.Partition, topic, len(have), len(nodes))
	case moves:
		return refuse(kerr.UnsupportedVersion, "partition %d of topic %q is on brokers %v and cannot be moved to %v: this release does not move replicas between brokers",
			asked.Partition, topic, have, nodes)
	case slices.Equal(nodes, have):
		return nil
	case len(r.recs) >= recordsMax:
		return refuseTooMany(len(r.recs) + 1)
	}
	r.ordered[p] = nodes
	r.recs = append(r.recs, inOrder(t.ID, asked.Partition, p, nodes))
	return nil
}

// inOrder returns the record that puts the replicas of p into another order, each in the directory that it is in. Who leads goes on in the same epoch
// (Java: PartitionChangeBuilder).
func inOrder(topic ids.TopicID, number int32, p *metadata.Partition, nodes []ids.NodeID) *metadata.PartitionChangeRecord {
	rec := &metadata.PartitionChangeRecord{TopicID: topic, PartitionID: number, Leader: metadata.NoLeaderChange, Replicas: nodes}
	for _, id := range nodes {
		rec.Directories = append(rec.Directories, p.Directory(id))
	}
	return rec
}

// answerReassignments answers every partition of a request with what judge says.
func answerReassignments(req *kmsg.AlterPartitionAssignmentsRequest, judge func(string, *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *Refusal) *kmsg.AlterPartitionAssignmentsResponse {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	var words told
	for i := range req.Topics {
		asked := &req.Topics[i]
		out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		out.Topic = asked.Topic
		for j := range asked.Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition = asked.Partitions[j].Partition
			p.ErrorCode, p.ErrorMessage = words.wire(judge(asked.Topic, &asked.Partitions[j]))
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// AlterPartitionReassignmentsRefused answers a request and each of its partitions alike.
func AlterPartitionReassignmentsRefused(req *kmsg.AlterPartitionAssignmentsRequest, refusal *Refusal) *kmsg.AlterPartitionAssignmentsResponse {
	resp := answerReassignments(req, func(string, *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *Refusal { return refusal })
	resp.ErrorCode, resp.ErrorMessage = refusal.wire()
	return resp
}
