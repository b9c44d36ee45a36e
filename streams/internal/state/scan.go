package state

import (
	"bytes"
	"iter"

	"github.com/tidwall/btree"
)

// Scan implements Reader. The loop may write to the store: it never gets a key that was deleted or
// a value that was replaced meanwhile, and may or may not get a key that was added. It must not
// change the bytes of to.
func (s *Store) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { s.scan(from, to, yield) }
}

func (s *Store) scan(from, to []byte, yield func(key, value []byte) bool) {
	var buffer [firstChunk]Pair
	pairs := buffer[:0]
	for limit := firstChunk; ; limit = min(2*limit, maxChunk) {
		c := &s.chunk
		c.reset(limit)
		s.merge(from, to, nil)
		// The loop may scan too.
		pairs = append(pairs[:0], c.pairs...)
		clear(c.pairs)
		more, writes := c.full, s.writes
		for _, p := range pairs {
			if s.writes != writes {
				if e := s.entries[string(p.Key)]; e != nil && e.dirty {
					p.Value = e.value
				}
			}
			if p.Value != nil && !yield(p.Key, p.Value) {
				return
			}
		}
		if !more {
			return
		}
		from = successor(pairs[len(pairs)-1].Key)
	}
}

// VisitKeys calls visit with the keys in [from, to) in order, until it returns false. It copies
// nothing, so a key is valid only during the call, and visit must not use the store.
func (s *Store) VisitKeys(from, to []byte, visit func(key []byte) bool) { s.merge(from, to, visit) }

// merge passes a range to visit, or if that is nil to s.chunk.
func (s *Store) merge(from, to []byte, visit func(key []byte) bool) {
	if s.index == nil {
		s.buildIndex()
	}
	var backend Backend
	if !s.complete {
		backend = s.committed.Backend
	}
	s.index.merge(backend, from, to, visit, &s.chunk)
}

// merger lays the entries of a cache over the pairs of its backend, in one scan at a time.
type merger struct {
	cached    btree.IterG[indexed]
	hasCached bool // cached is at an entry that was not passed on yet
	stopped   bool
	onStored  func(key, value []byte) bool // the method stored, allocated once

	visit func(key []byte) bool
	chunk *chunk
}

// stored takes the backend's next pair.
func (m *merger) stored(key, value []byte) bool {
	m.passCached(key)
	switch {
	case m.stopped:
	case m.hasCached && m.cached.Item().key == asString(key):
		// The cache's entry stands for the pair, and is passed on before the next.
	case m.visit != nil:
		m.stopped = !m.visit(key)
	default:
		m.stopped = !m.chunk.addCopy(key, value)
	}
	return !m.stopped
}

// passCached passes on the cache's entries below a key, where nil is the end.
func (m *merger) passCached(below []byte) {
	end := indexedAs(asString(below), nil)
	for ; m.hasCached && !m.stopped; m.hasCached = m.cached.Next() {
		item := m.cached.Item()
		if below != nil && !item.less(end) {
			return
		}
		switch e := item.entry; {
		case e.value == nil:
		case m.visit != nil:
			m.stopped = !m.visit(e.Key())
		default:
			m.stopped = !m.chunk.add(Pair{e.Key(), e.value})
		}
	}
}

// buildIndex orders the cache. A scan of the backend costs ten times one of the cache, so it also
// loads the whole store, if that fits into a quarter of what is left of the budget.
func (s *Store) buildIndex() {
	s.index = newIndex()
	for _, e := range s.entries {
		s.index.add(e)
		s.account(indexOverhead)
	}
	if s.complete {
		return
	}
	room := s.budget.free() / 4
	err := s.committed.Backend.Scan(nil, nil, func(key, value []byte) bool {
		room -= int64(entryOverhead + indexOverhead + len(key) + len(value))
		return room >= 0
	})
	if err != nil {
		panic(Failure{err})
	}
	if room < 0 {
		return
	}
	for key, value := range s.committed.Scan(nil, nil) {
		if s.entries[string(key)] == nil {
			s.insert(key, bytes.Clone(value), true)
		}
	}
	s.complete = true
}
