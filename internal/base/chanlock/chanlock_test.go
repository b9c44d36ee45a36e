package chanlock

import (
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestHoldersSleepInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu Mutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 3 {
			holders.Go(func() {
				mu.Lock()
				defer mu.Unlock()
				time.Sleep(time.Second)
			})
		}
		holders.Wait()
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("three holders of one second each took %v of virtual time", took)
		}
	})
}
