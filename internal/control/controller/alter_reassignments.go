package controller

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// AlterPartitionReassignments decides on versions 0 and 1 (Java:
// ReplicationControlManager.alterPartitionReassignments). A move starts at once, and pins its
// partition. A change that is one of too many gets POLICY_VIOLATION.
func (c *Core) AlterPartitionReassignments(req *kmsg.AlterPartitionAssignmentsRequest) (*kmsg.AlterPartitionAssignmentsResponse, []metadata.Record) {
	if len(req.Topics) == 0 {
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		resp.ErrorMessage = kmsg.StringPtr("")
		return resp, nil
	}
	r := reassignment{
		core: c, factorMayChange: req.Version == 0 || req.AllowReplicationFactorChange,
		room: c.roomLeft(), decided: map[*metadata.Partition][]metadata.Record{},
	}
	resp := answerReassignments(req, r.decide)
	var recs []metadata.Record
	for _, p := range r.order {
		recs = append(recs, r.decided[p]...)
	}
	return resp, recs
}

// awaitSizes has the brokers report their sizes if req adds a replica, so that a target without disk
// space is rejected. It leaves the request half of its time: older sizes are better than no response.
func (c *Controller) awaitSizes(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	for {
		ready := false
		refusal := c.do(ctx, &operation{why: "client request", decide: func(core *Core) []metadata.Record {
			ready = !core.addsReplica(req) || core.UsageReady(time.Now())
			return nil
		}})
		if refusal != nil || ready {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(usagePoll):
		}
	}
}

// addsReplica reports whether req may give a broker a replica that it does not have.
func (c *Core) addsReplica(req *kmsg.AlterPartitionAssignmentsRequest) bool {
	if !c.pending.CanGrow() {
		return false
	}
	for _, asked := range req.Topics {
		t, ok := c.pending.Topic(asked.Topic)
		for _, p := range asked.Partitions {
			if !ok || p.Partition < 0 || int(p.Partition) >= len(t.Partitions) {
				continue
			}
			if target, refusal := c.assignable(p.Replicas); refusal == nil && metadata.Except(target, t.Partitions[p.Partition].Replicas) != nil {
				return true
			}
		}
	}
	return false
}

// reassignment is one request on its way. If it names a partition twice, the last change that is
// granted counts.
type reassignment struct {
	core            *Core
	factorMayChange bool
	room            room
	decided         map[*metadata.Partition][]metadata.Record // nil for no change
	order           []*metadata.Partition                     // the keys of decided
}

func (r *reassignment) decide(topic string, asked *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *Refusal {
	t, ok := r.core.pending.Topic(topic)
	if !ok {
		return refuse(kerr.UnknownTopicOrPartition, "the topic does not exist")
	}
	if asked.Partition < 0 || int(asked.Partition) >= len(t.Partitions) {
		return refuse(kerr.UnknownTopicOrPartition, "topic %q has no partition %d", topic, asked.Partition)
	}
	at := located{t, int(asked.Partition), t.Partitions[asked.Partition]}
	_, again := r.decided[at.p]
	if !again && len(r.order) >= recordsMax {
		return refuseTooMany(len(r.order) + 1)
	}
	ch, refusal := r.change(at, asked.Replicas)
	if refusal != nil {
		return refusal
	}
	if !again {
		r.order = append(r.order, at.p)
	}
	r.decided[at.p] = ch.appendTo(nil, t, at.index)
	return nil
}

// change returns the change to the given replicas; nil ones cancel.
func (r *reassignment) change(at located, replicas []int32) (*partitionChange, *Refusal) {
	c := r.core
	if replicas == nil && at.p.Move == nil {
		return nil, refuse(kerr.NoReassignmentInProgress, "partition %d of topic %q is not being reassigned", at.index, at.t.Name)
	}
	if replicas == nil {
		return c.cancelMove(at), nil
	}
	target, refusal := c.assignable(replicas)
	if refusal != nil {
		return nil, refusal
	}
	if have := len(at.p.Target()); !r.factorMayChange && len(target) != have {
		return nil, refuse(kerr.InvalidReplicationFactor, "partition %d of topic %q has %d replicas, not %d, and the request does not allow changing the replication factor",
			at.index, at.t.Name, have, len(target))
	}
	added := metadata.Except(target, at.p.Replicas)
	if !c.pending.CanGrow() && (added != nil || len(target) != len(at.p.Replicas)) {
		return nil, c.refuseMoves()
	}
	if c.forcesLeader(at.p, target) {
		return nil, refuse(kerr.InvalidReplicaAssignment, "broker %d is in maintenance mode, and would have to lead partition %d of topic %q; "+
			"choose another broker, or run moldau cluster maintenance off %[1]d", target[0], at.index, at.t.Name)
	}
	if refusal := r.admit(at, added); refusal != nil {
		return nil, refusal
	}
	return c.startMove(at, target, false), nil
}

// admit checks the brokers that are to get a new replica, and reserves its space.
func (r *reassignment) admit(at located, added []ids.NodeID) *Refusal {
	if refusal := r.core.checkNotDraining(added); refusal != nil {
		return refusal
	}
	size := r.core.sizeOf(at)
	for _, id := range added {
		if b, _ := r.core.pending.Broker(id); !b.Active() {
			return refuse(kerr.InvalidReplicaAssignment, "partition %d of topic %q cannot move to broker %d, which is fenced or shutting down; start it first", at.index, at.t.Name, id)
		} else if len(b.OfflineDirs) > 0 {
			return refuse(kerr.InvalidReplicaAssignment, "partition %d of topic %q cannot move to broker %d, which has an offline log directory; "+
				"repair it or remove it from log.dirs, and restart the broker", at.index, at.t.Name, id)
		}
		if r.room[id] < size {
			return refuse(kerr.InvalidReplicaAssignment, "partition %d of topic %q has %d bytes, and broker %d has room for %d; free disk space, or choose another broker",
				at.index, at.t.Name, size, id, max(r.room[id], 0))
		}
	}
	for _, id := range added {
		r.room[id] -= size
	}
	return nil
}

// answerReassignments answers every partition of a request with what judge says.
func answerReassignments(req *kmsg.AlterPartitionAssignmentsRequest, judge func(string, *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *Refusal) *kmsg.AlterPartitionAssignmentsResponse {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	var messages errorMessageBudget
	for i := range req.Topics {
		asked := &req.Topics[i]
		out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		out.Topic = asked.Topic
		for j := range asked.Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition = asked.Partitions[j].Partition
			p.ErrorCode, p.ErrorMessage = messages.wire(judge(asked.Topic, &asked.Partitions[j]))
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
