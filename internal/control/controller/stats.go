package controller

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// EntryStats describes an entry of the metadata log that this controller proposed.
type EntryStats struct {
	Duration time.Duration // from its proposal until it was applied

	// These count partitions.
	ISRShrinks, ISRExpands int
	Elections              int
	UncleanElections       int // those of Elections that may have lost records which another replica has
}

// Active reports whether this controller makes the cluster's decisions.
func (c *Controller) Active() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.mu.ready:
		return true
	default:
		return false
	}
}

func countChanges(decisions []acceptance) (s EntryStats) {
	for _, d := range decisions {
		for _, rec := range d.records {
			change, ok := rec.(*metadata.PartitionChangeRecord)
			if !ok {
				continue
			}
			if t, ok := d.before.TopicByID(change.TopicID); ok && int(change.PartitionID) < len(t.Partitions) {
				s.count(t.Partitions[change.PartitionID], change)
			}
		}
	}
	return s
}

func (s *EntryStats) count(before *metadata.Partition, change *metadata.PartitionChangeRecord) {
	if change.ISR != nil {
		// A replica that a move takes away has not fallen behind.
		stays := func(n ids.NodeID) bool { return change.Replicas == nil || slices.Contains(change.Replicas, n) }
		if slices.ContainsFunc(metadata.Except(before.ISR, change.ISR), stays) {
			s.ISRShrinks++
		}
		if len(metadata.Except(change.ISR, before.ISR)) > 0 {
			s.ISRExpands++
		}
	}
	leader := change.Leader
	if leader == metadata.NoLeaderChange || leader == ids.NoNode || leader == before.Leader {
		return
	}
	s.Elections++
	// The record that completes a move can add a replica to the ISR and elect it.
	handedOver := before.Leader != ids.NoNode && change.Replicas != nil
	if len(before.Replicas) > 1 && !handedOver && !slices.Contains(before.ISR, leader) && !slices.Contains(before.ELR, leader) {
		s.UncleanElections++
	}
}
