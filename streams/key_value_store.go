package streams

import (
	"fmt"
	"iter"
	"slices"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// KeyValueStore describes a store for processors. Pass it to [Process], and get a task's part of it
// with In. Like a [Topic], it can be shared by topologies and tests.
type KeyValueStore[K, V any] struct {
	store *topology.Store
	cfg   storeConfig
	key   Serde[K]
	value Serde[V]
}

// NewKeyValueStore describes a store. A key and its value can have 8 MiB together.
func NewKeyValueStore[K, V any](name string, key Serde[K], value Serde[V], opts ...StoreOption) KeyValueStore[K, V] {
	cfg := newStoreConfig(opts)
	store := keyValueStore(name, cfg, recordTypeOf[K, V](), key, value)
	store.Query = operator.KeyValueCodec[K, V]{Key: key, Value: value, Versioned: cfg.versioned}
	return KeyValueStore[K, V]{store, cfg, key, value}
}

func (s KeyValueStore[K, V]) attach(b *Builder, node string) *topology.Store {
	s.cfg.check(b, node, true)
	checkStorable(b, node, s.key)
	checkStorable(b, node, s.value)
	if s.key == nil || s.value == nil {
		b.graph().Fail(node, "store %q lacks a serde", s.store.Name)
	}
	return s.store
}

// In returns the part of the store that belongs to the processor's task.
func (s KeyValueStore[K, V]) In(c Scope) *KeyValues[K, V] {
	t := c.processorScope().use(s.store)
	return task.Local(t, s.store, func() *KeyValues[K, V] {
		unused := new(task.Outlet[operator.Change[K, V]])
		cfg := &operator.KeyValuesConfig{Store: s.store.Name, TTL: s.cfg.ttl.Milliseconds()}
		return &KeyValues[K, V]{rows: operator.NewKeyValues(t, cfg, s.key, s.value, unused)}
	})
}

// use returns the processor's task, or fails if the processor was not given store.
func (s *scope) use(store *topology.Store) *task.Task {
	if !slices.Contains(s.node.Stores, store) {
		s.task.Check(fmt.Errorf("it uses store %q, which is not among the last arguments of Process", store.Name))
	}
	return s.task
}

// KeyValues is a task's part of a [KeyValueStore]. Its writes are committed with the task's output
// and offsets. If a method cannot encode or decode, it does not return, and the record fails.
type KeyValues[K, V any] struct {
	rows *operator.KeyValues[K, V]
}

// Get returns the value of key, and whether it has one.
func (kv *KeyValues[K, V]) Get(key K) (V, bool) {
	row := kv.rows.Get(key)
	return row.Value, row.OK
}

// Put sets the value of key. A TTL counts from the task's stream time, or behind a repartition topic
// from the time of the record.
func (kv *KeyValues[K, V]) Put(key K, value V) {
	kv.rows.Put(key, operator.Row[V]{Value: value, Time: kv.rows.Lifetimes.Now(), OK: true})
}

// Delete removes key.
func (kv *KeyValues[K, V]) Delete(key K) { kv.rows.Put(key, operator.Row[V]{}) }

// All yields all keys and values, in the order of the keys' bytes. The loop may write to the store.
func (kv *KeyValues[K, V]) All() iter.Seq2[K, V] {
	return kv.scan([]byte{state.SpaceData}, []byte{state.SpaceData + 1})
}

// Range is All for the keys from from up to, but not including, to.
func (kv *KeyValues[K, V]) Range(from, to K) iter.Seq2[K, V] {
	return kv.scan(slices.Clone(kv.rows.StoreKey(from)), slices.Clone(kv.rows.StoreKey(to)))
}

// Prefix is All for the keys whose bytes start with those of prefix.
func (kv *KeyValues[K, V]) Prefix(prefix K) iter.Seq2[K, V] {
	from := slices.Clone(kv.rows.StoreKey(prefix))
	return kv.scan(from, state.PrefixEnd(from))
}

func (kv *KeyValues[K, V]) scan(from, to []byte) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for key, value := range kv.rows.Table.Store.Scan(from, to) {
			if !kv.rows.Lifetimes.Expired(value) && !yield(kv.rows.Key(key), kv.rows.Table.Row(value).Value) {
				return
			}
		}
	}
}
