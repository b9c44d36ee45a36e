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

// Wait accounts for n bytes and blocks until the rate allows them, or ctx ends. The bytes of later
// callers do not delay it. It rereads the rate while it waits. A rate that is not positive is no limit.
func (p *Throttle) Wait(ctx context.Context, n int64, bytesPerSecond func() float64) error {
	rate := bytesPerSecond()
	if n <= 0 || !isLimit(rate) {
		return ctx.Err()
	}
	for debt := p.addDebt(float64(n), rate); debt > 0; {
		began := time.Now()
		timer := time.NewTimer(time.Duration(min(debt/rate, recheckInterval.Seconds())*float64(time.Second)) + 1)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
		if rate = bytesPerSecond(); !isLimit(rate) {
			return ctx.Err()
		}
		debt -= time.Since(began).Seconds() * rate
	}
	return nil
}

func isLimit(bytesPerSecond float64) bool {
	return bytesPerSecond > 0 && bytesPerSecond < math.MaxInt64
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
