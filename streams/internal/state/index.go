package state

import (
	"encoding/binary"

	"github.com/tidwall/btree"
)

// index orders the entries of a cache by key. It is an interface so that the B-tree cannot be reached
// from Store: every package that reaches a generic type compiles its methods again.
type index interface {
	add(e *Entry)
	remove(e *Entry)
	len() int
	// appendWrites appends the entries that a commit writes, in order.
	appendWrites(writes []Pair) []Pair
	// merge lays the entries in [from, to) over the pairs of backend, which may be nil. It passes
	// their keys to visit, or if that is nil, the pairs to c.
	merge(backend Backend, from, to []byte, visit func(key []byte) bool, c *chunk)
}

type treeIndex struct {
	tree   *btree.BTreeG[indexed]
	hint   btree.PathHint // scans and writes tend to be near the last one
	merger merger
}

// indexed is an entry in an index. It has the first 16 bytes of the key inline, padded with zeros,
// so that most comparisons follow no pointer. In a large cache each pointer is a cache miss.
type indexed struct {
	high, low uint64
	key       string
	entry     *Entry
}

// indexOverhead is what an index adds to entryOverhead, in nodes that are about half full.
const indexOverhead = 88

func newIndex() index {
	x := &treeIndex{tree: btree.NewBTreeGOptions(indexed.less, btree.Options{NoLocks: true, Degree: 16})}
	x.merger.onStored = x.merger.stored
	return x
}

func (x *treeIndex) add(e *Entry)    { x.tree.SetHint(indexedAs(e.key, e), &x.hint) }
func (x *treeIndex) remove(e *Entry) { x.tree.DeleteHint(indexedAs(e.key, e), &x.hint) }
func (x *treeIndex) len() int        { return x.tree.Len() }

func (x *treeIndex) appendWrites(writes []Pair) []Pair {
	x.tree.Scan(func(item indexed) bool {
		if e := item.entry; e.isWrite() {
			writes = append(writes, Pair{e.Key(), e.value})
		}
		return true
	})
	return writes
}

func (x *treeIndex) merge(backend Backend, from, to []byte, visit func(key []byte) bool, c *chunk) {
	m := &x.merger
	m.visit, m.chunk, m.stopped = visit, c, false
	m.cached.Init(x.tree, false)
	m.hasCached = m.cached.SeekHint(indexedAs(asString(from), nil), &x.hint)
	if backend != nil {
		if err := backend.Scan(from, to, m.onStored); err != nil {
			panic(Failure{err})
		}
	}
	m.passCached(to)
	m.cached.Release()
}

func indexedAs(key string, e *Entry) indexed {
	var start [16]byte
	copy(start[:], key)
	return indexed{binary.BigEndian.Uint64(start[:]), binary.BigEndian.Uint64(start[8:]), key, e}
}

func (a indexed) less(b indexed) bool {
	if a.high != b.high {
		return a.high < b.high
	}
	if a.low != b.low {
		return a.low < b.low
	}
	return a.key < b.key
}
