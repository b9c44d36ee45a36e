package metrics

import (
	"time"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Metadata is how a node follows the metadata log.
type Metadata struct {
	Image  func() *metadata.Image
	Status func() quorum.Status

	// These are nil on a broker-only node.
	Active       func() bool
	LastElection func() time.Duration
}

// WatchMetadata adds the quorum, and the cluster as the active controller knows it.
func (r *Registry) WatchMetadata(m Metadata) {
	r.watch("metadata", func(s *samples) {
		img, status := m.Image(), m.Status()
		s.add(appliedOffset, float64(img.Offset))
		s.add(quorumLeader, float64(status.Leader))
		s.add(quorumEpoch, float64(status.Epoch))
		s.add(quorumHighWatermark, float64(status.HighWatermark))
		if m.Active == nil {
			return
		}
		active := m.Active()
		s.add(controllerActive, oneIf(active))
		s.add(electionDuration, m.LastElection().Seconds())
		if active {
			collectCluster(s, img)
		}
	})
}

func collectCluster(s *samples, img *metadata.Image) {
	var active, fenced, leaving, offline, ledInMaintenance float64
	for b := range img.Brokers() {
		switch {
		case b.Fenced:
			fenced++
		case b.InControlledShutdown:
			leaving++
		default:
			active++
		}
	}
	for t := range img.Topics() {
		for i := range t.Partitions {
			offline += oneIf(t.Partitions[i].Leader == ids.NoNode)
			ledInMaintenance += oneIf(img.InMaintenance(t.Partitions[i].Leader))
		}
	}
	s.add(clusterBrokers, active, "active")
	s.add(clusterBrokers, fenced, "fenced")
	s.add(clusterBrokers, leaving, "shutting_down")
	s.add(clusterTopics, float64(img.TopicCount()))
	s.add(clusterPartitions, float64(img.PartitionCount()))
	s.add(offlinePartitions, offline)
	s.add(movingPartitions, float64(img.MoveCount()))
	s.add(maintenanceNodes, float64(img.MaintenanceCount()))
	s.add(maintenanceLeaders, ledInMaintenance)
}

// countEntries returns Hooks.MetadataEntry.
func (r *Registry) countEntries() func(controller.EntryStats) {
	duration := r.histograms(commitDuration, diskBuckets).WithLabelValues()
	shrinks, expands := r.counters(isrShrinks).WithLabelValues(), r.counters(isrExpands).WithLabelValues()
	elected, unclean := r.counters(elections).WithLabelValues(), r.counters(uncleanElections).WithLabelValues()
	return func(e controller.EntryStats) {
		duration.Observe(e.Duration.Seconds())
		shrinks.Add(float64(e.ISRShrinks))
		expands.Add(float64(e.ISRExpands))
		elected.Add(float64(e.Elections))
		unclean.Add(float64(e.UncleanElections))
	}
}
