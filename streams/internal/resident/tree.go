package resident

import (
	"bytes"
	"slices"
	"sort"

	"github.com/moldau/moldau/streams/internal/state"
)

// tree is an ordered map with all keys of a partition, and the deletions that are not saved yet.
// What its methods return points into its pages, and is valid until the next change.
type tree struct {
	leaves []*leaf // in order; the low key of the first is empty
	pages  pages
}

func newTree(pool *Pool) *tree {
	t := &tree{pages: pages{pool: pool}}
	t.leaves = []*leaf{t.newLeaf(nil)}
	return t
}

func (t *tree) newLeaf(low []byte) *leaf {
	l := &leaf{page: t.pages.take()}
	l.reset(low)
	return l
}

// leafOf returns the index of the leaf in whose range key lies.
func (t *tree) leafOf(key []byte) int {
	return sort.Search(len(t.leaves)-1, func(i int) bool { return bytes.Compare(t.leaves[i+1].low, key) > 0 })
}

// get returns an empty value if key has none.
func (t *tree) get(key []byte) []byte {
	l := t.leaves[t.leafOf(key)]
	if i, found := l.search(key); found {
		return l.at(i).value()
	}
	return nil
}

// scan is state.Backend.Scan.
func (t *tree) scan(from, to []byte, visit func(key, value []byte) bool) {
	leaves := t.leaves[t.leafOf(from):]
	i, _ := leaves[0].search(from)
	for _, l := range leaves {
		for ; i < l.n; i++ {
			e := l.at(i)
			if to != nil && bytes.Compare(e.key(), to) >= 0 {
				return
			}
			if value := e.value(); len(value) > 0 && !visit(e.key(), value) {
				return
			}
		}
		i = 0
	}
}

// load adds a pair of the disk, whose key is above all others.
func (t *tree) load(key, value []byte) {
	last := len(t.leaves) - 1
	t.insert(last, t.leaves[last].n, onDisk, key, value)
}

// put writes an unsaved value, or deletes the key if that is nil.
func (t *tree) put(key, value []byte) {
	at := t.leafOf(key)
	l := t.leaves[at]
	i, found := l.search(key)
	switch {
	case !found && value == nil:
	case !found:
		t.insert(at, i, unsaved, key, value)
	case value == nil && l.at(i)[0]&onDisk == 0:
		l.remove(i)
		t.mergeIfSparse(at)
	case len(value) <= len(l.at(i).value()):
		l.overwrite(i, value)
	default:
		flags := l.at(i)[0]
		l.remove(i)
		t.insert(at, i, flags|unsaved, key, value)
	}
}

// insert adds an entry at index i of leaf at.
func (t *tree) insert(at, i int, flags byte, key, value []byte) {
	l, space := t.leaves[at], spaceFor(key, value)
	switch {
	case space <= l.free():
	// Repacking for a few bytes would have to be repeated at once.
	case space <= l.free()+l.garbage && l.garbage >= pageBytes/16:
		l.repack(l.n)
	case i == l.n && at == len(t.leaves)-1:
		// Keys that come in order fill their pages.
		l, i = t.newLeaf(key), 0
		t.leaves = slices.Insert(t.leaves, at+1, l)
	default:
		t.makeRoom(at, space)
		at = t.leafOf(key)
		i, _ = t.leaves[at].search(key)
		t.insert(at, i, flags, key, value)
		return
	}
	l.insert(i, flags, key, value)
}

// appendUnsaved appends the writes that the disk lacks of a leaf.
func (l *leaf) appendUnsaved(writes []state.Pair) []state.Pair {
	if !l.hasUnsaved {
		return writes
	}
	for i := range l.n {
		e := l.at(i)
		if e[0]&unsaved == 0 {
			continue
		}
		write := state.Pair{Key: e.key()}
		if value := e.value(); len(value) > 0 {
			write.Value = value
		}
		writes = append(writes, write)
	}
	return writes
}

// markSaved notes that the disk has all writes.
func (t *tree) markSaved() {
	for at, l := range slices.Backward(t.leaves) {
		if l.hasUnsaved {
			l.markSaved()
			t.mergeIfSparse(at)
		}
	}
}

func (l *leaf) markSaved() {
	for i := l.n - 1; i >= 0; i-- {
		if e := l.at(i); len(e.value()) == 0 {
			l.remove(i)
		} else {
			e[0] = onDisk
		}
	}
	l.hasUnsaved = false
}
