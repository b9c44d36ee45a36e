package restore

import (
	"slices"
	"sync"

	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Local has an instance's backends, on disk and in memory. It is safe for concurrent use.
type Local struct {
	db *disk.DB

	mu     sync.Mutex
	memory map[disk.Partition]*state.Memory
}

// NewLocal returns the backends in db, and none in memory.
func NewLocal(db *disk.DB) *Local { return &Local{db: db, memory: map[disk.Partition]*state.Memory{}} }

// Backend returns a partition of a store, which is empty if it is new.
func (l *Local) Backend(store *topology.Store, partition int32) state.Backend {
	if !store.InMemory {
		return l.db.Backend(store.Name, partition)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	p := disk.Partition{Store: store.Name, Partition: partition}
	if l.memory[p] == nil {
		l.memory[p] = new(state.Memory)
	}
	return l.memory[p]
}

// Drop removes a partition of a store. Its Backend must not be used afterwards.
func (l *Local) Drop(p disk.Partition) error {
	l.mu.Lock()
	delete(l.memory, p)
	l.mu.Unlock()
	return l.db.Drop(p.Store, p.Partition)
}

// Partitions lists the partitions that have a backend.
func (l *Local) Partitions() ([]disk.Partition, error) {
	partitions, err := l.db.Partitions()
	l.mu.Lock()
	defer l.mu.Unlock()
	for p := range l.memory {
		if !slices.Contains(partitions, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions, err
}
