package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// fullDirsTag holds the ids of the directories without room in a heartbeat, which in Kafka has none: there a full disk is a failed one.
const fullDirsTag = 10_001

// SetFullLogDirs has a heartbeat say which directories have no room.
func SetFullLogDirs(req *kmsg.BrokerHeartbeatRequest, dirs []ids.DirectoryID) {
	if len(dirs) == 0 {
		return
	}
	var value []byte
	for _, dir := range dirs {
		value = append(value, dir[:]...)
	}
	req.UnknownTags.Set(fullDirsTag, value)
}

func fullLogDirs(req *kmsg.BrokerHeartbeatRequest) [][16]byte {
	var dirs [][16]byte
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		for ; tag == fullDirsTag && len(value) >= 16; value = value[16:] {
			dirs = append(dirs, [16]byte(value))
		}
	})
	return dirs
}

// offlineDirTag is in the registration of a broker that lacks a directory of its log.dirs, which in Kafka does not tell: its disk may come back.
const offlineDirTag = 10_003

// SetOfflineLogDir has a registration say that a directory is offline. Its id may not be readable.
func SetOfflineLogDir(req *kmsg.BrokerRegistrationRequest) { req.UnknownTags.Set(offlineDirTag, nil) }

func hasOfflineLogDir(req *kmsg.BrokerRegistrationRequest) (has bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { has = has || tag == offlineDirTag })
	return has
}

// heartbeatWhy says for the log why a heartbeat changes leaders or in-sync replicas.
func heartbeatWhy(req *kmsg.BrokerHeartbeatRequest) string {
	why := fmt.Sprintf("heartbeat of broker %d", req.BrokerID)
	if len(req.OfflineLogDirs) > 0 {
		why = fmt.Sprintf("broker %d reported offline log directories: %v", req.BrokerID, directories(req.OfflineLogDirs))
	}
	if full := fullLogDirs(req); len(full) > 0 {
		why += fmt.Sprintf("; broker %d reported full log directories: %v", req.BrokerID, directories(full))
	}
	return why
}

// directoriesTold decides on what a heartbeat of b says of its directories (Java: ReplicationControlManager.handleDirectoriesOffline).
// A directory that has failed stays so until the broker registers anew, and after that while it registers without it: see missing.
func (c *Core) directoriesTold(b *metadata.Broker, req *kmsg.BrokerHeartbeatRequest) []metadata.Record {
	if !c.pending.KnowsDirectories() {
		return nil
	}
	now := *b
	now.OfflineDirs = append(among(b.Dirs, req.OfflineLogDirs, b.OfflineDirs), others(b.OfflineDirs, b.Dirs)...)
	now.FullDirs = among(b.Dirs, fullLogDirs(req), nil)
	if c.alone(b) {
		now.FullDirs = b.FullDirs // nobody can take over, and a full disk is not written to for that
	}
	if slices.Equal(now.OfflineDirs, b.OfflineDirs) && slices.Equal(now.FullDirs, b.FullDirs) {
		return nil
	}
	recs := []metadata.Record{&metadata.BrokerChangeRecord{
		BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: b.Fenced, InControlledShutdown: b.InControlledShutdown,
		OfflineDirs: now.OfflineDirs, FullDirs: now.FullDirs,
	}}
	for t := range c.pending.Topics() {
		for i, p := range t.Partitions {
			if slices.Contains(p.Replicas, b.ID) && (!now.Holds(p) || now.Full(p) && c.roomElsewhere(p, b.ID)) {
				recs = c.withdraw(recs, t, i, b.ID, false)
			}
		}
	}
	return recs
}

// alone tells whether no other broker is registered.
func (c *Core) alone(b *metadata.Broker) bool {
	for other := range c.pending.Brokers() {
		if other.ID != b.ID {
			return false
		}
	}
	return true
}

// among returns those of dirs that are told of or were known before, in the order of dirs; not nil.
func among(dirs []ids.DirectoryID, told [][16]byte, before []ids.DirectoryID) []ids.DirectoryID {
	out := []ids.DirectoryID{}
	for _, dir := range dirs {
		if slices.Contains(told, [16]byte(dir)) || slices.Contains(before, dir) {
			out = append(out, dir)
		}
	}
	return out
}

// missing returns the directories that a broker had before it started with those of now, where they may come back. What was in them is not gone.
func (c *Core) missing(before *metadata.Broker, req *kmsg.BrokerRegistrationRequest, now []ids.DirectoryID) []ids.DirectoryID {
	if !c.pending.KnowsDirectories() || !hasOfflineLogDir(req) {
		return nil
	}
	return others(append(slices.Clone(before.Dirs), others(before.OfflineDirs, before.Dirs)...), now)
}

// others returns those of dirs that are not in known; nil for none.
func others(dirs, known []ids.DirectoryID) (out []ids.DirectoryID) {
	for _, dir := range dirs {
		if !slices.Contains(known, dir) {
			out = append(out, dir)
		}
	}
	return out
}

// roomElsewhere tells whether another replica is in sync that has room to write.
func (c *Core) roomElsewhere(p *metadata.Partition, node ids.NodeID) bool {
	return slices.ContainsFunc(p.ISR, func(id ids.NodeID) bool {
		b, ok := c.pending.Broker(id)
		return ok && id != node && b.Active() && !b.Full(p) && c.pending.Online(b, p)
	})
}

// Relieve decides on replicas in full directories that are in sync: they leave the ISR as soon as one with room is in it, so that a
// partition is written on. Where none has room nothing changes: who is in sync serves what there is.
func (c *Core) Relieve() Decision { return unlessFruitless(&c.scans.nothingToRelieve, c.relieve) }

func (c *Core) relieve() Decision {
	full := map[ids.NodeID]*metadata.Broker{}
	for b := range c.pending.Brokers() {
		if len(b.FullDirs) > 0 {
			full[b.ID] = b
		}
	}
	if len(full) == 0 {
		return Decision{}
	}
	var d Decision
	lowest := ids.NodeID(math.MaxInt32) // d is for that broker alone: each partition changes once in a decision
	for at := range c.partitions {
		for _, id := range at.p.ISR {
			b := full[id]
			if b == nil || id > lowest || !b.Full(at.p) || !c.roomElsewhere(at.p, id) {
				continue
			}
			if id < lowest || d.Why == "" {
				lowest = id
				d = Decision{Why: fmt.Sprintf("the disk of broker %d is full", id)}
			}
			d.Records = c.withdraw(d.Records, at.t, at.index, id, false)
		}
	}
	return d
}

// AssignReplicasToDirs decides on version 0: a broker says in which of its directories it has replicas (KIP-858; Java:
// ReplicationControlManager.handleAssignReplicasToDirs). One in metadata.LostDirectory was found damaged: its records are gone,
// and the leader begins a new epoch, so that no fetch from before it counts for the replica that takes its place. One in metadata.GoneDirectory is
// what a replica on a new disk is: the next one that its broker tells of is empty.
func (c *Core) AssignReplicasToDirs(req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, []metadata.Record) {
	if refusal := c.checkBrokerEpoch(ids.NodeID(req.BrokerID), req.BrokerEpoch); refusal != nil {
		return AssignReplicasToDirsRefused(req, refusal), nil
	}
	if !c.pending.KnowsDirectories() {
		return AssignReplicasToDirsRefused(req, refuse(kerr.UnsupportedVersion, "the cluster's %s is %d, but directory assignments require level %d",
			metadata.VersionFeature, c.level(), metadata.DirectoriesVersion)), nil
	}
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	a := assignment{core: c, node: ids.NodeID(req.BrokerID), decided: make(map[*metadata.Partition]bool)}
	for i := range req.Directories {
		dir := &req.Directories[i]
		out := kmsg.NewAssignReplicasToDirsResponseDirectory()
		out.ID = dir.ID
		for j := range dir.Topics {
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = dir.Topics[j].TopicID
			for _, p := range dir.Topics[j].Partitions {
				answer := kmsg.NewAssignReplicasToDirsResponseDirectoryTopicPartition()
				answer.Partition = p.Partition
				answer.ErrorCode, _ = a.place(topic.TopicID, p.Partition, dir.ID).wire()
				topic.Partitions = append(topic.Partitions, answer)
			}
			out.Topics = append(out.Topics, topic)
		}
		resp.Directories = append(resp.Directories, out)
	}
	return resp, a.recs
}

// assignment is one AssignReplicasToDirs on its way.
type assignment struct {
	core    *Core
	node    ids.NodeID
	recs    []metadata.Record
	decided map[*metadata.Partition]bool // those of recs
}

func (a *assignment) place(id ids.TopicID, number int32, dir ids.DirectoryID) *Refusal {
	t, ok := a.core.pending.TopicByID(id)
	if !ok {
		return refuse(kerr.UnknownTopicID, "no topic has id %s", id)
	}
	if number < 0 || int(number) >= len(t.Partitions) {
		return refuse(kerr.UnknownTopicOrPartition, "topic %q has no partition %d", t.Name, number)
	}
	p := t.Partitions[number]
	at := slices.Index(p.Replicas, a.node)
	switch {
	case at < 0:
		return refuse(kerr.NotLeaderForPartition, "broker %d has no replica of partition %d of topic %q", a.node, number, t.Name)
	case a.decided[p]:
		return refuse(kerr.InvalidRequest, "partition %d of topic %q is named twice", number, t.Name)
	case p.Directory(a.node) == dir && (dir != metadata.LostDirectory || p.Leader == ids.NoNode):
		return nil // where somebody leads, what took the place of a damaged one is damaged too: the new epoch has its broker replace that
	case dir == metadata.GoneDirectory && p.Directory(a.node) != metadata.LostDirectory && p.Directory(a.node) != metadata.RetainedDirectory:
		return nil // late: the broker has another log by now
	case !dir.Reserved() && p.Leader == ids.NoNode && a.core.anew(p, a.node) && a.core.pending.Elsewhere(p, a.node):
		// Kept where it was it is not elected, not even uncleanly. Its broker tells again until somebody leads.
		return refuse(kerr.LeaderNotAvailable, "partition %d of topic %q has no leader, and the replica on broker %d was replaced by an empty one; start another broker of %v, repair or replace its disks, or unregister it if it will not return",
			number, t.Name, a.node, p.Replicas)
	case !dir.Reserved() && p.Leader == ids.NoNode && a.core.anew(p, a.node) && len(p.Replicas) == 1:
		// Kept where it was it leads again if its disk comes back. See acceptEmpty.
		return refuse(kerr.LeaderNotAvailable, "the only replica of partition %d of topic %q was replaced by an empty one; mount or restore its disk, or accept the loss with moldau partition leader --unclean",
			number, t.Name)
	}
	a.decided[p] = true
	a.recs = a.core.putInto(t, p, at, dir).appendTo(a.recs, t, int(number))
	return nil
}

// putInto returns the change that has the replica at a place of the list be in dir.
func (c *Core) putInto(t *metadata.Topic, p *metadata.Partition, at int, dir ids.DirectoryID) *partitionChange {
	node := p.Replicas[at]
	ch := c.change(t, p)
	ch.directories = make([]ids.DirectoryID, len(p.Replicas))
	copy(ch.directories, p.Directories)
	ch.directories[at] = dir
	b, ok := c.pending.Broker(node)
	switch {
	case dir == metadata.GoneDirectory && p.Directory(node) == metadata.RetainedDirectory:
		ch.isr, ch.leaving, ch.lost, ch.empty = without(p.ISR, node), node, true, true
	case ok && !b.Holds(ch.placed()):
		ch.isr, ch.leaving = without(p.ISR, node), node
		ch.lost = dir == metadata.LostDirectory
		ch.renewed = ch.lost
	case ok && len(p.Replicas) > 1 && c.anew(p, node):
		ch.isr, ch.leaving, ch.lost, ch.empty = without(p.ISR, node), node, true, true
	}
	return ch
}

// anew tells whether the replica that a broker has now is a new one, with nothing in it: the directory that it was in has not come back. While that one is
// offline a broker makes none: then the replica has moved before it failed. Nor does it in place of a damaged one before another leads: where that was the
// last to lead, it has been restored. For an undeleted topic it makes none before it has reported GoneDirectory.
func (c *Core) anew(p *metadata.Partition, node ids.NodeID) bool {
	b, ok := c.pending.Broker(node)
	restored := p.Directory(node) == metadata.LostDirectory && slices.Contains(p.LastKnownELR, node) || p.Directory(node) == metadata.RetainedDirectory
	return ok && !b.Holds(p) && !slices.Contains(b.OfflineDirs, p.Directory(node)) && !restored
}

// acceptEmpty lets an unclean election that an operator asks for choose the empty log which has replaced the only replica.
func (ch *partitionChange) acceptEmpty() {
	if p := ch.before; len(p.Replicas) == 1 && ch.core.pending.KnowsDirectories() && ch.core.anew(p, p.Replicas[0]) && p.Directory(p.Replicas[0]) != metadata.LostDirectory {
		ch.directories = []ids.DirectoryID{metadata.UnassignedDirectory}
	}
}

// forgetDirectories has replicas be in no directory yet whose broker has another than they were made in. It could not tell of a new disk below the level
// from which on directories count, and they would be offline.
func (c *Core) forgetDirectories(recs []metadata.Record) []metadata.Record {
	for t := range c.pending.Topics() {
		for i, p := range t.Partitions {
			dirs := slices.Clone(p.Directories)
			for at := range dirs {
				if b, ok := c.pending.Broker(p.Replicas[at]); ok && !slices.Contains(b.Dirs, dirs[at]) {
					dirs[at] = metadata.UnassignedDirectory
				}
			}
			if !slices.Equal(dirs, p.Directories) {
				recs = append(recs, &metadata.PartitionChangeRecord{TopicID: t.ID, PartitionID: int32(i), Leader: metadata.NoLeaderChange, Directories: dirs})
			}
		}
	}
	return recs
}

// AssignReplicasToDirsRefused answers a request of which nothing is granted.
func AssignReplicasToDirsRefused(_ *kmsg.AssignReplicasToDirsRequest, refusal *Refusal) *kmsg.AssignReplicasToDirsResponse {
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	resp.ErrorCode, _ = refusal.wire()
	return resp
}

// assignWhy says for the log why replicas are placed.
func assignWhy(req *kmsg.AssignReplicasToDirsRequest) string {
	for i := range req.Directories {
		switch req.Directories[i].ID {
		case metadata.LostDirectory:
			return fmt.Sprintf("broker %d reported its replica as corrupt", req.BrokerID)
		case metadata.GoneDirectory:
			return fmt.Sprintf("broker %d reported that its corrupt replica is gone", req.BrokerID)
		}
	}
	return fmt.Sprintf("broker %d reported the directory of its replica", req.BrokerID)
}
