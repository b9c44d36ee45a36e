package controller

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// place assigns replicas of count partitions. Leaders go round robin over the brokers
// at work, going on where the last placement ended, so that many small topics spread as
// evenly as one large one; followers go round from there, one broker further with every
// round, so that no two brokers share all their partitions. Replicas of a partition are
// in as many racks as there are. Brokers without room, and then those that are not at work, get
// replicas only where the others do not suffice. Brokers that are being drained get none.
// Those in maintenance mode get their share, but not all replicas of a partition.
func (c *Core) place(count int, factor int16, placed int) ([]metadata.Partition, *Refusal) {
	var live, full, fenced []*metadata.Broker
	var drained []ids.NodeID
	for b := range c.pending.Brokers() {
		switch {
		case slices.Contains(c.pending.Balancer().Draining, b.ID):
			drained = append(drained, b.ID)
		case !b.Active():
			fenced = append(fenced, b)
		case b.WithoutRoom():
			full = append(full, b)
		default:
			live = append(live, b)
		}
	}
	brokers := len(live) + len(full) + len(fenced)
	if len(drained) > 0 && (len(live)+len(full) == 0 || int(factor) > brokers) {
		return nil, refuse(kerr.InvalidReplicationFactor,
			"%d replicas of a partition cannot be placed: drained brokers %v get none, and %d of the other %d are up; "+
				"lower the replication factor, add brokers, or run moldau cluster drain %d --cancel", factor, drained, len(live)+len(full), brokers, drained[0])
	}
	if len(live)+len(full) == 0 {
		return nil, refuse(kerr.InvalidReplicationFactor, "%d replicas of a partition cannot be placed: no broker is available", factor)
	}
	if int(factor) > brokers {
		return nil, refuse(kerr.InvalidReplicationFactor,
			"%d replicas of a partition cannot be placed: the cluster has %d brokers; lower the replication factor or add brokers", factor, brokers)
	}
	if refusal := c.checkFactor(int(factor)); refusal != nil {
		return nil, refusal
	}
	live, full, fenced = alternateRacks(live), alternateRacks(full), alternateRacks(fenced)
	leaderRacks := c.settings().LeaderRacks
	parts := make([]metadata.Partition, count)
	for i := range parts {
		replicas := spreadOver(placed+i, int(factor), live, full, fenced)
		if c.allInMaintenance(replicas) {
			leading, resting := c.splitByMaintenance(live)
			replicas = spreadOver(placed+i, int(factor), leading, resting, full, fenced)
		}
		parts[i] = c.newPartition(replicas, leaderRacks)
	}
	return parts, nil
}

// checkFactor refuses more replicas than this cluster can keep.
func (c *Core) checkFactor(factor int) *Refusal {
	if most := int(c.config.ReplicationMax); most > 0 && factor > most {
		return refuse(kerr.InvalidReplicationFactor, "replication factor %d is too large: this release supports at most %d", factor, most)
	}
	return nil
}

// alternateRacks sorts brokers so that neighbours are in different racks: the first of
// each rack, then the second of each. With racks of equal size every broker then gets
// equally many replicas.
func alternateRacks(brokers []*metadata.Broker) []*metadata.Broker {
	racks := make(map[string][]*metadata.Broker)
	for _, b := range brokers {
		racks[rackOf(b)] = append(racks[rackOf(b)], b)
	}
	names := slices.Sorted(maps.Keys(racks))
	out := make([]*metadata.Broker, 0, len(brokers))
	for i := 0; len(out) < len(brokers); i++ {
		for _, name := range names {
			if i < len(racks[name]) {
				out = append(out, racks[name][i])
			}
		}
	}
	return out
}

// rackOf returns a broker's rack; all brokers without one are in one.
func rackOf(b *metadata.Broker) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}

// spread is the replicas of one partition on their way.
type spread struct {
	replicas []ids.NodeID
	racks    []string // that have as many replicas as any
}

// spreadOver returns the replicas of the i-th partition. It uses up each rank of brokers before the next.
func spreadOver(i, factor int, ranks ...[]*metadata.Broker) []ids.NodeID {
	var s spread
	for _, brokers := range ranks {
		s.over(brokers, i, factor)
	}
	return s.replicas
}

// over adds replicas on brokers for the i-th partition, up to factor in all: first one
// in each rack that has fewer than others.
func (s *spread) over(brokers []*metadata.Broker, i, factor int) {
	size := len(brokers)
	if size == 0 {
		return
	}
	leader, round := i%size, i/size
	want := min(factor, len(s.replicas)+size)
	for j := 0; len(s.replicas) < want; j++ {
		if j == size { // every rack has had its turn
			j, s.racks = 0, s.racks[:0]
		}
		b := brokers[leader]
		if j > 0 {
			b = brokers[(leader+1+(round+j-1)%(size-1))%size]
		}
		if !slices.Contains(s.racks, rackOf(b)) && !slices.Contains(s.replicas, b.ID) {
			s.replicas = append(s.replicas, b.ID)
			s.racks = append(s.racks, rackOf(b))
		}
	}
}

// newPartition begins a partition on replicas, of which at least one is available:
// all that are available are in sync, the first of them leads.
func (c *Core) newPartition(replicas []ids.NodeID, leaderRacks []string) metadata.Partition {
	p := metadata.Partition{Replicas: replicas, Directories: make([]ids.DirectoryID, len(replicas))}
	for i, id := range replicas {
		if b, ok := c.pending.Broker(id); ok && b.Active() {
			p.ISR = append(p.ISR, id)
		}
		p.Directories[i] = c.firstDirectory(id)
	}
	p.Leader = ids.NoNode
	if len(p.ISR) > 0 {
		p.Leader = c.maintenanceLast(c.byPreference(p.ISR, leaderRacks))[0]
	}
	return p
}

// firstDirectory returns the directory of a new replica. A broker with several chooses for itself
// (KIP-858).
func (c *Core) firstDirectory(id ids.NodeID) ids.DirectoryID {
	if b, ok := c.pending.Broker(id); ok && len(b.Dirs) == 1 {
		return b.Dirs[0]
	}
	return metadata.UnassignedDirectory
}

// byPreference orders replicas as candidates for leader: those in leaderRacks come first.
func (c *Core) byPreference(replicas []ids.NodeID, leaderRacks []string) []ids.NodeID {
	if len(leaderRacks) == 0 {
		return replicas
	}
	preferred := slices.DeleteFunc(slices.Clone(replicas), func(id ids.NodeID) bool {
		b, ok := c.pending.Broker(id)
		return !ok || !slices.Contains(leaderRacks, rackOf(b))
	})
	return append(preferred, metadata.Except(replicas, preferred)...)
}

// assign makes the partition that a client has assigned by hand. factor is the
// replication factor that it must have, 0 for any.
func (c *Core) assign(replicas []int32, factor int) (metadata.Partition, *Refusal) {
	nodes, refusal := c.assignable(replicas)
	if refusal != nil {
		return metadata.Partition{}, refusal
	}
	if factor != 0 && len(nodes) != factor {
		return metadata.Partition{}, refuse(kerr.InvalidReplicaAssignment,
			"a partition is assigned %d replicas where others of the topic have %d", len(nodes), factor)
	}
	if refusal := c.checkFactor(len(nodes)); refusal != nil {
		return metadata.Partition{}, refusal
	}
	if refusal := c.checkNotDraining(nodes); refusal != nil {
		return metadata.Partition{}, refusal
	}
	p := c.newPartition(nodes, c.settings().LeaderRacks)
	p.Pinned = c.pending.CanGrow()
	if p.Leader == ids.NoNode {
		return p, refuse(kerr.InvalidReplicaAssignment, "a partition is assigned to brokers %v, none of which is available", replicas)
	}
	return p, nil
}

// assignable returns the brokers of an assignment, each registered and there once.
func (c *Core) assignable(replicas []int32) ([]ids.NodeID, *Refusal) {
	if len(replicas) == 0 {
		return nil, refuse(kerr.InvalidReplicaAssignment, "a partition is assigned to no broker")
	}
	nodes := make([]ids.NodeID, len(replicas))
	for i, r := range replicas {
		nodes[i] = ids.NodeID(r)
		if slices.Contains(nodes[:i], nodes[i]) {
			return nil, refuse(kerr.InvalidReplicaAssignment, "a partition is assigned to broker %d twice", r)
		}
		if _, ok := c.pending.Broker(nodes[i]); !ok {
			return nil, refuse(kerr.InvalidReplicaAssignment, "a partition is assigned to broker %d, which is not registered", r)
		}
	}
	return nodes, nil
}

func (c *Core) checkNotDraining(nodes []ids.NodeID) *Refusal {
	if draining := common(nodes, c.pending.Balancer().Draining); len(draining) > 0 {
		return refuse(kerr.InvalidReplicaAssignment, "a partition is assigned to broker %d, which is being drained; choose another, or run moldau cluster drain --cancel %[1]d", draining[0])
	}
	return nil
}

func partitionRecords(id ids.TopicID, first int, parts []metadata.Partition) []metadata.Record {
	recs := make([]metadata.Record, len(parts))
	for i := range parts {
		recs[i] = &metadata.PartitionRecord{TopicID: id, PartitionID: int32(first + i), Partition: parts[i]}
	}
	return recs
}
