package state

import (
	"encoding/binary"

	"github.com/tidwall/btree"
)

// index orders the entries of a cache by key.
type index = btree.BTreeG[indexed]

// indexed is an entry in an index. It has the first 16 bytes of the key inline, padded with zeros,
// so that most comparisons follow no pointer. In a large cache each pointer is a cache miss.
type indexed struct {
	high, low uint64
	key       string
	entry     *Entry
}

// indexOverhead is what an index adds to entryOverhead, in nodes that are about half full.
const indexOverhead = 88

func newIndex() *index {
	return btree.NewBTreeGOptions(indexed.less, btree.Options{NoLocks: true, Degree: 16})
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
