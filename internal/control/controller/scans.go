package controller

import (
	"slices"

	"github.com/moldau/moldau/internal/base/invariant"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// scans remembers what walks over all partitions of the pending image have found. With a million
// partitions one takes a tenth of a second, which is too long for each look or each broker of a rack.
// The zero value knows nothing. Test builds walk anyway, and compare.
type scans struct {
	// These hold until a record comes that may bear on them.
	nothingToDemote, nothingToRelieve bool
	targets                           map[ids.NodeID]bool // see isTarget; nil if not known

	// silent has, for brokers whose sessions are over, every partition that they may be in sync in.
	// An element holds until its broker is unfenced or replicas are placed.
	silent map[ids.NodeID][]ids.TopicPartition
}

// outdate forgets what a record may make untrue.
func (s *scans) outdate(rec metadata.Record) {
	switch rec := rec.(type) {
	case *metadata.RemoteLogRecord, *metadata.LinkedTopicRecord, *metadata.ProducerIdsRecord, *metadata.DisksRecord:
		// A cluster at rest writes these all the time.
	case *metadata.BrokerChangeRecord:
		delete(s.silent, rec.BrokerID)
		*s = scans{silent: s.silent}
	case *metadata.PartitionChangeRecord:
		if *s = (scans{silent: s.silent}); rec.Replicas != nil {
			s.silent = nil
		}
	default:
		*s = scans{}
	}
}

// unlessFruitless calls decide, unless that is known to decide nothing.
func unlessFruitless(fruitless *bool, decide func() Decision) Decision {
	if *fruitless && !invariant.Enabled {
		return Decision{}
	}
	d := decide()
	_ = invariant.Check(!*fruitless || len(d.Records) == 0, "a skipped scan would have decided: %s", d.Why)
	*fruitless = len(d.Records) == 0
	return d
}

// isTarget reports whether a broker has a replica when all moves are complete.
func (c *Core) isTarget(node ids.NodeID) bool {
	if known := c.scans.targets; known == nil || invariant.Enabled {
		c.scans.targets = c.findTargets()
		_ = invariant.Check(known == nil || known[node] == c.scans.targets[node], "the targets are outdated for broker %d", node)
	}
	return c.scans.targets[node]
}

func (c *Core) findTargets() map[ids.NodeID]bool {
	targets := map[ids.NodeID]bool{}
	for at := range c.partitions {
		for _, id := range at.p.Target() {
			targets[id] = true
		}
	}
	return targets
}

// fenceSilent is fence for b, which is one of the silent brokers. They share one walk.
func (c *Core) fenceSilent(b *metadata.Broker, silent []*metadata.Broker) []metadata.Record {
	if _, known := c.scans.silent[b.ID]; !known {
		if len(silent) == 1 {
			return c.fence(b)
		}
		c.scans.silent = c.findInSync(silent)
	}
	recs := fenceRecords(b)
	var t *metadata.Topic
	for _, tp := range c.scans.silent[b.ID] {
		if t == nil || t.Name != tp.Topic {
			t, _ = c.pending.Topic(tp.Topic)
		}
		recs = c.withdraw(recs, t, int(tp.Partition), b.ID, false)
	}
	if invariant.Enabled {
		_ = invariant.Check(len(recs) == len(c.fence(b)), "the partitions of silent broker %d are outdated", b.ID)
	}
	return recs
}

// findInSync returns the partitions that each broker is in sync in, or can get to be while it is not fenced.
func (c *Core) findInSync(brokers []*metadata.Broker) map[ids.NodeID][]ids.TopicPartition {
	found := map[ids.NodeID][]ids.TopicPartition{}
	byID := map[ids.NodeID]*metadata.Broker{}
	for _, b := range brokers {
		found[b.ID] = nil
		byID[b.ID] = b
	}
	for at := range c.partitions {
		for _, id := range at.p.Replicas {
			if b := byID[id]; b != nil && (!b.Fenced || at.p.Leader == id || slices.Contains(at.p.ISR, id)) {
				found[id] = append(found[id], at.name())
			}
		}
	}
	return found
}
