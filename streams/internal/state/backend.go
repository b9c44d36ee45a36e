package state

import (
	"bytes"
	"sync"

	"github.com/tidwall/btree"
)

// Backend is the committed content of one partition of one store. It is safe for concurrent use.
type Backend interface {
	// Get returns the value of key, or nil if it has none. The caller may keep the value, but not
	// change it.
	Get(key []byte) ([]byte, error)
	// Scan visits the keys in [from, to) in order until visit returns false. A nil to means the
	// end. The slices are valid during the call only, and visit does not call the backend.
	Scan(from, to []byte, visit func(key, value []byte) bool) error
	// Apply makes the writes, in order, and replaces the checkpoint, all or nothing. It may keep
	// the values, which the caller must not change afterwards.
	Apply(writes []Pair, checkpoint []byte) error
	// Checkpoint returns the checkpoint of the last Apply, or nil.
	Checkpoint() ([]byte, error)
}

// Pair is a key and its value. As a write, a nil Value deletes the key; a stored value is never
// empty.
type Pair struct{ Key, Value []byte }

// Memory is a Backend on the heap. The zero value is empty and ready to use.
type Memory struct {
	mu         sync.RWMutex
	values     btree.Map[string, []byte]
	checkpoint []byte
}

// Get implements Backend.
func (m *Memory) Get(key []byte) ([]byte, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	value, _ := m.values.Get(asString(key))
	return value, nil
}

// Scan implements Backend.
func (m *Memory) Scan(from, to []byte, visit func(key, value []byte) bool) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	m.values.Ascend(asString(from), func(key string, value []byte) bool {
		return before(key, to) && visit(asBytes(key), value)
	})
	return nil
}

// Apply implements Backend.
func (m *Memory) Apply(writes []Pair, checkpoint []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range writes {
		if w.Value == nil {
			m.values.Delete(asString(w.Key))
		} else {
			m.values.Set(string(w.Key), w.Value)
		}
	}
	m.checkpoint = bytes.Clone(checkpoint)
	return nil
}

// Checkpoint implements Backend.
func (m *Memory) Checkpoint() ([]byte, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.checkpoint, nil
}
