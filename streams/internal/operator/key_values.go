package operator

import (
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// KeyValuesConfig describes a KeyValues, but for its serdes.
type KeyValuesConfig struct {
	Store string
	// NeedOld and EveryUpdate are those of TableConfig.
	NeedOld, EveryUpdate bool
	// If TTL is positive, a row is deleted when stream time has passed its time by that much.
	TTL int64
	// A Versioned table keeps its earlier rows for History. It must emit every update.
	Versioned bool
	History   int64
}

// KeyValues is a Table whose keys are the encoded keys of its rows.
type KeyValues[K, V any] struct {
	Table     *Table[K, V]
	Lifetimes Lifetimes
	// History is nil unless the table is versioned.
	History *History

	key    Serde[K]
	keyBuf []byte
}

// Rows is a table in one task, as the steps that read it see it.
type Rows[K, V any] struct {
	// Get returns the current row of a key.
	Get func(K) Row[V]
	// Watch subscribes the opening step to every change of what Get returns, without coalescing.
	Watch func(receive func(Change[K, V]))
	// History and At are set if the table is versioned. At returns the row that key had at ms. If
	// that has expired, known is false and the step's record is counted as late.
	History *History
	At      func(key K, ms int64) (row Row[V], known bool)
}

// NewKeyValues returns a table that emits to out. The step that owns it is opening.
//
//go:noinline
func NewKeyValues[K, V any](t *task.Task, cfg *KeyValuesConfig, key Serde[K], value Serde[V], out *task.Outlet[Change[K, V]]) *KeyValues[K, V] {
	table := NewTable(t, TableConfig[V]{Store: cfg.Store, Value: value, NeedOld: cfg.NeedOld, EveryUpdate: cfg.EveryUpdate}, out)
	kv := &KeyValues[K, V]{Table: table, key: key}
	kv.Lifetimes.open(t, table.Store, cfg.TTL, kv.expire)
	if cfg.Versioned {
		kv.History = newHistory(t, table.Store, cfg.History)
	}
	return kv
}

// RowsOf returns kv for its readers.
//
//go:noinline
func RowsOf[K, V any](kv *KeyValues[K, V]) Rows[K, V] {
	at := func(key K, ms int64) (Row[V], bool) {
		stored, known := kv.History.at(kv.StoreKey(key), ms)
		return kv.Table.Row(stored), known
	}
	return Rows[K, V]{Get: kv.Get, Watch: kv.Table.Watch, History: kv.History, At: at}
}

// StoreKey returns the key in the store, which is valid until the next call.
func (kv *KeyValues[K, V]) StoreKey(key K) []byte {
	kv.keyBuf = Encode(kv.Table.task, kv.key, append(kv.keyBuf[:0], state.SpaceData), key)
	return kv.keyBuf
}

// Key decodes a key of the store.
func (kv *KeyValues[K, V]) Key(storeKey []byte) K {
	return Decode(kv.Table.task, kv.key, storeKey[1:], "stored key")
}

// Get returns the row of key.
func (kv *KeyValues[K, V]) Get(key K) Row[V] {
	stored := kv.Table.Store.Get(kv.StoreKey(key))
	if kv.Lifetimes.meetsExpired(stored) {
		return Row[V]{}
	}
	return kv.Table.Row(stored)
}

// Entry returns the entry of key, for Write.
func (kv *KeyValues[K, V]) Entry(key K) *state.Entry {
	e := kv.Table.Store.Entry(kv.StoreKey(key))
	if kv.Lifetimes.meetsExpired(e.Value()) {
		kv.Table.Write(e, key, Row[V]{Time: kv.Lifetimes.deadline(e.Value())}, nil)
	}
	return e
}

// Put writes row, or deletes the key if the row is not OK.
func (kv *KeyValues[K, V]) Put(key K, row Row[V]) { kv.Write(kv.Entry(key), key, row) }

// Write stores row in e, the entry of key, or deletes e if the row is not OK.
func (kv *KeyValues[K, V]) Write(e *state.Entry, key K, row Row[V]) {
	if kv.History != nil && !kv.History.admit(row.Time) {
		return
	}
	if kv.Lifetimes.timers != nil && row.OK {
		kv.Lifetimes.begin(e, row.Time)
	}
	stored := kv.Table.encode(row)
	if kv.History != nil && !kv.History.add(e, row.Time, stored) {
		kv.Table.out.Emit(Change[K, V]{Key: key, New: row, Superseded: true})
		return
	}
	kv.Table.Write(e, key, row, stored)
}

// expire deletes the row of e, whose life has ended at deadline.
func (kv *KeyValues[K, V]) expire(e *state.Entry, deadline int64) {
	kv.Table.Write(e, kv.Key(e.Key()), Row[V]{Time: deadline}, nil)
}

// KeyValueCodec reads the store of a KeyValues from outside of its task.
type KeyValueCodec[K, V any] struct {
	Key   Serde[K]
	Value Serde[V]
	// Versioned says that the store has a History.
	Versioned bool
}

// Lookup returns a function that reads rows from r, for the steps of t.
func Lookup[K, V any](c KeyValueCodec[K, V], t *task.Task, r state.Reader) func(K) Row[V] {
	var buf []byte
	return func(key K) Row[V] {
		buf = Encode(t, c.Key, append(buf[:0], state.SpaceData), key)
		return ReadRow(t, c.Value, r.Get(buf))
	}
}
