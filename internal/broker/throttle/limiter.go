package throttle

import (
	"math"
	"sync"
	"time"
)

const (
	// burst is how much unused time a limiter saves up.
	burst = 200 * time.Millisecond
	// quantum is the least time that it hands out at once, which keeps fetches from being tiny.
	quantum = 50 * time.Millisecond
	// waitMax bounds a wait, so that a new rate takes effect soon.
	waitMax = 250 * time.Millisecond
)

// Limiter is a token bucket that can go into debt, since a batch is sent whole whatever its size.
// It is safe for concurrent use.
type Limiter struct {
	rate func() int64

	mu      sync.Mutex // leaf
	balance float64    // bytes, as of updated
	updated time.Time
}

// NewLimiter returns a limiter of rate bytes per second. A negative rate is no limit, and 0 lets
// nothing pass. rate must not block.
func NewLimiter(rate func() int64) *Limiter { return &Limiter{rate: rate} }

// Limits reports whether a rate is set.
func (l *Limiter) Limits() bool { return l.rate() >= 0 }

// Paused reports whether the rate is 0.
func (l *Limiter) Paused() bool { return l.rate() == 0 }

// Allow returns how many bytes may be transferred now, or else how long to wait before asking again.
func (l *Limiter) Allow(now time.Time) (bytes int32, wait time.Duration) {
	rate := float64(l.rate())
	if rate < 0 {
		return math.MaxInt32, 0
	}
	if rate == 0 {
		return 0, waitMax
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.After(l.updated) {
		l.balance = min(l.balance+rate*now.Sub(l.updated).Seconds(), rate*burst.Seconds())
		l.updated = now
	}
	if missing := rate*quantum.Seconds() - l.balance; missing > 0 {
		return 0, time.Millisecond + time.Duration(min(missing/rate, waitMax.Seconds())*float64(time.Second))
	}
	return int32(min(math.Ceil(l.balance), math.MaxInt32)), 0
}

// Record counts bytes that were transferred.
func (l *Limiter) Record(bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.balance -= float64(bytes)
}
