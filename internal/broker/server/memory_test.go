package server

import (
	"math"
	"runtime/debug"
	"testing"

	"github.com/moldau/moldau/internal/base/synctest"
)

func TestMemoryBudget(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, tc := range []struct{ configured, goLimit, want int64 }{
		{-1, math.MaxInt64, 256 << 20},
		{-1, 400 << 20, 100 << 20},
		{0, 400 << 20, 100 << 20},
		{-1, 40 << 20, 16 << 20},
		{1 << 30, 400 << 20, 1 << 30},
		{1000, math.MaxInt64, 16 << 20},
	} {
		debug.SetMemoryLimit(tc.goLimit)
		if got := MemoryBudget(tc.configured); got != tc.want {
			t.Errorf("queued.max.request.bytes=%d with a Go limit of %d: %d, want %d", tc.configured, tc.goLimit, got, tc.want)
		}
	}
}

func TestChargedMemoryHoldsOtherRequestsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = memoryBytesMin / 2
		config := DefaultConfig()
		config.MemoryBytes = memoryBytesMin
		done := make(chan struct{})
		h := startMem(t, config, func(x *Exchange) {
			if x.CorrelationID == 1 {
				x.Charge(window)
				<-done
				x.Discharge(window)
			}
			x.ReplyBody(x.Buffer(), nil)
		})
		first := h.dial()
		mustWrite(t, first, request(keyProduce, 1, 1, "small"))
		synctest.Wait()
		if used := h.srv.Stats().MemoryBytes; used < window {
			t.Errorf("%d bytes are counted, want %d or more", used, window)
		}
		if h.srv.memory.reserve(window) {
			t.Error("the charged bytes were given to another request")
		}
		close(done)
		wantAnswer(t, first, 1, "")
		first.Close()
		h.stop() // checks that nothing is left
	})
}
