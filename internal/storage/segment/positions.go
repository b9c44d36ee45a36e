package segment

import (
	"sync"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// positionsKept is the number of append ends, and of read ends, that a segment remembers.
const positionsKept = 8

// boundary is a point between two batches. The batch that contains offset, or else the next batch,
// starts at position.
type boundary struct {
	offset   ids.Offset
	position int64
}

// positionCache remembers where recent appends and reads ended. A consumer at the end of the log
// asks for the range between the end of its last fetch and the end of an append, and a lagging
// consumer continues where it stopped. Neither needs the index or a scan.
type positionCache struct {
	mu struct {
		sync.Mutex // leaf
		appended   [positionsKept]boundary
		read       [positionsKept]boundary
		// The slot of each ring that is overwritten next.
		nextAppended, nextRead uint8
	}
}

func (t *positionCache) addAppendEnd(o ids.Offset, position int64) {
	t.mu.Lock()
	t.mu.appended[t.mu.nextAppended%positionsKept] = boundary{offset: o, position: position}
	t.mu.nextAppended++
	t.mu.Unlock()
}

func (t *positionCache) addReadEnd(o ids.Offset, position int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.findLocked(o); known {
		return
	}
	t.mu.read[t.mu.nextRead%positionsKept] = boundary{offset: o, position: position}
	t.mu.nextRead++
}

func (t *positionCache) find(o ids.Offset) (int64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.findLocked(o)
}

// findLocked returns the cached position of offset o. Position 0 marks an unused slot: it belongs
// to the base offset, which needs no cache.
func (t *positionCache) findLocked(o ids.Offset) (int64, bool) {
	for i := range positionsKept {
		if p := &t.mu.appended[i]; p.offset == o && p.position > 0 {
			return p.position, true
		}
		if p := &t.mu.read[i]; p.offset == o && p.position > 0 {
			return p.position, true
		}
	}
	return 0, false
}

// positionCache returns the segment's cache, and creates it on first use.
func (s *Segment) positionCache() *positionCache {
	if t := s.positions.Load(); t != nil {
		return t
	}
	s.positions.CompareAndSwap(nil, new(positionCache))
	return s.positions.Load()
}

// ForgetPositions discards the cached positions. A truncation calls it after SetSize. Writer only.
func (s *Segment) ForgetPositions() { s.positions.Store(nil) }
