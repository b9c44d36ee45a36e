package quota

import (
	"maps"
	"sync"
	"time"
)

const (
	// bucketsMax bounds the buckets of one kind, because clients choose their ids.
	bucketsMax = 100_000
	// evictionSample is how many buckets are compared to find one to evict.
	evictionSample = 8
	// bucketExpiry is how long a bucket is kept after its debt is paid, as Kafka keeps a sensor.
	bucketExpiry = time.Hour
	sweepEvery   = time.Minute
	// delayMax keeps a delay within the protocol's 32 bits of milliseconds.
	delayMax = 24 * 24 * time.Hour
)

// ledger holds the token buckets of one kind of quota. A bucket fills at the rate of its quota and
// may go into debt; the delay is the time that the debt takes to pay. The rate is an argument of
// every call, so a changed quota applies at once to what is already owed. Times are offsets from
// any fixed start.
type ledger struct {
	// All three are measured in time at the rate of the quota.
	initial, capacity, debtMax time.Duration

	mu      sync.Mutex
	buckets map[uint64]bucket
	swept   time.Duration
}

type bucket struct {
	tokens           float64
	updated, expires time.Duration
}

// limit is a quota and the bucket that it is accounted in. A rate of 0 is no quota.
type limit struct {
	bucket uint64
	rate   float64 // tokens a second
}

// delay returns how long it takes until a balance is not negative.
func (l limit) delay(tokens float64) time.Duration {
	if tokens >= 0 {
		return 0
	}
	return time.Duration(min(-tokens/l.rate, delayMax.Seconds()) * float64(time.Second))
}

// take removes amount tokens if the bucket has at least need, and returns the balance.
func (g *ledger) take(l limit, amount, need float64, now time.Duration) (balance float64, taken bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, ok := g.buckets[l.bucket]
	if !ok {
		g.makeRoomLocked()
		b = bucket{tokens: l.rate * g.initial.Seconds(), updated: now}
	}
	now = max(now, b.updated) // the caller read the clock before it had the lock
	b.tokens = min(b.tokens+l.rate*(now-b.updated).Seconds(), l.rate*g.capacity.Seconds())
	if taken = b.tokens >= need; taken {
		b.tokens -= amount
	}
	if g.debtMax > 0 {
		b.tokens = max(b.tokens, -l.rate*g.debtMax.Seconds())
	}
	b.updated, b.expires = now, now+l.delay(b.tokens)+bucketExpiry
	g.buckets[l.bucket] = b
	if now-g.swept >= sweepEvery {
		g.swept = now
		maps.DeleteFunc(g.buckets, func(_ uint64, b bucket) bool { return b.expires <= now })
	}
	return b.tokens, taken
}

// makeRoomLocked evicts, of a random sample, the bucket that expires first. That spares buckets
// that are in use or in debt.
func (g *ledger) makeRoomLocked() {
	if g.buckets == nil {
		g.buckets = make(map[uint64]bucket)
	}
	if len(g.buckets) < bucketsMax {
		return
	}
	var victim uint64
	var first time.Duration
	seen := 0
	for key, b := range g.buckets {
		if seen == 0 || b.expires < first {
			victim, first = key, b.expires
		}
		if seen++; seen == evictionSample {
			break
		}
	}
	delete(g.buckets, victim)
}
