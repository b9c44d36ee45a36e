package state

// Flush returns the writes since the last commit, one for each key, for the changelog. Their bytes
// never change. The next call on s must be Commit, with the same writes, or Close.
func (s *Store) Flush() []Pair {
	if s.time != s.committedTime {
		s.Put([]byte{spaceClock}, AppendTime(nil, s.time))
	}
	writes := make([]Pair, 0, len(s.dirty))
	for _, e := range s.dirty {
		if e.isWrite() {
			writes = append(writes, Pair{e.Key(), e.value})
		}
	}
	if s.rank != nil {
		return s.byRank(writes)
	}
	return writes
}

// OrderWrites makes Flush return writes by their rank, a small number from 0. By default they are in the order
// in which their keys were first written.
func (s *Store) OrderWrites(rank func(Pair) int) { s.rank = rank }

func (s *Store) byRank(writes []Pair) []Pair {
	ordered := make([]Pair, 0, len(writes))
	for rank := 0; len(ordered) < len(writes); rank++ {
		for _, w := range writes {
			if s.rank(w) == rank {
				ordered = append(ordered, w)
			}
		}
	}
	return ordered
}

// Commit applies the writes that Flush returned to the backend, together with checkpoint. It may
// reorder them. After an error the caller must Close s.
func (s *Store) Commit(writes []Pair, checkpoint []byte) error {
	s.sort(writes)
	if err := s.committed.Backend.Apply(writes, checkpoint); err != nil {
		return err
	}
	for _, e := range s.dirty {
		e.dirty, e.stored, e.Tag = false, true, 0
		if e.value == nil {
			s.remove(e)
		}
	}
	s.dirty = nil
	s.committedTime = s.time
	s.report(-s.charged)
	s.charged = 0
	return nil
}

// sort orders the writes of Flush by key, if the index has that order at little cost. A backend takes
// them faster, because neighbors are on the same page.
func (s *Store) sort(writes []Pair) {
	if s.index == nil || len(writes) < s.index.len()/4 {
		return
	}
	s.index.appendWrites(writes[:0])
}

// isWrite reports whether a commit writes e. A key that came and went since the last leaves no trace.
func (e *Entry) isWrite() bool { return e.dirty && (e.value != nil || e.stored) }

// Trim evicts entries until the cache has the given share of its size, first those that were not
// used since the last Trim. It is called between a commit and the next record.
func (s *Store) Trim(share float64) {
	keep := int64(share * float64(s.cached))
	for pass := 0; pass < 2 && s.cached > keep; pass++ {
		for _, e := range s.entries {
			if s.cached > keep && !e.used && !e.dirty {
				s.complete = s.complete && e.value == nil
				s.remove(e)
			}
			e.used = false
		}
	}
}

// maxIndexedBytes is the size up to which a cache in order is faster than a backend in memory.
const maxIndexedBytes = 1 << 20

// TrimBeforeMemory is Trim for a store whose backend is in memory. Reading that costs less than
// choosing what to evict, so the cache is kept whole or emptied.
func (s *Store) TrimBeforeMemory(share float64) {
	if len(s.dirty) > 0 || share == 1 && (s.index == nil || s.cached <= maxIndexedBytes) {
		return
	}
	s.complete = s.complete && len(s.entries) == 0
	s.entries = make(map[string]*Entry, len(s.entries)/2)
	if s.index != nil {
		s.index = newIndex()
	}
	s.account(-s.cached)
}
