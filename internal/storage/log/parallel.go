package log

import (
	"sync"
	"sync/atomic"
)

// inParallel calls f(0) to f(n-1) on up to workers goroutines, and waits for all calls to return.
func inParallel(workers, n int, f func(i int)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(workers, n) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				f(int(i))
			}
		})
	}
	wg.Wait()
}

// turns is a semaphore. If it is nil, there is no limit.
type turns chan struct{}

func (t turns) take() (release func()) {
	if t == nil {
		return func() {}
	}
	t <- struct{}{}
	return func() { <-t }
}
