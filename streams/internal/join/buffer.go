package join

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/moldau/moldau/streams/internal/state"
)

// The namespaces of a stream-stream join's store, beside the clock and the timers.
const (
	spaceRecords  = state.SpaceOperator
	spaceProgress = state.SpaceOperator + 1
)

// side is a side of a stream-stream join. Of the records without a partner that close at the same
// time, those of the right side are emitted first, as in Kafka Streams.
type side byte

const (
	rightSide side = iota
	leftSide
)

func (s side) other() side { return 1 - s }

// After every sweepEvery records, the next sweepLength stored ones are checked for expiry. At four
// checks for each record, about a quarter of a store is expired when its input is steady.
const (
	sweepEvery  = 250
	sweepLength = 4 * sweepEvery
)

// buffer keeps the records of both sides of a stream-stream join in one store, ordered by key,
// side, time and arrival. The partners of a record are therefore one short range, next to the
// record itself.
//
// A record expires when its own side has moved on, so a side that lags does not lose its records
// to the other's progress. Reads leave out what has expired, and a cursor that circles through the
// store deletes it later, so no result depends on where the cursor is.
type buffer struct {
	store    *state.Store
	presence *presence
	// keep is how far a record may be behind the newest of its side before it expires.
	keep [2]int64

	// The progress, which save stores.
	newest  [2]int64
	added   uint64 // counts the records, which keeps those with the same key and time apart
	cursor  []byte // the key at which the next sweep starts
	unsaved bool

	key, from, to []byte
}

var (
	progressKey  = []byte{spaceProgress}
	recordsStart = []byte{spaceRecords}
	recordsEnd   = []byte{spaceRecords + 1}
)

func newBuffer(store *state.Store, keep [2]int64) *buffer {
	b := &buffer{store: store, keep: keep, newest: [2]int64{state.NoTime, state.NoTime}, cursor: recordsStart}
	b.presence = newPresence(store)
	if p := store.Get(progressKey); p != nil {
		b.newest = [2]int64{state.ReadTime(p), state.ReadTime(p[state.TimeBytes:])}
		p = p[2*state.TimeBytes:]
		b.added, b.cursor = binary.BigEndian.Uint64(p), bytes.Clone(p[8:])
	}
	return b
}

// save stores the progress. It is called before each commit.
func (b *buffer) save() {
	if b.unsaved {
		p := state.AppendTime(state.AppendTime(nil, b.newest[0]), b.newest[1])
		b.store.Put(progressKey, append(binary.BigEndian.AppendUint64(p, b.added), b.cursor...))
		b.unsaved = false
	}
}

// oldest returns the earliest time of a side that has not expired.
func (b *buffer) oldest(s side) int64 { return b.newest[s] - b.keep[s] }

// add stores a record and returns its store key, which is valid until the next call.
func (b *buffer) add(key []byte, s side, ms int64, value []byte) []byte {
	b.added++
	// A record that is ahead of the clock, from a fast sender or from the future, expires no other.
	b.newest[s], b.unsaved = max(b.newest[s], min(ms, b.store.Time())), true
	if b.added%sweepEvery == 0 {
		b.sweep()
	}
	b.key = binary.BigEndian.AppendUint64(appendPosition(b.key[:0], key, s, ms), b.added)
	b.store.Put(b.key, value)
	b.presence.note(keyAndSide(b.key))
	return b.key
}

// between yields the store keys and values of a side's records with times in [first, last]. The
// loop must not call between.
func (b *buffer) between(key []byte, s side, first, last int64) iter.Seq2[[]byte, []byte] {
	b.from = appendPosition(b.from[:0], key, s, max(first, b.oldest(s)))
	// No count of records reaches a first byte of 0xff.
	b.to = append(appendPosition(b.to[:0], key, s, last), 0xff)
	return b.partners
}

// partners yields the range from b.from to b.to.
func (b *buffer) partners(yield func(storeKey, value []byte) bool) {
	if bytes.Compare(b.from, b.to) < 0 && b.presence.mayHave(b.from[:len(b.from)-state.TimeBytes]) {
		b.store.Scan(b.from, b.to)(yield)
	}
}

func (b *buffer) sweep() {
	from, checked := b.cursor, 0
	b.cursor = recordsStart
	var expired [][]byte
	b.store.VisitKeys(from, recordsEnd, func(storeKey []byte) bool {
		if checked++; checked > sweepLength {
			b.cursor = bytes.Clone(storeKey)
			return false
		}
		if _, s, ms := parsePosition(storeKey); ms < b.oldest(s) {
			expired = append(expired, bytes.Clone(storeKey))
		} else {
			b.presence.note(keyAndSide(storeKey))
		}
		return true
	})
	for _, storeKey := range expired {
		b.store.Put(storeKey, nil)
	}
	if checked <= sweepLength {
		b.presence.endRound()
	}
}

// appendPosition appends a record's store key, up to its number.
func appendPosition(dst, key []byte, s side, ms int64) []byte {
	return state.AppendTime(append(state.AppendKey(append(dst, spaceRecords), key), byte(s)), ms)
}

// keyAndSide cuts the time and the number off a record's store key.
func keyAndSide(storeKey []byte) []byte { return storeKey[:len(storeKey)-state.TimeBytes-8] }

func parsePosition(storeKey []byte) (key []byte, s side, ms int64) {
	key, rest := state.CutKey(storeKey[1:])
	return key, side(rest[0]), state.ReadTime(rest[1:])
}
