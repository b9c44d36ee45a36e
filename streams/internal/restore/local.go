package restore

import (
	"cmp"
	"slices"
	"sync"

	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/resident"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Local has an instance's backends, on disk and in memory. It is safe for concurrent use.
type Local struct {
	db   *disk.DB
	pool *resident.Pool

	mu      sync.Mutex
	cluster string // the ID of the one that the backends are from, or ""
	memory  map[disk.Partition]state.Backend
	onDisk  map[disk.Partition]*resident.Store
}

// NewLocal returns the backends in db, and none in memory.
// Those in db are kept in pool as far as they fit. Without a db and a pool, it serves a global
// store in memory, and nothing else.
func NewLocal(db *disk.DB, pool *resident.Pool) *Local {
	l := &Local{db: db, pool: pool, memory: map[disk.Partition]state.Backend{}, onDisk: map[disk.Partition]*resident.Store{}}
	if db != nil {
		l.cluster = db.Cluster()
	}
	return l
}

// Backend returns a partition of a store, which is empty if it is new.
func (l *Local) Backend(store *topology.Store, partition int32) state.Backend {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := disk.Partition{Store: store.Name, Partition: partition}
	if !store.InMemory {
		if l.onDisk[p] == nil {
			l.onDisk[p] = l.pool.Open(l.db.Backend(store.Name, partition))
		}
		return l.onDisk[p]
	}
	if l.memory[p] == nil {
		l.memory[p] = new(state.Memory)
	}
	return l.memory[p]
}

// Drop removes a partition of a store. Its Backend must not be used afterwards.
func (l *Local) Drop(p disk.Partition) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.memory, p)
	if l.db == nil {
		return nil
	}
	// The disk goes first, so that a reader gets an error and not an older state.
	err := l.db.Drop(p.Store, p.Partition)
	if s := l.onDisk[p]; s != nil {
		s.Discard()
		delete(l.onDisk, p)
	}
	return err
}

// Wipe is disk.DB.Wipe.
func (l *Local) Wipe() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wipeLocked()
}

// UseCluster removes all backends if they are from another cluster, and reports whether they were. One
// that was restored from a backup has the same topic IDs, but other records at the offsets that follow
// the restore point. No backend may be in use.
func (l *Local) UseCluster(id string) (wiped bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if id == "" {
		return false, nil
	}
	if wiped = l.cluster != "" && l.cluster != id; wiped {
		clear(l.memory)
	}
	if l.db != nil && wiped {
		err = l.wipeLocked()
	}
	if l.db != nil && err == nil {
		err = l.db.SetCluster(id)
	}
	if err == nil {
		l.cluster = id
	}
	return wiped, err
}

func (l *Local) wipeLocked() error {
	err := l.db.Wipe()
	for _, s := range l.onDisk {
		s.Discard()
	}
	clear(l.onDisk)
	return err
}

// Unload frees the memory of a partition that no task uses, unless it is only in memory.
func (l *Local) Unload(p disk.Partition) error {
	l.mu.Lock()
	s := l.onDisk[p]
	l.mu.Unlock()
	if s == nil {
		return nil
	}
	return s.Unload()
}

// Close saves all partitions, and closes the database. It returns the first error.
func (l *Local) Close() (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.onDisk {
		err = cmp.Or(err, s.Close())
	}
	return cmp.Or(err, l.db.Close())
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
