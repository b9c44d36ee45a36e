package controller

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// decideAs runs decide on the loop as operation o and waits until its records are applied.
func decideAs[Resp any](ctx context.Context, c *Controller, o *operation, decide func(*Core) (*Resp, []metadata.Record)) (*Resp, *Refusal) {
	var resp *Resp
	o.decide = func(core *Core) (recs []metadata.Record) {
		resp, recs = decide(core)
		return recs
	}
	if refusal := c.do(ctx, o); refusal != nil {
		return nil, refusal
	}
	return resp, nil
}

// inLoopForBroker decides a client's request with a method of Core that needs to know which broker
// the client has asked.
func inLoopForBroker[Req, Resp any](method func(*Core, ids.NodeID, Req) (*Resp, []metadata.Record)) decideFunc[Req, *Resp] {
	return func(ctx context.Context, c *Controller, caller Caller, req Req) (*Resp, *Refusal) {
		return decideAs(ctx, c, &operation{why: caller.why()}, func(core *Core) (*Resp, []metadata.Record) {
			return method(core, caller.Broker, req)
		})
	}
}

// inLoop decides a client's request with a method of Core.
func inLoop[Req, Resp any](method func(*Core, Req) (*Resp, []metadata.Record)) decideFunc[Req, *Resp] {
	return inLoopForBroker(func(core *Core, _ ids.NodeID, req Req) (*Resp, []metadata.Record) { return method(core, req) })
}

// decideReassignments moves replicas, or runs the command that the request carries.
func decideReassignments(ctx context.Context, c *Controller, caller Caller, req *kmsg.AlterPartitionAssignmentsRequest) (*kmsg.AlterPartitionAssignmentsResponse, *Refusal) {
	switch cmd, err := maintenance.CommandField.Get(&req.UnknownTags); {
	case err != nil:
		return nil, refuse(kerr.InvalidRequest, "%v", err)
	case cmd != nil:
		return decideMaintenance(ctx, c, caller, req, cmd)
	}
	cmd, err := balance.Attached[balance.Command](&req.UnknownTags)
	switch {
	case err != nil:
		return nil, refuse(kerr.InvalidRequest, "%v", err)
	case cmd != nil:
		return c.command(ctx, req, cmd), nil
	}
	c.awaitSizes(ctx, req)
	return inLoop((*Core).AlterPartitionReassignments)(ctx, c, caller, req)
}

// decideFeatures first asks the other voters what they support.
func decideFeatures(ctx context.Context, c *Controller, caller Caller, req *kmsg.UpdateFeaturesRequest) (*kmsg.UpdateFeaturesResponse, *Refusal) {
	var others []VoterFeatures
	if c.deps.Voters != nil {
		var err error
		if others, err = c.deps.Voters(ctx); err != nil {
			return nil, refuse(kerr.RequestTimedOut, "cannot determine the controller nodes: %v", err)
		}
	}
	return decideAs(ctx, c, &operation{why: caller.why()}, func(core *Core) (*kmsg.UpdateFeaturesResponse, []metadata.Record) {
		return core.UpdateFeatures(req, others)
	})
}

// decideUnregistration refuses a voter: it would look removed, and still count towards the majority.
func decideUnregistration(ctx context.Context, c *Controller, caller Caller, req *kmsg.UnregisterBrokerRequest) (*kmsg.UnregisterBrokerResponse, *Refusal) {
	if c.deps.IsVoter != nil {
		switch votes, err := c.deps.IsVoter(ctx, ids.NodeID(req.BrokerID)); {
		case err != nil:
			return nil, refuse(kerr.RequestTimedOut, "cannot determine the voters of the quorum: %v", err)
		case votes:
			return nil, refuse(kerr.InvalidRequest, "node %d is a voter of the controller quorum, which would still count on it; run moldau quorum remove %[1]d first", req.BrokerID)
		}
	}
	return inLoop((*Core).UnregisterBroker)(ctx, c, caller, req)
}

func decideProducerIDs(ctx context.Context, c *Controller, _ Caller, req *kmsg.AllocateProducerIDsRequest) (*kmsg.AllocateProducerIDsResponse, *Refusal) {
	return decideAs(ctx, c, &operation{report: true}, func(core *Core) (*kmsg.AllocateProducerIDsResponse, []metadata.Record) {
		first, count, recs, refusal := core.AllocateProducerIDs(ids.NodeID(req.BrokerID), req.BrokerEpoch)
		if refusal != nil {
			return allocateProducerIDsRefused(req, refusal), nil
		}
		return &kmsg.AllocateProducerIDsResponse{ProducerIDStart: int64(first), ProducerIDLen: count}, recs
	})
}

func allocateProducerIDsRefused(_ *kmsg.AllocateProducerIDsRequest, refusal *Refusal) *kmsg.AllocateProducerIDsResponse {
	return &kmsg.AllocateProducerIDsResponse{ErrorCode: refusal.Code.Code}
}

// decideRegistration admits a broker. Its epoch is known only once the registration is committed.
func decideRegistration(ctx context.Context, c *Controller, _ Caller, req *kmsg.BrokerRegistrationRequest) (*kmsg.BrokerRegistrationResponse, *Refusal) {
	for {
		if resp, refusal := c.register(ctx, req); refusal != refusalStillSkipping {
			return resp, refusal
		}
	}
}

func (c *Controller) register(ctx context.Context, req *kmsg.BrokerRegistrationRequest) (*kmsg.BrokerRegistrationResponse, *Refusal) {
	var refused *Refusal
	resp := kmsg.NewPtrBrokerRegistrationResponse()
	id, incarnation := ids.NodeID(req.BrokerID), ids.UUID(req.IncarnationID)
	refusal := c.do(ctx, &operation{
		why:    fmt.Sprintf("broker %d restarted", id),
		report: true,
		decide: func(core *Core) (recs []metadata.Record) {
			recs, refused = core.BrokerRegistration(req, time.Now())
			return recs
		},
		committed: func() {
			if refused != nil {
				return
			}
			now, ok := c.core.committed.Broker(id)
			if !ok || now.Incarnation != incarnation {
				refused = refuse(kerr.DuplicateBrokerRegistration, "another process registered as broker %d at the same time", id)
				return
			}
			resp.BrokerEpoch = now.Epoch
		},
	})
	if refusal == nil && refused == refusalStillSkipping {
		return nil, refused
	}
	if refusal == nil && refused != nil {
		refusal = refused
		c.deps.Logger.Warn("broker registration rejected", "broker", int32(id), "incarnation", incarnation.String(), "err", refused)
	}
	return resp, refusal
}

// decideHeartbeat waits for a third of a session at most, because the broker's next heartbeats may
// be queued behind this one.
func decideHeartbeat(ctx context.Context, c *Controller, _ Caller, req *kmsg.BrokerHeartbeatRequest) (*kmsg.BrokerHeartbeatResponse, *Refusal) {
	ctx, cancel := context.WithTimeout(ctx, c.config.SessionTimeout/3)
	defer cancel()
	o := &operation{why: heartbeatWhy(req), heartbeatOf: new(ids.NodeID(req.BrokerID))}
	return decideAs(ctx, c, o, func(core *Core) (*kmsg.BrokerHeartbeatResponse, []metadata.Record) {
		return core.BrokerHeartbeat(req, time.Now())
	})
}

func decideISRChange(ctx context.Context, c *Controller, _ Caller, req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, *Refusal) {
	why := fmt.Sprintf("leader %d reported followers that caught up or lagged for longer than replica.lag.time.max.ms", req.BrokerID)
	return decideAs(ctx, c, &operation{why: why, report: true}, func(core *Core) (*kmsg.AlterPartitionResponse, []metadata.Record) {
		return core.AlterPartition(req)
	})
}

func decideDirectories(ctx context.Context, c *Controller, _ Caller, req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, *Refusal) {
	switch remote, err := remoteRequestField.Get(&req.UnknownTags); {
	case err != nil:
		return nil, refuse(kerr.InvalidRequest, "%v", err)
	case remote != nil:
		return decideAs(ctx, c, &operation{why: "tiered storage"}, func(core *Core) (*kmsg.AssignReplicasToDirsResponse, []metadata.Record) {
			return core.changeRemote(req, remote)
		})
	}
	switch restore, err := custody.RestoreField.Get(&req.UnknownTags); {
	case err != nil:
		return nil, refuse(kerr.InvalidRequest, "%v", err)
	case restore != nil:
		o := &operation{why: fmt.Sprintf("broker %d restores a set-aside replica", req.BrokerID)}
		return decideAs(ctx, c, o, func(core *Core) (*kmsg.AssignReplicasToDirsResponse, []metadata.Record) {
			return core.RestoreReplica(req, restore)
		})
	}
	return decideAs(ctx, c, &operation{why: assignWhy(req), report: true}, func(core *Core) (*kmsg.AssignReplicasToDirsResponse, []metadata.Record) {
		return core.AssignReplicasToDirs(req)
	})
}
