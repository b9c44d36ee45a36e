package controller

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// Metadata that was rolled back continues this far beyond the leader epochs and producer ids that
// are known to have been given out, because the lost decisions may have given out more.
const (
	lostEpochs      = 100_000
	lostProducerIDs = 1_000_000_000
)

// ErrRolledBack is the error of a request from a broker that has applied metadata which the controller lacks.
var ErrRolledBack = kerr.OffsetOutOfRange

// BeginTimeline decides on the record that tells this controller's decisions from those of any
// other, once after each Lead.
func (c *Core) BeginTimeline() Decision {
	if !c.pending.HasTimelines() || !c.timeline.IsZero() && c.pending.Position().ID == c.timeline {
		return Decision{}
	}
	c.timeline = c.newID()
	return Decision{Why: "a new controller is active", Records: []metadata.Record{c.pending.NextTimeline(c.timeline)}}
}

// checkPosition refuses a broker whose metadata has decisions that this controller's lacks.
func (c *Core) checkPosition(node ids.NodeID, tags *kmsg.Tags) *Refusal {
	seen, err := custody.PositionField.Get(tags)
	switch {
	case err != nil:
		return refuse(kerr.InvalidRequest, "%v", err)
	case seen != nil && c.pending.Contradicts(*seen):
		return refuse(ErrRolledBack, "broker %d has applied metadata that the active controller does not have", node)
	}
	return nil
}

// reportOf returns what a registration says of the broker's disks. A release that says nothing has nothing to correct.
func reportOf(req *kmsg.BrokerRegistrationRequest) (custody.Report, *Refusal) {
	report, err := custody.ReportField.Get(&req.UnknownTags)
	switch {
	case err != nil:
		return custody.Report{}, refuse(kerr.InvalidRegistration, "%v", err)
	case report == nil:
		return custody.Report{}, nil
	}
	return *report, nil
}

// PauseCleanup returns the record that keeps brokers from deleting by configs which may have reverted.
func PauseCleanup() *metadata.ConfigRecord {
	return &metadata.ConfigRecord{Resource: metadata.RollbackResource, Name: wire.RollbackConfig, Value: new("true")}
}

// holderOf returns the resource under which the metadata keeps a config of res.
func holderOf(res metadata.ConfigResource, name string) metadata.ConfigResource {
	if res == allBrokers && name == wire.RollbackConfig {
		return metadata.RollbackResource
	}
	return res
}

// skipLost returns the records that keep the leader epochs and producer ids of lost decisions from
// being given out again, that revoke all delegation tokens, and that pause retention and compaction.
func (c *Core) skipLost(report custody.Report) (recs []metadata.Record) {
	if !report.RolledBack {
		return nil
	}
	recs = c.skipLostEpochs(report)
	if c.pending.NextProducerID() <= report.NextProducerID {
		recs = append(recs, ProducerIDsBeyond(report.NextProducerID))
	}
	recs = append(recs, revokeAllTokens(c.pending)...)
	return append(recs, PauseCleanup())
}

// skippedAtOnce bounds the partitions whose epochs one decision raises: about 2 MB of records.
const skippedAtOnce = 20_000

// refusalStillSkipping comes with records. The registration is to be decided again once they are committed.
var refusalStillSkipping = refuse(kerr.RequestTimedOut, "the controller is still raising leader epochs after a rollback")

// skipLostEpochs returns up to skippedAtOnce records. Those of a later call go on where they end.
func (c *Core) skipLostEpochs(report custody.Report) (recs []metadata.Record) {
	if !report.RolledBack {
		return nil
	}
	beyond := EpochBeyond(report.LeaderEpoch) // the same at the end of the range
	for at := range c.partitions {
		if p := *at.p; p.LeaderEpoch <= report.LeaderEpoch && p.LeaderEpoch != beyond {
			p.LeaderEpoch = beyond
			recs = append(recs, replacePartition(at.t, at.index, p))
		}
		if len(recs) == skippedAtOnce {
			break
		}
	}
	return recs
}

// EpochBeyond returns a leader epoch above all that lost decisions may have given out after e.
func EpochBeyond(e ids.LeaderEpoch) ids.LeaderEpoch {
	return e + min(lostEpochs, (math.MaxInt32-max(e, 0))/2)
}

// ProducerIDsBeyond returns the record that skips the producer ids which lost decisions may have given out from next on.
func ProducerIDsBeyond(next ids.ProducerID) *metadata.ProducerIdsRecord {
	skipped := min(lostProducerIDs, (math.MaxInt64-next)/2)
	return &metadata.ProducerIdsRecord{BrokerID: ids.NoNode, BrokerEpoch: -1, NextProducerID: next + skipped}
}

// replacePartition returns the record that makes p the next state of a partition.
func replacePartition(t *metadata.Topic, index int, p metadata.Partition) *metadata.PartitionRecord {
	p.PartitionEpoch++
	return &metadata.PartitionRecord{TopicID: t.ID, PartitionID: int32(index), Partition: p}
}

// disqualify takes a replica that lacks acknowledged records out of every list from which leaders
// are elected. Without another replica the partition stays offline until an unclean election.
func (c *Core) disqualify(recs []metadata.Record, t *metadata.Topic, i int, node ids.NodeID) []metadata.Record {
	p := t.Partitions[i]
	ch := c.change(t, p)
	ch.isr = without(p.ISR, node)
	ch.leaving = node
	ch.lost = true
	ch.empty = true
	return ch.appendTo(recs, t, i)
}

// RecoveryRecords returns what a quorum recovery changes in the metadata of its survivor. voters are
// those of the lost quorum, and timeline is a random id.
//
// All nodes are down, but the metadata still has them in sync. So every broker is fenced, and the
// in-sync replicas become eligible leaders, of which the first to return intact leads. If the survivor is
// one of them, it does not wait for the other voters, even after a crash.
func RecoveryRecords(img *metadata.Image, survivor ids.NodeID, voters []ids.NodeID, timeline ids.UUID) (recs []metadata.Record) {
	if img.HasTimelines() {
		recs = append(recs, img.NextTimeline(timeline))
	}
	recs = append(recs, PauseCleanup())
	recs = append(recs, revokeAllTokens(img)...)
	if img.Features()[metadata.VersionFeature] < metadata.ReplicationVersion {
		return recs
	}
	for b := range img.Brokers() {
		recs = append(recs, &metadata.BrokerChangeRecord{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: true})
	}
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			recs = append(recs, replacePartition(t, i, recovered(img, *p, survivor, without(voters, survivor))))
		}
	}
	return append(recs, ProducerIDsBeyond(img.NextProducerID()))
}

func recovered(img *metadata.Image, p metadata.Partition, survivor ids.NodeID, lost []ids.NodeID) metadata.Partition {
	if len(p.ISR) > 0 {
		p.LastKnownELR = p.ISR[:1]
	}
	if p.Leader != ids.NoNode {
		p.LastKnownELR = []ids.NodeID{p.Leader}
	}
	p.ELR = slices.Concat(p.ISR, metadata.Except(p.ELR, p.ISR))
	p.ISR = []ids.NodeID{}
	p.Leader = ids.NoNode
	p.LeaderEpoch = EpochBeyond(p.LeaderEpoch)
	if b, ok := img.Broker(survivor); ok && img.Online(b, &p) && slices.Contains(p.ELR, survivor) {
		p.ELR = metadata.Except(p.ELR, lost)
		p.LastKnownELR = []ids.NodeID{survivor}
		if img.KnowsDirectories() {
			p.Directories = superseding(&p, lost)
		}
	}
	return p
}

// superseding returns the directories of p, with the replicas of the given brokers superseded.
func superseding(p *metadata.Partition, nodes []ids.NodeID) []ids.DirectoryID {
	dirs := make([]ids.DirectoryID, len(p.Replicas))
	for i, id := range p.Replicas {
		dirs[i] = p.Directory(id)
		if slices.Contains(nodes, id) && dirs[i] != metadata.LostDirectory && dirs[i] != metadata.GoneDirectory {
			dirs[i] = metadata.SupersededDirectory
		}
	}
	return dirs
}
