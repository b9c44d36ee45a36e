package remoteread

import (
	"container/list"
	"slices"
	"sort"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

const (
	// chargeMin is the least that a block counts in the cache. It bounds the number of blocks.
	chargeMin = 64 << 10

	// How long a block cannot be evicted: after a demand, after a read-ahead, and after a read that
	// did not reach its end.
	demandedHold = 5 * time.Second
	aheadHold    = 30 * time.Second
	readingHold  = time.Second

	// promiseLifetime is how long after a demand a block may be served without being confirmed.
	promiseLifetime = time.Minute
)

// A shelf is a place for blocks: the disk, or memory. Reader.mu guards used and idle.
type shelf struct {
	capacity        int64
	demanded, ahead *budget.Limit // bytes that cannot be evicted; together they are the capacity

	used int64
	idle list.List // of the *block that can be evicted, least recently used first
}

func newShelf(capacity int64) *shelf {
	return &shelf{
		capacity: capacity,
		demanded: budget.NewLimit(capacity/2, "bytes of the cache", limitWait),
		ahead:    budget.NewLimit(capacity/2, "bytes of the cache", limitWait),
	}
}

// A block is a block of the bucket in the cache, from the start of its download.
type block struct {
	bucket.Block
	object  bucket.ObjectID
	aborted []segment.AbortedTxn // of the object, as far as they overlap the block
	owner   *partitionState
	shelf   *shelf

	// These are set before loaded is closed, and are constant from then on.
	loaded  chan struct{}
	err     error
	path    string // on disk
	data    []byte // in memory
	offsets []byte // an offset index of the batches

	// These are guarded by Reader.mu.
	ready     bool
	dropped   bool
	manifest  bucket.ObjectID // the newest that is known to list the object
	promised  time.Time       // when a demand ended with this block; zero after the next read
	promise   ids.Offset      // the offset of that demand
	used      time.Time
	hold      *budget.Hold // nil once it can be evicted
	heldUntil time.Time
	idle      *list.Element // in shelf.idle, once it is ready and not held
}

func (b *block) charge() int64 { return max(b.Bytes, chargeMin) }

// servable reports whether a read from an offset may use the block under the given manifest.
func (b *block) servable(from ids.Offset, manifest bucket.ObjectID, now time.Time) bool {
	return b.ready && (b.manifest == manifest || from == b.promise && now.Sub(b.promised) < promiseLifetime)
}

// touch records a read. One that has reached the block's end makes it evictable.
func (b *block) touch(finished bool, now time.Time) {
	b.used = now
	b.heldUntil = now.Add(readingHold)
	if finished {
		b.release()
	}
	if b.idle != nil {
		b.shelf.idle.MoveToBack(b.idle)
	}
}

// release makes a ready block evictable.
func (b *block) release() {
	if b.hold != nil {
		b.hold.Release()
		b.hold = nil
		b.idle = b.shelf.idle.PushBack(b)
	}
}

// firstAbove returns the index of the first block that ends above o.
func (p *partitionState) firstAbove(o ids.Offset) int {
	return sort.Search(len(p.blocks), func(i int) bool { return p.blocks[i].End > o })
}

// blockAt returns the block that covers o, or nil.
func (p *partitionState) blockAt(o ids.Offset) *block {
	if i := p.firstAbove(o); i < len(p.blocks) && p.blocks[i].Base <= o {
		return p.blocks[i]
	}
	return nil
}

// confirmLocked records that a manifest lists s. It drops the blocks that other objects have for
// those offsets.
func (r *Reader) confirmLocked(p *partitionState, manifest bucket.ObjectID, s bucket.Segment) {
	for i := p.firstAbove(s.Base); i < len(p.blocks) && p.blocks[i].Base < s.End; {
		b := p.blocks[i]
		if b.object != s.ID {
			r.dropLocked(b)
			continue
		}
		b.manifest = manifest
		i++
	}
}

// insertLocked adds a block that overlaps no other, and evicts what no longer fits.
func (r *Reader) insertLocked(b *block) {
	p := b.owner
	p.blocks = slices.Insert(p.blocks, p.firstAbove(b.Base), b)
	b.shelf.used += b.charge()
	for b.shelf.used > b.shelf.capacity && b.shelf.idle.Len() > 0 {
		r.dropLocked(b.shelf.idle.Front().Value.(*block))
	}
}

// dropLocked removes a block from the cache. A slice of it stays readable, since it has the file open.
func (r *Reader) dropLocked(b *block) {
	if b.dropped {
		return
	}
	b.dropped = true
	i := b.owner.firstAbove(b.Base)
	b.owner.blocks = slices.Delete(b.owner.blocks, i, i+1)
	b.release()
	b.shelf.idle.Remove(b.idle)
	b.idle = nil
	b.shelf.used -= b.charge()
	if b.ready && b.path != "" {
		r.mu.garbage = append(r.mu.garbage, b.path)
	}
}
