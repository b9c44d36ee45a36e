package state

import (
	"bytes"
	"errors"
	"fmt"
)

// MaxEntryBytes limits a key and its value together. A changelog accepts records of this size.
const MaxEntryBytes = 8 << 20

// ErrTooLarge is the panic of a write above MaxEntryBytes. It is the fault of a record, not a
// Failure.
var ErrTooLarge = errors.New("state entry is too large")

// entryOverhead estimates the heap that an entry takes beside its key and value: the Entry, its
// slots in the map and the dirty list, its Pair in a commit, and the rounding of allocations.
const entryOverhead = 192

// reportSteps is the number of steps in which stores report a whole budget's worth of memory.
const reportSteps = 16 << 10

// NoTime is the time of a store that has seen no record.
const NoTime int64 = -1

// Store is the write-back cache of one Backend. It belongs to one task, and only one goroutine
// uses it at a time.
type Store struct {
	committed View
	budget    *Budget

	entries map[string]*Entry
	index   index // entries in order; nil until the first Scan
	chunk   chunk // of the scan that is reading
	dirty   []*Entry
	rank    func(Pair) int // or nil; see OrderWrites
	// complete says that entries has every key of the backend, so reads need not go there.
	complete bool
	writes   uint64 // counts calls of Set, so that a scan can tell that its chunk is stale

	// These are for TakeUsage.
	reads, misses int64
	writesTaken   uint64

	cached  int64 // bytes charged for entries
	charged int64 // bytes charged by Charge since the last commit
	// unreported is the part of those two that the budget does not know of yet.
	unreported int64
	reserved   int64 // by Reserve

	time, committedTime int64
}

// Entry is a key in the cache. It is valid until the next commit.
type Entry struct {
	key   string
	value []byte // nil if the key has no value
	// Tag is for the operator that owns the store. A commit resets it.
	Tag    int32
	dirty  bool
	stored bool // the backend has the key, or may have it
	used   bool // since the last Trim
	// short backs a key that fits. The entry then fills one cache line, and a lookup reads no other.
	short [16]byte
}

// Key returns the key, which the caller must not change.
func (e *Entry) Key() []byte { return asBytes(e.key) }

// Value returns the value, or nil. A value that was set since the last commit may be overwritten
// by the next Set.
func (e *Entry) Value() []byte { return e.value }

func (e *Entry) size() int64 { return int64(entryOverhead + len(e.key) + len(e.value)) }

// Open returns an empty cache of backend. Only the Store may write to the backend until Close.
func Open(backend Backend, budget *Budget) (*Store, error) {
	s := &Store{committed: View{backend}, budget: budget, entries: map[string]*Entry{}, time: NoTime}
	err := Catch(func() {
		first, _ := s.committed.chunk(nil, nil, 1)
		s.complete = len(first) == 0
		s.time = TimeOf(s.committed)
	})
	s.committedTime = s.time
	return s, err
}

// Close drops the cache, with all uncommitted writes, and returns its memory to the budget.
func (s *Store) Close() {
	s.budget.used.Add(s.unreported - s.cached - s.charged)
	s.Reserve(int(-s.reserved))
	*s = Store{budget: s.budget}
}

// Writes returns a number that grows with each write.
func (s *Store) Writes() uint64 { return s.writes }

// Get implements Reader.
func (s *Store) Get(key []byte) []byte {
	if !s.complete {
		return s.Entry(key).value
	}
	s.reads++
	if e := s.entries[string(key)]; e != nil {
		e.used = true
		return e.value
	}
	return nil
}

// Entry returns the entry of key, for a read followed by a write with one lookup.
func (s *Store) Entry(key []byte) *Entry {
	s.reads++
	if e := s.entries[string(key)]; e != nil {
		e.used = true
		return e
	}
	var value []byte
	if !s.complete {
		s.misses++
		value = s.committed.Get(key)
	}
	return s.insert(key, value, value != nil)
}

// KnownEntry is Entry for a key whose value, or nil, the caller has just got from a scan. It saves
// reading the backend again.
func (s *Store) KnownEntry(key, value []byte) *Entry {
	s.reads++
	if e := s.entries[string(key)]; e != nil {
		e.used = true
		return e
	}
	return s.insert(key, bytes.Clone(value), value != nil)
}

// Cached returns the entry of key if the cache has one, and otherwise nil.
func (s *Store) Cached(key []byte) *Entry { return s.entries[string(key)] }

// Put writes a copy of value without reading the key first. A nil value deletes the key.
func (s *Store) Put(key, value []byte) {
	e := s.entries[string(key)]
	if e == nil {
		if value == nil && s.complete {
			return
		}
		CheckSize(len(key) + len(value))
		e = s.insert(key, nil, !s.complete)
	}
	s.Set(e, value)
}

// Set writes a copy of value, which is nil to delete the key and otherwise not empty.
func (s *Store) Set(e *Entry, value []byte) {
	CheckSize(len(e.key) + len(value))
	s.writes++
	// A clean value may be shared with the backend or the changelog's producer.
	if e.dirty && len(value) == len(e.value) {
		copy(e.value, value)
		return
	}
	if grown := int64(len(value) - len(e.value)); grown != 0 {
		s.account(grown)
	}
	e.value = bytes.Clone(value)
	if !e.dirty {
		e.dirty = true
		s.dirty = append(s.dirty, e)
	}
}

// CheckSize panics with ErrTooLarge if a key and a value of n bytes together cannot be written.
func CheckSize(n int) {
	if n > MaxEntryBytes {
		panic(fmt.Errorf("%w: %d bytes, and the limit is %d; spread it over several keys", ErrTooLarge, n, MaxEntryBytes))
	}
}

// Charge counts memory that the operator holds until the next commit against the budget.
func (s *Store) Charge(bytes int) {
	s.charged += int64(bytes)
	s.report(int64(bytes))
}

// Reserve takes memory from the budget until Close, for something that the operator can do without,
// and reports whether there was enough. Negative bytes return it.
func (s *Store) Reserve(bytes int) bool {
	if !s.budget.reserveOptional(int64(bytes)) {
		return false
	}
	s.reserved += int64(bytes)
	return true
}

// Time returns the highest time passed to Advance, or NoTime. It is committed with the store.
func (s *Store) Time() int64 { return s.time }

// Advance moves the store's clock forward to ms, if that is later.
func (s *Store) Advance(ms int64) { s.time = max(s.time, ms) }

// TimeOf returns the committed Time of the store that r reads.
func TimeOf(r Reader) int64 {
	if value := r.Get([]byte{spaceClock}); len(value) == TimeBytes {
		return ReadTime(value)
	}
	return NoTime
}

func (s *Store) insert(key, value []byte, stored bool) *Entry {
	e := &Entry{value: value, stored: stored}
	if len(key) <= len(e.short) {
		e.key = asString(append(e.short[:0], key...))
	} else {
		e.key = string(key)
	}
	s.entries[e.key] = e
	if s.index != nil {
		s.index.add(e)
		s.account(indexOverhead)
	}
	s.account(e.size())
	return e
}

func (s *Store) remove(e *Entry) {
	delete(s.entries, e.key)
	if s.index != nil {
		s.index.remove(e)
		s.account(-indexOverhead)
	}
	s.account(-e.size())
}

func (s *Store) account(bytes int64) {
	s.cached += bytes
	s.report(bytes)
}

// report tells the budget of changes in steps, because the tasks on all cores read and write it.
func (s *Store) report(bytes int64) {
	s.unreported += bytes
	if step := s.budget.total / reportSteps; s.unreported > step || s.unreported < -step {
		s.budget.used.Add(s.unreported)
		s.unreported = 0
	}
}
