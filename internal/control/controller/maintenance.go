package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// Maintenance mode changes only which of the replicas that may lead is chosen. It never changes the
// ISR or the order of the replicas, so it cannot cost availability, and leaves no trace when it ends.

// decideMaintenance first asks the quorum which nodes vote: a controller-only node has no registration.
func decideMaintenance(ctx context.Context, c *Controller, caller Caller, req *kmsg.AlterPartitionAssignmentsRequest, cmd *maintenance.Command) (*kmsg.AlterPartitionAssignmentsResponse, *Refusal) {
	if len(cmd.Nodes) > maintenance.NodesMax {
		return nil, refuse(kerr.InvalidRequest, "the request names %d nodes, and the limit is %d", len(cmd.Nodes), maintenance.NodesMax)
	}
	voters, err := c.votersAmong(ctx, cmd.Nodes)
	if err != nil {
		return nil, refuse(kerr.RequestTimedOut, "cannot determine the voters of the quorum: %v", err)
	}
	return decideAs(ctx, c, &operation{why: caller.why()}, func(core *Core) (*kmsg.AlterPartitionAssignmentsResponse, []metadata.Record) {
		recs, refusal := core.SetMaintenance(cmd, voters)
		if refusal != nil {
			return AlterPartitionReassignmentsRefused(req, refusal), nil
		}
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		maintenance.CommandField.Set(&resp.UnknownTags, *cmd)
		return resp, recs
	})
}

func (c *Controller) votersAmong(ctx context.Context, nodes []int32) (voters []int32, err error) {
	if c.deps.IsVoter == nil {
		return nil, nil
	}
	for _, node := range nodes {
		votes, err := c.deps.IsVoter(ctx, ids.NodeID(node))
		if err != nil {
			return nil, err
		}
		if votes {
			voters = append(voters, node)
		}
	}
	return voters, nil
}

// SetMaintenance turns maintenance mode on or off. Demote then moves the leaders.
func (c *Core) SetMaintenance(cmd *maintenance.Command, voters []int32) ([]metadata.Record, *Refusal) {
	if !c.pending.HasMaintenanceMode() {
		return nil, refuse(kerr.InvalidRequest, "maintenance mode needs %s %d, and the cluster has %d; upgrade every node, then run moldau cluster upgrade",
			metadata.VersionFeature, metadata.MaintenanceVersion, c.level())
	}
	next := c.pending.Maintenance()
	for _, node := range cmd.Nodes {
		id := ids.NodeID(node)
		_, registered := c.pending.Broker(id)
		known := registered || slices.Contains(voters, node) || c.pending.InMaintenance(id)
		if !known && !cmd.ForRoll { // a roll also takes controllers that have no vote
			return nil, refuse(kerr.BrokerIDNotRegistered, "node %d is neither a broker nor a voter; moldau cluster brokers and moldau quorum status list them", id)
		}
		if !cmd.ForRoll {
			next.ByOperator = withMember(next.ByOperator, id, cmd.On)
		}
		if cmd.ForRoll || !cmd.On { // an operator may end what a roll has left behind
			next.ByRoll = withMember(next.ByRoll, id, cmd.On)
		}
	}
	return c.maintenanceRecords(next), nil
}

// withMember returns a sorted list of its own, with or without a node.
func withMember(nodes []ids.NodeID, id ids.NodeID, member bool) []ids.NodeID {
	nodes = without(nodes, id)
	if member {
		nodes = append(nodes, id)
	}
	slices.Sort(nodes)
	return nodes
}

// endMaintenance is for a broker that is unregistered: a later one with its id is another broker.
func (c *Core) endMaintenance(id ids.NodeID) []metadata.Record {
	now := c.pending.Maintenance()
	return c.maintenanceRecords(metadata.MaintenanceRecord{ByOperator: without(now.ByOperator, id), ByRoll: without(now.ByRoll, id)})
}

// maintenanceRecords returns none if next changes nothing.
func (c *Core) maintenanceRecords(next metadata.MaintenanceRecord) []metadata.Record {
	if now := c.pending.Maintenance(); slices.Equal(now.ByOperator, next.ByOperator) && slices.Equal(now.ByRoll, next.ByRoll) {
		return nil
	}
	return []metadata.Record{&next}
}

// Demote moves leaderships off the brokers in maintenance mode, wherever another broker is in sync.
// Where there is more to do than one decision takes, it goes on with the next call.
func (c *Core) Demote() Decision { return unlessFruitless(&c.scans.nothingToDemote, c.demote) }

func (c *Core) demote() Decision {
	if c.pending.MaintenanceCount() == 0 {
		return Decision{}
	}
	var recs []metadata.Record
	for at := range c.partitions {
		if len(recs) >= decidedAtOnce {
			break
		}
		if c.pending.InMaintenance(at.p.Leader) && !c.allInMaintenance(at.p.ISR) {
			ch := c.change(at.t, at.p)
			ch.preferred = true
			ch.unclean = false
			recs = ch.appendTo(recs, at.t, at.index)
		}
	}
	return Decision{Why: "the leader is in maintenance mode", Records: recs}
}

func (c *Core) allInMaintenance(nodes []ids.NodeID) bool {
	return !slices.ContainsFunc(nodes, func(id ids.NodeID) bool { return !c.pending.InMaintenance(id) })
}

// maintenanceLast moves the brokers in maintenance mode to the end of a list of candidates for leader.
func (c *Core) maintenanceLast(candidates []ids.NodeID) []ids.NodeID {
	if !slices.ContainsFunc(candidates, c.pending.InMaintenance) {
		return candidates
	}
	others := slices.DeleteFunc(slices.Clone(candidates), c.pending.InMaintenance)
	return append(others, metadata.Except(candidates, others)...)
}

// forcesLeader reports whether a move of p to target would leave only brokers in maintenance mode to
// lead it, which is not so now.
func (c *Core) forcesLeader(p *metadata.Partition, target []ids.NodeID) bool {
	return c.allInMaintenance(target) && !c.allInMaintenance(originalOf(p))
}

// waitsForMaintenance reports whether the queued move of p must not start yet. One that leaves a broker
// which is running out of space starts all the same: availability comes first.
func (c *Core) waitsForMaintenance(p *metadata.Partition) bool {
	short := func(id ids.NodeID) bool { return c.sessions[id] != nil && c.sessions[id].pressure != "" }
	return !p.Move.Started && c.forcesLeader(p, p.Move.Target) && !slices.ContainsFunc(p.Move.Original, short)
}

// splitByMaintenance keeps the order of the brokers.
func (c *Core) splitByMaintenance(brokers []*metadata.Broker) (others, inMaintenance []*metadata.Broker) {
	for _, b := range brokers {
		if c.pending.InMaintenance(b.ID) {
			inMaintenance = append(inMaintenance, b)
		} else {
			others = append(others, b)
		}
	}
	return others, inMaintenance
}
