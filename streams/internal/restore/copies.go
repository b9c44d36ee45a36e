package restore

import (
	"bytes"
	"time"

	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/lineage"
	"github.com/moldau/moldau/streams/internal/state"
)

// exportBytes is about how much of a store Export holds in memory.
const exportBytes = 1 << 20

// Copies returns up to where each partition has its changelog, whichever topic that was.
func (l *Local) Copies() (map[lineage.StorePartition]lineage.Copy, error) {
	partitions, err := l.Partitions()
	if err != nil {
		return nil, err
	}
	copies := map[lineage.StorePartition]lineage.Copy{}
	for _, partition := range partitions {
		p := lineage.StorePartition{Store: partition.Store, Number: partition.Partition}
		data, err := l.existing(p).Checkpoint()
		if err != nil {
			return nil, err
		}
		if c := decode(data); len(c.Offsets) == 1 {
			copies[p] = lineage.Copy{Changelog: c.TopicID, Offset: c.Offsets[0]}
		}
	}
	return copies, nil
}

// Export passes the content of a partition to write, a part at a time.
func (l *Local) Export(p lineage.StorePartition, write func([]state.Pair) error) error {
	for from := []byte(nil); ; {
		var part []state.Pair
		size := 0
		err := l.existing(p).Scan(from, nil, func(key, value []byte) bool {
			part = append(part, state.Pair{Key: bytes.Clone(key), Value: bytes.Clone(value)})
			size += len(key) + len(value)
			return size < exportBytes
		})
		if err != nil || len(part) == 0 {
			return err
		}
		if err := write(part); err != nil {
			return err
		}
		from = append(bytes.Clone(part[len(part)-1].Key), 0)
	}
}

// Rebase notes that a partition has another changelog now.
func (l *Local) Rebase(p lineage.StorePartition, to lineage.Copy) error {
	return l.existing(p).Apply(nil, Checkpoint{TopicID: to.Changelog, Time: time.Now(), Offsets: []int64{to.Offset}}.Encode())
}

func (l *Local) existing(p lineage.StorePartition) state.Backend {
	l.mu.Lock()
	defer l.mu.Unlock()
	partition := disk.Partition{Store: p.Store, Partition: p.Number}
	if memory := l.memory[partition]; memory != nil {
		return memory
	}
	if opened := l.onDisk[partition]; opened != nil {
		return opened // It has commits that the disk lacks.
	}
	return l.db.Backend(p.Store, p.Number)
}
