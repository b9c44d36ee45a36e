package ordered

import "github.com/tidwall/btree"

// Map maps strings to values, in the order of the keys. The zero value is empty. Assigning a Map
// does not copy it: call Copy before changing a map that others may read.
type Map[V any] struct{ entries entries }

// Len returns the number of keys.
func (m Map[V]) Len() int { return m.entries.len() }

// Get returns the value of a key.
func (m Map[V]) Get(key string) (V, bool) {
	value, found := m.entries.get(key).(V)
	return value, found
}

// Ascend yields the keys that are not less than from, with their values.
func (m Map[V]) Ascend(from string, yield func(string, V) bool) {
	m.entries.ascend(from, func(key string, value any) bool { return yield(key, value.(V)) })
}

// Scan yields all keys with their values.
func (m Map[V]) Scan(yield func(string, V) bool) { m.Ascend("", yield) }

// Copy returns a map that can be changed without changing m, in constant time. It only reads m, so
// many goroutines may copy one map. m must not be changed afterwards.
func (m Map[V]) Copy() Map[V] { return Map[V]{entries: m.entries.copy()} }

// Set adds or replaces a key. The value must not be a nil interface.
func (m *Map[V]) Set(key string, value V) { m.entries.set(key, value) }

// Delete removes a key, and reports whether the map had it.
func (m *Map[V]) Delete(key string) bool { return m.entries.delete(key) }

// degree bounds a node to 15 entries. A change copies one node for each level.
const degree = 8

type tree = btree.Map[string, any]

// entries holds a *tree, or nil while it is empty. No signature of its methods may name tree.
type entries struct{ tree any }

//go:noinline
func (e entries) len() int {
	if t, ok := e.tree.(*tree); ok {
		return t.Len()
	}
	return 0
}

//go:noinline
func (e entries) get(key string) (value any) {
	if t, ok := e.tree.(*tree); ok {
		value, _ = t.Get(key)
	}
	return value
}

//go:noinline
func (e entries) ascend(from string, yield func(string, any) bool) {
	if t, ok := e.tree.(*tree); ok {
		t.Ascend(from, yield)
	}
}

//go:noinline
func (e entries) copy() entries {
	t, ok := e.tree.(*tree)
	if !ok {
		return entries{}
	}
	head := *t // Copy writes to its receiver, which other goroutines may be reading
	return entries{tree: head.Copy()}
}

//go:noinline
func (e *entries) set(key string, value any) {
	if e.tree == nil {
		e.tree = btree.NewMap[string, any](degree)
	}
	e.tree.(*tree).Set(key, value)
}

//go:noinline
func (e entries) delete(key string) (had bool) {
	if t, ok := e.tree.(*tree); ok {
		_, had = t.Delete(key)
	}
	return had
}
