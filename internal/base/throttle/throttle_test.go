package throttle

import (
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// The durations are virtual.
func TestCallersPassInTheirOrderOfArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var throttle Throttle
		var callers sync.WaitGroup
		began := time.Now()
		for i := range 5 {
			callers.Go(func() {
				err := throttle.Wait(t.Context(), 100, func() float64 { return 100 })
				want := time.Duration(i+1) * time.Second
				if took := time.Since(began).Round(time.Millisecond); err != nil || took != want {
					t.Errorf("caller %d passed after %v, want %v: %v", i, took, want, err)
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
		callers.Wait()
	})
}
