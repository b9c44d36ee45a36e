package runtime

import (
	"slices"

	"github.com/moldau/moldau/streams/internal/resident"
	"github.com/moldau/moldau/streams/internal/restore"
	"github.com/moldau/moldau/streams/internal/topology"
)

// The shares of the memory budget, in percent. The rest is for decoded records and for the copies
// that a commit makes.
const (
	cacheShare   = 56
	diskShare    = 22
	fetchShare   = 5
	produceShare = 5
	// residentShare is the part of cacheShare that partitions in memory may take.
	residentShare = 40
)

// fixedBytes is set aside, up to half of the budget, for what does not shrink with it: the
// program's code, the clients and the batches in flight.
const fixedBytes = 54 << 20

// share returns the live heap that a share may have. That is half of it, because the garbage
// collector lets the heap grow to twice what is live.
func (c Config) share(percent int64) int64 {
	return (c.MemoryBytes - min(fixedBytes, c.MemoryBytes/2)) / 100 * percent / 2
}

// ballast returns memory to keep, untouched, while an application without stores runs. Its heap is so
// small that the garbage collector would otherwise run all the time; this gives it a part of the share
// that no cache uses.
func (c Config) ballast() []byte {
	hasStores := func(sub *topology.Subtopology) bool { return len(sub.Stores) > 0 }
	if len(c.Topology.Globals) > 0 || slices.ContainsFunc(c.Topology.Subtopologies, hasStores) {
		return nil
	}
	return make([]byte, min(c.share(cacheShare), maxBallastBytes))
}

const maxBallastBytes = 48 << 20

// loadStores reads the stores that fit into memory, which would otherwise hold up all commits when
// the task opens.
func loadStores(replica *restore.Replica) error {
	for _, s := range replica.Stores {
		if backend, ok := s.Backend.(*resident.Store); ok {
			if err := backend.Load(); err != nil {
				return err
			}
		}
	}
	return nil
}

// trim makes room in the caches after a commit.
func (p *processor) trim(tasks []*active) {
	share := p.budget.Share()
	_ = inParallel(tasks, func(a *active) error {
		for _, s := range a.stores {
			s.trim(share)
		}
		return nil
	})
}

func (s *store) trim(share float64) {
	if backend, ok := s.Backend.(*resident.Store); ok && backend.InMemory() {
		s.cache.TrimBeforeMemory(share)
	} else if share < 1 {
		s.cache.Trim(share)
	}
}
