package state

import (
	"iter"
	"slices"
)

// Reader reads a store: a task reads through its [Store], everybody else through a [View]. Callers
// do not change the slices that they get. Its methods panic with a [Failure].
type Reader interface {
	// Get returns the value of key, or nil.
	Get(key []byte) []byte
	// Scan yields the keys in [from, to) in order. A nil to means the end.
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
}

// Failure is the panic of a store that cannot be read. No error policy applies to it.
type Failure struct{ Err error }

// Catch runs read and returns the Failure that it panics with as an error.
func Catch(read func()) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case Failure:
			err = r.Err
		default:
			panic(r)
		}
	}()
	read()
	return nil
}

// Scans read in chunks, so that no lock or iterator is held while the caller's loop runs. Chunks
// start small because most scans are short.
const (
	firstChunk    = 8
	maxChunk      = 256
	maxChunkBytes = 1 << 20
	// The copies of several pairs share an allocation.
	minBlockBytes = 512
	maxBlockBytes = 16 << 10
)

// View reads the committed content of a store. It is safe for concurrent use.
type View struct{ Backend Backend }

// Get implements Reader.
func (v View) Get(key []byte) []byte {
	value, err := v.Backend.Get(key)
	if err != nil {
		panic(Failure{err})
	}
	return value
}

// Scan implements Reader. It is no snapshot: it may see a commit that happens meanwhile.
func (v View) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for next, limit := from, firstChunk; ; limit = min(2*limit, maxChunk) {
			chunk, more := v.chunk(next, to, limit)
			for _, p := range chunk {
				if !yield(p.Key, p.Value) {
					return
				}
			}
			if !more {
				return
			}
			next = successor(chunk[len(chunk)-1].Key)
		}
	}
}

// chunk copies the first pairs of [from, to). If more is true, it returns at least one.
func (v View) chunk(from, to []byte, limit int) (pairs []Pair, more bool) {
	c := chunk{limit: limit}
	if err := v.Backend.Scan(from, to, c.addCopy); err != nil {
		panic(Failure{err})
	}
	return c.pairs, c.full
}

// chunk collects pairs until it is full.
type chunk struct {
	pairs []Pair
	limit int
	full  bool
	size  int    // of the copies
	block []byte // its free capacity takes the next copies
}

// reset empties c. The bytes of the pairs that it had stay valid.
func (c *chunk) reset(limit int) {
	*c = chunk{pairs: c.pairs[:0], limit: limit, block: c.block}
}

// add reports whether c has room for another pair.
func (c *chunk) add(p Pair) bool {
	c.pairs = append(c.pairs, p)
	c.full = len(c.pairs) >= c.limit || c.size >= maxChunkBytes
	return !c.full
}

// addCopy is add for bytes that are valid only during the call.
func (c *chunk) addCopy(key, value []byte) bool {
	if n := len(key) + len(value); n > cap(c.block) {
		c.block = make([]byte, 0, max(n, min(c.size, maxBlockBytes), minBlockBytes))
	}
	both := append(append(c.block, key...), value...)
	c.block = both[len(both):]
	c.size += len(both)
	return c.add(Pair{both[:len(key):len(key)], slices.Clip(both[len(key):])})
}

// successor returns the smallest key above key.
func successor(key []byte) []byte { return append(key[:len(key):len(key)], 0) }
