package replica

import (
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
)

// applyRemoteLogs passes the remote logs that have changed to the partitions that are open.
func (t *Table) applyRemoteLogs(delta *metadata.Delta, img *metadata.Image) {
	for _, changed := range delta.ChangedRemoteLogs() {
		p := t.lookUp(PartitionKey(changed))
		remote, ok := img.RemoteLog(changed.Topic, changed.Partition)
		if p == nil || !ok {
			continue
		}
		start := p.Log().StartOffset()
		p.SetRemote(remote)
		if p.Log().StartOffset() != start {
			t.follow(p) // DeleteRecords waits for a fetch with the new log start offset
		}
	}
}

// lookUp returns an open partition, or nil.
func (t *Table) lookUp(key PartitionKey) *partition.Partition {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if known := t.mu.byID[key.Topic]; known != nil && int(key.Partition) < len(known.partitions) {
		return known.partitions[key.Partition]
	}
	return nil
}

// tieringChanged is the callback for partition.Partition.OnTieringChange.
func (t *Table) tieringChanged(p *partition.Partition) {
	if t.cfg.Restorer != nil {
		t.cfg.Restorer.schedule(p)
	}
	if t.cfg.OnChange != nil {
		t.cfg.OnChange(p)
	}
}
