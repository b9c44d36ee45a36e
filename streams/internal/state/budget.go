package state

import "sync/atomic"

// Budget limits the heap that the caches of many stores use together. Uncommitted writes cannot
// be evicted, so the owner of the stores enforces it: when the budget is Full, it commits, and
// then trims every store to the same Share. It is safe for concurrent use.
type Budget struct {
	total    int64
	reserved atomic.Int64
	optional atomic.Int64 // the part of reserved that operators have
	used     atomic.Int64
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{total: limit} }

// Reserve takes n bytes away from the caches, for memory that no commit frees. A negative n
// returns them.
func (b *Budget) Reserve(n int64) { b.reserved.Add(n) }

// reserveOptional is Reserve for at most an eighth of the budget in all.
func (b *Budget) reserveOptional(n int64) bool {
	if b.optional.Add(n) > b.total/8 && n > 0 {
		b.optional.Add(-n)
		return false
	}
	b.Reserve(n)
	return true
}

// Reserved returns the bytes that are reserved.
func (b *Budget) Reserved() int64 { return b.reserved.Load() }

// limit leaves the caches some room, whatever is reserved for a moment.
func (b *Budget) limit() int64 { return max(b.total-b.reserved.Load(), b.total/8) }

// Used returns the estimated bytes that the caches use.
func (b *Budget) Used() int64 { return b.used.Load() }

// Charge counts memory outside of the caches that the next commit frees. A negative n returns it.
func (b *Budget) Charge(n int64) { b.used.Add(n) }

// Full reports whether processing must stop for a commit.
func (b *Budget) Full() bool { return b.used.Load() > b.limit() }

// Share returns the fraction of its cache that each store may keep after a commit. It leaves at
// least an eighth of the budget for the writes of the next one. It trims late because the first
// eviction makes a store incomplete, and every scan and every read of a new key then goes to disk.
func (b *Budget) Share() float64 {
	used, limit := b.used.Load(), b.limit()
	if used <= limit/8*7 {
		return 1
	}
	return float64(limit/8*5) / float64(used)
}

func (b *Budget) free() int64 { return b.limit() - b.used.Load() }
