package bucket

import (
	"slices"
	"sync"
)

// suspectsMax bounds the objects of a partition that wait for a sweep.
const suspectsMax = 1024

// suspects holds the objects that a read has found lost, until a sweep has looked at them. A listing
// does not show damage that keeps an object's size.
type suspects struct {
	mu          sync.Mutex // leaf
	byPartition map[Partition][]ObjectID
}

// Suspect makes the next sweep of a partition verify an object, if that is one of its segments.
func (b *Bucket) Suspect(p Partition, id ObjectID) {
	s := &b.suspects
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPartition == nil {
		s.byPartition = map[Partition][]ObjectID{}
	}
	if known := s.byPartition[p]; len(known) < suspectsMax && !slices.Contains(known, id) {
		s.byPartition[p] = append(known, id)
	}
}

// HasSuspects reports whether a read has found an object of a partition lost, and no sweep has
// found it intact or unneeded since.
func (b *Bucket) HasSuspects(p Partition) bool { return len(b.suspects.of(p)) > 0 }

// noteLost returns the error of a read, and suspects the object if it is lost.
func (b *Bucket) noteLost(p Partition, id ObjectID, err error) error {
	if IsLost(err) {
		b.Suspect(p, id)
	}
	return err
}

func (s *suspects) of(p Partition) []ObjectID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.byPartition[p])
}

func (s *suspects) clear(p Partition, cleared map[ObjectID]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := slices.DeleteFunc(s.byPartition[p], func(id ObjectID) bool { return cleared[id] }); len(left) > 0 {
		s.byPartition[p] = left
	} else {
		delete(s.byPartition, p)
	}
}
