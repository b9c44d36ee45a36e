package join

import (
	"hash/maphash"

	"github.com/moldau/moldau/streams/internal/state"
)

// presence knows keys of which a side has no stored record, and so saves the search for partners.
// On disk that search is most of a join's work.
//
// It is not stored. Each round of the buffer's sweep fills a new filter with the records that it
// passes and those that are added meanwhile, and that filter is used once the round is complete.
type presence struct {
	store   *state.Store
	seed    maphash.Seed
	current filter // has every stored record
	next    filter // has those that this round has noted
	noted   int    // in this round
}

func newPresence(store *state.Store) *presence {
	return &presence{store: store, seed: maphash.MakeSeed()}
}

// note takes a record that is added or that the sweep keeps, as its store key up to its side.
func (p *presence) note(keyAndSide []byte) {
	hash := maphash.Bytes(p.seed, keyAndSide)
	p.current.add(hash)
	p.next.add(hash)
	p.noted++
}

func (p *presence) mayHave(keyAndSide []byte) bool {
	return p.current.mayHave(maphash.Bytes(p.seed, keyAndSide))
}

// endRound is called when the sweep has reached the end of the store, and starts again. The round in
// which the task opened has no filter, so it does not matter where that began.
func (p *presence) endRound() {
	p.store.Reserve(-len(p.current) * wordBytes)
	p.current, p.next = p.next, nil
	if words := p.noted/recordsPerWord + 1; p.store.Reserve(words * wordBytes) {
		p.next = make(filter, words)
	}
	p.noted = 0
}

const (
	wordBytes      = 8
	recordsPerWord = 8
)

// filter is a Bloom filter with three bits of one word for each hash. The nil filter may have any.
type filter []uint64

func (f filter) add(hash uint64) {
	if f != nil {
		f[f.word(hash)] |= bitsOf(hash)
	}
}

func (f filter) mayHave(hash uint64) bool {
	return f == nil || f[f.word(hash)]&bitsOf(hash) == bitsOf(hash)
}

func (f filter) word(hash uint64) uint64 { return hash >> 32 * uint64(len(f)) >> 32 }

func bitsOf(hash uint64) uint64 { return 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63) }
