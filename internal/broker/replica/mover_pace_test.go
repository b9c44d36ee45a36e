package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/storage/log"
)

// A log of 100 MiB moves with a throttle of 1 MiB/s, between disks that copy 100 MiB/s.
func TestPaceIsIndependentOfWrites(t *testing.T) {
	for written, want := range map[float64]error{0: nil, 1 << 10: nil, 20 << 20: nil, 200 << 20: errOutrun} {
		p := pace{limiter: throttle.NewLimiter(func() int64 { return 1 << 20 })}
		var elapsed, wait time.Duration
		var copied int64
		var err error
		for caughtUp := false; !caughtUp && err == nil && elapsed < time.Hour; elapsed += wait {
			left := 100<<20 + int64(written*elapsed.Seconds()) - copied
			if wait, err = p.next(time.Unix(1e9, 0).Add(elapsed), copied, left); wait == 0 {
				copied += log.MoveStepBytes
				caughtUp = left <= log.MoveStepBytes
				wait = 10 * time.Millisecond
			}
		}
		if !errors.Is(err, want) || want == nil && (elapsed-100*time.Second).Abs() > 5*time.Second {
			t.Errorf("with %v bytes written a second, the move ends after %v with %v", written, elapsed, err)
		}
	}
}
