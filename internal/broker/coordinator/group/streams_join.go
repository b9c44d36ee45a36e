package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/coordinator/topology"
)

// join finds or makes the group and the member of a heartbeat with epoch 0.
func (b *streamsBeat) join() error {
	offered, err := topology.New(b.req.Topology)
	if err != nil {
		return b.refuseTopology(kerr.StreamsInvalidTopology, "the topology is invalid: "+err.Error())
	}
	if err := b.joinGroup(); err != nil {
		return err
	}
	if err := b.joinMember(); err != nil {
		return err
	}
	return b.adopt(offered)
}

// joinGroup lets a streams group take the place of an empty classic group, with its offsets.
func (b *streamsBeat) joinGroup() (err error) {
	name := b.req.Group
	switch classic := b.shard.classic(name); {
	case classic != nil && !classic.isEmpty():
		return refuse(kerr.GroupIDNotFound, fmt.Sprintf(
			"group %s has members of the classic protocol; stop them all, and wait until their sessions have ended", name))
	case classic != nil:
		b.ev.write(classic.tombstones()...)
	case b.shard.groups[name] != nil:
		b.group, err = b.shard.findStreamsGroup(name)
		return err
	}
	b.group = newStreamsGroup(name)
	return nil
}

// joinMember finds whose place the member takes: its own, that of the last run of a static member, or none.
func (b *streamsBeat) joinMember() error {
	g := b.group
	b.before = g.members[b.req.MemberID]
	ownerID, static := g.static[deref(b.req.InstanceID)]
	if owner := g.members[ownerID]; static && owner != b.before {
		if owner.Epoch != epochLeaveStatic || b.before != nil {
			return refuse(kerr.UnreleasedInstanceID, fmt.Sprintf(
				"instance id %s belongs to member %s until that leaves or its session ends", *owner.instanceID, owner.id))
		}
		b.before = owner
		b.ev.write(g.memberTombstones(owner.id)...)
		b.ev.write(g.targetRecord(b.req.MemberID, g.target[owner.id]))
	}
	if b.before != nil {
		return nil
	}
	if len(g.members) >= int(b.cfg.MaxSize) {
		return refuse(kerr.GroupMaxSizeReached, fmt.Sprintf("the group has %d members, which is group.streams.max.size", b.cfg.MaxSize))
	}
	b.before = &streamsMember{id: b.req.MemberID}
	return nil
}

// adopt decides the group's topology. Only an empty group takes a new one, because task ids mean something
// else in each topology.
func (b *streamsBeat) adopt(offered *topology.Topology) error {
	g := b.group
	difference := offered.Difference(g.topology)
	switch {
	case g.topology == noTopology, g.isEmpty() && difference != "":
		if names := b.shard.stranded(g, offered); names != nil {
			return b.refuseTopology(kerr.StreamsInvalidTopology, fmt.Sprintf("the new topology does not read %s, which may have unprocessed records; "+
				"run the previous version until moldau group lag shows none there, and then delete what is named here", prose.FirstNames(names)))
		}
		b.ev.write(g.topologyRecord(b.req.Topology))
		if !b.ev.fits(b.shard.limit() / 2) {
			return b.refuseTopology(kerr.StreamsInvalidTopology, fmt.Sprintf("the topology takes %d bytes; the limit is %d", b.ev.bytes, b.shard.limit()/2))
		}
		if g.topology != noTopology {
			b.shard.logger.Info("empty streams group takes a new topology", "group", g.name, "difference", difference)
		}
		b.layout = b.shard.layOut(g, offered)
	case difference == "", offered.Epoch < g.topology.Epoch:
		b.layout = b.shard.layOut(g, g.topology)
	default:
		return b.refuseTopology(kerr.InvalidRequest, fmt.Sprintf(
			"the topology differs from that of the group's members: %s; stop all instances, and start the new version when the group is empty", difference))
	}
	return nil
}

func (b *streamsBeat) refuseTopology(code *kerr.Error, cause string) error {
	b.shard.logger.Warn("streams group refused a member's topology", "group", b.req.Group, "client", b.client.ClientID, "host", b.client.ClientHost, "cause", cause)
	return refuse(code, cause)
}
