package compact

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"hash"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// KeyEntryBytes is the memory that a key of any length takes in an OffsetMap, as in Apache Kafka.
const KeyEntryBytes = 24

// OffsetMap maps each key in the dirty range of a log to its latest offset. It must be filled in
// offset order. Java: SkimpyOffsetMap.
//
// The map stores only 128 bits of each key's hash, so a collision would lose the older of two
// unrelated records. The hash is therefore cryptographic, and keyed with a secret of this map. With
// the five million keys that fit in 128 MiB, a collision occurs by chance once in 10^25 cleanings,
// and a client cannot construct one. Seeded hashes for hash tables do not guarantee that. Hashing
// takes about 100 ns, which is less than reading the record.
type OffsetMap struct {
	slots   []keyEntry // open addressing with linear probing
	keys    int
	keysMax int
	hash    hash.Hash
	secret  [16]byte
	sum     [sha256.Size]byte // scratch
}

// keyEntry stores its offset plus one, so that the zero value is a free slot.
type keyEntry struct {
	high, low  uint64
	offsetPlus int64
}

// offsetMapSlots returns the number of slots that hold the given number of keys at the load factor,
// limited to bytesMax of memory.
func offsetMapSlots(bytesMax int64, keys int64, load float64) int {
	return int(max(2, min(bytesMax/KeyEntryBytes, int64(float64(keys)/load)+2)))
}

// NewOffsetMap returns an empty map for the given number of keys. It holds fewer if they need more
// than bytesMax of memory at the load factor.
func NewOffsetMap(bytesMax, keys int64, load float64) *OffsetMap {
	return newOffsetMap(offsetMapSlots(bytesMax, keys, load), load)
}

// newOffsetMap returns an empty map that fills at most the given share of its slots, and never all.
func newOffsetMap(slots int, load float64) *OffsetMap {
	m := &OffsetMap{slots: make([]keyEntry, slots), hash: sha256.New()}
	m.keysMax = max(1, min(slots-1, int(float64(slots)*load)))
	rand.Read(m.secret[:]) // never fails: crypto/rand crashes the process instead
	return m
}

// Put records that key has a record at offset o. It returns false if the key is new and the map is
// full.
func (m *OffsetMap) Put(key []byte, o ids.Offset) bool {
	e := m.find(key)
	if e.offsetPlus == 0 {
		if m.keys >= m.keysMax {
			return false
		}
		m.keys++
		e.high, e.low = m.halves()
	}
	e.offsetPlus = int64(o) + 1
	return true
}

// Last returns the latest offset of key, or NoOffset if the key is not in the map.
func (m *OffsetMap) Last(key []byte) ids.Offset { return ids.Offset(m.find(key).offsetPlus - 1) }

// find returns the slot of key, or the free slot where it belongs. It leaves the hash in m.sum.
func (m *OffsetMap) find(key []byte) *keyEntry {
	m.hash.Reset()
	m.hash.Write(m.secret[:])
	m.hash.Write(key)
	m.hash.Sum(m.sum[:0])
	high, low := m.halves()
	for i := low % uint64(len(m.slots)); ; i = (i + 1) % uint64(len(m.slots)) {
		if e := &m.slots[i]; e.offsetPlus == 0 || e.high == high && e.low == low {
			return e
		}
	}
}

func (m *OffsetMap) halves() (high, low uint64) {
	return binary.BigEndian.Uint64(m.sum[:]), binary.BigEndian.Uint64(m.sum[8:])
}

// Len returns the number of keys.
func (m *OffsetMap) Len() int { return m.keys }
