package throttle

import (
	"context"
	"math"
	"sync"
	"time"
)

// recheckInterval is the longest time until a waiting goroutine notices a new rate.
const recheckInterval = time.Second

// A Throttle limits the combined rate of its callers. The zero value is ready for use.
type Throttle struct {
	mu struct {
		sync.Mutex           // leaf
		debt       float64   // bytes that exceeded the rate as of since
		since      time.Time // when debt was last updated
	}
}

// Wait accounts for n bytes and blocks until the rate allows them, or ctx ends. It rereads the rate
// while it waits. A rate that is not positive is no limit.
func (p *Throttle) Wait(ctx context.Context, n int64, bytesPerSecond func() float64) error {
	if n <= 0 {
		return ctx.Err()
	}
	for more := float64(n); ; more = 0 {
		rate := bytesPerSecond()
		if !(rate > 0) || rate >= math.MaxInt64 {
			return ctx.Err()
		}
		debt := p.addDebt(more, rate)
		if debt == 0 {
			return nil
		}
		timer := time.NewTimer(time.Duration(min(debt/rate, recheckInterval.Seconds())*float64(time.Second)) + 1)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
	}
}

// addDebt adds bytes to the debt, subtracts what the elapsed time has paid off, and returns the
// rest.
func (p *Throttle) addDebt(more, bytesPerSecond float64) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.mu.debt = more + max(0, p.mu.debt-now.Sub(p.mu.since).Seconds()*bytesPerSecond)
	p.mu.since = now
	return p.mu.debt
}
