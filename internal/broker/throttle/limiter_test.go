package throttle

import (
	"math"
	"testing"
	"time"
)

func TestRateHoldsWhateverTheBatchSize(t *testing.T) {
	const rate, seconds = 1 << 20, 20
	for _, batch := range []int{100, 64 << 10, 1 << 20} {
		l, sent := NewLimiter(func() int64 { return rate }), 0
		for now := time.Unix(0, 0); now.Unix() < seconds; {
			allowed, wait := l.Allow(now)
			if wait == 0 {
				n := max(1, int(allowed)/batch) * batch
				l.Record(n)
				sent += n
			}
			now = now.Add(wait + 3*time.Millisecond)
		}
		if ratio := float64(sent) / (rate * seconds); math.Abs(ratio-1) > 0.06 {
			t.Errorf("batches of %d bytes go at %.2f times the rate", batch, ratio)
		}
	}
}

func TestNewRateRepaysOldDebt(t *testing.T) {
	rate, now := int64(1), time.Unix(0, 0)
	l := NewLimiter(func() int64 { return rate })
	l.Allow(now)
	l.Record(1 << 20)
	allowed, wait := l.Allow(now)
	if allowed != 0 || wait == 0 || wait > time.Second {
		t.Fatalf("in debt: %d bytes, wait %v", allowed, wait)
	}
	rate = 100 << 20
	if allowed, wait = l.Allow(now.Add(wait)); allowed == 0 || wait != 0 {
		t.Errorf("at the new rate: %d bytes, wait %v", allowed, wait)
	}
}
