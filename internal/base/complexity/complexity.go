package complexity

import (
	"fmt"
	"runtime"
	"time"
)

const (
	// pieces is how many small inputs are compared with the large one. An operation that is
	// quadratic does that many times more work on the large one.
	pieces = 200
	// ratioMax leaves room for sorting, growing maps and cache misses.
	ratioMax = 20
	// resolution is that of the coarsest CPU clocks, which count scheduler ticks.
	resolution = 20 * time.Millisecond
)

// Linear returns an error if an operation does much more work on one input of size n than on many
// small inputs that add up to n. prepare builds an input, which is not measured, and returns the
// operation. The operation must run on the calling goroutine. n must be large enough for a
// quadratic operation to take a second.
func Linear(n int, prepare func(n int) (operation func())) error {
	var small []func()
	for range pieces {
		small = append(small, prepare(n/pieces))
	}
	inPieces := work(small...)
	whole := work(prepare(n))
	if whole > ratioMax*max(inPieces, resolution) {
		return fmt.Errorf("the work is not linear: %v of CPU time for a size of %d, but %v for %d times a size of %d", whole, n, inPieces, pieces, n/pieces)
	}
	return nil
}

func work(operations ...func()) time.Duration {
	runtime.GC() // so that this thread does not help to collect the garbage of others
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := cpuTime()
	for _, operation := range operations {
		operation()
	}
	return cpuTime() - before
}
