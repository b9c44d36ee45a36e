package resident

import (
	"bytes"
	"cmp"
	"encoding/binary"
)

const (
	pageBytes = 8 << 10
	// maxPairBytes limits a key and its value, so that half a page has room for one more entry.
	maxPairBytes = 2000

	// A slot is an entry's offset and its head.
	offsetBytes = 2
	headBytes   = 4
	slotBytes   = offsetBytes + headBytes
	// headerBytes is an entry's flags, and the lengths of its key and its value.
	headerBytes = 5
)

// The flags of an entry.
const (
	onDisk  byte = 1 << iota // the disk has a value for the key
	unsaved                  // the disk does not have this value, or this deletion
)

// leaf has the entries from its low key up to that of the next leaf. The page starts with their
// slots, in order of keys, and the entries fill it from its end.
//
// An entry's head is the bytes of its key after those that it shares with all others and with low.
// A search compares heads, which lie together, and so reads few entries, each of which is a cache miss.
type leaf struct {
	low        []byte
	shortLow   [40]byte // backs a low key that fits, which saves a cache miss too
	page       []byte
	shared     int // the length of the prefix of low that all entries have
	n          int // entries
	top        int // where they begin
	garbage    int // bytes after top that no entry uses
	hasUnsaved bool
}

// entry is the bytes of a page from the start of an entry. An empty value is a deletion.
type entry []byte

func (e entry) keyEnd() int   { return headerBytes + int(binary.LittleEndian.Uint16(e[1:])) }
func (e entry) size() int     { return e.keyEnd() + int(binary.LittleEndian.Uint16(e[3:])) }
func (e entry) key() []byte   { return e[headerBytes:e.keyEnd()] }
func (e entry) value() []byte { return e[e.keyEnd():e.size()] }

// setValue takes a value for which the entry has room.
func (e entry) setValue(value []byte) {
	binary.LittleEndian.PutUint16(e[3:], uint16(len(value)))
	copy(e[e.keyEnd():], value)
}

func (l *leaf) at(i int) entry { return l.page[binary.LittleEndian.Uint16(l.page[i*slotBytes:]):] }

// search returns the index of the first entry whose key is not below key, which is not below low.
func (l *leaf) search(key []byte) (i int, found bool) {
	if !bytes.HasPrefix(key, l.low[:l.shared]) {
		return l.n, false
	}
	head := l.headOf(key)
	for end := l.n; i < end; {
		middle := (i + end) / 2
		order := cmp.Compare(binary.BigEndian.Uint32(l.page[middle*slotBytes+offsetBytes:]), head)
		if order == 0 {
			order = bytes.Compare(l.at(middle).key(), key)
		}
		switch {
		case order < 0:
			i = middle + 1
		case order > 0:
			end = middle
		default:
			return middle, true
		}
	}
	return i, false
}

// headOf pads with zeros, so keys with equal heads can differ in their length.
func (l *leaf) headOf(key []byte) uint32 {
	if len(key) >= l.shared+headBytes {
		return binary.BigEndian.Uint32(key[l.shared:])
	}
	var head [headBytes]byte
	copy(head[:], key[l.shared:])
	return binary.BigEndian.Uint32(head[:])
}

func (l *leaf) setHead(i int, key []byte) {
	binary.BigEndian.PutUint32(l.page[i*slotBytes+offsetBytes:], l.headOf(key))
}

// share shortens the shared prefix to what key has of it.
func (l *leaf) share(key []byte) {
	if bytes.HasPrefix(key, l.low[:l.shared]) {
		return
	}
	l.shared = 0
	for l.shared < len(key) && key[l.shared] == l.low[l.shared] {
		l.shared++
	}
	for i := range l.n {
		l.setHead(i, l.at(i).key())
	}
}

func (l *leaf) free() int { return l.top - l.n*slotBytes }

func spaceFor(key, value []byte) int { return slotBytes + headerBytes + len(key) + len(value) }

// insert adds an entry for which the page has free space.
func (l *leaf) insert(i int, flags byte, key, value []byte) {
	l.share(key)
	l.top -= headerBytes + len(key) + len(value)
	e := entry(l.page[l.top:])
	e[0] = flags
	binary.LittleEndian.PutUint16(e[1:], uint16(len(key)))
	copy(e[headerBytes:], key)
	e.setValue(value)

	slots := l.page[i*slotBytes : (l.n+1)*slotBytes]
	copy(slots[slotBytes:], slots)
	binary.LittleEndian.PutUint16(slots, uint16(l.top))
	l.setHead(i, key)
	l.n++
	l.hasUnsaved = l.hasUnsaved || flags&unsaved != 0
}

// overwrite gives entry i an unsaved value that is no longer than the one it has.
func (l *leaf) overwrite(i int, value []byte) {
	e := l.at(i)
	l.garbage += len(e.value()) - len(value)
	e.setValue(value)
	e[0] |= unsaved
	l.hasUnsaved = true
}

func (l *leaf) remove(i int) {
	l.garbage += l.at(i).size()
	slots := l.page[i*slotBytes : l.n*slotBytes]
	copy(slots, slots[slotBytes:])
	l.n--
}

// used returns the bytes of the entries and their slots.
func (l *leaf) used() int { return pageBytes - l.free() - l.garbage }

// after returns the index of the first entry after that many bytes, or of the last.
func (l *leaf) after(bytes int) (i int) {
	for ; bytes > 0 && i < l.n-1; i++ {
		bytes -= slotBytes + l.at(i).size()
	}
	return i
}

// appendFrom appends the entries of source from i up to end.
func (l *leaf) appendFrom(source *leaf, i, end int) {
	for ; i < end; i++ {
		e := source.at(i)
		l.insert(l.n, e[0], e.key(), e.value())
	}
}

// repack keeps the first n entries, without garbage between them.
func (l *leaf) repack(n int) {
	old := l.copyTo(new([pageBytes]byte))
	l.reset(l.low)
	l.appendFrom(&old, 0, n)
}

// copyTo returns a leaf for reading l's entries, on another page.
func (l *leaf) copyTo(page *[pageBytes]byte) leaf {
	copy(page[:], l.page)
	return leaf{page: page[:], n: l.n}
}

// reset empties the leaf and gives it a low key.
func (l *leaf) reset(low []byte) {
	l.low = append(l.shortLow[:0], low...)
	l.shared, l.hasUnsaved = len(low), false
	l.n, l.top, l.garbage = 0, pageBytes, 0
}
