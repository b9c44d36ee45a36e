package broker

import (
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// diskReport says whether this broker waits for a rollback to be confirmed, and which offline
// partitions it cannot lead because of what happened to its disks.
func (b *brokerRole) diskReport() wire.DiskReport {
	report := wire.DiskReport{RollbackUnconfirmed: b.current.Load().RollbackUnconfirmed}
	hosted := b.metadata.hosted.Load()
	self, registered := hosted.Image.Broker(b.cfg.NodeID)
	if !registered {
		return report
	}
	for t, numbers := range hosted.Topics() {
		for _, i := range numbers {
			if disk := b.diskFault(self, t, i); disk != "" {
				report.Incomplete = append(report.Incomplete, wire.IncompleteReplica{Topic: t.Name, Partition: i, Disk: disk})
			}
		}
	}
	return report
}

// diskFault returns wire.IncompleteReplica.Disk for a partition, or "".
func (b *brokerRole) diskFault(self *metadata.Broker, t *metadata.Topic, number int32) string {
	p := t.Partitions[number]
	if p.Leader != ids.NoNode || !slices.Contains(p.Replicas, self.ID) {
		return ""
	}
	switch dir := p.Directory(self.ID); {
	case !dir.Reserved() && !slices.Contains(self.Dirs, dir) && !slices.Contains(self.OfflineDirs, dir):
		return wire.DiskReplaced
	case b.outdated.Has(t.ID, number):
		return wire.DiskOld
	}
	return ""
}
