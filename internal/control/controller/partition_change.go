package controller

import (
	"reflect"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// partitionChange works out what becomes of a partition whose ISR is to be another, or
// that needs a leader (KIP-966; Java: PartitionChangeBuilder).
//
// While fewer than min.insync.replicas are in sync, the high watermark stands still, so
// who leaves the ISR then has everything below it, and stays eligible (ELR) until it may
// have lost records or the high watermark moves on. A leader is, in this order, in sync;
// eligible, where nobody is in sync; the last that led, where nobody is eligible either;
// and any replica at all where unclean elections are allowed. The last two may lose
// records. While anybody is in sync somebody leads. Within each of those ranks, brokers in
// maintenance mode come last.
type partitionChange struct {
	core   *Core
	before *metadata.Partition
	isr    []ids.NodeID // to be; not changed in place
	minISR int

	directories []ids.DirectoryID   // to be, nil for as they are
	replicas    []ids.NodeID        // to be
	placement   *metadata.Placement // to be, nil for as it is

	hold *metadata.RemoteLogRecord // goes with the change, unless it is nil

	leaving   ids.NodeID  // counts as not available, ids.NoNode for nobody
	lost      bool        // leaving may have lost records
	empty     bool        // leaving has none: it is not elected for having led last
	joining   ids.NodeID  // counts as available, ids.NoNode for nobody
	preferred bool        // the first replica leads where it can
	renewed   bool        // the leader begins a new epoch even if it stays
	unclean   bool        // any available replica leads where no other can
	requested bool        // an operator asked for the election
	chosen    *ids.NodeID // if set, the only replica that may be elected uncleanly
}

// change returns a change of p, a partition of t, that aims at what there is.
func (c *Core) change(t *metadata.Topic, p *metadata.Partition) *partitionChange {
	return c.changeUnder(c.topicConfig(t), p)
}

func (c *Core) topicConfig(t *metadata.Topic) map[string]string {
	return c.pending.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: t.Name})
}

// changeUnder is change for a topic for which set is configured.
func (c *Core) changeUnder(set map[string]string, p *metadata.Partition) *partitionChange {
	return &partitionChange{
		core: c, before: p, isr: p.ISR, replicas: p.Replicas, leaving: ids.NoNode, joining: ids.NoNode,
		minISR:  c.minISR(set, p.ReplicationFactor()),
		unclean: c.schema.UncleanElection(c.pending.Config(allBrokers), set),
	}
}

// minISR returns min.insync.replicas of a partition whose topic has the configs set.
func (c *Core) minISR(set map[string]string, replicationFactor int) int {
	return metadata.MinISR(c.schema.MinISR(c.pending.Config(allBrokers), set), replicationFactor)
}

// setReplicas aims at other replicas, or another order. Those that stay keep their directories.
func (ch *partitionChange) setReplicas(replicas []ids.NodeID, placement metadata.Placement) {
	if !slices.Equal(replicas, ch.before.Replicas) {
		ch.replicas, ch.directories = replicas, ch.directoriesOf(replicas)
	}
	if !reflect.DeepEqual(placement, ch.before.Placement) {
		ch.placement = &placement
	}
}

func (ch *partitionChange) directoriesOf(replicas []ids.NodeID) []ids.DirectoryID {
	dirs := make([]ids.DirectoryID, len(replicas))
	for i, id := range replicas {
		if dirs[i] = ch.before.Directory(id); !slices.Contains(ch.before.Replicas, id) {
			dirs[i] = ch.core.firstDirectory(id)
		}
	}
	return dirs
}

// appendTo adds the record of the change where it changes anything.
func (ch *partitionChange) appendTo(recs []metadata.Record, t *metadata.Topic, i int) []metadata.Record {
	if rec := ch.record(); rec != nil {
		rec.TopicID, rec.PartitionID = t.ID, int32(i)
		recs = append(recs, rec)
	}
	if ch.hold != nil {
		recs = append(recs, ch.hold)
	}
	return recs
}

// record returns the change, nil where there is none. Its partition is not named yet.
func (ch *partitionChange) record() *metadata.PartitionChangeRecord {
	p, isr := ch.before, ch.isr
	elr, last := ch.eligible(), p.LastKnownELR
	switch {
	case len(isr) > 0:
	case p.Leader != ids.NoNode:
		last = []ids.NodeID{p.Leader}
	case len(p.ISR) > 0:
		last = p.ISR[:1]
	}
	if ch.empty {
		last = without(last, ch.leaving)
	}
	leader, unclean := ch.elect(isr, elr, last)
	if leader != ids.NoNode {
		if last = nil; unclean {
			elr = nil
		}
		if unclean || !slices.Contains(isr, leader) {
			isr, elr = []ids.NodeID{leader}, without(elr, leader)
		}
	}
	if len(isr) >= ch.minISR {
		elr = nil
	}
	rec := &metadata.PartitionChangeRecord{
		Leader: metadata.NoLeaderChange, ISR: changed(p.ISR, isr), ELR: changed(p.ELR, elr), LastKnownELR: changed(p.LastKnownELR, last),
		Replicas: changed(p.Replicas, ch.replicas), Directories: ch.directories, Placement: ch.placement,
	}
	if leader != p.Leader || ch.renewed && leader != ids.NoNode {
		rec.Leader = leader
	}
	if rec.Leader == metadata.NoLeaderChange && rec.ISR == nil && rec.ELR == nil && rec.LastKnownELR == nil && rec.Directories == nil && rec.Placement == nil {
		return nil
	}
	return rec
}

// changed returns what a record says of a list: nil where it stays.
func changed(before, now []ids.NodeID) []ids.NodeID {
	if slices.Equal(before, now) {
		return nil
	}
	if now == nil {
		return []ids.NodeID{}
	}
	return now
}

// eligible returns the ELR of the ISR aimed at, where that is smaller than min.insync.replicas.
func (ch *partitionChange) eligible() []ids.NodeID {
	var elr []ids.NodeID
	for _, id := range slices.Concat(ch.before.ELR, ch.before.ISR) {
		if slices.Contains(ch.replicas, id) && !slices.Contains(ch.isr, id) && !slices.Contains(elr, id) && !(ch.lost && id == ch.leaving) {
			elr = append(elr, id)
		}
	}
	return elr
}

// elect returns who leads, ids.NoNode for nobody, and whether that may lose records.
func (ch *partitionChange) elect(isr, elr, last []ids.NodeID) (leader ids.NodeID, unclean bool) {
	p := ch.before
	valid := func(id ids.NodeID) bool {
		return ch.available(id) && (slices.Contains(isr, id) || len(isr) == 0 && slices.Contains(elr, id))
	}
	if !ch.preferred && valid(p.Leader) {
		return p.Leader, false
	}
	candidates := ch.core.byPreference(ch.replicas, ch.core.settings().LeaderRacks)
	first := candidates[0]
	candidates = ch.core.maintenanceLast(candidates)
	if i := slices.IndexFunc(candidates, valid); i >= 0 {
		if valid(p.Leader) && !ch.displaces(candidates[i], first) {
			return p.Leader, false
		}
		return candidates[i], false
	}
	if p.Leader != ch.leaving && slices.Contains(isr, p.Leader) {
		return p.Leader, false // it registers, and holds the partition alone: see BrokerRegistration
	}
	if len(isr) == 0 && len(elr) == 0 && len(last) > 0 && ch.available(last[0]) {
		return last[0], true
	}
	awaited := func(id ids.NodeID) bool { return ch.placed().Directory(id) == metadata.RetainedDirectory }
	if !ch.requested && (slices.ContainsFunc(elr, awaited) || slices.ContainsFunc(last, awaited)) {
		return ids.NoNode, false // the topic was undeleted, and a better copy is about to be reported
	}
	// A replica that a move is still filling has the least. Only an operator elects it, or a restart
	// during one of the balancer's moves would truncate a partition that had no other replica.
	filling := slices.DeleteFunc(slices.Clone(candidates), func(id ids.NodeID) bool { return !p.Filling(id) })
	if candidates = metadata.Except(candidates, filling); ch.requested {
		candidates = append(candidates, filling...)
	}
	if ch.chosen != nil {
		candidates = common(candidates, []ids.NodeID{*ch.chosen})
	}
	if i := slices.IndexFunc(candidates, ch.available); i >= 0 && ch.unclean {
		return candidates[i], true
	}
	return ids.NoNode, false
}

// displaces reports whether the best candidate takes over from a leader that could go on.
func (ch *partitionChange) displaces(best, preferred ids.NodeID) bool {
	img := ch.core.pending
	return !img.InMaintenance(best) && (best == preferred || img.InMaintenance(ch.before.Leader))
}

func (ch *partitionChange) available(id ids.NodeID) bool {
	b, ok := ch.core.pending.Broker(id)
	return ok && id != ch.leaving && (b.Active() || id == ch.joining) && ch.core.pending.Online(b, ch.placed())
}

// placed is the partition with its replicas in the directories aimed at.
func (ch *partitionChange) placed() *metadata.Partition {
	if ch.directories == nil {
		return ch.before
	}
	p := *ch.before
	p.Replicas, p.Directories = ch.replicas, ch.directories
	return &p
}
